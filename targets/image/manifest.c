/* Finds the configuration and the layers of an image, checks them against their digests, and applies the layers. The
 * formats are those of the OCI Image Format Specification 1.1 (index.json), and of `docker save` (manifest.json). */
#include "targets/image/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "base/file.h"

#define INDEX_DEPTH_MAX 4
#define BLOBS_FOLDER "blobs/sha256/"
#define NAME_ANNOTATION "org.opencontainers.image.ref.name"
#define SAVE_ADVICE "write one with `docker save NAME -o FILE`"

int file_digest(int fd, char out[IMAGE_DIGEST_BYTES]) {
    uint8_t block[65536], hash[32];
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    EVP_DigestInit(context, EVP_sha256());
    ssize_t size;
    for (off_t at = 0; (size = pread(fd, block, sizeof block, at)) > 0; at += size)
        EVP_DigestUpdate(context, block, (size_t)size);
    EVP_DigestFinal(context, hash, nullptr);
    EVP_MD_CTX_free(context);
    out = stpcpy(out, IMAGE_DIGEST_PREFIX);
    for (size_t i = 0; i < sizeof hash; i++) sprintf(out + 2 * i, "%02x", hash[i]);
    return (int)size;
}

/* Opens a file of the image. Its hash must be in its path, or be `expected`, which may be NULL. */
static int open_checked(int layout, const char *path, const char *expected, struct error *e) {
    char digest[IMAGE_DIGEST_BYTES];
    int fd = open_below(layout, path, O_RDONLY | O_NONBLOCK);
    if (fd < 0 || file_digest(fd, digest))
        error_set(e, "cannot read its file %.200s: %s", path, strerror(errno));
    else if (strstr(path, digest + strlen(IMAGE_DIGEST_PREFIX)) || (expected && strcmp(expected, digest) == 0))
        return fd;
    else
        error_set(e, "its file %.200s does not match its digest; save or copy the image again", path);
    if (fd >= 0) close(fd);
    return -1;
}

static json_t *read_json(int fd) { /* closes fd, which may be -1 */
    struct stat st;
    if (fd < 0) return nullptr;
    json_t *json = fstat(fd, &st) == 0 && st.st_size <= IMAGE_JSON_BYTES_MAX ? json_loadfd(fd, 0, nullptr) : nullptr;
    close(fd);
    return json;
}

static const char *own_architecture(void) {
    static struct utsname machine;
    uname(&machine);
    if (strcmp(machine.machine, "x86_64") == 0) return "amd64";
    return strcmp(machine.machine, "aarch64") == 0 ? "arm64" : machine.machine;
}

static bool fits_machine(const json_t *platform) {
    const char *architecture = json_string_at(platform, "architecture"), *system = json_string_at(platform, "os");
    return (!architecture || !strcmp(architecture, own_architecture())) && (!system || !strcmp(system, "linux"));
}

/* Adds the names of an entry of Docker's manifest.json, or of a descriptor of index.json. */
static void add_names(const json_t *item, json_t *names) {
    const json_t *annotations = json_object_get(item, "annotations");
    json_t *whole = json_object_get(annotations, "io.containerd.image.name"); /* then the other has only the tag */
    json_array_extend(names, json_object_get(item, "RepoTags"));
    json_array_append(names, whole ? whole : json_object_get(annotations, NAME_ANNOTATION));
    if (json_string_at(item, "digest")) json_array_append_new(names, json_sprintf("@%s", json_text_at(item, "digest")));
}

static enum name_match match_of(const json_t *item, const char *name) {
    json_t *names = json_array();
    enum name_match best = NAME_DIFFERS;
    add_names(item, names);
    for (size_t i = 0; i < json_array_size(names); i++)
        best = MAX(best, image_name_match(json_string_value(json_array_get(names, i)), name));
    json_decref(names);
    return best;
}

/* Returns how well an item must match: a similar name counts only if no item has the same one. */
static enum name_match needed_match(const json_t *items, const char *name) {
    for (size_t i = 0; name && i < json_array_size(items); i++)
        if (match_of(json_array_get(items, i), name) == NAME_SAME) return NAME_SAME;
    return NAME_SIMILAR;
}

static json_t *read_indexes(int layout) {
    return json_pack("{s:o*, s:o*}", "index.json", read_json(open_below(layout, "index.json", O_RDONLY | O_NONBLOCK)),
                     "manifest.json", read_json(open_below(layout, "manifest.json", O_RDONLY | O_NONBLOCK)));
}

