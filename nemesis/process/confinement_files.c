/* Decides which of the machine's files appear in the private folders of a confinement, or in its image, and asks the
 * guard to put them there. */
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/program.h"
#include "nemesis/process/confinement_internal.h"

static bool was_requested(const struct confinement *c, const struct guard_request *q) {
    for (size_t i = 0; i < c->shown_count; i++)
        if (c->shown[i].kind == q->kind && c->shown[i].number == q->number && strcmp(c->shown[i].name, q->name) == 0)
            return true;
    return false;
}

static void request_for_each_boot(struct confinement *c, const struct guard_request *q) {
    c->shown = xrealloc(c->shown, (c->shown_count + 1) * sizeof *c->shown);
    c->shown[c->shown_count++] = *q;
    guard_send(c, q);
}

/* Shows an entry of a private folder, and what it links to. Returns false if the machine has no such entry. */
static bool show_entry(struct confinement *c, int folder, const char *name, size_t size, bool follow) {
    struct guard_request q = {.kind = GUARD_SHOW, .number = folder};
    char path[sizeof q.name + 16], target[PATH_MAX];
    struct stat st;
    if (size >= sizeof q.name) return false;
    memcpy(q.name, name, size);
    if (strcmp(q.name, ".") == 0 || strcmp(q.name, "..") == 0) return false;
    if (was_requested(c, &q)) return true;
    snprintf(path, sizeof path, "%s/%s", private_folders[folder], q.name);
    if (lstat(path, &st)) return false;
    request_for_each_boot(c, &q);
    if (follow && S_ISLNK(st.st_mode) && realpath(path, target)) confinement_show_entries(c, target, false);
    return true;
}

/* A name may contain spaces and the like, so this tries each place where it may end, and takes the longest. */
void confinement_show_entries(struct confinement *c, const char *text, bool follow) {
    for (int i = 0; i < TEMPORARY_FOLDERS; i++) {
        for (const char *at = text; (at = strstr(at, private_folders[i]));) {
            at += strlen(private_folders[i]);
            if (*at != '/') continue;
            const char *name = at + strspn(at, "/");
            for (size_t longest = strcspn(name, "/"), size = longest; size > 0; size--)
                if ((size == longest || strchr(AFTER_A_PATH, name[size])) && show_entry(c, i, name, size, follow))
                    break;
        }
    }
}

static bool is_in_shared_run_folder(const struct confinement *c, const char *name) {
    for (size_t i = 0; i < c->shown_count; i++) {
        const struct guard_request *q = &c->shown[i];
        size_t size = strlen(q->name);
        if (q->kind == GUARD_SHOW && q->number == RUN_FOLDER && strncmp(name, q->name, size) == 0 && name[size] == '/')
            return true;
    }
    return false;
}

static void provide_run_file(void *confinement, const char *path) {
    struct guard_request q = {.kind = GUARD_COPY, .number = RUN_FOLDER};
    if (strncmp(path, RUN_PREFIX, strlen(RUN_PREFIX)) != 0)
        confinement_show_entries(confinement, path, false);
    else if ((size_t)snprintf(q.name, sizeof q.name, "%s", path + strlen(RUN_PREFIX)) < sizeof q.name &&
             !was_requested(confinement, &q) && !is_in_shared_run_folder(confinement, q.name))
        request_for_each_boot(confinement, &q);
}

/* A shared folder needs no copy. It may also hold a node's disk, where a lookup could wait for a disk fault. */
static void copy_named_run_files(struct confinement *c, const char *text) {
    for (const char *at = text; (at = strstr(at, RUN_PREFIX)); at++)
        if (!is_in_shared_run_folder(c, at + strlen(RUN_PREFIX))) run_file_find(at, provide_run_file, c);
}

