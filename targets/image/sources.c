/* Finds an image in a file, an engine or a registry, and keeps it in the cache.
 *
 * An entry of the cache is named after a hash: of the archive or a folder's index, of the id that an engine gives the
 * image, or of its name in a registry. It is made under another name, with the cache locked, so an entry that exists is
 * complete.
 *
 * Hints are small files beside the cache that spare later commands work. Some hold the names in an archive with a
 * certain inode and times, or its entry, so that the archive is not read again. Others hold what a name last led to. */
#include "targets/image/internal.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/file.h"

/*| @term image-sources [applications/images]
 *| Where harrow looks for a container image.
 *|
 *| The field `image` has one of these forms:
 *|
 *| - A name, such as `postgres:16`, as in a Compose file. A file with that name takes precedence.
 *| - A file: the output of `docker save` or `podman save` with one image, optionally compressed. A path in a target
 *|   file is relative to the target file.
 *| - A directory: an OCI layout, as written by `skopeo copy` and `umoci`, or Podman's `docker-dir`.
 *| - `docker://NAME`: an image in a registry, even if this machine has an image with that name.
 *|
 *| If `image` is a name, harrow searches these places in order:
 *|
 *| - The archives that the environment variable `HARROW_IMAGES` lists, separated by colons. An archive may hold
 *|   several images, and you can also list a directory of archives.
 *| - Docker, and then Podman. If you rebuild an image there, the next harrow command uses the new version.
 *| - harrow's cache of the images that it has used before. You can therefore replay a run even after you have
 *|   deleted the archive or stopped Docker.
 *| - The registry, through `skopeo` and its saved credentials. harrow never downloads a cached image again, so use a
 *|   fixed version rather than `latest`.
 *|
 *| An archive may list an image with a registry that your name lacks, or the other way round. For example, you ask
 *| for `db:1` and the archive has `registry.example/db:1`. harrow takes such an image only if no archive has your
 *| exact name, and the result then has a warning. If the archives have the name from several registries, harrow
 *| refuses to choose. Podman's name for a local build, such as `localhost/app`, counts as an exact match for `app`.
 *| @alias HARROW_IMAGES */

#define REGISTRY_PREFIX "docker://"
#define ARCHIVES_VARIABLE "HARROW_IMAGES"
#define ARCHIVE_PATTERN "*.@(tar|tgz|tar.gz|tar.xz|tar.zst|tar.bz2)"
#define ENGINE_ANSWER_MS 20000 /* a daemon that hangs must not make harrow hang */

struct source {
    enum { FROM_FILE, FROM_ENGINE, FROM_REGISTRY } kind;
    const char *place; /* the path, the engine's command, or docker://NAME */
    const char *name;  /* of the image there; NULL for the only one */
    const char *id;    /* in the engine */
};

/* The functions that look for an image return one of these. */
enum lookup { LOOKUP_FAILED = -1, FOUND, ABSENT };

static bool is_in_registry(const char *name) {
    return strncmp(name, REGISTRY_PREFIX, strlen(REGISTRY_PREFIX)) == 0;
}

static bool is_layout(const char *path) {
    return folder_has(path, "index.json") || folder_has(path, "manifest.json");
}

