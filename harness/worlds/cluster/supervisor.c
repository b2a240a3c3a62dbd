/* Starts and stops the programs of the nodes, describes how they ended, and gives places new nodes when the members
 * change. restarts.c decides when a program that has ended by itself starts again. */
#include "harness/worlds/cluster/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/text.h"
#include "targets/node/node.h"

#define TAIL_BYTES 65536 /* enough for the reason before a long stack trace */
#define LINE_BYTES_MAX 140
#define HEADLINE_BYTES_MAX 400
#define LEAVING_NS (15 * NS_PER_S) /* a node may learn of its removal before the members' views show it */
#define SHELL_NOT_FOUND 127        /* the exit status of a shell that cannot find a command */
#define START_POLL_NS (10 * NS_PER_MS)
#define START_MISTAKE_NS_MAX (10 * NS_PER_S)    /* the shorter wait if the target file has a mistake */
#define START_INTERRUPTED_NS_MAX (3 * NS_PER_S) /* and after Ctrl-C or SIGTERM, in real time */
#define START_SILENT_NS (3 * NS_PER_S) /* in real time; a slow start is shown then, and whenever its time has doubled */

size_t read_log_tail(const char *log, uint64_t from, char *out, size_t size) {
    int fd = open(log, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return 0;
    uint64_t end = (uint64_t)lseek(fd, 0, SEEK_END);
    bool is_cut = end - from > size;
    if (is_cut) from = end - size;
    ssize_t got = end > from ? pread(fd, out, (size_t)(end - from), (off_t)from) : 0;
    close(fd);
    if (got <= 0) return 0;
    if (!is_cut) return (size_t)got;
    const char *newline = memchr(out, '\n', (size_t)got - 1);
    size_t skipped = newline ? (size_t)(newline + 1 - out) : 0;
    if (!newline) memset(out, '.', 3); /* the last line alone is too long */
    memmove(out, out + skipped, (size_t)got - skipped);
    return (size_t)got - skipped;
}

/* Joins the last lines of the log, shortened and oldest first; "" when there are none. Lines that begin with a blank
 * are left out: in the stack traces of most languages they are the frames, and the reason stands before them. */
void format_last_lines(const char *log, uint64_t from, size_t lines, char *out, size_t size) {
    char text[TAIL_BYTES + 1];
    const size_t got = read_log_tail(log, from, text, TAIL_BYTES);
    size_t end = got, used = 0;
    size_t starts[TAIL_LINES], sizes[TAIL_LINES], count = 0;
    while (end > 0 && count < lines) {
        size_t start = end;
        while (start > 0 && text[start - 1] != '\n') start--;
        if (end > start && text[end - 1] == '\r') end--;
        if (end > start && text[start] != ' ' && text[start] != '\t') {
            starts[count] = start;
            sizes[count++] = end - start;
        }
        end = start ? start - 1 : 0;
    }
    for (size_t i = 0; i < got; i++)
        if (!text[i]) text[i] = '?';
    text[got] = 0;
    make_printable(text); /* a log may contain bytes that are not text */
    *out = 0;
    for (size_t i = count; i-- > 0 && used < size;) {
        bool is_cut = sizes[i] > LINE_BYTES_MAX;
        used += (size_t)snprintf(out + used, size - used, "%s%.*s%s", used ? " | " : "",
                                 is_cut ? utf8_prefix(text + starts[i], LINE_BYTES_MAX) : (int)sizes[i],
                                 text + starts[i], is_cut ? "\u2026" : "");
    }
}

static int stop_signal_of(const struct program_state *p) {
    return p->stop_signal ? p->stop_signal : SIGTERM;
}

static const char *stop_signal_name(const struct program_state *p) { /* without "SIG" */
    return sigabbrev_np(stop_signal_of(p)) ? sigabbrev_np(stop_signal_of(p)) : "RT";
}

/* Writes a description of a program's exit to the node's `ended`. `ordered` is true if harrow had sent SIGTERM.
 * Returns the same text without the end of the log, which the caller frees. */
static char *describe_exit(struct cluster *c, uint8_t node, uint8_t program, int status, bool ordered,
                           const char *headline) {
    struct node *n = &c->node[node];
    const struct program_state p = n->program[program];
    const char *log_path = c->host->node[node].log[program].path;
    char how[96], again[48] = "", tail[TAIL_LINES * (LINE_BYTES_MAX + sizeof " | \u2026")] = "";
    if (!ordered) format_last_lines(log_path, p.log_start, TAIL_LINES, tail, sizeof tail);
    if (WIFEXITED(status))
        snprintf(how, sizeof how, "exited %s%s with status %d", ordered ? "on SIG" : "by itself",
                 ordered ? stop_signal_name(&p) : "", WEXITSTATUS(status));
    else
        snprintf(how, sizeof how, "died of signal %d (%s)%s", WTERMSIG(status), strsignal(WTERMSIG(status)),
                 ordered ? "" : ", which harrow did not send");
    if (!ordered && p.restarts == 1) snprintf(again, sizeof again, ", and again when it was restarted");
    if (!ordered && p.restarts > 1) snprintf(again, sizeof again, ", and again after each of %u restarts", p.restarts);
    const struct container *k = &n->pod.container[program];
    char *summary = k->run.is_unhealthy ? xformat("was stopped because %s", k->last_stop)
                    : !program && *n->pod.init_name
                        ? xformat("failed in the init container %s, which %s%s", n->pod.init_name, how, again)
                        : xformat("%s%s%s", program_prefix(n, program).text, how, again);
    if (headline && !ordered)
        snprintf(n->ended, sizeof n->ended, "%s: %.*s; see %s%s", summary, utf8_prefix(headline, HEADLINE_BYTES_MAX),
                 headline, node_name(node).text, strrchr(log_path, '/'));
    else
        snprintf(n->ended, sizeof n->ended, "%s; %s %s%s%s%s", summary, *tail ? "the end of" : "see",
                 node_name(node).text, strrchr(log_path, '/'), *tail ? ": " : "", tail);
    return summary;
}

static int node_erase(struct cluster *c, uint8_t node, struct error *e) {
    if (host_disk(c->host, node, (struct disk_request){DISK_ERASE}, e)) return -1;
    c->node[node].must_erase = c->node[node].preparing = false;
    c->node[node].prepare_steps = 0;
    return 0;
}

static bool node_is_removed(const struct cluster *c, uint8_t node) {
    return c->node[node].asked_to_leave_ns && c->world.roster.non_members >> node & 1;
}

/* Returns whether the node is removed, or may just have been. */
static bool node_is_leaving(const struct cluster *c, uint8_t node) {
    uint64_t asked_ns = c->node[node].asked_to_leave_ns;
    return node_is_removed(c, node) || (asked_ns && host_now_ns(c) - asked_ns < LEAVING_NS);
}

static bool is_unproven(const struct cluster *c, uint8_t node, uint8_t program) {
    const struct third_party_service *s = third_party_service_of(c->target->file, node_of_pod(c, node));
    return s && !s->has_ready && host_now_ns(c) - c->node[node].program[program].started_ns < PROBATION_NS &&
           c->world.ops->callees(&c->world, node_of_pod(c, node));
}

struct node_phase node_phase(const struct cluster *c, uint8_t node, uint8_t program) {
    const struct node *n = &c->node[node];
    bool has_served = c->driver->report(c, node).has_served;
    return (struct node_phase){.starting = !has_served && !n->program[program].has_served,
                               .stopping = n->program[program].kill_due_ns != 0,
                               .joining = n->id.incarnation && !has_served && !n->has_served && !n->preparing,
                               .leaving = node_is_leaving(c, node),
                               .unproven = is_unproven(c, node, program),
                               .unhealthy = n->pod.container[program].run.is_unhealthy};
}

void node_note_disk(struct cluster *c, uint8_t node, uint64_t time_ns) {
    if (!c->host->ops->count_disk) return;
    struct disk_counters counters = c->host->ops->count_disk(c->host, node);
    world_note_disk(&c->world, node, &counters, time_ns);
}

static void record_node_state(const struct cluster *c, uint8_t node, enum sample_kind kind, const char *cause) {
    world_sample(&c->world, (struct sample){.kind = (uint8_t)kind, .node = node}, cause);
}

int node_add_program(struct cluster *c, uint8_t node, const char *name, struct error *e) {
    struct node *n = &c->node[node];
    uint8_t program = (uint8_t)(32 - __builtin_clz(n->programs));
    n->programs = (n->programs & ~1u) | 1u << program;
    snprintf(n->program[program].name, PROGRAM_NAME_MAX, "%s", name);
    return host_open_program_log(c->host, node, program, name, e);
}

uint32_t programs_named(const struct node *n, const char *name) {
    EACH_PLACE(i, *name ? n->programs : 0)
        if (strcmp(n->program[i].name, name) == 0) return 1u << i;
    return *name ? 0 : n->programs;
}

struct program_prefix program_prefix(const struct node *n, uint8_t program) {
    struct program_prefix prefix = {""};
    if (n->programs != 1 && *n->program[program].name)
        snprintf(prefix.text, sizeof prefix.text, "%s ", n->program[program].name);
    return prefix;
}

void node_restart(struct cluster *c, uint8_t node) {
    struct node *n = &c->node[node];
    for (uint8_t i = 0; n->programs >> i; i++) {
        const struct container *k = &n->pod.container[i];
        if (!k->is_held && host_now_ns(c) < k->backoff_end_ns) continue; /* the fault has hit another container */
        n->program[i].stays_down = false;
        if (!n->pod.number) n->program[i].backoff_ns = 0;
        n->program[i].start_due_ns = host_now_ns(c);
    }
    cluster_set_timer(c, host_now_ns(c), TIMER_START, node);
}

int node_set_power(struct cluster *c, uint8_t node, bool on, struct error *e) {
    return c->host->ops->power ? c->host->ops->power(c->host, node, on, e) : 0;
}

static int start_program(struct cluster *c, uint8_t node, uint8_t program, struct error *e) {
    struct node *n = &c->node[node];
    struct program_state *p = &n->program[program];
    struct stat log;
    if (pod_before_start(c, node, e)) return -1;
    if (((n->must_erase || n->preparing) && node_erase(c, node, e)) || node_set_power(c, node, true, e)) return -1;
    if (faults_fail_start(&c->faults, node, p->name)) return error_set(e, "a start-failure fault is active");
    p->log_start = fstat(c->host->node[node].log[program].fd, &log) == 0 ? (uint64_t)log.st_size : 0;
    for (uint8_t i = 0; n->runs >> i; i++) n->program[i].has_served |= c->driver->report(c, node).has_served;
    p->has_served = false;
    p->started_ns = host_now_ns(c);
    p->child_crash = (struct node_exit){};
    errno = 0;
    if (c->driver->start(c, node, program, e)) {
        machine_on_failed_start(&c->machine, node, errno, e->text);
        return -1;
    }
    if (!(n->programs >> program & 1)) return 0; /* the node has named programs instead */
    if ((c->start_ns || n->has_been_down) && !n->runs) record_node_state(c, node, SAMPLE_NODE_UP, nullptr);
    if (n->target && !n->runs)
        world_log(&c->world, node, "starts with %s", n->target->spec + strlen(c->target->spec) + 1);
    n->runs |= 1u << program;
    pod_on_started(c, node, program);
    addresses_update_names(c);
    faults_reapply(&c->faults, node);
    return 0;
}

static void try_start(struct cluster *c, uint8_t node, uint8_t program) {
    struct node *n = &c->node[node];
    struct program_state *p = &n->program[program];
    struct error e;
    p->start_due_ns = UINT64_MAX;
    p->restarts += c->start_ns != 0;
    if (start_program(c, node, program, &e) == 0) return;
    char attempt[32] = "";
    if (p->restarts) snprintf(attempt, sizeof attempt, " (attempt %u)", p->restarts);
    char *text = xformat("%sdid not start%s: %s", program_prefix(n, program).text, attempt, e.text);
    snprintf(n->ended, sizeof n->ended, "%s", text);
    free(text);
    log_node_event(c, node, n->ended);
    restart_later(c, node, program);
}

/* Only its probes make a pod ready. But the start of a run also waits for the `ready` of its service. */
static bool is_usable(const struct cluster *c, uint8_t node) {
    return c->world.ops->node_status(&c->world, node).up && !c->driver->report(c, node).is_awaited;
}

/* A program waits for an earlier one that runs, but is not ready yet. A node's first start waits for the nodes of the
 * kind that comes before its own, or for the services that it depends on. */
static bool must_wait(const struct cluster *c, uint8_t node, uint8_t program) {
    const struct service *part = service_of_node(&c->parts, node);
    const struct third_party_service *details = third_party_service_of(c->target->file, node);
    EACH_PLACE(other, part && !c->start_ns ? part->needs : 0) {
        bool must_be_ready = !details || details->awaits >> other & 1;
        if (must_be_ready && !is_usable(c, (uint8_t)other)) return true;
        if (!c->node[other].runs && !c->node[other].ended[0]) return true;
    }
    if (pod_awaited_by(c, node) != NODE_NONE) return true;
    uint32_t earlier = c->node[node].runs & ((1u << program) - 1);
    return earlier && c->driver->report(c, node).starting & earlier;
}

void node_on_start_timer(struct cluster *c, uint8_t node) {
    const struct node *n = &c->node[node];
    if (c->world.activity.vacant >> node & 1 || n->held || n->completed) return;
    for (uint8_t i = 0; n->programs >> i; i++) {
        const struct program_state *p = &n->program[i];
        if (!((n->programs & ~n->runs) >> i & 1) || p->stays_down || host_now_ns(c) < p->start_due_ns ||
            faults_on_program(&c->faults, node, p->name).down || !pod_may_start(c, node, i))
            continue;
        if (must_wait(c, node, i)) {
            cluster_set_timer(c, host_now_ns(c) + START_POLL_NS, TIMER_START, node);
            return;
        }
        try_start(c, node, i);
    }
}

/* A node is down when none of its programs runs. `cause` is for reports, and may be NULL. */
static void mark_stopped(struct cluster *c, uint8_t node, uint8_t program, const char *cause) {
    c->node[node].has_served |= c->driver->report(c, node).has_served;
    node_note_disk(c, node, world_now_ns(&c->world));
    c->node[node].runs &= ~(1u << program);
    c->node[node].program[program].kill_due_ns = 0;
    pod_on_stopped(c, node, program);
    if (c->node[node].runs) return;
    addresses_update_names(c);
    if (node_of_pod(c, node) != node) {
        overlap_on_gone(c, node);
        return;
    }

    c->node[node].stalls_when_down = c->world.activity.disks.last[node].syncs_stalled;
    if (c->driver->stopped) c->driver->stopped(c, node);
    c->node[node].has_been_down = true;
    record_node_state(c, node, SAMPLE_NODE_DOWN, cause);
}

/* Returns whether the status shows a bug in `harrow node`. Exit codes 0 to 2 (after SIGTERM, a disk error or unusable
 * data) are normal, and so are the signals with which another process may kill the node. */
static bool is_crash(int status) {
    if (WIFEXITED(status)) return WEXITSTATUS(status) > 2;
    int signal = WTERMSIG(status);
    return signal != SIGKILL && signal != SIGTERM && signal != SIGINT && signal != SIGHUP;
}

static struct node_exit observe_exit(struct cluster *c, uint8_t node, uint8_t program, int status,
                                     const struct process_crash *crash) {
    struct node_exit x = {.node = node, .phase = node_phase(c, node, program), .program = program};
    x.life_ns = host_now_ns(c) - c->node[node].program[program].started_ns;
    x.signal = WIFSIGNALED(status) ? (uint8_t)WTERMSIG(status) : 0;
    x.status = WIFEXITED(status) ? (uint8_t)WEXITSTATUS(status) : 0;
    x.failed_assertion = c->target->transparent && x.status == NODE_ASSERTION;
    format_last_lines(c->host->node[node].log[program].path, c->node[node].program[program].log_start, 1, x.last_line,
                      sizeof x.last_line);
    /* A program says why it exits or aborts. Any other signal is unrelated to what it logged last. */
    if (WIFSIGNALED(status) && (WTERMSIG(status) != SIGABRT || !*x.last_line))
        snprintf(x.last_line, sizeof x.last_line, "%s", strsignal(WTERMSIG(status)));
    if (!*x.last_line) strcpy(x.last_line, "no message");
    x.says_fatal = x.status && !x.phase.unhealthy && log_line_is_fatal(x.last_line);
    x.subject = (uint8_t)subject_of_exit(&x);
    if (crash && crash->signal == SIGSEGV) x.subject = SUBJECT_MEMORY; /* however its handler ended the process */
    if (crash && crash->signal == SIGFPE && x.subject != SUBJECT_MEMORY) x.subject = SUBJECT_RUNTIME;
    if (c->inside) crashes_name_exit(c, program, crash, &x);
    if (x.phase.unhealthy && !crash && x.subject != SUBJECT_MEMORY) { /* whatever it has logged, the probe ended it */
        strcpy(x.last_line, "it failed a probe");
        bool has_started = c->node[node].pod.container[program].run.has_started;
        x.place = (struct failure_place){has_started ? "its liveness probe fails" : "its startup probe fails"};
        x.subject = SUBJECT_OTHER;
    }
    return x;
}

void node_on_crash(void *cluster, uint8_t node, uint8_t program, const struct process_crash *crash) {
    struct cluster *c = cluster;
    struct program_state *p = &c->node[node].program[program];
    if (!c->inside) return;
    if (!crash->of_child) {
        p->crash = memcpy(xrealloc(p->crash, sizeof *crash), crash, sizeof *crash);
        return;
    }

    inside_read(c);
    node_note_disk(c, node, world_now_ns(&c->world));
    struct node_exit x = observe_exit(c, node, program, W_EXITCODE(0, crash->signal), crash);
    x.of_child = true;
    x.time_ns = world_now_ns(&c->world);
    *x.last_line = 0; /* it does not say why the node is down */
    p->child_crash = x;
    char *text = xformat("a child process (%s)%s%s died of signal %d (%s)%s%.*s; see %s%s", crash->program,
                         program ? " of " : "", program ? p->name : "", crash->signal, strsignal(crash->signal),
                         x.place.headline ? ": " : "", HEADLINE_BYTES_MAX, x.place.headline ? x.place.headline : "",
                         node_name(node).text, strrchr(c->host->node[node].log[program].path, '/'));
    make_printable(text);
    log_node_event(c, node, text);
    world_exit(&c->world, x, text);
    free(text);
}

/* A job with several containers has completed once all have, except for the init containers that keep running. */
static void complete_job(struct cluster *c, uint8_t node, uint8_t program) {
    struct node *n = &c->node[node];
    if (n->pod.number && !pod_on_container_done(c, node, program)) {
        mark_stopped(c, node, program, nullptr);
        return;
    }

    n->completed = true;
    strcpy(n->ended, "has completed: it exited with status 0");
    log_node_event(c, node, n->ended);
    if (n->runs != 1u << program) nodes_kill(c, 1u << node, n->runs & ~(1u << program));
    mark_stopped(c, node, program, "completed");
    const struct service *service = service_of_node(&c->target->services, node);
    if (service->once) return;
    if (n->program[0].restarts) {
        c->world.activity.doubtful_jobs |= 1u << node;
        return;
    }

    world_note_printf(&c->world, NOTE_GUESSED_JOB,
                      "%s exited with status 0 and has no health check, so harrow took it for a job that has "
                      "completed. If it runs your tests, give it suite = true",
                      service->name);
}

void node_on_exit(void *cluster, uint8_t node, uint8_t program, int status) {
    struct cluster *c = cluster;
    struct node *n = &c->node[node];
    struct program_state *p = &n->program[program];
    struct node_report report = c->driver->report(c, node);
    inside_read(c);
    /* To die of the stop signal is an orderly end. Docker reports it with this status, too. */
    if (p->kill_due_ns && WIFSIGNALED(status) && WTERMSIG(status) == p->stop_signal && p->stop_signal != SIGTERM)
        status = W_EXITCODE(128 + p->stop_signal, 0);
    struct node_exit x = observe_exit(c, node, program, status, p->crash);
    free(p->crash);
    p->crash = nullptr;
    bool crash = c->target->transparent && is_crash(status);
    bool ordered = x.phase.stopping && !crash && x.subject != SUBJECT_MEMORY;
    if (status == 0 && (n->restoring || (n->preparing && !ordered))) {
        if (n->restoring) log_node_event(c, node, "has restored the backup");
        n->restoring = n->preparing = false;
        mark_stopped(c, node, program, nullptr);
        node_restart(c, node);
        return;
    }
    if (status == 0 && program == 0 && *n->pod.init_name && !ordered) {
        pod_on_init_done(c, node);
        mark_stopped(c, node, program, nullptr);
        return;
    }
    const struct third_party_service *service = third_party_service_of(c->target->file, node_of_pod(c, node));
    bool is_main = n->pod.number ? !pod_container(&service->pod, program)->is_init : program == 0;
    if (status == 0 && is_main && !ordered && service && service->may_complete) {
        complete_job(c, node, program);
        return;
    }
    if (report.status.up) p->restarts = 0;
    ordered &= x.subject != SUBJECT_RUNTIME;
    char *summary = describe_exit(c, node, program, status, ordered, x.place.headline);
    n->has_crashed = c->inside && exit_may_be_bug(&x, c->host->real_time || c->target->services.count);
    n->exited_with_0 = status == 0 && !x.phase.unhealthy;
    if (n->restoring && WIFEXITED(status) && WEXITSTATUS(status) == SHELL_NOT_FOUND)
        machine_fail(&c->machine, "this machine lacks a program that %s needs: %s", node_name(node).text, n->ended);
    log_node_event(c, node, n->ended);
    mark_stopped(c, node, program, summary);
    free(summary);
    bool expected = !x.signal && (x.phase.leaving || (x.phase.joining && c->target->may_exit_joining));
    if (!ordered && !expected) {
        machine_on_exit(&c->machine, node, status);
        c->host->ops->check_machine(c->host);
    }
    if (!ordered && world_identity(&c->world, node) != node) world_note(&c->world, NOTE_TWIN_EXITED);
    world_exit(&c->world, x, n->ended);
    if (crash && !world_is_byzantine(&c->world, node))
        cluster_violate(c, "assertion of a node", "%s %s", node_name(node).text, n->ended);
    p->stays_down = !x.phase.stopping && (node_service(c, node)->stays_down || node_is_removed(c, node));
    n->failed_to_start |= p->stays_down && !c->start_ns;
    if (!p->stays_down) restart_after_exit(c, program, &x);
}

uint32_t node_still_runs(struct cluster *c, uint8_t node) {
    if (c->node[node].runs && c->host->ops->reap) c->host->ops->reap(c->host, node);
    return c->node[node].runs;
}

void nodes_kill(struct cluster *c, uint32_t nodes, uint32_t programs) {
    c->host->ops->kill(c->host, nodes, programs);
    EACH_PLACE(node, nodes)
        EACH_PLACE(i, c->node[node].runs & programs) {
            if (c->driver->report(c, (uint8_t)node).status.up) c->node[node].program[i].restarts = 0;
            mark_stopped(c, (uint8_t)node, (uint8_t)i, nullptr);
        }
}

bool node_has_own_grace(const struct cluster *c, uint8_t node) {
    const struct third_party_service *s = third_party_service_of(c->target->file, node_of_pod(c, node));
    return s && s->stop_grace_ns;
}

bool node_is_draining(const struct cluster *c, uint8_t node) {
    EACH_PLACE(i, c->node[node].runs)
        if (c->node[node].program[i].kill_due_ns) return node_has_own_grace(c, node);
    return false;
}

void node_send_stop_signal(struct cluster *c, uint8_t node, uint8_t program) {
    const struct program_state *p = &c->node[node].program[program];
    c->host->ops->signal(c->host, node, program, stop_signal_of(p));
    cluster_set_timer(c, p->kill_due_ns, TIMER_KILL, node);
}

void node_begin_grace(struct cluster *c, uint8_t node, uint32_t programs, uint64_t grace_ns) {
    struct node *n = &c->node[node];
    if (n->pod.number) {
        pod_begin_stop(c, node, programs, grace_ns);
        return;
    }

    EACH_PLACE(i, n->runs & programs) {
        if (n->program[i].kill_due_ns) continue;
        n->program[i].kill_due_ns = host_now_ns(c) + grace_ns;
        node_send_stop_signal(c, node, (uint8_t)i);
    }
}

void node_end_grace(struct cluster *c, uint8_t node, uint32_t programs, uint64_t until_ns) {
    for (uint8_t i = 0; c->node[node].runs >> i; i++) {
        const struct program_state *p = &c->node[node].program[i];
        if (!(programs >> i & 1) || !p->kill_due_ns || p->kill_due_ns > until_ns ||
            !(node_still_runs(c, node) >> i & 1))
            continue;
        inside_read(c);
        world_log(&c->world, node, "%sstill ran when the time after SIG%s was over, and was killed",
                  program_prefix(&c->node[node], i).text, stop_signal_name(p));
        uint32_t own = c->node[node].programs == 1 ? ALL_PROGRAMS : 1u << i;
        if (c->node[node].pod.container[i].run.is_unhealthy) { /* no fault is behind this, so it counts as an exit */
            c->host->ops->kill(c->host, 1u << node, own);
            node_on_exit(c, node, i, W_EXITCODE(SHELL_SIGNAL_BASE + SIGKILL, 0));
            continue;
        }
        nodes_kill(c, 1u << node, own);
        if (node_has_own_grace(c, node)) node_restart(c, node); /* the fault may have ended already */
    }
}

struct start_wait {
    uint64_t began_ns, limit_ns;       /* in the host's time */
    uint64_t real_began_ns, silent_ns; /* in real time */
};

/* Returns the end of a sentence about a node that is not up: the wait, the last reason, the node's log, and the
 * first error, since the node may only be waiting for another. */
static struct error describe_wait(struct cluster *c, uint8_t node, uint64_t waited_ns) {
    struct error text, why = c->driver->report(c, node).error;
    const char *trouble = c->driver->report(c, node).status.trouble;
    if (trouble)
        error_set(&why, "%s", trouble);
    else if (c->node[node].ended[0])
        error_set(&why, "it %s", c->node[node].ended);
    for (size_t size = strlen(why.text); size && strchr(" \r\n", why.text[size - 1]);) why.text[--size] = 0;
    bool is_kept = c->host->real_time || c->config.output.folder;
    error_set(&text, "after %.0f %s%s%.500s; %s%s", (double)waited_ns / 1e9,
              c->host->real_time ? "s" : "simulated seconds", *why.text ? ": " : "", why.text,
              is_kept ? "see its log: " : "`harrow run` keeps its log", is_kept ? c->host->node[node].log[0].path : "");
    crashes_name_failures(c, UINT64_MAX);
    struct error first = inside_first_error(c);
    if (*first.text) string_append(text.text, sizeof text.text, "; the first error of any node was on %s", first.text);
    return text;
}

void supervisor_halt(struct cluster *c, const char *why) {
    world_note_printf(&c->world, NOTE_HALTED, "%s", why);
    c->world.caveats.halted = true;
}

/* The run halts, as it does if the simulated kernel's watchdog sees the interrupt. */
static void interrupt_start(struct cluster *c, uint8_t node, uint64_t waited_ns) {
    struct error text;
    error_set(&text, "interrupted before %s answered requests, %s", node_name(node).text,
              describe_wait(c, node, waited_ns).text);
    supervisor_halt(c, text.text);
}

static const char *advice_for_exit(const struct cluster *c, uint8_t node) {
    if (job_has_failed(c, node)) return ". Its Job has no try left; see backoffLimit";
    if (is_in_crash_loop(c, node)) return ". That happens at each start, so check its set-up";
    if (!c->node[node].exited_with_0) return "";
    return c->target->services.count
               ? ". If it is a job, give it once = true; if it is a daemon, make it stay in the foreground"
               : ". If it is a daemon, make it stay in the foreground";
}

int supervisor_check_starts(struct cluster *c, struct error *e) {
    for (uint8_t node = 0; node < founders_count(c); node++) {
        const struct node *n = &c->node[node];
        if (!n->failed_to_start || c->world.ops->node_status(&c->world, node).up) continue;
        if (n->has_crashed && c->config.halts_at_start_crash) { /* the run finds out whether other seeds start */
            c->world.activity.never_ready |= 1u << node;
            c->world.caveats.halted = true;
            return 0;
        }
        const char *advice = advice_for_exit(c, node), *folder = c->config.output.folder;
        return error_set(e, "the cluster did not start: %s %s%s%s%s%.200s", node_name(node).text, n->ended, advice,
                         confinement_explain_hidden(c->host->confinement[node], n->ended).text,
                         folder ? ". The logs are in " : "", folder ? folder : "");
    }
    return 0;
}

/* Checks a node that is not up yet. Returns -1 and sets e if any node has exited, or it has taken too long to start. */
static int check_start_progress(struct cluster *c, uint8_t node, struct start_wait *w, struct error *e) {
    uint64_t waited_ns = host_now_ns(c) - w->began_ns, real_ns = monotonic_ns() - w->real_began_ns;
    bool halted = c->world.caveats.halted;
    if (waited_ns >= w->limit_ns && is_in_crash_loop(c, node)) c->node[node].failed_to_start = true;
    if (!halted && supervisor_check_starts(c, e)) return -1;
    if (world_is_interrupted(&c->world) && (halted || real_ns >= START_INTERRUPTED_NS_MAX))
        interrupt_start(c, node, waited_ns);
    if (c->world.caveats.halted) return 0;
    struct node_report report = c->driver->report(c, node);
    bool mistake = report.mistake, may_answer = c->target->services.count || report.status.seen.answers;
    if (waited_ns >= w->limit_ns || (mistake && waited_ns >= START_MISTAKE_NS_MAX))
        return error_set(e, "%s %s %s%s", node_name(node).text,
                         may_answer ? "is still not ready" : "still does not answer requests",
                         describe_wait(c, node, waited_ns).text,
                         c->target->start_limit_ns && !mistake ? ". If it is just slow, raise start_limit" : "");
    if (!c->world.caller.observers.shows_slow_start || real_ns < w->silent_ns) return 0;
    if (waited_ns < START_SILENT_NS) return 0; /* little simulated time has passed, so only this machine is slow */
    w->silent_ns = 2 * real_ns;
    fprintf(stderr, "waiting  up to %g s; %s is not ready %s\n", (double)w->limit_ns / 1e9, node_name(node).text,
            describe_wait(c, node, waited_ns).text);
    return 0;
}

static bool can_begin(const struct cluster *c, uint8_t node) {
    const struct node *n = &c->node[node];
    return (c->config.early_faults && n->runs == n->programs) || is_usable(c, node);
}

int supervisor_start_all(struct cluster *c, struct error *e) {
    uint64_t limit_ns = c->target->start_limit_ns ? c->target->start_limit_ns : c->driver->start_ns_max;
    struct start_wait wait = {host_now_ns(c), limit_ns, monotonic_ns(), START_SILENT_NS};
    c->start_deadline_ns = wait.began_ns + limit_ns;
    for (uint8_t node = 0; node < c->config.nodes; node++) c->node[node].programs = 1;
    if (c->world.caveats.halted) return 0;
    for (uint8_t node = 0; node < founders_count(c); node++) {
        if (pod_add_containers(c, node, e)) return -1;
        EACH_PLACE(i, c->node[node].programs) restart_at(c, node, (uint8_t)i, c->host->node[node].start_ns);
    }
    for (;;) {
        uint8_t node = 0;
        while (node < founders_count(c) && can_begin(c, node)) node++;
        bool all_up = node == founders_count(c);
        if (!all_up && check_start_progress(c, node, &wait, e)) return -1;
        if (c->world.caveats.halted) return 0;
        if (all_up && c->config.early_faults) return 0; /* each client starts with its first operation */
        /* In simulated time, the kernel's watchdog handles an interrupt while the clients start. */
        bool gives_up = c->host->real_time && world_is_interrupted(&c->world);
        int clients = !all_up ? 0 : !c->driver->start_clients || gives_up ? 1 : c->driver->start_clients(c, e);
        if (clients) return clients < 0 ? -1 : 0;
        c->host->ops->run(c->host, host_now_ns(c) + START_POLL_NS, &c->world.stopping);
        inside_read(c);
    }
}

static bool read_view(struct world *w, uint8_t node, struct members_view *out) {
    struct cluster *c = (struct cluster *)w;
    return c->node[node].runs && c->driver->members->view(c, node, out);
}

static struct member_id enlist(struct world *w, uint8_t node) {
    struct cluster *c = (struct cluster *)w;
    struct node *n = &c->node[node];
    assert(w->activity.vacant >> node & 1);
    w->activity.vacant &= ~(1u << node);
    *n = (struct node){.programs = 1, .target = n->target, .id.incarnation = ++c->incarnations, .must_erase = true};
    for (const struct host_log *log = c->host->node[node].log; log < c->host->node[node].log + PROGRAMS_MAX; log++)
        if (log->path) dprintf(log->fd, "harrow: a new node with an empty disk takes this place\n");
    n->held = !c->driver->members->enlist(c, node, &n->id);
    node_restart(c, node);
    return n->id;
}

void node_admit(struct cluster *c, uint8_t node) {
    if (!c->node[node].held) return;
    c->node[node].held = false;
    node_restart(c, node);
}

void node_vacate(struct cluster *c, uint8_t node) {
    inside_read(c);
    if (node_still_runs(c, node)) host_disk(c->host, node, (struct disk_request){DISK_INSPECT}, nullptr);
    nodes_kill(c, 1u << node, ALL_PROGRAMS);
    faults_vacate(&c->faults, node);
    c->world.activity.vacant |= 1u << node;
}

static void retire(struct world *w, uint8_t node) {
    struct cluster *c = (struct cluster *)w;
    node_vacate(c, node);
    if (c->driver->members->retire) c->driver->members->retire(c, node);
}

static void ask(struct world *w, uint8_t via, const struct member_change *change, uint64_t tag) {
    struct cluster *c = (struct cluster *)w;
    EACH_PLACE(node, change->remove)
        if (change->id[node].incarnation == c->node[node].id.incarnation)
            c->node[node].asked_to_leave_ns = host_now_ns(c);
    c->driver->members->ask(c, via, change, tag);
}

const struct membership_ops cluster_membership_ops = {
    .view = read_view, .enlist = enlist, .retire = retire, .ask = ask};
