/* Draws what a power loss does to unsynced writes, and counts what faults of a disk have done. */
#include "nemesis/disk_faults.h"

#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>

struct fault_evidence disk_evidence(const struct disk_counters *c) {
    return (struct fault_evidence){c->syncs_stalled + c->sync_errors + c->write_errors + c->syncs_lied +
                                       c->read_errors + c->bits_rotted,
                                   c->syncs + c->writes + c->reads};
}

void disk_count_delay(struct disk_counters *c, uint64_t now_ns, uint64_t duration_ns) {
    c->syncs_stalled++;
    if (duration_ns < DISK_HANG_NS && now_ns + duration_ns > c->held_until_ns) c->held_until_ns = now_ns + duration_ns;
}

size_t disk_choose_byte(struct bytes file, uint64_t *seen, struct prng *p) {
    size_t chosen = SIZE_MAX;
    for (size_t i = 0; i < file.size; i++)
        if (file.data[i] && prng_below(p, ++*seen) == 0) chosen = i;
    return chosen;
}

/* Matches one directory level at a time. After a mismatch, only the latest ** needs to take one more level. */
static bool levels_match(const char *pattern, const char *path) {
    const char *after_stars = nullptr, *taken_until = nullptr;
    while (*path) {
        char wanted[FAULT_FILE_MAX], name[NAME_MAX + 1];
        size_t wanted_size = strcspn(pattern, "/"), name_size = strcspn(path, "/");
        snprintf(wanted, sizeof wanted, "%.*s", (int)wanted_size, pattern);
        snprintf(name, sizeof name, "%.*s", (int)name_size, path);
        const char *rest = pattern + wanted_size + (pattern[wanted_size] == '/');
        if (strcmp(wanted, "**") == 0) {
            if (!*rest) return true;
            pattern = after_stars = rest;
            taken_until = path;
        } else if (fnmatch(wanted, name, 0) == 0) {
            pattern = rest;
            path += name_size + (path[name_size] == '/');
        } else if (after_stars && (taken_until = strchr(taken_until, '/'))) {
            pattern = after_stars;
            path = ++taken_until;
        } else {
            return false;
        }
    }
    return !*pattern;
}

bool disk_file_matches(const char *pattern, const char *path) {
    if (*pattern == '/') return levels_match(pattern + 1, path);
    const char *slash = strrchr(path, '/');
    return !*pattern || fnmatch(pattern, path, 0) == 0 || (slash && fnmatch(pattern, slash + 1, 0) == 0);
}

size_t disk_data_size(struct bytes file) {
    while (file.size && !file.data[file.size - 1]) file.size--;
    return file.size;
}

enum disk_fate disk_draw_fate(struct prng *p, struct disk_crash chances) {
    uint64_t draw = prng_below(p, PPM);
    if (draw < chances.keep_ppm) return DISK_KEPT;
    return draw - chances.keep_ppm < chances.tear_ppm ? DISK_TORN : DISK_DROPPED;
}

void disk_count_fate(struct disk_counters *c, enum disk_fate fate) {
    *(fate == DISK_KEPT ? &c->writes_kept : fate == DISK_TORN ? &c->writes_torn : &c->writes_dropped) += 1;
}

static uint64_t next_sector(struct disk_write w, uint64_t at) {
    uint64_t next = (at / DISK_SECTOR_BYTES + 1) * DISK_SECTOR_BYTES;
    return next < w.offset + w.size ? next : w.offset + w.size;
}

bool disk_draw_sectors(struct disk_write w, enum disk_fate drawn, struct prng *p) {
    bool lost = false; /* a torn write must lose a sector */
    for (uint64_t at = w.offset, end = at + w.size; drawn != DISK_DROPPED && at < end; at = next_sector(w, at)) {
        if (drawn == DISK_KEPT || (prng_next(p) >> 63 && (lost || next_sector(w, at) < end)))
            *map64_put(w.newest, at / DISK_SECTOR_BYTES, nullptr) = w.number;
        else
            lost = true;
    }
    return drawn == DISK_TORN && prng_next(p) >> 63;
}

uint64_t disk_next_stored(struct disk_write w, uint64_t *at) {
    uint64_t end = *at;
    for (; end < w.offset + w.size; end = next_sector(w, end)) {
        const uint64_t *newest = map64_get(w.newest, end / DISK_SECTOR_BYTES);
        if (newest && *newest >= w.number) continue;
        if (end > *at) break;
        *at = next_sector(w, end);
    }
    return end - *at;
}

enum disk_fate disk_final_fate(struct disk_write w, enum disk_fate drawn) {
    uint64_t at = w.offset, stored = disk_next_stored(w, &at);
    return stored == 0 ? drawn : stored == w.size ? DISK_KEPT : DISK_TORN;
}
