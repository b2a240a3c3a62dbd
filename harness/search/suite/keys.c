/* The keys of tests in a baseline file: "PATH on TARGET in the WORLD world". PATH is relative to the file's folder, so
 * that a test has the same key from every working directory. In files without "format", it is relative to the working
 * directory of the suite that recorded them. */
#include "harness/search/suite/suite_internal.h"

#include <libgen.h>
#include <stdlib.h>

/* Returns the absolute path of a file's folder, ending in a slash, or NULL if the folder does not exist. */
static char *absolute_folder_of(const char *file) {
    char *copy = xstrdup(file), *real = realpath(dirname(copy), NULL);
    char *folder = real ? xformat("%s%s", real, real[1] ? "/" : "") : NULL;
    free(real);
    free(copy);
    return folder;
}

/* Returns the path of `file` relative to the folder `base`. The name of a built-in scenario is returned unchanged. */
static char *relative_path(const char *base, const char *file) {
    char *folder = access(file, F_OK) == 0 ? absolute_folder_of(file) : NULL;
    if (!folder) return xstrdup(file);
    struct buffer path = {0};
    const char *slash = strrchr(file, '/');
    size_t shared = 0;
    for (size_t i = 0; base[i] && base[i] == folder[i]; i++)
        if (base[i] == '/') shared = i + 1;
    for (const char *at = base + shared; *at; at++)
        if (*at == '/') buffer_printf(&path, "../");
    buffer_printf(&path, "%s%s", folder + shared, slash ? slash + 1 : file);
    free(folder);
    return (char *)path.data;
}

/* Counts the keys whose PATH exists relative to `folder`. PATH may contain " on ", so every occurrence is tried. */
static size_t count_keys_with_files(const char *folder, json_t *tests) {
    size_t count = 0;
    for (void *at = json_object_iter(tests); at; at = json_object_iter_next(tests, at)) {
        const char *key = json_object_iter_key(at);
        for (const char *end = key; (end = strstr(end, " on ")); end++) {
            char *path = xformat("%s%.*s", folder, (int)(end - key), key);
            count += access(path, F_OK) == 0;
            free(path);
        }
    }
    return count;
}

/* Returns the baseline file's folder. For a file of format 1, returns the folder in which most keys name an existing
 * file: the working directory, the file's folder, or one of its ancestors. */
char *baseline_folder(const char *path, json_t *baseline) {
    json_t *tests = json_object_get(baseline, "tests");
    char *own = absolute_folder_of(path), *best = NULL;
    if (!own) own = xstrdup("/");
    if (json_object_get(baseline, "format") || !(best = absolute_folder_of("."))) return own;
    size_t most = count_keys_with_files(best, tests);
    for (size_t size = strlen(own); size > 0; size--) {
        own[size] = 0;
        size_t count = own[size - 1] == '/' ? count_keys_with_files(own, tests) : 0;
        if (count <= most) continue;
        most = count;
        free(best);
        best = xstrdup(own);
    }
    free(own);
    return best;
}

/* Returns the key of a test with this path. Replaces bytes that are not UTF-8, which a JSON key cannot hold. */
static char *format_key(const char *path, const struct test *t) {
    char *bytes = xformat("%s on %s in the %s world", path, t->options.target, t->options.world);
    json_t *text = json_text(bytes);
    char *key = xstrdup(json_string_value(text));
    json_decref(text);
    free(bytes);
    return key;
}

char *baseline_key(const char *folder, const json_t *baseline, const struct test *t) {
    const json_t *tests = json_object_get(baseline, "tests");
    char *path = relative_path(folder, t->file), *key = format_key(path, t);
    free(path);
    if (json_object_get(baseline, "format") || json_object_get(tests, key)) return key;
    char *as_typed = format_key(t->file + (strncmp(t->file, "./", 2) ? 0 : 2), t); /* old files hold paths as typed */
    bool found = json_object_get(tests, as_typed);
    free(found ? key : as_typed);
    return found ? as_typed : key;
}
