/* harrow bench costs: measures the costs for the simulator's processors. It puts three `harrow node` processes under
 * several loads, reads what each node did and how much processor time it used, and finds the costs that explain those
 * times best. Real time is not measured, so other programs on the machine disturb the result little. */
#include <arpa/inet.h>
#include <errno.h>
#include <limits.h>
#include <math.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "harness/cli/bench/bench.h"
#include "harness/cli/kv/kv_command.h"
#include "nemesis/process/process.h"
#include "targets/node/catalogue.h"

enum { NODES = 3, STARTS_WITHIN_S = 30, FIT_ROUNDS = 100000 };
enum { PORT_PEERS, PORT_CLIENTS, PORT_METRICS, PORTS };

static const struct load {
    enum kv_load_mix mix;
    uint32_t clients, value_bytes; /* a get finds the values of the puts before it */
} loads[] = {{KV_LOAD_PUT, 8, 16},  {KV_LOAD_PUT, 64, 16},  {KV_LOAD_PUT, 256, 16},  {KV_LOAD_GET, 8, 16},
             {KV_LOAD_GET, 64, 16}, {KV_LOAD_GET, 256, 16}, {KV_LOAD_PUT, 64, 2048}, {KV_LOAD_GET, 64, 2048}};
enum { LOADS = sizeof loads / sizeof *loads };

struct cluster {
    char folder[PATH_MAX];
    struct sockaddr_in address[PORTS][NODES];
    struct process *node[NODES];
};

struct totals { /* of one node since its start */
    double cpu_s, messages, bytes, syncs, answers, applied;
};

struct node_cost { /* one node under one load */
    double cpu_s, count[COSTS];
};

/* Lets the kernel choose free ports. The sockets stay open until all are chosen, so that the ports differ. */
static int choose_ports(struct cluster *k, struct error *e) {
    int sockets[PORTS * NODES], count = 0, failed = 0;
    for (; count < PORTS * NODES && !failed; count++) {
        struct sockaddr_in *a = &k->address[count / NODES][count % NODES];
        *a = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
        int fd = sockets[count] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (fd < 0 || bind(fd, (struct sockaddr *)a, sizeof *a) ||
            getsockname(fd, (struct sockaddr *)a, &(socklen_t){sizeof *a}))
            failed = error_set(e, "cannot find a free port on the loopback interface: %s", strerror(errno));
    }
    while (count--) close(sockets[count]);
    return failed;
}

static int start_nodes(struct cluster *k, const char *protocol, struct error *e) {
    char lists[PORT_METRICS][NODES * 24] = {""};
    if (choose_ports(k, e)) return -1;
    for (size_t kind = 0; kind < PORT_METRICS; kind++)
        for (size_t i = 0; i < NODES; i++)
            snprintf(strchr(lists[kind], 0), 24, "%s127.0.0.1:%u", i ? "," : "", ntohs(k->address[kind][i].sin_port));
    for (uint32_t i = 0; i < NODES; i++) {
        char id[8], metrics[8];
        snprintf(id, sizeof id, "%u", i + 1);
        snprintf(metrics, sizeof metrics, "%u", ntohs(k->address[PORT_METRICS][i].sin_port));
        const char *argv[] = {"/proc/self/exe",
                              "node",
                              "--protocol",
                              protocol,
                              "--id",
                              id,
                              "--data",
                              id,
                              "--peers",
                              lists[PORT_PEERS],
                              "--clients",
                              lists[PORT_CLIENTS],
                              "--metrics",
                              metrics,
                              "--election-timeout",
                              "2000",
                              nullptr};
        struct process_options o = {argv, .directory = k->folder, .output = -1, .network = -1, .pass = -1};
        if (!(k->node[i] = process_start(&o, e))) return -1;
    }
    return 0;
}

static double metric(const struct buffer *page, const char *name) {
    char *line = xformat("\nharrow_%s ", name);
    const char *at = page->size ? strstr((const char *)page->data, line) : nullptr;
    double value = at ? strtod(at + strlen(line), nullptr) : NAN;
    free(line);
    return value;
}

