/* Follows the logs and the assertions of third-party nodes. Reading adds no event to a simulated run, so it cannot
 * change one. harrow reads after each slice of time, and before each fault and exit, so that a line is never blamed on
 * a later fault. While a nemesis waits for a moment, it also reads after each step of simulated time. */
#include "harness/worlds/cluster/internal.h"

#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/json_scanner.h"
#include "base/secrets.h"
#include "base/text.h"
#include "nemesis/process/process.h"
#include "targets/runtime/target_file.h"

/*| @term antithesis-sdk [target-files/target-details]
 *| How harrow reads the [assertions](target-file.md#assertions) that a program makes with an Antithesis SDK.
 *|
 *| - harrow tells the SDK where to write through the variables `ANTITHESIS_SDK_LOCAL_OUTPUT` and
 *|   `ANTITHESIS_OUTPUT_DIR`, so do not set them yourself. Disk faults do not affect the SDK's output.
 *| - harrow reads the assertions of nodes and [test commands](applications.md#test-commands), but not those of
 *|   client programs.
 *| - A program and its child processes all write to the same `sdk.jsonl`, and can overwrite each other's assertions.
 *|   Give each process its own file, except with `--hosts`, where harrow reads only `sdk.jsonl` and the SDK's file.
 *| - A malformed line makes the verdict unknown, except for a last line that was cut off.
 *| - Unlike log lines, assertions cannot trigger faults.
 *| @alias ANTITHESIS_OUTPUT_DIR ANTITHESIS_SDK_LOCAL_OUTPUT
 *|
 *| @term sanitizers
 *| AddressSanitizer and ThreadSanitizer work in simulated time and in real time. Do not set `log_path`, because
 *| harrow reads their reports from standard error.
 *|
 *| Leak detection is off in simulated time. The leak detector needs `ptrace`, which the simulator is already using
 *| on the process. Use `--world local` to find leaks.
 *|
 *| If your program is stripped and linked with `-static-libasan`, harrow cannot tell that it contains a leak
 *| detector. Turn the detector off yourself by putting `ASAN_OPTIONS=detect_leaks=0` in `env`. */

#define MOMENT_POLL_NS (NS_PER_MS / 2) /* in real time */
#define LINE_BYTES_MAX (1u << 20)      /* the rest of a line is dropped */
#define QUOTED_BYTES_MAX 300           /* of a log line */
#define REPORTS_MAX 8u                 /* of a node, in one reading */
#define ESCAPE '\033'
#define KEY "antithesis_assert"
#define SETUP_KEY "antithesis_setup"
#define DECODE_FLAGS (JSON_DECODE_INT_AS_REAL | JSON_ALLOW_NUL)
#define FIELD_BYTES_MAX 200 /* of an assertion */

struct followed_file {
    char *path;
    uint8_t node, program;
    bool is_log; /* otherwise it has assertions */
    off_t offset, line_offset;
    struct buffer line;               /* the beginning of a line whose end has not been written yet */
    enum line_loss loss;              /* of `line` */
    struct node_failure seen;         /* the time and the node's state at the last new output, which `line` keeps */
    struct test_execution *execution; /* if a test command writes it, and not a node */
};

struct followed_files {
    struct followed_file *list;
    size_t count, capacity;
};

struct command_assertions {
    char *folder;
    struct test_execution *execution;
    struct followed_files files;
};

struct inside {
    const struct log_patterns *patterns;
    struct log_matcher *matcher;
    struct followed_files files;
    char *folders[NODES_MAX][PROGRAMS_MAX]; /* of each program's assertions, or NULL */
    struct map64 assertions;                /* for each failed one, one more than the time at which it was last kept */
    struct moment_waiters waiters;
    bool timer_set, setup_is_complete;
    bool removes_folders;     /* they are in the run directory, and programs may have written secrets there */
    bool rereads;             /* harrow is reading a file of assertions for the second time */
    struct buffer plain;      /* the current log line without its colours */
    struct buffer unmasked;   /* the current log line with its secrets */
    char *variables[2];       /* those that inside_follow returned last */
    struct error first_error; /* the first line of any node that looks like one, before the run begins */
};

