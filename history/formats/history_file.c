/* Reads a file more than once (import.h). A regular file is opened again, and text from a pipe is copied to a temporary
 * file while it is first read. The files of one history form a list. */
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "history/formats/import_internal.h"

struct history_file {
    char *name; /* for messages */
    char *path; /* NULL for text in memory, and for standard input */
    struct buffer text;
    int kept_fd; /* AT_PATH: -1, or the file itself, in case it is deleted */
    FILE *copy;  /* of a pipe */
    enum { IN_MEMORY, NOT_READ_YET, AT_PATH, COPIED, GONE } place;
    struct stat first;   /* AT_PATH: the file as it was first read */
    int fd;              /* while it is being read; otherwise -1 */
    uint64_t first_line; /* among the lines of all files; 0 until it is read, and in the first file */
    struct history_file *next;
};

struct history_file *history_file_at(const char *path) {
    struct history_file *f = xcalloc(1, sizeof *f);
    bool standard_input = strcmp(path, "-") == 0;
    f->name = xstrdup(standard_input ? "standard input" : path);
    f->path = standard_input ? nullptr : xstrdup(path);
    f->place = NOT_READ_YET;
    f->fd = f->kept_fd = -1;
    return f;
}

struct history_file *history_file_of(struct bytes text, const char *name) {
    struct history_file *f = xcalloc(1, sizeof *f);
    f->name = xstrdup(name);
    f->fd = f->kept_fd = -1;
    if (text.size) buffer_append(&f->text, text.data, text.size);
    return f;
}

void history_file_add(struct history_file *f, const char *path) {
    while (f->next) f = f->next;
    f->next = history_file_at(path);
}

void history_file_free(struct history_file *f) {
    if (!f) return;
    history_file_free(f->next);
    if (f->kept_fd >= 0) close(f->kept_fd);
    if (f->copy) fclose(f->copy);
    buffer_free(&f->text);
    free(f->name);
    free(f->path);
    free(f);
}

static bool is_unchanged(const struct stat *a, const struct stat *b) {
    return a->st_ino == b->st_ino && a->st_size == b->st_size && a->st_mtim.tv_sec == b->st_mtim.tv_sec &&
           a->st_mtim.tv_nsec == b->st_mtim.tv_nsec;
}

/* Returns a descriptor that the caller closes, or -1. */
static int open_descriptor(struct history_file *f, struct stat *about, struct error *e) {
    if (f->place == GONE || (f->place == COPIED && (fflush(f->copy) != 0 || ferror(f->copy))))
        return error_set(e, "cannot read %s again, since there was no room for a copy; save it to a file", f->name);
    int open_fd = f->place == COPIED ? fileno(f->copy) : f->path ? f->kept_fd : STDIN_FILENO;
    int fd = open_fd < 0 && f->path ? open(f->path, O_RDONLY | O_CLOEXEC) : fcntl(open_fd, F_DUPFD_CLOEXEC, 0);
    if (fd < 0) return error_set(e, "cannot open %s: %s", f->name, strerror(errno));
    if (f->place != NOT_READ_YET) lseek(fd, 0, SEEK_SET);
    if (fstat(fd, about) == 0 && (f->place != AT_PATH || is_unchanged(about, &f->first))) return fd;
    close(fd);
    return error_set(e, "%s has changed since harrow first read it", f->name);
}

static int open_text(struct history_file *f, struct text *t, struct error *e) {
    if (f->place == IN_MEMORY) {
        *t = text_in_memory(bytes_of(f->text.data, f->text.size), f->name);
        return 0;
    }
    struct stat about = {};
    f->fd = open_descriptor(f, &about, e);
    if (f->fd < 0) return -1;

    FILE *copy = nullptr;
    if (f->place == NOT_READ_YET && f->path && S_ISREG(about.st_mode)) {
        f->place = AT_PATH;
        f->first = about;
    } else if (f->place == NOT_READ_YET) {
        copy = f->copy = tmpfile();
        f->place = copy ? COPIED : GONE;
    }
    *t = (struct text){
        .name = f->name, .file = f, .slack = TEXT_SLACK_BYTES, .source = source_of_file(f->fd, copy, f->name)};
    if (S_ISREG(about.st_mode)) t->size_bytes = (uint64_t)about.st_size;
    buffer_reserve(&t->buffer, TEXT_PIECE_BYTES);
    t->at = t->end = t->buffer.data;
    return 0;
}

static void close_text(struct text *t) {
    text_free(t);
    if (!t->file) return;
    close(t->file->fd);
    t->file->fd = -1;
}

int text_next_file(struct text *t, uint64_t lines, struct error *e) {
    struct text next;
    if (!t->file || !t->file->next) return 0;
    if (open_text(t->file->next, &next, e)) return -1;
    t->file->next->first_line = lines + 1;
    next.files = t->files;
    next.lines_before = lines;
    close_text(t);
    *t = next;
    if (text_start(t, e)) return -1;
    text_skip_title(t);
    return 1;
}

static bool is_in_later_file(const struct history_file *f, uint64_t line) {
    return f->next && f->next->first_line && f->next->first_line <= line;
}

