/* Runs and draws sequences of file operations, and describes what they have left. See steps.h. */
#include "tests/nemesis/power/steps.h"

#include <fcntl.h>
#include <fts.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"

constexpr size_t WRITE_BYTES_MAX = 16384;

struct step {
    char verb[16], path[16], to[16];
    unsigned size, offset;
    char letter;
};

static bool is(const struct step *s, const char *verb) {
    return strcmp(s->verb, verb) == 0;
}

static bool write_letters(int fd, const struct step *s) {
    static alignas(4096) char data[WRITE_BYTES_MAX];
    assert(s->size <= sizeof data);
    /* A page that changes while the disk reads it can tear at any byte. harrow does not imitate that. */
    if (sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE)) return false;
    memset(data, s->letter, s->size);
    return pwrite(fd, data, s->size, s->offset) == s->size;
}

static bool run_on_file(int folder, const struct step *s) {
    bool only_syncs = is(s, "fsync") || is(s, "fdatasync") || is(s, "flusher");
    int flags = only_syncs        ? O_RDONLY
                : is(s, "put")    ? O_WRONLY | O_CREAT | O_TRUNC
                : is(s, "append") ? O_WRONLY | O_APPEND
                : is(s, "direct") ? O_WRONLY | O_DIRECT
                                  : O_WRONLY;
    int fd = openat(folder, s->path, flags | O_CLOEXEC, 0644);
    if (fd < 0) return false;

    bool done = is(s, "fsync")       ? fsync(fd) == 0
                : is(s, "fdatasync") ? fdatasync(fd) == 0
                : is(s, "flusher")   ? sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE_AND_WAIT) == 0
                : is(s, "truncate")  ? ftruncate(fd, s->size) == 0
                : is(s, "fallocate") ? fallocate(fd, 0, 0, s->size) == 0
                                     : write_letters(fd, s);
    return close(fd) == 0 && done;
}

static bool run_step(const struct stage *stage, int folder, const struct step *s) {
    if (!stage->is_real && (is(s, "flusher") || is(s, "commit"))) return true;
    if (is(s, "rename")) return renameat(folder, s->path, folder, s->to) == 0;
    if (is(s, "exchange")) return renameat2(folder, s->path, folder, s->to, RENAME_EXCHANGE) == 0;
    if (is(s, "link")) return linkat(folder, s->path, folder, s->to, 0) == 0;
    if (is(s, "unlink")) return unlinkat(folder, s->path, 0) == 0;
    if (is(s, "mkdir")) return mkdirat(folder, s->path, 0755) == 0;
    if (is(s, "wait"))
        stage->wait(stage->ctx, (unsigned)atoi(s->path));
    else if (is(s, "syncfs"))
        stage->sync_all(stage->ctx);
    else if (is(s, "commit"))
        stage->commit(stage->ctx);
    else
        return run_on_file(folder, s);
    return true;
}