bool image_is_path(const char *folder, const char *name) {
    if (is_in_registry(name)) return false;
    if (!isalnum((unsigned char)*name) || fnmatch("+([[:alnum:]._:/@-])", name, FNM_EXTMATCH) != 0) return true;
    char *path = xformat("%s/%s", folder, name);
    bool exists = is_folder(path) ? is_layout(path) : access(path, F_OK) == 0;
    free(path);
    return exists || fnmatch(ARCHIVE_PATTERN, name, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

/* The caller frees the result. image_find_entry has made sure that there is a cache. */
static char *path_in_cache(const char *part, uint64_t key) {
    char *folder = cache_path(part, nullptr), *path = xformat("%s/%016lx", folder, key);
    free(folder);
    return path;
}

static bool has_entry(uint64_t key) {
    char *entry = path_in_cache(IMAGES_FOLDER, key);
    bool exists = is_folder(entry);
    free(entry);
    return exists;
}

enum hint_kind { HINT_ENTRY, HINT_NAMES, HINT_SIMILAR_NAME };

static char *read_hint_text(uint64_t about, enum hint_kind kind) {
    char *path = path_in_cache(IMAGE_HINTS_FOLDER, about + kind), *text = file_read_text(path);
    free(path);
    return text;
}

/* A hint that is missing or cut off only costs time, so failures do not matter. */
static void write_hint_text(uint64_t about, enum hint_kind kind, const char *text) {
    char *path = path_in_cache(IMAGE_HINTS_FOLDER, about + kind), *old = file_read_text(path);
    if (strcmp(old, text) != 0 && folder_make_parents(path) == 0) file_write(path, bytes_str(text));
    free(old);
    free(path);
}

static uint64_t read_hint(uint64_t about) {
    char *text = read_hint_text(about, HINT_ENTRY);
    uint64_t key = strtoul(text, nullptr, 16);
    free(text);
    return key;
}

static void write_hint(uint64_t about, uint64_t key) {
    char *text = xformat("%016lx\n", key);
    write_hint_text(about, HINT_ENTRY, text);
    free(text);
}

/* Runs a tool in `folder`. With the descriptor `answer`, it is a question: the tool has little time, and its errors
 * are not shown. */
static int run_tool(const char *const *argv, const char *folder, int answer, struct error *e) {
    posix_spawn_file_actions_t actions;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_addchdir_np(&actions, folder); /* the tools take no path with a colon */
    posix_spawn_file_actions_adddup2(&actions, answer < 0 ? STDERR_FILENO : answer, STDOUT_FILENO);
    if (answer >= 0) posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
    pid_t pid;
    int status = -1, error = posix_spawnp(&pid, argv[0], &actions, nullptr, (char *const *)(uintptr_t)argv, environ);
    posix_spawn_file_actions_destroy(&actions);
    if (error) return error_set(e, "cannot run %s: %s; apt-get install %s", argv[0], strerror(error), argv[0]);

    struct pollfd end = {.fd = answer < 0 ? -1 : (int)syscall(SYS_pidfd_open, pid, 0), .events = POLLIN};
    if (end.fd >= 0 && poll(&end, 1, ENGINE_ANSWER_MS) == 0) {
        fprintf(stderr, "harrow: %s does not answer, so its images are not used\n", argv[0]);
        kill(pid, SIGKILL);
    }
    if (end.fd >= 0) close(end.fd);
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR) continue;
    return status ? error_set(e, "%s could not fetch it, and says why above", argv[0]) : 0;
}

static int fill_draft(const struct source *s, const char *draft, struct error *e) {
    if (s->kind == FROM_FILE) return image_unpack(s->place, s->name, draft, e);
    const char *const pull[] = {"skopeo", "copy", "--quiet", "--", s->place, "oci:pulled:image", nullptr};
    const char *const save[] = {s->place, "save", "-o", "pulled", s->id, nullptr};
    char *pulled = xformat("%s/pulled", draft);
    int failed =
        run_tool(s->kind == FROM_ENGINE ? save : pull, draft, -1, e) || image_unpack(pulled, nullptr, draft, e);
    folder_remove(pulled);
    free(pulled);
    return failed ? -1 : 0;
}

static int make_entry(const struct source *s, const char *cache, const char *entry, struct error *e) {
    char *draft = xformat("%s/unfinished", cache);
    folder_remove(draft);
    fprintf(stderr, "harrow: %s the image %s into %s\n", s->kind == FROM_REGISTRY ? "fetching" : "unpacking",
            s->name ? s->name : s->place, entry);
    int failed = mkdir(draft, 0700) ? error_set(e, "cannot create %s: %s", draft, strerror(errno)) : 0;
    failed = failed || fill_draft(s, draft, e);
    int folder = failed ? -1 : open(draft, O_RDONLY | O_CLOEXEC);
    if (!failed && (syncfs(folder) || rename(draft, entry)))
        failed = error_set(e, "cannot create %s: %s", entry, strerror(errno));
    if (folder >= 0) close(folder);
    folder_remove(draft);
    free(draft);
    return failed ? -1 : 0;
}

static enum lookup provide_entry(const struct source *s, uint64_t key, struct error *e) {
    char *cache = cache_path(IMAGES_FOLDER, nullptr), *entry = path_in_cache(IMAGES_FOLDER, key);
    int lock = -1, failed = 0;
    if (!is_folder(entry) && (folder_make_parents(entry) || (lock = open(cache, O_RDONLY | O_CLOEXEC)) < 0))
        failed = error_set(e, "cannot use %s: %s; XDG_CACHE_HOME can name another directory", cache, strerror(errno));
    if (lock >= 0) flock(lock, LOCK_EX);
    if (!failed && !is_folder(entry)) failed = make_entry(s, cache, entry, e);
    if (lock >= 0) close(lock);
    free(entry);
    free(cache);
    return failed ? LOOKUP_FAILED : FOUND;
}

static int hash_source(const char *source, uint64_t *hash, struct error *e) {
    const char *index = !is_folder(source) ? "" : folder_has(source, "index.json") ? "/index.json" : "/manifest.json";
    char *path = xformat("%s%s", source, index);
    int error = file_hash(path, hash) ? errno : 0;
    free(path);
    if (!error) return 0;
    if (error == EINVAL) return error_set(e, "it is empty, or no regular file");
    if (error == ENOENT && *index) return error_set(e, "the directory has no index.json, so it is not an image");
    if (error == ENOENT) return error_set(e, "there is no such file");
    return *index ? error_set(e, "its file %s: %s", index + 1, strerror(error)) : error_set(e, "%s", strerror(error));
}

/* Returns a number that changes whenever the archive does, or 0 if the path is no file. */
static uint64_t archive_version(const char *path, const char *name) {
    struct stat st;
    if (stat(path, &st) || !S_ISREG(st.st_mode)) return 0;
    const uint64_t parts[] = {st.st_dev, st.st_ino, (uint64_t)st.st_size, (uint64_t)st.st_ctim.tv_sec,
                              (uint64_t)st.st_ctim.tv_nsec};
    return hash_bytes(bytes_str(name ? name : ""), hash_bytes(bytes_of(parts, sizeof parts), 0));
}

static enum lookup find_in_file(const char *path, const char *name, uint64_t *key, struct error *e) {
    uint64_t version = archive_version(path, name);
    *key = read_hint(version);
    if (has_entry(*key)) return FOUND;

    if (hash_source(path, key, e)) return LOOKUP_FAILED;
    if (name) *key = hash_bytes(bytes_str(name), *key);
    if (provide_entry(&(struct source){FROM_FILE, path, name}, *key, e)) return LOOKUP_FAILED;
    if (version) write_hint(version, *key);
    return FOUND;
}

static json_t *names_in_file(const char *path, struct error *e) {
    uint64_t version = archive_version(path, nullptr);
    char *text = read_hint_text(version, HINT_NAMES);
    json_t *names = json_loads(text, 0, nullptr);
    free(text);
    if (names || image_read_names(path, &names, e) || !version) return names;

    text = json_dumps(names, JSON_COMPACT);
    write_hint_text(version, HINT_NAMES, text);
    free(text);
    return names;
}

struct archive_search {
    const char *name;
    enum name_match match; /* the best so far */
    char *path, *listed;   /* the first archive with such a match, and the name there */
    char *rival;           /* another similar name */
};

static int search_file(const char *path, struct archive_search *s, struct error *e) {
    struct error why;
    json_t *names = names_in_file(path, &why);
    if (!names) return error_set(e, "%s in " ARCHIVES_VARIABLE ": %.700s", path, why.text);
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *listed = json_string_value(json_array_get(names, i));
        enum name_match match = image_name_match(listed, s->name);
        if (match > s->match) {
            free(s->path);
            free(s->listed);
            *s = (struct archive_search){s->name, match, xstrdup(path), xstrdup(listed), s->rival};
        } else if (match == NAME_SIMILAR && !s->rival && image_name_match(listed, s->listed) != NAME_SAME) {
            s->rival = xstrdup(listed);
        }
    }
    json_decref(names);
    return 0;
}