int inside_open(struct cluster *c, struct error *e) {
    const char *names[LOG_PATTERNS_MAX];
    if (!c->target->third_party) return 0;
    struct inside *in = c->inside = xcalloc(1, sizeof *in);
    in->patterns = third_party_log_patterns(c->target->file);
    size_t count = target_moments(c->target, names);
    for (size_t i = 0; i < count; i++) history_moment(c->world.caller.history, names[i], 0);
    return (in->matcher = log_matcher_new(c->target->file, e)) ? 0 : -1;
}

static void free_files(struct followed_files *files) {
    for (size_t i = 0; i < files->count; i++) {
        free(files->list[i].path);
        buffer_free(&files->list[i].line);
    }
    free(files->list);
}

void inside_close(struct cluster *c) {
    struct inside *in = c->inside;
    if (!in) return;
    free_files(&in->files);
    for (size_t node = 0; node < NODES_MAX; node++) {
        for (size_t program = 0; program < PROGRAMS_MAX; program++) {
            char *folder = in->folders[node][program];
            if (folder && in->removes_folders) folder_remove(folder);
            free(folder);
        }
    }
    map64_free(&in->assertions);
    log_matcher_free(in->matcher);
    buffer_free(&in->plain);
    buffer_free(&in->unmasked);
    free(in->waiters.list);
    free(in->variables[0]);
    free(in->variables[1]);
    free(in);
    free(c->world.activity.failures);
    crashes_close(c);
}

/* Returns whether a log line adds nothing to the list of failures. Of a flood of lines, each reading keeps one of those
 * that the judge cannot tell apart, or a few if they may begin reports of different crashes. The same failure at
 * another time or on another node may lack the excuse of the first. */
static bool is_known_line(const struct cluster *c, const struct node_failure *f) {
    uint32_t alike = 0;
    for (size_t i = c->world.activity.failures_count; i-- > 0;) {
        const struct node_failure *old = &c->world.activity.failures[i];
        if (old->time_ns != f->time_ns) return false;
        if (old->kind != f->kind || old->node != f->node || old->subject != f->subject) continue;
        if (memcmp(&old->phase, &f->phase, sizeof f->phase) != 0) continue;
        if (f->kind != FAILURE_PANIC || ++alike == REPORTS_MAX) return true;
    }
    return false;
}

/* The same for any failure. One with a text is new once, but a broken assertion is new at each time. */
static bool is_known(struct cluster *c, const struct node_failure *f) {
    if (f->kind == FAILURE_LINE || f->kind == FAILURE_PANIC) return is_known_line(c, f);
    uint64_t key = (uint64_t)f->text << 32 | (uint64_t)f->kind << 16 | (uint64_t)f->subject << 8 | f->node;
    uint64_t *kept = map64_put(&c->inside->assertions, key, nullptr);
    bool time_matters = f->kind == FAILURE_ASSERTION && !c->inside->rereads;
    if (*kept && (!time_matters || *kept == f->time_ns + 1)) return true;
    *kept = f->time_ns + 1;
    return false;
}

/* Interns the text without its control characters, and marks its end if it was cut. */
static uint32_t keep_text(struct cluster *c, const char *text, bool is_cut) {
    char *copy = xformat("%s%s", text, is_cut ? "\u2026" : "");
    make_printable(copy);
    uint32_t id = history_intern(c->world.caller.history, copy);
    free(copy);
    return id;
}

static void add_failure(struct cluster *c, struct node_failure f, const char *text, bool is_cut) {
    struct world *w = &c->world;
    f.text = keep_text(c, text, is_cut);
    if (world_is_byzantine(w, f.node) || is_known(c, &f)) return;
    ARRAY_ROOM(w->activity.failures, w->activity.failures_count, w->activity.failures_capacity);
    size_t at = w->activity.failures_count++; /* a line without its newline is older than the latest failures */
    for (; at && w->activity.failures[at - 1].time_ns > f.time_ns; at--)
        w->activity.failures[at] = w->activity.failures[at - 1];
    w->activity.failures[at] = f;
}

/* Python writes NaN and Infinity, which are not JSON. They can occur only in the details. It writes these last, so its
 * assertion is complete even if the line breaks off in them. */
static json_t *parse_without_details(struct bytes line) {
    struct bytes details = json_field_text(json_field_text(line, KEY), "details");
    if (!details.size) return nullptr;
    int before = (int)(details.data - line.data), after = (int)(line.size - details.size) - before;
    char *text = xformat("%.*snull%.*s}}", before, line.data, after, details.data + details.size);
    json_t *json = json_loads(text, DECODE_FLAGS | JSON_DISABLE_EOF_CHECK, nullptr);
    free(text);
    if (json_object_get(json_object_get(json, KEY), "condition")) return json;
    json_decref(json);
    return nullptr;
}

