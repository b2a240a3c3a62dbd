/* Keeps images in the cache, and reads their configuration.
 *
 * An entry of the cache is named after the hash of the archive, of a folder's index, or of a name in a registry. It is
 * made under another name, with the cache locked, so an entry that exists is complete. */
#include "targets/image/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/file.h"
#include "base/program.h"

#define REGISTRY_PREFIX "docker://"

static const struct container_image *loaded;

const struct container_image *images_loaded(void) {
    return loaded;
}

bool image_is_in_registry(const char *name) {
    return strncmp(name, REGISTRY_PREFIX, strlen(REGISTRY_PREFIX)) == 0;
}

static int hash_source(const char *name, uint64_t *hash, struct error *e) {
    *hash = hash_bytes(bytes_str(name), 0);
    if (image_is_in_registry(name)) return 0;
    const char *index = !is_folder(name) ? "" : folder_has(name, "manifest.json") ? "/manifest.json" : "/index.json";
    char *path = xformat("%s%s", name, index);
    int error = file_hash(path, hash) ? errno : 0;
    free(path);
    if (!error) return 0;
    if (error == EINVAL) return error_set(e, "it is empty, or no regular file");
    if (error == ENOENT && *index) return error_set(e, "the folder has no index.json, so it is no image");
    if (error == ENOENT)
        return error_set(e, "there is no such file; for an image in a registry, write " REGISTRY_PREFIX "NAME");
    return *index ? error_set(e, "its file %s: %s", index + 1, strerror(error)) : error_set(e, "%s", strerror(error));
}

static int pull(const char *name, const char *folder, struct error *e) {
    const char *const argv[] = {"skopeo", "copy", "--quiet", "--", name, "oci:pulled:image", NULL};
    posix_spawn_file_actions_t actions;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_addchdir_np(&actions, folder); /* skopeo takes no path with a colon */
    posix_spawn_file_actions_adddup2(&actions, STDERR_FILENO, STDOUT_FILENO);
    pid_t pid;
    int status = -1, error = posix_spawnp(&pid, argv[0], &actions, NULL, (char *const *)(uintptr_t)argv, environ);
    posix_spawn_file_actions_destroy(&actions);
    if (error) return error_set(e, "cannot run skopeo: %s; apt-get install skopeo", strerror(error));
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR) continue;
    return status ? error_set(e, "skopeo could not fetch it, and says why above") : 0;
}

static int make_entry(const char *name, const char *cache, const char *entry, struct error *e) {
    bool is_pulled = image_is_in_registry(name);
    char *draft = xformat("%s/unfinished", cache), *pulled = xformat("%s/pulled", draft);
    folder_remove(draft);
    fprintf(stderr, "harrow: %s the image %s into %s\n", is_pulled ? "fetching" : "unpacking", name, entry);
    int failed = mkdir(draft, 0700) ? error_set(e, "cannot create %s: %s", draft, strerror(errno)) : 0;
    failed = failed || (is_pulled && pull(name, draft, e)) || image_unpack(is_pulled ? pulled : name, draft, e);
    folder_remove(pulled);
    int folder = failed ? -1 : open(draft, O_RDONLY | O_CLOEXEC);
    if (!failed && (syncfs(folder) || rename(draft, entry)))
        failed = error_set(e, "cannot create %s: %s", entry, strerror(errno));
    if (folder >= 0) close(folder);
    folder_remove(draft);
    free(pulled);
    free(draft);
    return failed ? -1 : 0;
}

/* Returns the entry of the cache, which the caller frees, or NULL. */
static char *find_entry(const char *name, struct error *e) {
    uint64_t hash;
    char *cache = hash_source(name, &hash, e) ? NULL : cache_path(IMAGES_FOLDER, e);
    if (!cache) return NULL;
    char *entry = xformat("%s/%016lx", cache, hash);
    int lock = -1, failed = 0;
    if (!is_folder(entry) && (folder_make_parents(entry) || (lock = open(cache, O_RDONLY | O_CLOEXEC)) < 0))
        failed = error_set(e, "cannot use %s: %s; XDG_CACHE_HOME can name another folder", cache, strerror(errno));
    if (lock >= 0) flock(lock, LOCK_EX);
    if (!failed && !is_folder(entry)) failed = make_entry(name, cache, entry, e);
    if (lock >= 0) close(lock);
    free(cache);
    if (failed) free(entry);
    return failed ? NULL : entry;
}

/* Returns the strings of a list, with room for two more. They stay the list's. */
static const char **strings_of(const json_t *list) {
    const char **strings = xcalloc(json_array_size(list) + 3, sizeof *strings), **next = strings;
    for (size_t i = 0; i < json_array_size(list); i++)
        if ((*next = json_string_value(json_array_get(list, i)))) next++;
    return strings;
}

