/* Records and compares the CPU, the kernel and the libraries of a run; see the header. */
#include "harness/worlds/hosts/platform.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <link.h>
#include <stdlib.h>
#include <sys/utsname.h>

#include "base/file.h"
#include "base/program_output.h"
#include "nemesis/process/process.h"

#define PLATFORM_FILE "platform.json"
#define LIBRARY_NAMES "*.@(so|so.[0-9]*|jar)"
/* Of the many that harrow loads, these run scenarios, make the clients' requests, or serve the nodes' disks. */
#define TAKING_PART "lib@(c|m|z|lua*|jansson|curl*|nghttp2|hiredis*|ssl|crypto|gnutls|fuse3).so*"

/* Returns the first value of this field in /proc/cpuinfo, or NULL. The caller frees it. */
static char *cpu_field(const char *name) {
    char *all = file_read_text("/proc/cpuinfo"), *value = nullptr;
    const char *line = strstr(all, name), *colon = line ? strstr(line, ": ") : nullptr;
    if (colon) value = xformat("%.*s", (int)strcspn(colon + 2, "\n"), colon + 2);
    free(all);
    return value;
}

char *platform_cpu(void) {
    char *model = cpu_field("model name");
    return model ? model : xstrdup("unknown processor");
}

static void add_library(json_t *libraries, const char *path) {
    if (fnmatch(LIBRARY_NAMES, basename(path), FNM_EXTMATCH) == 0) json_object_set_new(libraries, path, json_null());
}

void platform_add_opened(json_t *libraries, int fd) {
    char link[32], path[PATH_MAX];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (read_link_at(AT_FDCWD, link, path)) add_library(libraries, path);
}

void platform_add_linked(json_t *libraries, const char *program) {
    char path[PATH_MAX], *list = program_output((const char *const[]){"ldd", program, nullptr}, &(bool){});
    for (const char *at = list; (at = strstr(at, "=> /")); at++)
        if (sscanf(at, "=> %4095s", path) == 1) add_library(libraries, path);
    free(list);
}

/* Returns the file that the path leads to, whose name usually has the version, and its hash; or NULL. */
static json_t *describe_library(const char *path) {
    char real[PATH_MAX];
    uint64_t hash;
    if (!realpath(path, real) || file_hash(real, &hash)) return nullptr;
    return json_pack("{s:o, s:o}", "file", json_text(real), "hash", json_sprintf("%016lx", hash));
}

/* The key is the name without a version, so that it is the same on another system. */
static int add_own_library(struct dl_phdr_info *loaded, size_t size, void *libraries) {
    const char *name = basename(loaded->dlpi_name);
    if (fnmatch(TAKING_PART, name, FNM_EXTMATCH)) return 0;
    char *key = xformat("%.*s", (int)(strstr(name, ".so") - name), name);
    json_object_set_new(libraries, key, describe_library(loaded->dlpi_name));
    free(key);
    return 0;
}

static json_t *describe_platform(json_t *paths, const char *temporary) {
    json_t *libraries = json_object(), *own = json_object();
    for (void *at = json_object_iter(paths); at; at = json_object_iter_next(paths, at)) {
        const char *path = json_object_iter_key(at);
        if (!temporary || strncmp(path, temporary, strlen(temporary)) != 0)
            json_object_set_new(libraries, path, describe_library(path));
    }
    dl_iterate_phdr(add_own_library, own);

    struct utsname system;
    uname(&system);
    char *cpu = platform_cpu(), *flags = cpu_field("\nflags"); /* virtual machines of one model may differ in these */
    json_t *platform = json_pack("{s:o, s:o, s:o, s:o, s:o}", "cpu", json_text(cpu), "cpu_flags", json_text(flags),
                                 "kernel", json_sprintf("%s %s %s", system.sysname, system.release, system.machine),
                                 "libraries", libraries, "harrow_libraries", own);
    free(flags);
    free(cpu);
    return platform;
}

/* A library that was opened through a link is listed twice. The link stays, because an upgrade may redirect it. */
static json_t *without_link_targets(json_t *paths) {
    json_t *kept = json_copy(paths);
    for (void *at = json_object_iter(paths); at; at = json_object_iter_next(paths, at)) {
        char real[PATH_MAX];
        const char *path = json_object_iter_key(at);
        if (realpath(path, real) && strcmp(real, path) != 0) json_object_del(kept, real);
    }
    return kept;
}

void platform_save(json_t *libraries, const char *folder, const char *temporary) {
    json_t *paths = without_link_targets(libraries), *platform = describe_platform(paths, temporary);
    char *file = xformat("%s/" PLATFORM_FILE, folder);
    if (json_dump_file(platform, file, JSON_INDENT(1)))
        fprintf(stderr, "harrow: cannot write %s: %s\n", file, strerror(errno));
    free(file);
    json_decref(platform);
    json_decref(paths);
}

static void compare_libraries(json_t *stored, const json_t *current, const char *whose, json_t *changes) {
    const char *name;
    json_t *then;
    json_object_foreach(stored, name, then) {
        const json_t *now = json_object_get(current, name);
        if (strcmp(json_text_at(then, "hash"), json_text_at(now, "hash")) == 0) continue;
        const char *was = json_text_at(then, "file"), *is = now ? json_text_at(now, "file") : "missing";
        json_array_append_new(changes, strcmp(was, is)
                                           ? json_sprintf("%s library %s was %s, and is %s", whose, name, was, is)
                                           : json_sprintf("%s library %s has other contents", whose, is));
    }
}

/* Returns whether it has changed. */
static bool compare_text(const json_t *then, const json_t *now, const char *key, const char *what, json_t *changes) {
    const char *was = json_text_at(then, key), *is = json_text_at(now, key);
    if (strcmp(was, is) == 0) return false;
    json_array_append_new(changes, json_sprintf("the %s was %s, and is %s", what, was, is));
    return true;
}

void platform_changes(const char *folder, json_t *changes) {
    char *file = xformat("%s/" PLATFORM_FILE, folder);
    json_t *then = json_load_file(file, 0, nullptr);
    free(file);
    if (!then) return;

    json_t *libraries = json_object_get(then, "libraries"), *now = describe_platform(libraries, nullptr);
    if (!compare_text(then, now, "cpu", "CPU", changes) &&
        strcmp(json_text_at(then, "cpu_flags"), json_text_at(now, "cpu_flags")) != 0)
        json_array_append_new(changes, json_string("the CPU has other flags than those in " PLATFORM_FILE));
    compare_text(then, now, "kernel", "kernel", changes);
    compare_libraries(json_object_get(then, "harrow_libraries"), json_object_get(now, "harrow_libraries"), "harrow's",
                      changes);
    compare_libraries(libraries, json_object_get(now, "libraries"), "the", changes);
    json_decref(now);
    json_decref(then);
}