static struct node_failure failure_in(const struct followed_file *file, enum failure_kind kind) {
    struct node_failure f = file->seen;
    f.kind = kind;
    return f;
}

static void add_assertion_failure(struct cluster *c, const struct followed_file *file, struct node_failure f,
                                  const char *text, bool is_cut) {
    struct test_execution *x = file->execution;
    if (!x) {
        add_failure(c, f, text, is_cut);
    } else if (f.kind == FAILURE_ASSERTION && x->broken == NO_STRING) {
        x->broken = keep_text(c, text, is_cut);
        x->summary_size = (uint32_t)f.summary_size;
    } else if (f.kind == FAILURE_WRONG_ASSERTION && x->unreadable == NO_STRING) {
        x->unreadable = keep_text(c, text, is_cut);
    }
}

static struct error quoted_field(const json_t *object, const char *key) {
    return message_text(bytes_str(json_text_at(object, key)));
}

static void add_broken(struct cluster *c, const struct followed_file *file, const json_t *a, const char *how) {
    const json_t *place = json_object_get(a, "location"), *details = json_object_get(a, "details");
    struct buffer text = {};
    struct bytes message = bytes_of(json_text_at(a, "message"), json_string_length(json_object_get(a, "message")));
    struct error quoted = message_text(message);
    buffer_printf(&text, "\"%.*s\" %s", utf8_prefix(quoted.text, FIELD_BYTES_MAX), quoted.text, how);
    if (*json_text_at(place, "file"))
        buffer_printf(&text, " at %.*s:%.0f", FIELD_BYTES_MAX, quoted_field(place, "file").text,
                      json_number_at(place, "begin_line"));
    if (*json_text_at(place, "function"))
        buffer_printf(&text, " in %.*s", FIELD_BYTES_MAX, quoted_field(place, "function").text);
    struct node_failure f = failure_in(file, FAILURE_ASSERTION);
    f.summary_size = text.size;
    char *values = json_object_size(details) ? shorten_json_numbers(json_dumps(details, JSON_COMPACT)) : nullptr;
    f.subject = (uint8_t)subject_of_message(message);
    if (values && f.subject == SUBJECT_OTHER) f.subject = (uint8_t)subject_of_message(bytes_str(values));
    if (values) secrets_hide(values, strlen(values));
    if (values) buffer_printf(&text, "; details: %.*s", utf8_prefix(values, FIELD_BYTES_MAX), values);
    add_assertion_failure(c, file, f, (char *)text.data, values && strlen(values) > FIELD_BYTES_MAX);
    free(values);
    buffer_free(&text);
}

/* Returns false if the assertion lacks a field that decides what it means. */
static bool on_assertion(struct cluster *c, const struct followed_file *file, const json_t *a) {
    const json_t *condition = json_object_get(a, "condition"), *must_hit = json_object_get(a, "must_hit");
    const char *type = json_text_at(a, "assert_type");
    bool always = strcmp(type, "always") == 0, sometimes = strcmp(type, "sometimes") == 0;
    bool reachability = strcmp(type, "reachability") == 0, hit = json_true_at(a, "hit");
    if (!json_is_boolean(json_object_get(a, "hit"))) return false;
    if (reachability ? !json_is_boolean(must_hit) : !(always || sometimes) || (hit && !json_is_boolean(condition)))
        return false;
    /* The condition of "unreachable" differs between the SDKs, so it must not be used. */
    bool unreachable = reachability && json_is_false(must_hit), holds = reachability || json_is_true(condition);
    *(file->execution ? &file->execution->has_assertions : &c->world.activity.has_assertions) |= hit;
    if (hit && unreachable) add_broken(c, file, a, "was reached");
    if (hit && always && !holds) add_broken(c, file, a, "is false");
    /* An "always" that no run reaches has tested nothing, unless it is declared as "always or unreachable". */
    if (always ? json_is_false(must_hit) : unreachable) return true;

    char *moment = xstrdup(json_text_at(a, "message"));
    secrets_hide(moment, strlen(moment));
    history_moment(c->world.caller.history, moment, hit && (always || holds));
    free(moment);
    return true;
}

