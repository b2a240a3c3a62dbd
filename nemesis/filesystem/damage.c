/* Damages one file of a disk after a power loss, when no cache has any of it: flips a bit, or cuts off its end. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "nemesis/filesystem/internal.h"

struct chosen_byte { /* the byte chosen so far */
    struct filesystem *filesystem;
    struct prng *prng;
    const char *pattern;
    const char *reading; /* the file that is being read */
    char *path;          /* relative to the disk; NULL until a byte is chosen */
    uint64_t seen, offset;
    uint8_t value;
};

static int choose_in_piece(void *ctx, struct bytes data, uint64_t offset) {
    struct chosen_byte *c = ctx;
    size_t at = disk_choose_byte(data, &c->seen, c->prng);
    if (at == SIZE_MAX) return 0;
    free(c->path);
    c->path = xstrdup(c->reading);
    c->offset = offset + at;
    c->value = data.data[at];
    return 0;
}

static int choose_in_file(void *ctx, const FTSENT *entry, const char *below) {
    struct chosen_byte *c = ctx;
    c->reading = below + 1;
    pthread_mutex_lock(&c->filesystem->state);
    bool matches = entry->fts_info == FTS_F && path_matches(c->filesystem, c->pattern, c->reading);
    pthread_mutex_unlock(&c->filesystem->state);
    if (!matches) return 0;
    int fd = open(entry->fts_path, O_RDWR | O_CLOEXEC); /* skips a file that we could not change */
    if (fd < 0) return 0;
    int error = visit_data(fd, 0, (uint64_t)entry->fts_statp->st_size, choose_in_piece, c);
    close(fd);
    return error;
}

static int find_end_of_data(void *end, struct bytes data, uint64_t offset) {
    size_t size = disk_data_size(data);
    if (size) *(uint64_t *)end = offset + size;
    return 0;
}

/* Returns 0 or an errno value. */
static int damage_file(int fd, struct chosen_byte *c, struct disk_crash how, struct file_loss *loss) {
    loss->size_before = loss->size_after = (uint64_t)lseek(fd, 0, SEEK_END);
    if (how.flip) {
        c->value ^= (uint8_t)(1u << prng_below(c->prng, 8));
        loss->has_flipped_bit = true;
        loss->flipped_at = c->offset;
        return pwrite_all(fd, &c->value, 1, c->offset);
    }

    uint64_t end = 0;
    int error = visit_data(fd, 0, loss->size_before, find_end_of_data, &end);
    loss->size_after = end > how.truncate_bytes ? end - how.truncate_bytes : 0;
    return error ? error : ftruncate(fd, (off_t)loss->size_after) ? errno : 0;
}

int filesystem_damage(struct filesystem *f, struct disk_crash how, const char *pattern, struct error *e) {
    struct chosen_byte c = {.filesystem = f, .prng = &f->prng, .pattern = pattern};
    int error = walk_folder(f->backing, choose_in_file, &c);
    if (!error && !c.path) return 1;

    if (!error) {
        struct file_loss loss = {.path = xstrdup(c.path), .is_damage = true};
        char *path = xformat("%s/%s", f->backing, c.path);
        int fd = open(path, O_RDWR | O_CLOEXEC);
        error = fd < 0 ? errno : damage_file(fd, &c, how, &loss);
        if (fd >= 0) close(fd);
        free(path);
        ARRAY_ROOM(f->losses, f->losses_count, f->losses_capacity);
        f->losses[f->losses_count++] = loss;
    }
    free(c.path);
    if (error) return error_set(e, "%s: cannot damage a file: %s", f->backing, strerror(error));

    pthread_mutex_lock(&f->state);
    f->counters.files_damaged++;
    pthread_mutex_unlock(&f->state);
    return 0;
}
