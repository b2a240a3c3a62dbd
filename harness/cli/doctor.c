/* harrow doctor: reports which features work on this machine, and how to enable the others. A child process tries each
 * mechanism once under the conditions of a run. It returns its results in shared memory; if it dies, the remaining
 * mechanisms count as not tested. */
#include "harness/cli/cli.h"

#include <errno.h>
#include <lua.h>
#include <poll.h>
#include <sched.h>
#include <sqlite3.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/file.h"
#include "base/program_output.h"
#include "base/resources.h"
#include "harness/kernel/kernel.h"
#include "harness/worlds/hosts/local/namespaces.h"
#include "harness/worlds/hosts/remote/connect.h"
#include "nemesis/process/process.h"
#include "nemesis/switch/switch.h"
#include "targets/runtime/schema/install.h"

#define LOW_DISK_SPACE_BYTES (UINT64_C(100) << 20)
#define PROBE_PORT 7400
#define PROBE_RETRY_MS 100 /* the test datagram is resent at this interval, because new links lose their first frames */
#define PROBE_TRIES_MAX 300

struct doctor {
    json_t *array;
    const char *host; /* that the next lines are about, or NULL */
    bool broken;
};

enum { PROBE_CONFINE, PROBE_NETWORK, PROBE_CAPTURE, PROBES_NEEDED }; /* every local run needs these first three */
static const struct mechanism {
    const char *what, *use;
    const char *(*unavailable)(void); /* returns the reason; NULL for the two that run_all_probes tries itself */
    const char *fix;
    uint32_t capability; /* if not 0, the table of capabilities tries the mechanism */
} mechanisms[] = {
    {"confine", "nodes cannot change the clock, settings, devices or processes of this machine",
     confinement_unavailable},
    {"network", "virtual network links (veth) between the nodes and the switch",
     .fix = "use a kernel with veth (CONFIG_VETH)"},
    {"libpcap", "packet capture: the switch forwarded a test frame",
     .fix = "use a kernel with packet sockets (CONFIG_PACKET) and a seccomp profile that allows them"},
    {"clocks", "clock faults: change the clock that a process sees", .capability = 1u << FAULT_CLOCK},
    {"syncs", "disk stalls and failed syncs: FUSE, or seccomp to intercept the sync calls of a process",
     .capability = 1u << FAULT_DISK},
    {"fuse", "power loss, full disks and read errors: a FUSE file system for the nodes", .capability = FAULT_FUSE},
    {"programs", "third-party systems in simulated time: a program slept for an hour in no time", kernel_unavailable},
};
enum { MECHANISMS = sizeof mechanisms / sizeof *mechanisms };

struct probe_result { /* one for each mechanism */
    bool tried;
    struct error why; /* empty if it works */
};

/* Adds a row to the report. `fix` is the remedy, or NULL if the feature works. */
static void report_feature(struct doctor *d, const char *what, const char *state, const char *detail, const char *fix) {
    json_array_append_new(d->array, json_pack("{s:s, s:s, s:o, s:o, s:s*}", "what", what, "state", state, "detail",
                                              json_text(detail), "fix", json_text_or_null(fix), "host", d->host));
}

/* Reports a feature that is missing if it has a `fix`. Returns whether it works. */
static bool report_need(struct doctor *d, const char *what, const char *detail, const char *fix) {
    report_feature(d, what, fix ? "missing" : "ok", detail, fix);
    return !fix;
}

/* Sends a datagram between two endpoints. It arrives only if the switch forwards it. */
static int send_through_switch(const struct network *n, struct error *e) {
    int from = network_socket(n, 0, SOCK_DGRAM, PROBE_PORT, e);
    int to = from < 0 ? -1 : network_socket(n, 1, SOCK_DGRAM, PROBE_PORT, e), failed = -1;
    struct sockaddr_in address = network_address(n, 1, PROBE_PORT);
    struct pollfd answer = {.fd = to, .events = POLLIN};
    for (uint32_t i = 0; to >= 0 && failed && i < PROBE_TRIES_MAX; i++) {
        if (sendto(from, "?", 1, 0, (struct sockaddr *)&address, sizeof address) != 1) break;
        if (poll(&answer, 1, PROBE_RETRY_MS) == 1) failed = 0;
    }
    if (failed && !*e->text) error_set(e, "libpcap opened both links, but no frame arrived within 30 s");
    if (from >= 0) close(from);
    if (to >= 0) close(to);
    return failed;
}