const char *history_file_locate(const struct history_file *f, uint64_t *line) {
    while (is_in_later_file(f, *line)) f = f->next;
    if (f->first_line) *line -= f->first_line - 1;
    return f->name;
}

int text_error(const struct text *t, uint64_t line, const char *why, struct error *e) {
    if (!t->files) return error_set(e, "%s:%llu: %s", t->name, (unsigned long long)line, why);
    unsigned long long overall = line;
    const char *name = history_file_locate(t->files, &line);
    return error_set(e, "%s:%llu (line %llu of all files): %s", name, (unsigned long long)line, overall, why);
}

void text_note_ignored(const struct text *t, bool is_cut_short, struct history *h) {
    const char *of = t->files ? " of " : "", *name = t->files ? t->name : "";
    if (is_cut_short) history_caveat(h, "the last line%s%s is incomplete and was ignored", of, name);
    if (t->title_lines)
        history_caveat(h, "the text before line %llu%s%s was ignored", (unsigned long long)t->title_lines + 1, of,
                       name);
}

/* Only times can relate the events of different files, unless the user says that the files follow one another. */
static int import_several(struct text *t, struct import_options o, struct history *h, struct import_result *result,
                          struct error *e) {
    struct field_map fields = o.fields ? *o.fields : (struct field_map){};
    if (!field_map_has(&fields, RULE_ORDER) && field_map_add(&fields, "order=time", e)) return -1;
    o.fields = &fields;
    t->files = t->file;
    if (import_text(t, &o, h, result, e)) return -1;
    if (h->origin->has_columns)
        return error_set(e, "%s: only files in JSON or EDN can be joined; check this log by itself", t->name);
    if (!field_map_says(&fields, RULE_ORDER, "time")) return 0;
    history_caveat(h, "the files were taken for one history with one clock");
    if (!h->untimed) return 0;
    return error_set(e, "the events of several files need times; name their field with --field time=NAME, or use "
                        "--field order=line if each file continues the one before it");
}

int history_file_import(struct history_file *f, const struct import_options *o, struct history *h,
                        struct import_result *result, struct error *e) {
    if (f->path && !f->next && history_is_etcd_report(f->path)) {
        if (o->fields && o->fields->count) return error_set(e, "%s: --field applies only to JSON and EDN", f->name);
        return etcd_report_read(f->path, h, result, e);
    }
    struct text t;
    if (open_text(f, &t, e)) return -1;
    int rc = f->next ? import_several(&t, *o, h, result, e) : import_text(&t, o, h, result, e);
    if (rc == 0 && !f->next && f->place == AT_PATH && f->kept_fd < 0 && origin_has_doubts(h->origin))
        f->kept_fd = fcntl(f->fd, F_DUPFD_CLOEXEC, 0);
    close_text(&t);
    return rc;
}

#define QUOTE_BYTES_MAX 200u

/* Appends the text with single spaces, up to the limit. Returns how many more braces it opens than it closes. */
static int append_compactly(struct bytes text, struct buffer *out) {
    int depth = 0;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i] <= ' ' || text.data[i] == 0x7f ? ' ' : text.data[i];
        depth += (c == '{') - (c == '}');
        bool is_repeated = c == ' ' && (!out->size || out->data[out->size - 1] == ' ');
        if (!is_repeated && out->size <= QUOTE_BYTES_MAX) buffer_append(out, &c, 1);
    }
    return depth;
}

static char *finish_quote(struct buffer *text) {
    size_t size = text->size > QUOTE_BYTES_MAX ? QUOTE_BYTES_MAX : text->size;
    while (size && size < text->size && (text->data[size] & 0xc0) == 0x80) size--; /* a character stays whole */
    while (size && text->data[size - 1] == ' ') size--;
    return xformat("%.*s%s", (int)size, buffer_text(text), text->size > QUOTE_BYTES_MAX ? " ..." : "");
}

static void quote_lines(struct history_file *f, const uint32_t *lines, size_t count, char **texts) {
    struct error ignored;
    struct text t;
    struct bytes line;
    struct buffer quote = {};
    int depth = 0;
    bool ended;
    size_t next = 0;
    if (!count || open_text(f, &t, &ignored)) return;

    bool readable = text_start(&t, &ignored) == 0;
    for (uint64_t number = f->first_line ? f->first_line : 1;
         readable && next < count && text_line(&t, &line, &ended, &ignored) > 0; number++) {
        if (number < lines[next]) continue;
        depth += append_compactly(line, &quote);
        bool next_begins = next + 1 < count && lines[next + 1] == number + 1;
        if (depth > 0 && quote.size <= QUOTE_BYTES_MAX && !next_begins) continue;
        texts[next++] = finish_quote(&quote);
        quote.size = 0;
        depth = 0;
    }
    buffer_free(&quote);
    close_text(&t);
}

void history_file_quote(struct history_file *f, const uint32_t *lines, size_t count, char **texts) {
    memset((void *)texts, 0, count * sizeof *texts);
    for (size_t from = 0, to = 0; f; f = f->next, from = to) {
        while (to < count && !is_in_later_file(f, lines[to])) to++;
        quote_lines(f, lines + from, to - from, texts + from);
    }
}