/* `path` is an archive, a layout, or a folder of archives. */
static int search_path(const char *path, struct archive_search *s, struct error *e) {
    if (s->match == NAME_SAME) return 0;
    if (!is_folder(path) || is_layout(path)) return search_file(path, s, e);
    struct dirent **files = nullptr;
    int failed = 0;
    for (int count = scandir(path, &files, nullptr, alphasort), i = 0; i < count; free(files[i++])) {
        char *file = xformat("%s/%s", path, files[i]->d_name);
        if (!failed && fnmatch(ARCHIVE_PATTERN, files[i]->d_name, FNM_EXTMATCH | FNM_CASEFOLD) == 0)
            failed = search_path(file, s, e);
        free(file);
    }
    free(files);
    return failed;
}

static enum lookup take_best_match(const struct archive_search *s, uint64_t *key, struct image_origin *origin,
                                   struct error *e) {
    struct error why;
    if (s->match == NAME_DIFFERS) return ABSENT;
    if (s->match == NAME_SIMILAR && s->rival)
        return error_set(e, ARCHIVES_VARIABLE " has both %.200s and %.200s; write the name with its registry",
                         s->listed, s->rival);
    if (find_in_file(s->path, s->name, key, &why))
        return error_set(e, "%s in " ARCHIVES_VARIABLE ": %.700s", s->path, why.text);
    *origin = (struct image_origin){xstrdup(s->path), s->match == NAME_SIMILAR ? xstrdup(s->listed) : nullptr};
    return FOUND;
}