static void run_all_probes(struct probe_result *results) {
    struct probe_result *network = &results[PROBE_NETWORK], *capture = &results[PROBE_CAPTURE];
    struct network n;
    for (size_t i = 0; i < MECHANISMS; i++) {
        const struct mechanism *m = &mechanisms[i];
        if (!m->capability && (!m->unavailable || !namespaces_inside())) continue;
        const char *why =
            m->capability ? capability_first(m->capability)->machine_lacks(BACKEND_LOCAL) : m->unavailable();
        if (why) error_set(&results[i].why, "%s", why);
        results[i].tried = true;
    }
    if (!namespaces_inside()) return;

    network->tried = true;
    if (network_make(&n, &(struct network_options){.endpoints = 2}, &network->why)) return;
    struct net_switch *s = network_switch(&n, &(struct switch_options){}, &capture->why);
    if (s) (void)send_through_switch(&n, &capture->why);
    if (s) switch_free(s);
    capture->tried = true;
    network_free(&n);
}

static void probe_in_child(struct probe_result *results) {
    fflush(nullptr); /* otherwise the child would print buffered output again */
    pid_t pid = fork();
    if (pid == 0) {
        struct error e;
        if (namespaces_enter_or_skip(&e)) _exit(1);
        run_all_probes(results);
        _exit(0);
    }
    if (pid > 0) waitpid(pid, nullptr, 0);
}

static bool can_use_realtime_priority(void) {
    pid_t pid = fork();
    if (pid == 0) _exit(sched_setscheduler(0, SCHED_FIFO, &(struct sched_param){.sched_priority = 1}) ? 1 : 0);
    int status = -1;
    return pid > 0 && waitpid(pid, &status, 0) == pid && status == 0;
}

/* Returns the value of a sysctl, or -1 if the kernel does not have it. */
static long sysctl_value(const char *path) {
    char *text = file_read_text(path);
    long value = *text ? strtol(text, nullptr, 10) : -1;
    free(text);
    return value;
}

/* Reports whether the sysctls let ordinary users create namespaces. Root does not depend on them. */
static void check_user_namespaces(struct doctor *d) {
    long max = sysctl_value("/proc/sys/user/max_user_namespaces");
    long cloned = sysctl_value("/proc/sys/kernel/unprivileged_userns_clone");
    long restricted = sysctl_value("/proc/sys/kernel/apparmor_restrict_unprivileged_userns");
    const char *fix = max == 0          ? "sysctl user.max_user_namespaces=10000"
                      : cloned == 0     ? "sysctl kernel.unprivileged_userns_clone=1"
                      : restricted == 1 ? "sysctl kernel.apparmor_restrict_unprivileged_userns=0"
                                        : nullptr;
    report_need(d, "userns", "user namespaces: let ordinary users run the local world", fix);
}

static bool report_probe(struct doctor *d, const struct mechanism *m, const struct probe_result *r) {
    char fix[2 * sizeof r->why.text] = "not tested, because something above is missing; fix that first";
    if (r->tried) snprintf(fix, sizeof fix, "%s%s%s", r->why.text, m->fix ? "; " : "", m->fix ? m->fix : "");
    return report_need(d, m->what, m->use, r->tried && !*r->why.text ? nullptr : fix);
}

static void check_targets(struct doctor *d) {
    json_t *targets = cli_shipped_targets(), *t;
    size_t i;
    json_array_foreach(targets, i, t) {
        const char *name = json_text_at(t, "name"), *missing = json_string_at(t, "missing");
        struct error why;
        if (!missing && install_try_program(target_of(name)->install, &why)) missing = why.text;
        json_t *program = missing ? nullptr : target_program(target_of(name));
        report_need(d, name, program ? program_text(program).text : json_text_at(t, "doc"), missing);
        if (program) json_object_set_new(json_array_get(d->array, json_array_size(d->array) - 1), "program", program);
    }
    json_decref(targets);
}

static void check_limits(struct doctor *d) {
    struct error why;
    bool low = resources_are_low(&why);
    report_feature(d, "limits", low ? "low" : "ok", "hard limits on open files, processes and memory that nodes need",
                   low ? why.text : nullptr);
}

/* Returns whether the features that every local run needs are available. */
static bool check_local_world(struct doctor *d) {
    const char *why = namespaces_unavailable();
    report_need(d, "local", "local world: real processes in namespaces",
                why ? text_printf("%s. Until then, node programs run unconfined and in real time", why) : nullptr);
    check_user_namespaces(d);
    struct probe_result *results = shared_calloc(MECHANISMS * sizeof *results);
    bool enough = true;
    probe_in_child(results);
    for (size_t i = 0; i < MECHANISMS; i++)
        if (!report_probe(d, &mechanisms[i], &results[i]) && i < PROBES_NEEDED) enough = false;
    munmap(results, MECHANISMS * sizeof *results);
    const char *fix = "run harrow as root or set `ulimit -r 1`; otherwise, frames can be late on a busy machine";
    report_need(d, "realtime", "real-time priority (SCHED_FIFO) for the switch, so that it forwards frames on time",
                can_use_realtime_priority() ? nullptr : fix);
    check_targets(d);
    return enough;
}