/* Returns the variable's place in the list, or else the list's end. */
static const char *const *find_variable(const char *const *env, const char *variable) {
    while (*env && strncmp(*env, variable, strcspn(variable, "=") + 1) != 0) env++;
    return env;
}

static void add_default(const char **env, const char *variable) {
    const char **place = env + (find_variable(env, variable) - env);
    if (!*place) *place = variable;
}

static int open_in_image(const struct container_image *image, const char *path, int flags) {
    int root = open(image->root, O_PATH | O_CLOEXEC), fd = root < 0 ? -1 : open_below(root, path, flags);
    if (root >= 0) close(root);
    return fd;
}

/* "User" is a name or a number, and may be followed by a colon and a group. Sets the user's number and home. */
static int read_user(struct container_image *image, char **home, struct error *e) {
    const char *given = json_text_at(image->config, "User");
    size_t size = strcspn(given, ":");
    bool is_number = strspn(given, "0123456789") == size;
    image->user = (uint32_t)strtoul(given, NULL, 10);
    int fd = open_in_image(image, "/etc/passwd", O_RDONLY);
    FILE *users = fd < 0 ? NULL : fdopen(fd, "r");
    const struct passwd *user = NULL;
    while (users && (user = fgetpwent(users)))
        if (is_number ? user->pw_uid == image->user : bytes_equal(bytes_str(user->pw_name), bytes_of(given, size)))
            break;
    if (users) fclose(users);
    if (user) image->user = user->pw_uid;
    if (!user && !is_number && !bytes_equal(bytes_str("root"), bytes_of(given, size)))
        return error_set(e, "its /etc/passwd lacks its user \"%.100s\"", given);
    *home = xformat("HOME=%s", user && user->pw_dir ? user->pw_dir : "/");
    return 0;
}

static const struct container_image *load_entry(const char *name, const char *entry, struct error *e) {
    struct container_image image = {.root = xformat("%s/root", entry), .next = loaded};
    char *path = xformat("%s/config.json", entry), *home = NULL;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    json_t *whole = fd < 0 || file_digest(fd, image.digest) ? NULL : json_loadfd(fd, 0, NULL);
    if (fd >= 0) close(fd);
    free(path);
    image.config = json_object_get(whole, "config");
    if (whole && is_folder(image.root) ? read_user(&image, &home, e)
                                       : error_set(e, "%s is damaged; remove it", entry)) {
        json_decref(whole);
        free(image.root);
        return NULL;
    }
    image.whole = whole;
    image.name = xstrdup(name);
    image.entry = xstrdup(entry);
    image.entrypoint = strings_of(json_object_get(image.config, "Entrypoint"));
    image.command = strings_of(json_object_get(image.config, "Cmd"));
    image.env = strings_of(json_object_get(image.config, "Env"));
    add_default(image.env, "PATH=" STANDARD_PATH);
    add_default(image.env, image.home = home);
    image.directory = *json_text_at(image.config, "WorkingDir") ? json_text_at(image.config, "WorkingDir") : "/";
    return loaded = memcpy(xmalloc(sizeof image), &image, sizeof image);
}

static const struct container_image *find_loaded(const char *name) {
    const struct container_image *image = loaded;
    while (image && strcmp(image->name, name) != 0) image = image->next;
    return image;
}

const struct container_image *image_get_unpacked(const char *entry, struct error *e) {
    return find_loaded(entry) ? find_loaded(entry) : load_entry(entry, entry, e);
}

const struct container_image *image_get(const char *name, struct error *e) {
    if (find_loaded(name)) return find_loaded(name);
    struct error why;
    char *entry = find_entry(name, &why);
    const struct container_image *image = entry ? load_entry(name, entry, &why) : NULL;
    free(entry);
    if (image) return image;
    make_printable(why.text);
    error_set(e, "cannot use the image %.200s: %.750s", name, why.text);
    return NULL;
}

char *image_find_program(const struct container_image *image, const char *name, const char *const *env,
                         struct error *e) {
    if (strchr(name, '/')) return xstrdup(name);
    const char *path = *find_variable(env && *find_variable(env, "PATH=") ? env : image->env, "PATH=");
    for (const char *at = strchr(path, '='); *at++; at += strcspn(at, ":")) {
        struct stat st;
        char *program = xformat("%.*s/%s", (int)strcspn(at, ":"), at, name);
        int fd = open_in_image(image, program, O_PATH);
        bool found = fd >= 0 && fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_mode & 0111;
        if (fd >= 0) close(fd);
        if (found) return program;
        free(program);
    }
    error_set(e, "the image %s has no executable file %s in its %s", image->name, name, path);
    return NULL;
}