static bool is_setup_signal(struct bytes line) {
    if (!memmem(line.data, line.size, SETUP_KEY, strlen(SETUP_KEY))) return false;
    json_t *json = json_loadb((const char *)line.data, line.size, DECODE_FLAGS, nullptr);
    bool is_complete = strcmp(json_text_at(json_object_get(json, SETUP_KEY), "status"), "complete") == 0;
    json_decref(json);
    return is_complete;
}

bool inside_setup_is_complete(const struct cluster *c) {
    const struct inside *in = c->inside;
    for (size_t i = 0; i < in->files.count; i++) { /* it may lack its newline */
        const struct followed_file *f = &in->files.list[i];
        if (!f->is_log && f->line.size && is_setup_signal(bytes_of(f->line.data, f->line.size))) return true;
    }
    return in->setup_is_complete;
}

static void on_setup_signal(struct cluster *c) {
    if (!c->inside->setup_is_complete && c->config.tests.enabled && c->world.caller.history->faults_count)
        world_note(&c->world, NOTE_LATE_SETUP);
    c->inside->setup_is_complete = true;
}

/* Reads a JSON line of an Antithesis SDK. A line with the key "antithesis_assert" either declares an
 * assertion (`hit` is false) or reports that the program has evaluated it. Of the others, only setup_complete matters.
 * A line without its newline counts, too, unless its JSON breaks off: the program was stopped while it wrote. */
static void on_assertion_line(struct cluster *c, const struct followed_file *file, struct bytes line,
                              bool has_newline) {
    json_error_t why = {};
    if (line.data[line.size - 1] == *HOST_NO_NEWLINE) {
        line.size--;
        has_newline = false;
    }
    if (is_setup_signal(line)) on_setup_signal(c);
    if (!memmem(line.data, line.size, "\"" KEY "\"", strlen(KEY) + 2)) return;
    json_t *json = json_loadb((const char *)line.data, line.size, JSON_ALLOW_NUL, nullptr);
    if (!json) json = json_loadb((const char *)line.data, line.size, DECODE_FLAGS, &why); /* for a huge integer */
    if (!json) json = parse_without_details(line);
    if (!json && !has_newline && (size_t)why.position >= line.size) {
        world_note_printf(&c->world, NOTE_BROKEN_ASSERTION, "an assertion of %s breaks off, so harrow left it out",
                          file->execution ? "a test command" : node_name(file->node).text);
        return;
    }
    const json_t *assertion = json_object_get(json, KEY);
    if (!json || (assertion && !on_assertion(c, file, assertion))) {
        char *text = xformat("harrow cannot read this assertion: %.*s", FIELD_BYTES_MAX, message_text(line).text);
        add_assertion_failure(c, file, failure_in(file, FAILURE_WRONG_ASSERTION), text, line.size > FIELD_BYTES_MAX);
        free(text);
    }
    json_decref(json);
}

void inside_on_moment(struct cluster *c, uint8_t node, const char *moment) {
    history_moment(c->world.caller.history, moment, 1);
    world_wake_waiters(&c->world, &c->inside->waiters, node, moment);
}

/* Returns the rest of a moment that begins with this event, or NULL. */
static const char *subject_of(const char *moment, const char *event) {
    return strncmp(moment, event, strlen(event)) == 0 && moment[strlen(event)] ? moment + strlen(event) : nullptr;
}

void inside_on_event(struct cluster *c, uint8_t node, const char *event, struct bytes text) {
    const struct inside *in = c->inside;
    for (size_t i = 0; i < in->waiters.count;) {
        const struct moment_waiter *w = &in->waiters.list[i];
        const char *subject = w->nodes >> node & 1 ? subject_of(w->moment, event) : nullptr;
        bool whole = strcmp(event, EVENT_LOGS) != 0;
        if (subject && (!whole || strlen(subject) == text.size) &&
            memmem(text.data, text.size, subject, strlen(subject)))
            inside_on_moment(c, node, w->moment); /* removes this waiter, and no earlier one */
        else
            i++;
    }
}