static void check_gnuplot(struct doctor *d) {
    char line[128] = "";
    FILE *in = popen("gnuplot --version 2>/dev/null", "r");
    bool found = in && fscanf(in, "%127[^\n]", line) == 1;
    if (in) pclose(in);
    report_need(d, "gnuplot", found ? line : "reports will not contain plots",
                found ? nullptr : "apt-get install gnuplot-nox");
}

static void report_simulator(struct doctor *d) {
    char text[256] = "simulated world; supports these faults:";
    const char *separator = " ";
    for (uint32_t kind = 0; kind < FAULT_KINDS; kind++) {
        if (!(capability_first(1u << kind)->backends >> BACKEND_SIMULATOR & 1)) continue;
        string_append(text, sizeof text, "%s%s", separator, fault_kinds[kind].name);
        separator = ", ";
    }
    report_need(d, "sim", text, nullptr);
}

/* The first run creates the missing folders. */
static void check_output_folder(struct doctor *d, const struct cli *c) {
    const char *path = cli_rundb_path(c), *folder = cli_existing_output(c);
    struct statvfs fs;
    d->broken = access(folder, W_OK | X_OK);
    if (d->broken)
        report_feature(d, "store", "broken", text_printf("cannot write to %s: %s", path, strerror(errno)),
                       "choose another directory with --out DIR");
    else
        report_need(d, "store", text_printf("%s is writable", path), nullptr);
    if (statvfs(folder, &fs) == 0) {
        uint64_t free_bytes = (uint64_t)fs.f_bavail * fs.f_frsize;
        bool low = free_bytes < LOW_DISK_SPACE_BYTES;
        report_feature(d, "disk", low ? "low" : "ok", text_printf("%lu MiB free", free_bytes >> 20),
                       low ? "free some disk space, or choose another directory with --out DIR" : nullptr);
    }
}

/* Repeats what the host's own doctor says. Returns whether nodes can run there. */
static bool check_host(struct doctor *d, const struct host_list *hosts, uint32_t host) {
    static const char needed[] = "limits local confine network libpcap";
    static const char unused[] = "harrow lua sqlite gnuplot store terminal sim programs";
    struct error e;
    d->host = hosts->host[host].name;
    progress_show("asking the hosts");
    json_t *rows = host_examine(hosts, host, &e);
    bool enough = report_need(d, "host", d->host, rows ? nullptr : e.text);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const char *what, *state, *detail;
        json_t *fix;
        if (json_unpack(json_array_get(rows, i), "{s:s, s:s, s:s, s:o}", "what", &what, "state", &state, "detail",
                        &detail, "fix", &fix) ||
            word_is_among(what, unused))
            continue;
        report_feature(d, what, state, detail, json_string_value(fix));
        if (word_is_among(what, needed) && strcmp(state, "missing") == 0) enough = false;
    }
    json_decref(rows);
    return enough;
}

int command_doctor(struct cli *c) {
    struct error e;
    struct host_list *hosts = nullptr;
    const char *names = c->given[OPTION_HOSTS], *connect = c->given[OPTION_CONNECT];
    if (connect && !names) error_set(&e, "--connect needs --hosts");
    if (names) hosts = host_list_parse(names, connect, &e);
    if ((names || connect) && !hosts) return cli_fail(EXIT_USAGE, c, &e);
    if (hosts && launcher_start(hosts, &e)) return cli_fail(EXIT_INTERNAL, c, &e);
    struct doctor d = {.array = json_array()};
    char machine[256];
    cli_machine(machine, sizeof machine);
    report_need(&d, "harrow", HARROW_VERSION, nullptr);
    report_need(&d, "build", harrow_build, nullptr);
    report_need(&d, "machine", machine, nullptr);
    report_need(&d, "lua", LUA_RELEASE, nullptr);
    report_need(&d, "sqlite", sqlite3_libversion(), nullptr);
    check_gnuplot(&d);
    check_output_folder(&d, c);
    report_need(&d, "terminal",
                isatty(STDOUT_FILENO) ? "output goes to a terminal: colours and progress are shown"
                                      : "output does not go to a terminal: plain text without colours",
                nullptr);
    report_simulator(&d);
    check_limits(&d);
    bool local = check_local_world(&d);
    for (uint32_t i = 0; hosts && i < hosts->count; i++) local &= check_host(&d, hosts, i);
    host_list_free(hosts);
    cli_print(c, "results.doctor", d.array);
    if (d.broken) return EXIT_INVALID;
    return local ? EXIT_VALID : EXIT_UNKNOWN;
}