void confinement_show(struct confinement *c, const char *text) {
    pthread_mutex_lock(&c->lock);
    size_t before = c->shown_count;
    if (!c->view) confinement_show_entries(c, text, true);
    if (!c->view) copy_named_run_files(c, text);
    if (c->shown_count > before) guard_await(c);
    pthread_mutex_unlock(&c->lock);
}

void confinement_follow_links(struct confinement *c, const char *text) {
    pthread_mutex_lock(&c->lock);
    size_t before = c->shown_count;
    if (!c->view) run_file_find(text, provide_run_file, c);
    if (c->shown_count > before) guard_await(c);
    pthread_mutex_unlock(&c->lock);
}

void confinement_each_copy(struct confinement *c, path_visitor *visit, void *ctx) {
    pthread_mutex_lock(&c->lock);
    for (size_t i = 0; i < c->shown_count; i++) {
        char path[PATH_MAX];
        struct stat st;
        snprintf(path, sizeof path, RUN_PREFIX "%s", c->shown[i].name);
        if (c->shown[i].kind == GUARD_COPY && lstat(path, &st) == 0 && S_ISREG(st.st_mode)) visit(ctx, path);
    }
    pthread_mutex_unlock(&c->lock);
}

static void show_all_entries(struct confinement *c, int folder) {
    DIR *d = opendir(private_folders[folder]);
    if (!d) return;
    for (const struct dirent *entry; (entry = readdir(d));)
        show_entry(c, folder, entry->d_name, strlen(entry->d_name), true);
    closedir(d);
}

void confinement_share(struct confinement *c, const char *path) {
    char real[PATH_MAX];
    if (!realpath(path, real)) return;
    pthread_mutex_lock(&c->lock);
    confinement_show_entries(c, path, true);
    confinement_show_entries(c, real, true);
    for (int i = 0; i < TEMPORARY_FOLDERS; i++)
        if (strcmp(path, private_folders[i]) == 0) show_all_entries(c, i);
    const char *name = real + strlen(RUN_PREFIX);
    if (strncmp(real, RUN_PREFIX, strlen(RUN_PREFIX)) == 0) show_entry(c, RUN_FOLDER, name, strlen(name), false);
    guard_await(c);
    pthread_mutex_unlock(&c->lock);
}

static void provide_path(struct confinement *c, const char *path, bool is_writable) {
    struct guard_request q = {.kind = GUARD_PROVIDE, .read_only = !is_writable};
    char real[PATH_MAX];
    if ((size_t)snprintf(q.name, sizeof q.name, "%s", path) >= sizeof q.name || was_requested(c, &q)) return;
    if (!realpath(path, real) || strcmp(real, "/") == 0 || strlen(real) >= sizeof q.real) return;
    strcpy(q.real, real);

    size_t earlier = c->shown_count;
    request_for_each_boot(c, &q);
    for (size_t i = 0; i < earlier; i++) { /* the new mount covers those below it */
        struct guard_request inner = c->shown[i];
        if (inner.kind == GUARD_PROVIDE && path_is_within(inner.name, path)) request_for_each_boot(c, &inner);
    }
}

/* A container needs a /tmp of its own that it can write to. */
static void provide_entries(struct confinement *c, const char *folder, bool is_writable) {
    DIR *d = opendir(folder);
    if (!d) return;
    for (const struct dirent *entry; (entry = readdir(d));) {
        char *path = xformat("%s/%s", folder, entry->d_name);
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) provide_path(c, path, is_writable);
        free(path);
    }
    closedir(d);
}

void confinement_provide(struct confinement *c, const char *path, bool is_writable) {
    bool is_temporary = false;
    for (int i = 0; i < TEMPORARY_FOLDERS; i++) is_temporary |= strcmp(path, private_folders[i]) == 0;
    pthread_mutex_lock(&c->lock);
    size_t before = c->shown_count;
    (is_temporary ? provide_entries : provide_path)(c, path, is_writable);
    if (c->shown_count > before) guard_await(c);
    pthread_mutex_unlock(&c->lock);
}