bool steps_run(const struct stage *stage, const char *steps) {
    int folder = open(stage->folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    char *copy = xstrdup(steps), *rest = copy, letter = 'A';
    bool done = folder >= 0;
    for (const char *text; done && (text = strsep(&rest, ";")); letter++) {
        struct step s = {.letter = letter};
        sscanf(text, "%15s %15s %15s %u", s.verb, s.path, s.to, &s.offset);
        s.size = (unsigned)atoi(s.to);
        done = run_step(stage, folder, &s);
    }
    free(copy);
    close(folder);
    return done;
}

void steps_prepare(const struct stage *stage) {
    static const struct step steps[] = {{"put", "a", .size = 5000, .letter = 'x'},
                                        {"put", "b", .size = 8192, .letter = 'y'},
                                        {"mkdir", "d"},
                                        {"put", "d/c", .size = 100, .letter = 'z'},
                                        {"syncfs"}};
    int folder = open(stage->folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++)
        if (!run_step(stage, folder, &steps[i])) abort();
    close(folder);
}

bool steps_have_hidden_ones(const char *steps) {
    return strstr(steps, "flusher") || strstr(steps, "commit");
}

#define DRAW(p, ...)                                                                                                   \
    ((const char *const[]){__VA_ARGS__})[prng_below(p, sizeof((const char *[]){__VA_ARGS__}) / sizeof(char *))]

/* Half of the steps go on with the file of the step before, as programs do. */
static char *draw_step(struct prng *p, const char **last_file, bool may_hide) {
    const char *other = DRAW(p, "a", "a", "b", "n", "n", "d/c", "d/n", "e/n");
    const char *file = prng_below(p, 2) ? *last_file : DRAW(p, "a", "b", "n", "n", "d/c", "d/n", "e/n", "e/f/n");
    const char *size = DRAW(p, "100", "100", "700", "4096", "6000");
    const char *offset = DRAW(p, "0", "0", "50", "4000", "4096", "9000");
    const char *folder = DRAW(p, ".", ".", "d", "e");
    const char *length = DRAW(p, "0", "50", "4096", "12000");
    uint64_t kind = prng_below(p, may_hide ? 120 : 100);
    *last_file = kind >= 43 && kind < 57 ? other : file;
    if (kind < 16) return xformat("put %s %s", file, size);
    if (kind < 27) return xformat("append %s %s", file, size);
    if (kind < 36) return xformat("write %s %s %s", file, size, offset);
    if (kind < 41) return xformat("truncate %s %s", file, length);
    if (kind < 43) return xformat("fallocate %s 12000", file);
    if (kind < 57)
        return xformat("%s %s %s", DRAW(p, "rename", "rename", "rename", "rename", "link", "exchange"), file, other);
    if (kind < 59) return xstrdup(DRAW(p, "rename d e", "rename e d", "rename e d/e"));
    if (kind < 64) return xformat("unlink %s", file);
    if (kind < 69) return xstrdup(DRAW(p, "mkdir e", "mkdir e/f", "mkdir e; mkdir e/f"));
    if (kind < 82) return xformat("fsync %s", file);
    if (kind < 90) return xformat("fdatasync %s", file);
    if (kind < 97) return xformat("fsync %s", folder);
    if (kind < 98) return xstrdup("syncfs");
    if (kind < 100) return xstrdup("wait 7");
    return kind < 112 ? xformat("flusher %s", file) : xstrdup("commit");
}

static void skip_wait(void *, unsigned) {
}

static void skip_step(void *) {
}

char *steps_draw(uint64_t seed, const char *scratch) {
    struct prng p;
    prng_seed(&p, seed, 0);
    const struct stage stage = {scratch, true, skip_wait, skip_step, skip_step};
    steps_prepare(&stage);

    struct buffer steps = {};
    const char *last_file = "n";
    bool may_hide = seed % 4 == 0;
    for (uint64_t left = prng_between(&p, 2, 7); left > 0;) {
        char *step = draw_step(&p, &last_file, may_hide);
        /* A hidden step can leave a later sync or timer nothing to commit, which the model cannot know. */
        bool is_too_late =
            steps.size && steps_have_hidden_ones(buffer_text(&steps)) && (strstr(step, "sync") || strstr(step, "wait"));
        if (!is_too_late && steps_run(&stage, step)) {
            buffer_printf(&steps, "%s%s", steps.size ? "; " : "", step);
            left--;
        }
        free(step);
    }
    /* The longest timers come last, since a machine's own setting decides whether data is written back by then. */
    if (prng_below(&p, 40) == 0) buffer_printf(&steps, "; wait 38");
    folder_empty(scratch);
    return buffer_text(&steps);
}

static void describe_file(struct buffer *out, const char *path) {
    struct buffer data = {};
    if (file_read(path, 1 << 20, &data)) buffer_printf(out, "unreadable");
    for (size_t at = 0, end = 0; at < data.size; at = end) {
        while (end < data.size && data.data[end] == data.data[at]) end++;
        buffer_printf(out, "%s%c%zu", at ? "," : "", data.data[at] ? data.data[at] : '.', end - at);
    }
    buffer_free(&data);
}

static int compare_names(const FTSENT **a, const FTSENT **b) {
    return strcmp((*a)->fts_name, (*b)->fts_name);
}

char *steps_outcome(const char *folder) {
    struct buffer out = {};
    char *top = xstrdup(folder);
    FTS *tree = fts_open((char *[]){top, nullptr}, FTS_PHYSICAL | FTS_NOCHDIR, compare_names);
    for (FTSENT *entry; (entry = fts_read(tree));) {
        if (entry->fts_level == 0 || entry->fts_info == FTS_DP || entry->fts_name[0] == '.') continue;
        buffer_printf(&out, "%s%s%c", out.size ? " " : "", entry->fts_path + strlen(top) + 1,
                      entry->fts_info == FTS_D ? '/' : '=');
        if (entry->fts_info != FTS_D) describe_file(&out, entry->fts_path);
    }
    fts_close(tree);
    free(top);
    return buffer_text(&out);
}