static void on_failure_line(struct cluster *c, const struct followed_file *log, bool is_default,
                            enum failure_subject subject, struct bytes line) {
    struct node_failure f = failure_in(log, is_default ? FAILURE_PANIC : FAILURE_LINE);
    f.subject = (uint8_t)subject;
    f.program = log->program;
    f.log_offset = (uint64_t)log->line_offset;
    size_t tail = line.size > LOG_WINDOW_BYTES ? QUOTED_BYTES_MAX / 2 : 0;
    char *text = xformat("%.*s%s%s", QUOTED_BYTES_MAX - (int)tail, message_text(line).text, tail ? " ... " : "",
                         message_text(bytes_of(line.data + line.size - tail, tail)).text);
    add_failure(c, f, text, !tail && line.size > QUOTED_BYTES_MAX);
    free(text);
}

struct bytes without_colours(struct bytes line, struct buffer *plain) {
    if (!memchr(line.data, ESCAPE, line.size)) return line;
    plain->size = 0;
    for (size_t i = 0; i < line.size; i++) {
        if (line.data[i] != ESCAPE || i + 1 == line.size || line.data[i + 1] != '[') {
            buffer_append(plain, line.data + i, 1);
            continue;
        }
        i += 2;
        while (i < line.size && line.data[i] < '@') i++;
    }
    return plain->size ? bytes_of(plain->data, plain->size) : line;
}

static uint64_t match_line(struct cluster *c, const struct followed_file *log, struct bytes line) {
    struct error e;
    uint64_t matches;
    if (log_matcher_match(c->inside->matcher, line, &matches, &e))
        add_failure(c, failure_in(log, FAILURE_WRONG_PATTERN), e.text, false);
    return matches;
}

/* Returns NULL if there are no secrets, or if another program has taken the place of the one that wrote the log. */
static struct log_mask *mask_of(const struct cluster *c, const struct followed_file *f) {
    const struct host_log *log = &c->host->node[f->node].log[f->program];
    return f->is_log && log->mask && strcmp(log->path, f->path) == 0 ? log->mask : nullptr;
}

/* Decides by the line as the program printed it, and quotes the masked one. A pattern may also expect the asterisks. */
static void on_log_line(struct cluster *c, const struct followed_file *log, struct bytes masked) {
    struct inside *in = c->inside;
    if (masked.data[masked.size - 1] == '\r') masked.size--;
    struct bytes line = log_mask_restore(mask_of(c, log), log->line_offset, masked, &in->unmasked);
    if (c->target->routed) inside_on_event(c, log->node, EVENT_LOGS, line);
    struct bytes plain = without_colours(line, &in->plain);
    if (c->driver->on_log_line) c->driver->on_log_line(c, log->node, plain, log->loss, log->seen.time_ns);
    uint64_t matches = match_line(c, log, line) | (plain.size < line.size ? match_line(c, log, plain) : 0);
    enum failure_subject subject = matches || line.data != masked.data ? subject_of_message(plain) : SUBJECT_OTHER;
    if (line.data != masked.data) {
        plain = without_colours(masked, &in->plain);
        matches |= match_line(c, log, masked) | match_line(c, log, plain);
    }
    for (uint32_t i = 0; i < in->patterns->count; i++) {
        if (in->patterns->items[i].exempt >> log->node & 1) continue;
        if (line.size > LOG_WINDOW_BYTES && in->patterns->items[i].kind == LOG_FAILURE)
            world_note(&c->world, NOTE_LONG_LINE);
        if (!(matches >> i & 1)) continue;
        if (in->patterns->items[i].kind == LOG_MOMENT)
            inside_on_moment(c, log->node, in->patterns->items[i].moment);
        else
            on_failure_line(c, log, in->patterns->items[i].kind == LOG_DEFAULT_FAILURE, subject, plain);
    }
}

/* This only chooses the line that an error message quotes. */
static void note_first_error(struct cluster *c, const struct followed_file *log, struct bytes line) {
    struct inside *in = c->inside;
    if (c->start_ns || *in->first_error.text) return;
    line = without_colours(line, &in->plain);
    char *text = xformat("%.*s", (int)MIN(line.size, QUOTED_BYTES_MAX), (const char *)line.data);
    if (log_line_is_error(text))
        error_set(&in->first_error, "%s: %.*s", node_name(log->node).text, QUOTED_BYTES_MAX, message_text(line).text);
    free(text);
}

struct error inside_first_error(const struct cluster *c) {
    const struct node_failure *f = c->world.activity.failures;
    struct error text = c->inside ? c->inside->first_error : (struct error){""};
    if (c->world.activity.failures_count)
        error_set(&text, "%s: %s", node_name(f->node).text,
                  f->place.headline ? f->place.headline : history_text(c->world.caller.history, f->text));
    return text;
}

