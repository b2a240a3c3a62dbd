/* Loads unpacked images, and finds files in them. */
#include "targets/image/internal.h"

#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/program.h"

/*| @term image-cache [applications/images]
 *| How harrow unpacks and caches an image.
 *|
 *| harrow verifies an image's digests and unpacks it into the cache, which is `harrow/images` under
 *| `$XDG_CACHE_HOME` or `~/.cache`. It is safe to delete the cache. From a multi-platform image, harrow takes the
 *| first variant that matches this machine's architecture. An unpacked image is limited to 8 GiB; to allow more, set
 *| for example `HARROW_IMAGE_LIMIT=20G`. Unpacking drops devices, FIFOs, setuid and setgid bits, owners and extended
 *| attributes.
 *| @alias HARROW_IMAGE_LIMIT
 *|
 *| @term image-replays
 *| What a replay notices about changed images and mounts.
 *|
 *| `harrow replay` tells you if an image has changed since the run. It also tells you if a bind-mounted file under
 *| the target file's directory has changed, but checks only the first 500 files of each mount.
 *|
 *| A program that depends on inode numbers or on the order of directory entries
 *| [may not replay exactly](worlds.md#limits-of-the-simulated-kernel). */

static struct container_image *loaded;

const struct container_image *images_loaded(void) {
    return loaded;
}

/* Returns the strings of a list, with room for one more. They stay the list's. */
static const char **strings_of(const json_t *list) {
    const char **strings = xcalloc(json_array_size(list) + 2, sizeof *strings), **next = strings;
    for (size_t i = 0; i < json_array_size(list); i++)
        if ((*next = json_string_value(json_array_get(list, i)))) next++;
    return strings;
}

static void add_default(const char **env, const char *variable) {
    const char **place = env + (environment_find(env, variable) - env);
    if (!*place) *place = variable;
}

int image_open_file(const struct container_image *image, const char *path, int flags) {
    int root = open(image->root, O_PATH | O_CLOEXEC), fd = root < 0 ? -1 : open_below(root, path, flags);
    if (root >= 0) close(root);
    return fd;
}

char *image_resolve(const struct container_image *image, const char *path) {
    char link[32], root[PATH_MAX], real[PATH_MAX];
    int fd = image_open_file(image, path, O_PATH);
    if (fd < 0) return nullptr;
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    bool found = realpath(link, real) && realpath(image->root, root) && strncmp(real, root, strlen(root)) == 0;
    close(fd);
    return found ? path_normalize(real + strlen(root)) : nullptr;
}

char *path_normalize(const char *path) {
    char *copy = xstrdup(path), *rest = copy, *out = xcalloc(strlen(path) + 2, 1);
    for (const char *name; (name = strsep(&rest, "/"));) {
        if (strcmp(name, "..") == 0)
            *(*out ? strrchr(out, '/') : out) = 0;
        else if (*name && strcmp(name, ".") != 0)
            sprintf(out + strlen(out), "/%s", name);
    }
    if (!*out) strcpy(out, "/");
    free(copy);
    return out;
}

static struct container_image *load_entry(const char *name, const char *entry, struct error *e) {
    struct container_image image = {.root = xformat("%s/root", entry), .next = loaded};
    char *path = xformat("%s/config.json", entry);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    json_t *whole = fd < 0 || file_digest(fd, image.digest) ? nullptr : json_loadfd(fd, 0, nullptr);
    if (fd >= 0) close(fd);
    free(path);
    image.config = json_object_get(whole, "config");
    if (!whole || !is_folder(image.root)) {
        error_set(e, "%s is damaged; remove it", entry);
        json_decref(whole);
        free(image.root);
        return nullptr;
    }
    image.whole = whole;
    image.name = xstrdup(name);
    image.entry = xstrdup(entry);
    image.entrypoint = strings_of(json_object_get(image.config, "Entrypoint"));
    image.command = strings_of(json_object_get(image.config, "Cmd"));
    image.env = strings_of(json_object_get(image.config, "Env"));
    add_default(image.env, "PATH=" STANDARD_PATH);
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

static const struct container_image *get_image(const char *name, bool may_pull, struct error *e) {
    if (find_loaded(name)) return find_loaded(name);
    struct error why;
    struct image_origin origin = {};
    char *entry = image_find_entry(name, may_pull, &origin, &why);
    struct container_image *image = entry ? load_entry(name, entry, &why) : nullptr;
    if (image && origin.place) fprintf(stderr, "harrow: the image %s comes from %s\n", name, origin.place);
    if (image && origin.similar_name) {
        make_printable(origin.similar_name);
        image->doubt = xformat("harrow assumed that the image %s is the archive's %s; if so, use that name", name,
                               origin.similar_name);
        fprintf(stderr, "%s\n", image->doubt);
    }
    free(origin.place);
    free(origin.similar_name);
    free(entry);
    if (image) return image;
    make_printable(why.text);
    error_set(e, "cannot use the image %.200s: %.750s", name, why.text);
    return nullptr;
}

const struct container_image *image_get(const char *name, struct error *e) {
    return get_image(name, true, e);
}

const struct container_image *image_get_without_pull(const char *name, struct error *e) {
    return get_image(name, false, e);
}

char *image_find_program(const struct container_image *image, const char *name, const char *const *env,
                         struct error *e) {
    if (strchr(name, '/')) return xstrdup(name);
    const char *path = *environment_find(env && *environment_find(env, "PATH=") ? env : image->env, "PATH=");
    for (const char *at = strchr(path, '='); *at++; at += strcspn(at, ":")) {
        struct stat st;
        char *program = xformat("%.*s/%s", (int)strcspn(at, ":"), at, name);
        int fd = image_open_file(image, program, O_PATH);
        bool found = fd >= 0 && fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_mode & 0111;
        if (fd >= 0) close(fd);
        if (found) return program;
        free(program);
    }
    error_set(e, "the image %s has no executable file %s in its %s", image->name, name, path);
    return nullptr;
}