static enum lookup find_in_archives(const char *name, uint64_t *key, struct image_origin *origin, struct error *e) {
    const char *given = getenv(ARCHIVES_VARIABLE);
    char *list = xstrdup(given ? given : ""), *rest = list;
    struct archive_search s = {name};
    int failed = 0;
    for (const char *path; !failed && (path = strsep(&rest, ":"));)
        if (*path) failed = search_path(path, &s, e);
    enum lookup result = failed ? LOOKUP_FAILED : take_best_match(&s, key, origin, e);
    free(s.path);
    free(s.listed);
    free(s.rival);
    free(list);
    return result;
}

/* Each command asks for the image's id, so that it notices a new build. */
static enum lookup find_in_engine(const char *engine, const char *name, uint64_t *key, struct image_origin *origin,
                                  struct error *e) {
    const char *const inspect[] = {engine, "image", "inspect", "--format", "{{.Id}}", name, nullptr};
    char id[IMAGE_DIGEST_BYTES] = "";
    int answer = memfd_create("id", MFD_CLOEXEC);
    if (answer < 0) return error_set(e, "cannot ask %s: %s", engine, strerror(errno));
    bool answers = run_tool(inspect, ".", answer, nullptr) == 0 && pread(answer, id, sizeof id - 1, 0) > 0;
    close(answer);
    id[strcspn(id, "\n")] = 0;
    if (!answers || fnmatch("?(" IMAGE_DIGEST_PREFIX ")+([0-9a-f])", id, FNM_EXTMATCH) != 0) return ABSENT;
    *key = hash_bytes(bytes_str(id), 0);
    origin->place = xstrdup(engine);
    return provide_entry(&(struct source){FROM_ENGINE, engine, name, id}, *key, e);
}

static enum lookup find_in_registry(const char *url, uint64_t *key, struct error *e) {
    *key = hash_bytes(bytes_str(url), 0);
    return provide_entry(&(struct source){FROM_REGISTRY, url}, *key, e);
}

static enum lookup find_by_name(const char *name, bool may_pull, uint64_t *key, struct image_origin *origin,
                                struct error *e) {
    char *full = image_full_name(name), *url = xformat(REGISTRY_PREFIX "%s", full);
    uint64_t hint = hash_bytes(bytes_str(full), 0);
    enum lookup result = find_in_archives(name, key, origin, e);
    if (result == ABSENT) result = find_in_engine("docker", name, key, origin, e);
    if (result == ABSENT) result = find_in_engine("podman", name, key, origin, e);
    if (result == ABSENT && has_entry(*key = read_hint(hint))) {
        origin->place = xstrdup("harrow's cache, as it was last used");
        char *similar = read_hint_text(hint, HINT_SIMILAR_NAME);
        origin->similar_name = *similar ? xstrdup(similar) : nullptr;
        free(similar);
        result = FOUND;
    }
    if (result == ABSENT && !may_pull)
        result = error_set(e, "neither Docker nor Podman has it, and its pull_policy forbids a pull. Build or pull it, "
                              "or name an archive that holds it with " ARCHIVES_VARIABLE "=FILE");
    if (result == ABSENT) {
        struct error why;
        origin->place = xstrdup("its registry, through skopeo");
        if ((result = find_in_registry(url, key, &why)) != FOUND)
            error_set(e,
                      "there is no such file, neither Docker nor Podman has it, and %.400s. Build or pull it, or name "
                      "an archive that holds it with " ARCHIVES_VARIABLE "=FILE",
                      why.text);
    }
    if (result == FOUND) {
        write_hint_text(hint, HINT_SIMILAR_NAME, origin->similar_name ? origin->similar_name : "");
        write_hint(hint, *key);
    }
    free(url);
    free(full);
    return result;
}

char *image_find_entry(const char *name, bool may_pull, struct image_origin *origin, struct error *e) {
    uint64_t key = 0;
    char *cache = cache_path(IMAGES_FOLDER, e);
    if (!cache) return nullptr;
    free(cache);
    enum lookup result = is_in_registry(name)       ? find_in_registry(name, &key, e)
                         : image_is_path(".", name) ? find_in_file(name, nullptr, &key, e)
                                                    : find_by_name(name, may_pull, &key, origin, e);
    return result == FOUND ? path_in_cache(IMAGES_FOLDER, key) : nullptr;
}