static void end_line(struct cluster *c, struct followed_file *f, bool has_newline) {
    struct bytes line = bytes_of(f->line.data, f->line.size);
    if (line.size && f->is_log) on_log_line(c, f, line);
    if (line.size && f->is_log) note_first_error(c, f, line);
    if (line.size && !f->is_log) on_assertion_line(c, f, line, has_newline);
    f->line.size = 0;
    f->loss = LOST_NOTHING;
}

/* Drops what exceeds LINE_BYTES_MAX, but notes if a state was in it. Its key may lie across two blocks, so the last few
 * bytes stay. */
static void limit_line(struct followed_file *f) {
    const size_t key_size = strlen(STATE_LINE_KEY);
    if (f->line.size <= LINE_BYTES_MAX + key_size) return;
    uint8_t *rest = f->line.data + LINE_BYTES_MAX, *end = f->line.data + f->line.size;
    if (memmem(rest - key_size, (size_t)(end - rest) + key_size, STATE_LINE_KEY, key_size)) f->loss = LOST_STATE;
    if (f->loss == LOST_NOTHING) f->loss = LOST_TEXT;
    memmove(rest, end - key_size, key_size);
    f->line.size = LINE_BYTES_MAX + key_size;
}

static void split_lines(struct cluster *c, struct followed_file *f, const char *block, const char *end) {
    for (const char *at = block; at < end;) {
        const char *newline = memchr(at, '\n', (size_t)(end - at));
        /* A file has a hole if one process truncated it while another one had it open. */
        while (!f->line.size && at < end && !*at) at++;
        if (!f->line.size) f->line_offset = f->offset + (at - block);
        size_t size = (size_t)((newline ? newline : end) - at);
        if (size) buffer_append(&f->line, at, size);
        limit_line(f);
        if (!newline) return;
        end_line(c, f, true);
        at = newline + 1;
    }
}

static off_t size_of(const char *path) {
    struct stat st;
    return stat(path, &st) == 0 && S_ISREG(st.st_mode) ? st.st_size : 0;
}

static void seek(struct followed_file *f, off_t offset) {
    f->offset = offset;
    f->loss = LOST_NOTHING;
    f->line.size = 0;
}

static void read_new_lines(struct cluster *c, struct followed_file *f) {
    char block[1 << 14];
    off_t size = size_of(f->path);
    if (size < f->offset) seek(f, 0);
    int fd = size > f->offset ? open(f->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC) : -1;
    if (fd < 0) return;
    if (!f->execution)
        f->seen = (struct node_failure){world_now_ns(&c->world), f->node, .phase = node_phase(c, f->node, f->program)};
    if (!f->execution) f->seen.phase.stopping |= overlap_old_pods(c, 1u << f->node) != 0; /* they share the log */
    for (ssize_t got; f->offset < size && (got = pread(fd, block, sizeof block, f->offset)) > 0; f->offset += got)
        split_lines(c, f, block, block + got);
    close(fd);
    if (!f->execution) node_note_disk(c, f->node, f->seen.time_ns);
}

static int is_assertion_file(const struct dirent *entry) {
    return fnmatch("*.jsonl", entry->d_name, 0) == 0;
}

char **assertion_files_in(const char *folder) {
    struct dirent **entries = nullptr;
    int count = scandir(folder, &entries, is_assertion_file, nullptr);
    char **paths = xcalloc((size_t)count + 2, sizeof *paths);
    for (int i = 0; i < count; free(entries[i++])) paths[i] = xformat("%s/%s", folder, entries[i]->d_name);
    free(entries);
    if (count > 1) qsort(paths, (size_t)count, sizeof *paths, order_strings);
    return paths;
}

static struct followed_file *find_file(const struct followed_files *files, const char *path) {
    for (size_t i = 0; i < files->count; i++)
        if (strcmp(files->list[i].path, path) == 0) return &files->list[i];
    return nullptr;
}

static void add_file(struct followed_files *files, struct followed_file like, const char *path) {
    like.path = xstrdup(path);
    ARRAY_ROOM(files->list, files->count, files->capacity);
    files->list[files->count++] = like;
}

