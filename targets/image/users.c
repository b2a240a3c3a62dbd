/* Looks up users and groups in the files of an image, by the rules for `User` in the OCI Image Format Specification. */
#include "targets/image/internal.h"

#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <stdlib.h>

/*| @term image-users [applications/images]
 *| How harrow imitates a change of user.
 *|
 *| Many entry points start as root, give the data to another user with `chown`, and become that user with `gosu`,
 *| `su-exec` or `setpriv`. This works even if you do not run harrow as root, and needs no entry in `/etc/subuid`.
 *|
 *| harrow only imitates the change of user: all processes and files really belong to you. harrow therefore cannot
 *| find bugs in file permissions. A program sees the following behaviour:
 *|
 *| - Each process sees all files as its own. `chown` and `setgroups` succeed but have no effect. With `groups`,
 *|   `getgroups` returns the supplementary groups.
 *| - `setuid` and related calls report success, but `getuid` returns the new id only after the process calls `exec`.
 *|   After that `exec`, the process cannot change its user again.
 *| - As in Docker, every user may listen on a port below 1024. */

#define ID_DIGITS_MAX 10

/* Accepts a number. An image without /etc/passwd has root, too. */
static bool parse_id(const char *text, uint32_t *id) {
    *id = (uint32_t)strtoul(text, nullptr, 10);
    return strcmp(text, "root") == 0 ||
           (!text[strspn(text, "0123456789")] && strlen(text) <= ID_DIGITS_MAX && atol(text) <= INT32_MAX);
}

static FILE *open_table(const struct container_image *image, const char *path) {
    int fd = image ? image_open_file(image, path, O_RDONLY) : open(path, O_RDONLY | O_CLOEXEC);
    return fd < 0 ? nullptr : fdopen(fd, "r");
}

static bool find_account(const struct container_image *image, const char *name, struct image_user *out) {
    bool is_number = parse_id(name, &out->uid);
    FILE *table = open_table(image, "/etc/passwd");
    const struct passwd *row = nullptr;
    while (table && (row = fgetpwent(table)))
        if (is_number ? row->pw_uid == out->uid : strcmp(row->pw_name, name) == 0) break;
    if (table) fclose(table);
    if (row) out->uid = row->pw_uid;
    out->gid = row ? row->pw_gid : 0;
    snprintf(out->name, sizeof out->name, "%s", row ? row->pw_name : "");
    snprintf(out->home, sizeof out->home, "%s", row && row->pw_dir ? row->pw_dir : "/");
    return row || is_number;
}

static bool find_group(const struct container_image *image, const char *name, uint32_t *gid) {
    if (parse_id(name, gid)) return true;
    FILE *table = open_table(image, "/etc/group");
    const struct group *row = nullptr;
    while (table && (row = fgetgrent(table)) && strcmp(row->gr_name, name) != 0) continue;
    if (table) fclose(table);
    if (row) *gid = row->gr_gid;
    return row != nullptr;
}

static bool is_member(const struct group *row, const char *name) {
    for (char **member = row->gr_mem; member && *member; member++)
        if (strcmp(*member, name) == 0) return true;
    return false;
}

int image_find_groups(const struct container_image *image, const struct image_user *user, const char *const *more,
                      uint32_t *out, int room, struct error *e) {
    int count = 0;
    for (; more && *more; more++) {
        if (count == room) return error_set(e, "a node can have at most %d supplementary groups", room);
        if (!find_group(image, *more, &out[count++]))
            return error_set(e, "the /etc/group of %s has no group \"%.100s\"; give another, or a number",
                             image ? image->name : "this machine", *more);
    }

    FILE *table = image && *user->name ? open_table(image, "/etc/group") : nullptr;
    for (const struct group *row; table && count < room && (row = fgetgrent(table));)
        if (is_member(row, user->name)) out[count++] = row->gr_gid;
    if (table) fclose(table);
    return count;
}

int image_find_user(const struct container_image *image, const char *given, struct image_user *out, struct error *e) {
    char *group = xstrdup(given), *name = strsep(&group, ":");
    const char *whose = image ? image->name : "this machine";
    int failed = 0;
    if (!find_account(image, name, out))
        failed = error_set(e, "the /etc/passwd of %s has no user \"%.100s\"; give another, or a number", whose, name);
    else if (group && *group && !find_group(image, group, &out->gid))
        failed = error_set(e, "the /etc/group of %s has no group \"%.100s\"; give another, or a number", whose, group);
    free(name);
    return failed;
}