static int read_totals(const struct cluster *k, uint32_t node, struct totals *out, struct error *e) {
    static const char request[] = "GET /metrics HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n";
    const struct sockaddr_in *a = &k->address[PORT_METRICS][node];
    struct buffer page = {};
    char chunk[4096];
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){.tv_sec = STARTS_WITHIN_S}, sizeof(struct timeval));
    if (connect(fd, (const struct sockaddr *)a, sizeof *a) == 0 && send(fd, request, strlen(request), MSG_NOSIGNAL) > 0)
        for (ssize_t size; (size = read(fd, chunk, sizeof chunk)) > 0;) buffer_printf(&page, "%.*s", (int)size, chunk);
    close(fd);
    clockid_t clock;
    *out = (struct totals){
        .cpu_s = clock_getcpuclockid(process_pid(k->node[node]), &clock) ? NAN : (double)clock_ns(clock) / 1e9,
        .messages = metric(&page, "frames_received_total") + metric(&page, "frames_sent_total"),
        .bytes = metric(&page, "received_bytes_total") + metric(&page, "sent_bytes_total"),
        .syncs = metric(&page, "fsync_duration_seconds_count"),
        .answers = metric(&page, "responses_total{status=\"ok\"}"),
        .applied = metric(&page, "applied_index")};
    buffer_free(&page);
    bool complete = !isnan(out->cpu_s + out->messages + out->bytes + out->syncs + out->answers + out->applied);
    return complete ? 0 : error_set(e, "n%u does not report its metrics", node + 1);
}

static int run_load(const struct cluster *k, struct load load, uint64_t seconds, struct error *e) {
    struct kv_load_options o = {k->address[PORT_CLIENTS], NODES,    load.clients, 1000,
                                load.value_bytes,         load.mix, seconds,      &interrupt_count};
    struct kv_load_result result;
    if (kv_load_run(&o, &result, e)) return -1;
    if (interrupt_count) return error_set(e, "interrupted");
    return result.ok ? 0 : error_set(e, "the nodes answered no request in %lu s", seconds);
}

static int observe(const struct cluster *k, struct load load, uint64_t seconds, struct node_cost out[NODES],
                   struct error *e) {
    struct totals before[NODES], now;
    for (uint32_t i = 0; i < NODES; i++)
        if (read_totals(k, i, &before[i], e)) return -1;
    if (run_load(k, load, seconds, e)) return -1;
    for (uint32_t i = 0; i < NODES; i++) {
        if (read_totals(k, i, &now, e)) return -1;
        double answers = now.answers - before[i].answers, applied = now.applied - before[i].applied;
        bool puts = load.mix == KV_LOAD_PUT;
        out[i] = (struct node_cost){now.cpu_s - before[i].cpu_s,
                                    {[COST_MESSAGE] = now.messages - before[i].messages,
                                     [COST_BYTE] = now.bytes - before[i].bytes,
                                     [COST_SYNC] = now.syncs - before[i].syncs,
                                     [COST_READ] = puts ? 0 : fmax(answers, applied),
                                     [COST_WRITE] = puts ? answers : 0,
                                     [COST_APPLY] = puts ? fmax(applied - answers, 0) : 0}};
    }
    return 0;
}

static int observe_all(struct cluster *k, const char *protocol, uint64_t seconds, struct node_cost *out,
                       struct error *e) {
    int failed = start_nodes(k, protocol, e);
    if (failed) return -1;
    for (int i = 0; i < STARTS_WITHIN_S && (failed = run_load(k, loads[0], 1, e)) && !interrupt_count; i++) continue;
    for (size_t i = 0; i < LOADS && !failed; i++) failed = observe(k, loads[i], seconds, out + i * NODES, e);
    return failed;
}

static double predict_s(const struct node_cost *o, const double costs[COSTS]) {
    double sum = 0;
    for (size_t c = 0; c < COSTS; c++) sum += o->count[c] * costs[c];
    return sum;
}