int image_read_names(const char *source, json_t **out, struct error *e) {
    int fd = open(source, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) return error_set(e, "%s", strerror(errno));
    json_t *indexes = is_folder(source) ? read_indexes(fd) : archive_read_indexes(fd, e);
    close(fd);
    if (!indexes) return -1;
    const json_t *docker = json_object_get(indexes, "manifest.json");
    const json_t *descriptors = json_object_get(json_object_get(indexes, "index.json"), "manifests");
    *out = json_array();
    for (size_t i = 0; i < json_array_size(docker); i++) add_names(json_array_get(docker, i), *out);
    for (size_t i = 0; i < json_array_size(descriptors); i++) add_names(json_array_get(descriptors, i), *out);
    json_decref(indexes);
    return 0;
}

static json_t *blob_path(const char *folder, const json_t *descriptor) {
    const char *digest = json_text_at(descriptor, "digest"), *colon = strchr(digest, ':');
    return json_sprintf("%s%s", folder, colon ? colon + 1 : digest);
}

/* Adds an OCI manifest to `found`, by its configuration and in Docker's form. */
static void add_manifest(const json_t *manifest, const char *folder, json_t *found) {
    const json_t *layers = json_object_get(manifest, "layers");
    if (!layers) return;
    json_t *config = blob_path(folder, json_object_get(manifest, "config")), *paths = json_array();
    for (size_t i = 0; i < json_array_size(layers); i++)
        json_array_append_new(paths, blob_path(folder, json_array_get(layers, i)));
    json_object_set_new(found, json_string_value(config), json_pack("{s:O, s:o}", "Config", config, "Layers", paths));
    json_decref(config);
}

static bool is_tagged(const json_t *descriptor) {
    return json_string_at(json_object_get(descriptor, "annotations"), NAME_ANNOTATION) != nullptr;
}

/* Adds the images below an OCI index that fit this machine and have the name, if there is one. */
static int collect_images(int layout, const json_t *index, const char *name, int depth, json_t *found,
                          struct error *e) {
    const json_t *descriptors = json_object_get(index, "manifests");
    add_manifest(index, BLOBS_FOLDER, found);
    bool has_tags = false; /* then an image without one is left over from an earlier copy */
    for (size_t i = 0; i < json_array_size(descriptors); i++) has_tags |= is_tagged(json_array_get(descriptors, i));
    enum name_match needed = needed_match(descriptors, name);
    int failed = 0;
    for (size_t i = 0; i < json_array_size(descriptors) && depth < INDEX_DEPTH_MAX && !failed; i++) {
        const json_t *descriptor = json_array_get(descriptors, i), *platform = json_object_get(descriptor, "platform");
        if (!fits_machine(platform) ||
            (name ? match_of(descriptor, name) < needed : has_tags && !is_tagged(descriptor)))
            continue;
        json_t *path = blob_path(BLOBS_FOLDER, descriptor);
        int fd = open_checked(layout, json_string_value(path), nullptr, e);
        json_t *below = read_json(fd);
        failed = fd < 0 || collect_images(layout, below, nullptr, depth + 1, found, e);
        json_decref(below);
        json_decref(path);
        if (platform && (depth || !has_tags)) break; /* of the variants of one image, the first that fits counts */
    }
    return failed ? -1 : 0;
}

/* Returns the wanted image of the layout, as { "Config": path, "Layers": [path, ...] }. The OCI index goes first,
 * because Docker's list may have only the platform of the machine that saved it. */
static json_t *read_manifest(int layout, const char *name, struct error *e) {
    json_t *indexes = read_indexes(layout), *docker = json_object_get(indexes, "manifest.json");
    json_t *found = json_object(), *manifest = nullptr;
    int failed =
        json_object_size(indexes)
            ? collect_images(layout, json_object_get(indexes, "index.json"), name, 0, found, e)
            : error_set(e, "it has neither index.json nor Docker's manifest.json, so it is not an image; " SAVE_ADVICE);
    if (docker && (failed || json_object_size(found) != 1)) {
        failed = json_object_clear(found);
        add_manifest(docker, "", found); /* in Podman's format docker-dir, the file is one manifest */
        enum name_match needed = needed_match(docker, name);
        for (size_t i = 0; i < json_array_size(docker); i++) {
            json_t *item = json_array_get(docker, i);
            if (!name || match_of(item, name) >= needed) json_object_set(found, json_text_at(item, "Config"), item);
        }
    }
    if (!failed && json_object_size(found) == 1)
        manifest = json_incref(json_object_iter_value(json_object_iter(found)));
    else if (!failed)
        error_set(e, "it holds %zu images for linux/%s, but must hold one; " SAVE_ADVICE, json_object_size(found),
                  own_architecture());
    json_decref(found);
    json_decref(indexes);
    return manifest;
}