/* Each language's SDK, and each process of some, writes a file of its own. */
static void follow_new_files(struct followed_files *files, const char *folder, struct followed_file like) {
    char **paths = assertion_files_in(folder);
    for (char **path = paths; *path; free(*path++))
        if (!find_file(files, *path)) add_file(files, like, *path);
    free(paths);
}

void inside_read(struct cluster *c) {
    for (uint8_t node = 0; c->inside && node < c->config.nodes; node++) {
        host_flush_logs(c->host, node);
        for (uint8_t program = 0; program < PROGRAMS_MAX; program++) {
            const char *folder = c->inside->folders[node][program];
            if (folder)
                follow_new_files(&c->inside->files, folder, (struct followed_file){.node = node, .program = program});
        }
    }
    for (size_t i = 0; c->inside && i < c->inside->files.count; i++) read_new_lines(c, &c->inside->files.list[i]);
    uint64_t now_ns = world_now_ns(&c->world);
    if (now_ns > LOG_REPORT_NS) crashes_name_failures(c, now_ns - LOG_REPORT_NS);
}

/* Only simulated time can stand still between a line and a fault. */
void inside_read_before_fault(struct cluster *c) {
    struct world_activity *a = &c->world.activity;
    inside_read(c);
    uint64_t now_ns = world_now_ns(&c->world);
    if (!c->inside || now_ns == 0) return;
    for (size_t i = a->failures_count; i-- > 0 && a->failures[i].time_ns == now_ns;) a->failures[i].time_ns--;
    for (size_t i = a->disks.count; i-- > 0 && a->disks.list[i].time_ns == now_ns;) a->disks.list[i].time_ns--;
    for (size_t i = 0; i < c->inside->files.count; i++)
        c->inside->files.list[i].seen.time_ns -= c->inside->files.list[i].seen.time_ns == now_ns;
}

void inside_skip(struct cluster *c, uint32_t nodes) {
    for (size_t i = 0; c->inside && i < c->inside->files.count; i++) {
        struct followed_file *f = &c->inside->files.list[i];
        if (!(nodes >> f->node & 1)) continue;
        end_line(c, f, false);
        log_mask_end_line(mask_of(c, f));
        seek(f, size_of(f->path));
    }
}

/* Reads the rest of a file, whose last line may lack its end. Reads a file of assertions once more as a whole,
 * because a child of the program may have rewritten it. */
static void read_to_end(struct cluster *c, struct followed_file *f) {
    log_mask_end_line(mask_of(c, f));
    read_new_lines(c, f);
    end_line(c, f, false);
    if (f->is_log) return;

    c->inside->rereads = true;
    seek(f, 0);
    read_new_lines(c, f);
    end_line(c, f, false);
    c->inside->rereads = false;
}

void inside_finish(struct cluster *c) {
    inside_read(c);
    for (size_t i = 0; c->inside && i < c->inside->files.count; i++) read_to_end(c, &c->inside->files.list[i]);
    crashes_name_failures(c, UINT64_MAX);
}

struct command_assertions *inside_follow_command(const char *folder, struct test_execution *execution) {
    struct command_assertions *a = xmalloc(sizeof *a);
    *a = (struct command_assertions){xstrdup(folder), execution};
    return a;
}

void inside_read_command(struct cluster *c, struct command_assertions *a) {
    follow_new_files(&a->files, a->folder, (struct followed_file){.execution = a->execution});
    for (size_t i = 0; i < a->files.count; i++) read_new_lines(c, &a->files.list[i]);
}

void inside_finish_command(struct cluster *c, struct command_assertions *a) {
    inside_read_command(c, a);
    for (size_t i = 0; i < a->files.count; i++) read_to_end(c, &a->files.list[i]);
    free_files(&a->files);
    free(a->folder);
    free(a);
}

/* Follows a log from its present end. If harrow follows it already, reads what the last process left there. */
static void follow_log(struct cluster *c, uint8_t node, uint8_t program) {
    const char *path = c->host->node[node].log[program].path;
    struct followed_file *log = find_file(&c->inside->files, path);
    log_mask_keep_replaced(c->host->node[node].log[program].mask);
    if (log) {
        read_to_end(c, log);
        log->program = program;
    } else {
        add_file(&c->inside->files,
                 (struct followed_file){.node = node, .program = program, .is_log = true, .offset = size_of(path)},
                 path);
    }
}

/* Reads what the last process left in its files of assertions, and empties them. An SDK would do that when it starts,
 * and could then write as much as before, so that harrow would not notice. */
