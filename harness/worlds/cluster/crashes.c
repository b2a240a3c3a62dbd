/* Gives the exits and the logged failures of third-party nodes their places: collects the parts of the log and the
 * stack that belong to each, for targets/runtime/observation/crash_names.h. */
#include "harness/worlds/cluster/internal.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "history/logs.h"
#include "targets/runtime/observation/crash_names.h"
#include "targets/runtime/target_file.h"

#define REPORT_BYTES (32u << 10)      /* from the first line of a report to the end of its first stack */
#define LAST_WORDS_BYTES (256u << 10) /* a program may print a long dump after its reason */

static struct crash_names *names_of(struct cluster *c, uint8_t node) {
    node = node_of_pod(c, node);
    if (!c->names[node]) c->names[node] = crash_names_new(target_of_node(c->target, node)->file, log_kind);
    return c->names[node];
}

void crashes_close(struct cluster *c) {
    for (uint32_t node = 0; node < NODES_MAX; node++) crash_names_free(c->names[node]);
    for (uint32_t node = 0; node < NODES_MAX; node++)
        for (uint32_t i = 0; i < PROGRAMS_MAX; i++) free(c->node[node].program[i].crash);
}

static const char *keep(const struct cluster *c, const char *text) {
    struct history *h = c->world.caller.history;
    return *text ? history_text(h, history_intern(h, text)) : nullptr;
}

struct failure_place crashes_keep_name(const struct cluster *c, struct crash_name name) {
    return (struct failure_place){keep(c, name.cause), keep(c, name.headline), keep(c, name.stack), name.is_expected,
                                  name.is_network_error};
}

static bool is_log_line(const struct node_failure *f) {
    return f->kind == FAILURE_LINE || f->kind == FAILURE_PANIC;
}

/* If the log cannot be read, the report is only the line that the failure quotes. */
static struct bytes read_report(const struct cluster *c, const struct node_failure *f, char out[REPORT_BYTES]) {
    int fd = open(c->host->node[f->node].log[f->program].path, O_RDONLY | O_CLOEXEC);
    ssize_t got = fd < 0 ? 0 : pread(fd, out, REPORT_BYTES, (off_t)f->log_offset);
    if (fd >= 0) close(fd);
    return got > 0 ? bytes_of(out, (size_t)got) : bytes_str(history_text(c->world.caller.history, f->text));
}

void crashes_name_failures(struct cluster *c, uint64_t before_ns) {
    struct world_activity *a = &c->world.activity;
    char report[REPORT_BYTES];
    for (struct node_failure *f = a->failures; f && f < a->failures + a->failures_count; f++) {
        if (!is_log_line(f) || f->place.cause || f->time_ns >= before_ns) continue;
        struct crash_name name = crash_name_failure(names_of(c, f->node), read_report(c, f, report));
        f->place = crashes_keep_name(c, name);
        if (name.is_runtime_error && f->subject == SUBJECT_OTHER) f->subject = SUBJECT_RUNTIME;
    }
}

/* Returns the failure that explains an exit, or NULL. The death of one thread need not, so the latest report counts.
 * But a crash may bring further failures with it, so of those that came together, it is the first. */
static const struct node_failure *find_reason(const struct cluster *c, uint8_t node, uint8_t program, uint64_t from) {
    const struct world_activity *a = &c->world.activity;
    const struct node_failure *reason = nullptr;
    for (const struct node_failure *f = a->failures; f && f < a->failures + a->failures_count; f++) {
        if (!is_log_line(f) || f->node != node || f->program != program || f->log_offset < from) continue;
        if (f->time_ns + SHUTDOWN_NS < world_now_ns(&c->world) || f->place.is_expected) continue;
        if (!reason || f->time_ns > reason->time_ns + LOG_REPORT_NS) reason = f;
    }
    return reason;
}

static const char *signal_name(int signal) {
    switch (signal) {
    case SIGSEGV: return "SIGSEGV";
    case SIGABRT: return "SIGABRT";
    case SIGBUS: return "SIGBUS";
    case SIGILL: return "SIGILL";
    case SIGFPE: return "SIGFPE";
    case SIGTRAP: return "SIGTRAP";
    case SIGSYS: return "SIGSYS";
    default: return nullptr;
    }
}

/* Whether the process chose to end with an error. Otherwise, an error at the end of its log did not end it. */
static bool ended_with_error(const struct node_exit *x) {
    bool from_shell = x->status > SHELL_SIGNAL_BASE && x->status < SHELL_SIGNAL_BASE + NSIG;
    int signal = from_shell ? x->status - SHELL_SIGNAL_BASE : x->signal;
    return signal ? signal == SIGABRT : x->status != 0;
}

const char *crashes_headline(struct cluster *c, struct bytes output) {
    return crash_name_exit(names_of(c, 0), &(struct exit_evidence){.log = output, .last_line = ""}).headline;
}

struct failure_place crashes_place(struct cluster *c, struct crash_names *names, struct exit_evidence evidence,
                                   int signal, const struct process_crash *crash, bool *is_runtime_error) {
    struct exit_frame frames[CRASH_FRAMES_MAX];
    evidence.signal = signal_name(signal);
    evidence.frames = frames;
    evidence.frames_count = crash ? crash->frames_count : 0;
    for (size_t i = 0; i < evidence.frames_count; i++) {
        const struct crash_frame *f = &crash->frames[i];
        frames[i] = (struct exit_frame){f->function, f->file, f->object, f->line, f->offset};
    }

    struct crash_name name = crash_name_exit(names, &evidence);
    if (is_runtime_error) *is_runtime_error = name.is_runtime_error;
    return crashes_keep_name(c, name);
}

void crashes_name_exit(struct cluster *c, uint8_t program, const struct process_crash *crash, struct node_exit *x) {
    struct program_state *p = &c->node[x->node].program[program];
    const struct node_exit *child = &p->child_crash;
    /* A shell that waited for the program only passes on its signal. */
    if (child->signal && x->status == SHELL_SIGNAL_BASE + child->signal &&
        world_now_ns(&c->world) <= child->time_ns + SHUTDOWN_NS) {
        x->place = child->place;
        if (child->subject == SUBJECT_RUNTIME && x->subject == SUBJECT_OTHER) x->subject = SUBJECT_RUNTIME;
        return;
    }

    const char *path = c->host->node[x->node].log[program].path;
    uint64_t from = MAX(p->log_start, p->log_explained);
    const struct node_failure *reason = find_reason(c, node_of_pod(c, x->node), program, from);
    char *log = xmalloc(LAST_WORDS_BYTES), report[REPORT_BYTES];
    struct exit_evidence evidence = {.log = bytes_of(log, read_log_tail(path, from, log, LAST_WORDS_BYTES)),
                                     .failure = reason ? read_report(c, reason, report) : (struct bytes){},
                                     .last_line = x->last_line};
    /* What the other processes of the program printed last says nothing about a child. */
    if (crash && crash->of_child) evidence.last_line = strsignal(crash->signal);
    bool is_runtime_error;
    int signal = crash ? crash->signal : x->signal;
    x->place = crashes_place(c, names_of(c, x->node), evidence, signal, crash, &is_runtime_error);
    if (is_runtime_error && x->subject == SUBJECT_OTHER && ended_with_error(x)) x->subject = SUBJECT_RUNTIME;
    free(log);

    struct stat st;
    if (stat(path, &st) == 0) p->log_explained = (uint64_t)st.st_size;
}