static void report_loss(const char *what, uint64_t count) {
    if (count) fprintf(stderr, "harrow: the image is unpacked without its %s (%lu)\n", what, count);
}

static void report_losses(const struct extraction *x) {
    report_loss("devices and FIFOs", x->special_files);
    report_loss("set-id bits", x->set_ids);
    report_loss("owners other than root", x->owners);
    report_loss("extended attributes, such as file capabilities", x->attributes);
}

static int apply_layers(int layout, const json_t *paths, const json_t *config, int root, uint64_t room,
                        struct error *e) {
    const json_t *digests = json_object_get(json_object_get(config, "rootfs"), "diff_ids");
    if (!json_is_object(config)) return error_set(e, "its configuration is not a JSON object");
    if (!fits_machine(config))
        return error_set(e, "it is for %.40s/%.40s, and this machine is linux/%s", json_text_at(config, "os"),
                         json_text_at(config, "architecture"), own_architecture());
    struct extraction x = {room};
    for (size_t i = 0; i < json_array_size(paths); i++) {
        struct error why;
        const char *path = json_string_value(json_array_get(paths, i));
        int fd = open_checked(layout, path ? path : "", json_string_value(json_array_get(digests, i)), &why);
        int failed = fd < 0 || archive_extract(fd, root, i ? ARCHIVE_LAYER : ARCHIVE_PLAIN, &x, &why);
        if (fd >= 0) close(fd);
        if (failed) return error_set(e, "layer %zu: %.700s", i + 1, why.text);
    }
    report_losses(&x);
    return 0;
}

static int make_folder(const char *path, struct error *e) {
    int fd = mkdir(path, 0755) || chmod(path, 0755) ? -1 : open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    return fd < 0 ? error_set(e, "cannot create %s: %s", path, strerror(errno)) : fd;
}

static int unpack_layout(int layout, const char *name, const char *entry, uint64_t limit, struct error *e) {
    json_t *manifest = read_manifest(layout, name, e);
    int fd = manifest ? open_checked(layout, json_text_at(manifest, "Config"), nullptr, e) : -1;
    char *from = xformat("/proc/self/fd/%d", fd), *to = xformat("%s/config.json", entry);
    char *root_path = xformat("%s/root", entry);
    struct buffer text = {};
    int failed = fd < 0;
    if (!failed && (file_read(from, IMAGE_JSON_BYTES_MAX, &text) || file_write(to, bytes_of(text.data, text.size))))
        failed = error_set(e, "cannot write %s: %s", to, strerror(errno));
    json_t *config = read_json(fd);
    int root = failed ? -1 : make_folder(root_path, e);
    failed = root < 0 || apply_layers(layout, json_object_get(manifest, "Layers"), config, root, limit, e);
    if (root >= 0) close(root);
    json_decref(config);
    json_decref(manifest);
    buffer_free(&text);
    free(root_path);
    free(to);
    free(from);
    return failed ? -1 : 0;
}

int image_unpack(const char *source, const char *name, const char *entry, struct error *e) {
    const char *given = getenv(IMAGE_LIMIT_VARIABLE);
    uint64_t limit;
    if (parse_size(given ? given : IMAGE_LIMIT_DEFAULT, &limit))
        return error_set(e, IMAGE_LIMIT_VARIABLE " must be a size such as 20G, not \"%s\"", given);
    int fd = open(source, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return error_set(e, "%s", strerror(errno));
    char *scratch = xformat("%s/layout", entry);
    int layout = is_folder(source) ? fd : make_folder(scratch, e);
    int failed = layout < 0 ||
                 (layout != fd && archive_extract(fd, layout, ARCHIVE_PLAIN, &(struct extraction){limit}, e)) ||
                 unpack_layout(layout, name, entry, limit, e);
    if (layout >= 0 && layout != fd) close(layout);
    close(fd);
    folder_remove(scratch);
    free(scratch);
    return failed ? -1 : 0;
}