static void empty_assertions(struct cluster *c, uint8_t node, uint8_t program, const char *folder) {
    struct followed_files *files = &c->inside->files;
    follow_new_files(files, folder, (struct followed_file){.node = node, .program = program});
    for (size_t i = 0; i < files->count; i++) {
        struct followed_file *f = &files->list[i];
        if (f->is_log || f->node != node || f->program != program) continue;
        read_to_end(c, f);
        if (f->offset == 0 || truncate(f->path, 0) == 0) seek(f, 0);
    }
}

const char **inside_follow(struct cluster *c, uint8_t node, uint8_t program, const char *const *env) {
    struct inside *in = c->inside;
    struct host *h = c->host;
    follow_log(c, node, program);
    /* Beside the node's disk, where no fault reaches. The program may run as another user. */
    const char *own = h->layout.nodes[node].folder;
    char *suffix =
        xformat("%s%s" HOST_ASSERTIONS_SUFFIX, program ? "-" : "", program ? c->node[node].program[program].name : "");
    char *folder = h->files->follow(h, node, program, suffix);
    if (folder && mkdir(folder, 0777) == 0) chmod(folder, 0777);
    if (folder) empty_assertions(c, node, program, folder);
    free(in->variables[0]);
    free(in->variables[1]);
    in->variables[0] = folder ? xformat("ANTITHESIS_OUTPUT_DIR=%s%s", own, suffix) : nullptr;
    in->variables[1] =
        folder ? xformat("ANTITHESIS_SDK_LOCAL_OUTPUT=%s%s/%s", own, suffix, host_assertion_files[1]) : nullptr;
    free(in->folders[node][program]);
    in->folders[node][program] = folder;
    in->removes_folders = h->real_time && secrets_exist();
    free(suffix);
    return environment_join((const char *const[]){in->variables[0], in->variables[1], nullptr}, env);
}

static void set_timer(struct cluster *c) {
    struct inside *in = c->inside;
    in->timer_set = c->host->real_time && in->waiters.count;
    if (in->timer_set) cluster_set_timer(c, host_now_ns(c) + MOMENT_POLL_NS, TIMER_LOGS, 0);
}

void inside_poll(struct cluster *c) {
    struct inside *in = c->inside;
    if (!in) return;
    for (size_t i = 0; in->waiters.count && i < in->files.count; i++)
        if (in->files.list[i].is_log) read_new_lines(c, &in->files.list[i]);
    set_timer(c);
}

static bool has_moment(const struct target *t, const char *moment) {
    const char *names[LOG_PATTERNS_MAX];
    for (size_t i = target_moments(t, names); i-- > 0;)
        if (strcmp(names[i], moment) == 0) return true;
    return t->routed &&
           (subject_of(moment, EVENT_SENDS) || subject_of(moment, EVENT_GETS) || subject_of(moment, EVENT_LOGS));
}

int inside_wake_at_moment(struct world *w, const char *moment, uint32_t nodes, uint64_t tag, struct error *e) {
    struct cluster *c = (struct cluster *)w;
    struct inside *in = c->inside;
    struct history *h = w->caller.history;
    const char *name = c->target->name;
    bool is_step = io_step_parse(moment, &(struct io_step){}), is_known = is_step || has_moment(c->target, moment);
    if (!is_known && c->target->routed)
        return error_set(e,
                         "%s has no moment \"%s\"; write \"" EVENT_SENDS "TYPE\", \"" EVENT_GETS "TYPE\", \"" EVENT_LOGS
                         "TEXT\", or one that `harrow moments %s` lists",
                         name, moment, name);
    if (!is_known)
        return error_set(e,
                         "%s has no moment \"%s\" in its field `logs`; `harrow moments %s` lists them, and `harrow "
                         "help io-steps` the steps of I/O",
                         name, moment, name);
    inside_read(c);                             /* earlier lines must not wake this nemesis */
    if (!is_step) history_moment(h, moment, 0); /* a step that never comes is no gap in a hunt's coverage */
    struct moment_waiter waiter = {history_text(h, history_intern(h, moment)), nodes, tag};
    if (is_step) return io_steps_await(c, waiter, e);
    ARRAY_ROOM(in->waiters.list, in->waiters.count, in->waiters.capacity);
    in->waiters.list[in->waiters.count++] = waiter;
    if (!in->timer_set) set_timer(c);
    return 0;
}