/* Non-negative least squares by coordinate descent. Errors are absolute, so the busiest nodes, which limit the
 * throughput, count most. */
static void fit_costs(const struct node_cost *all, size_t count, double costs[COSTS]) {
    for (size_t round = 0; round < FIT_ROUNDS * COSTS; round++) {
        size_t c = round % COSTS;
        double slope = 0, squares = 0;
        for (const struct node_cost *o = all; o < all + count; o++) {
            slope += o->count[c] * (o->cpu_s - predict_s(o, costs));
            squares += o->count[c] * o->count[c];
        }
        if (squares > 0) costs[c] = fmax(costs[c] + slope / squares, 0);
    }
}

static void print_costs(const struct cli *c, const struct node_cost *all, const double costs[COSTS]) {
    FILE *out = cli_out(c);
    json_t *figures = json_object();
    double error_s = 0, total_s = 0;
    fprintf(out, "CPU time of each node, in ms: measured / according to the costs\n");
    for (const struct load *l = loads; l < loads + LOADS; l++) {
        fprintf(out, "%s %4u bytes %3u clients", l->mix == KV_LOAD_PUT ? "put" : "get", l->value_bytes, l->clients);
        for (size_t i = 0; i < NODES; i++, all++) {
            fprintf(out, "   n%zu %5.0f / %-5.0f", i + 1, all->cpu_s * 1e3, predict_s(all, costs) * 1e3);
            error_s += fabs(all->cpu_s - predict_s(all, costs));
            total_s += all->cpu_s;
        }
        fprintf(out, "\n");
    }
    fprintf(out, "the differences add up to %.0f %% of the measured time; for a scenario's cluster = { ... }:\n",
            100 * error_s / total_s);
    for (size_t i = 0; i < COSTS; i++) {
        const char *name = script_settings[SETTING_MESSAGE_COST + i].name;
        fprintf(out, "  %12s = %.2e, -- the preset has %.2e\n", name, costs[i], measured_costs[i]);
        json_object_set_new(figures, name, json_real(costs[i]));
    }
    json_object_set_new(figures, "error_percent", json_real(100 * error_s / total_s));
    bench_print_figures(c, "costs", figures);
}

int bench_costs(struct cli *c) {
    struct error e = {};
    struct node_cost all[LOADS * NODES];
    double costs[COSTS] = {};
    const char *protocol = cli_text(c, OPTION_TARGET, script_default_world()->target);
    char spec[1024]; /* there is no scenario, so all values go to the protocol; the last one counts */
    int name_size = (int)third_party_name_size(protocol);
    snprintf(spec, sizeof spec, "%.*s", name_size, protocol);
    for (size_t i = 0; i < c->sets_count; i++)
        string_append(spec, sizeof spec, ":%s=%s", c->sets[i].key, c->sets[i].value);
    string_append(spec, sizeof spec, "%s", protocol + name_size);
    protocol = spec;

    const struct protocol *p;
    const struct mutant *m;
    if (!target_get(protocol, &e) || target_find(protocol, "", &p, &m, &e)) return cli_fail(EXIT_USAGE, c, &e);
    struct cluster k = {};
    snprintf(k.folder, sizeof k.folder, "%s/harrow-XXXXXX", temporary_folder());
    if (!mkdtemp(k.folder)) return cli_usage(c, "cannot create %s: %s", k.folder, strerror(errno));
    uint64_t seconds = (cli_number(c, OPTION_FOR, 3 * NS_PER_S) + NS_PER_S - 1) / NS_PER_S;
    int failed = observe_all(&k, protocol, seconds, all, &e);
    for (size_t i = 0; i < NODES && k.node[i]; i++) process_free(k.node[i]);
    folder_remove(k.folder);
    if (failed) return cli_fail(EXIT_UNKNOWN, c, &e);
    fit_costs(all, LOADS * NODES, costs);
    print_costs(c, all, costs);
    return EXIT_VALID;
}
