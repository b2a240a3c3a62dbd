/* The agent: executes the controller's requests on a local host that has only its share of the nodes, and reports
 * exits, output, evidence, samples and counters.
 *
 * The process ends when its connection does. Its nodes are in its PID namespace, so Linux ends them when the agent
 * exits or is killed. A separate process then removes the run's folder. If the machine crashes, the next agent does. */
#include "harness/worlds/hosts/remote/remote_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/embedded.h"
#include "base/file.h"
#include "base/program.h"
#include "base/program_output.h"
#include "base/resources.h"
#include "harness/worlds/hosts/local/namespaces.h"

#define OUTPUT_WINDOW_BYTES (256 << 10) /* output under way; more would hold up frames */
#define OUTPUT_POLL_NS (2 * NS_PER_MS)  /* how exact the times of log lines are */
#define REMOVE_TRIES 20                 /* after a kill, the nodes may write for another moment */
#define REMOVE_RETRY_MS 100
#define NEW_IMAGE_FOLDER "/image" /* in the folder of the run, while its pieces arrive */
#define POLLS_PER_REPORT 25
#define START_WAIT_NS (600 * NS_PER_S) /* other hosts may still be receiving their copy of harrow */

struct agent {
    struct link *link;
    struct host *host;          /* NULL until TO_AGENT_START */
    struct world_config config; /* its folder is on this machine */
    struct target target;       /* has no file */
    struct world world;         /* its samples go to the controller */
    struct machine machine;
    struct tunnel *tunnel;
    uint32_t nodes;    /* mask of its nodes */
    uint64_t start_ns; /* time 0; 0 until then */
    struct agent_node {
        struct control control;
        uint32_t process[PROGRAMS_MAX]; /* as in struct remote_node */
        uint64_t disk_effects;          /* how many of them the controller knows */
    } node[NODES_MAX];
    struct map64 rules;        /* of the switch, by the id of their fault */
    struct map64 totals;       /* the last counts of each fault on each node */
    int64_t affected, offered; /* what the current request adds to the evidence of its fault; may be negative */
    uint32_t samples_sent;
    bool problem_sent;
    struct followed {
        char *path; /* owned; NULL if there is none */
        off_t sent;
        uint64_t hash;                                             /* of the assertions that were sent */
    } followed[NODES_MAX][PROGRAMS_MAX][1 + HOST_ASSERTION_FILES]; /* indexed as in struct output_head */
    int64_t under_way;  /* bytes of output that the controller has not taken yet */
    uint32_t powerless; /* a mask of nodes */
    uint32_t turn;      /* of send_output */
    bool stray_data_sent;
    struct tree_writer to_node, to_target;
};

static void agent_send(struct agent *a, enum message_type type, json_t *json, struct bytes data) {
    link_send(a->link, LINK_CONTROL, (uint8_t)type, json, data);
}

static uint8_t node_of(const struct agent *a, const struct link_message *m) {
    json_int_t node = message_number(m, "node");
    assert(node >= 0 && node < NODES_MAX && a->nodes >> node & 1);
    return (uint8_t)node;
}

/* Call it before sending anything that an effect of the disk may have caused. */
static void send_disk_effects(struct agent *a, uint8_t node) {
    struct disk_counters counters = a->host->ops->count_disk(a->host, node);
    uint64_t effects = disk_evidence(&counters).affected + counters.limits_shown + counters.files_damaged;
    if (effects == a->node[node].disk_effects) return;
    a->node[node].disk_effects = effects;
    agent_send(a, FROM_AGENT_DISK, json_pack("{s:i}", "node", node), bytes_of(&counters, sizeof counters));
}

enum extent { AS_WINDOW_ALLOWS, ALL_SO_FAR, TO_THE_END };

/* Sends what is new in a file, or all of it if it has shrunk. Of assertions it sends whole lines until the end. */
static void send_file(struct agent *a, uint8_t node, uint8_t program, uint8_t file, enum extent extent) {
    static const char ending[] = HOST_NO_NEWLINE "\n";
    struct followed *f = &a->followed[node][program][file];
    struct stat st;
    if (!f->path || lstat(f->path, &st) || !S_ISREG(st.st_mode) || st.st_size == f->sent) return;
    if (st.st_size < f->sent) *f = (struct followed){f->path};
    struct {
        struct output_head head;
        char text[LINK_CHUNK_BYTES];
    } out = {{monotonic_ns(), node, program, file, a->powerless >> node & 1}};
    int fd = open(f->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    while (fd >= 0 && f->sent < st.st_size && (extent != AS_WINDOW_ALLOWS || a->under_way < OUTPUT_WINDOW_BYTES)) {
        ssize_t size = pread(fd, out.text, sizeof out.text, f->sent);
        const char *last = file && size > 0 ? memrchr(out.text, '\n', (size_t)size) : nullptr;
        if (last) size = last + 1 - out.text;
        bool unfinished = file && !last && size <= (ssize_t)(sizeof out.text - strlen(ending));
        if (size <= 0 || (unfinished && extent != TO_THE_END)) break;
        f->sent += size;
        if (unfinished) size = (char *)mempcpy(out.text + size, ending, strlen(ending)) - out.text;
        for (ssize_t i = 0; file && i < size; i++) f->hash = hash_mix(f->hash, (uint8_t)out.text[i]);
        send_disk_effects(a, node);
        agent_send(a, FROM_AGENT_OUTPUT, nullptr, bytes_of(&out, sizeof out.head + (size_t)size));
        a->under_way += size;
    }
    if (fd >= 0) close(fd);
}

static void send_node(struct agent *a, uint8_t node, bool all) {
    if (a->nodes >> node & 1) send_disk_effects(a, node);
    if (all) host_flush_logs(a->host, node);
    for (uint8_t program = 0; program < PROGRAMS_MAX; program++)
        for (uint8_t file = 0; file <= HOST_ASSERTION_FILES; file++)
            send_file(a, node, program, file, all ? ALL_SO_FAR : AS_WINDOW_ALLOWS);
}

/* Sends some of the new output of all nodes, and all of it for the nodes in the mask. Call it every few milliseconds,
 * and before reporting an exit. */
static void send_output(struct agent *a, uint32_t completely) {
    const struct host *h = a->host;
    a->turn++; /* so that a flood from one node does not hide the others */
    for (uint32_t i = 0; i < h->layout.size; i++) {
        uint8_t node = (uint8_t)((i + a->turn) % h->layout.size);
        send_node(a, node, completely >> node & 1);
    }
    if (a->stray_data_sent || !h->stray_data[0]) return;
    a->stray_data_sent = true;
    agent_send(a, FROM_AGENT_NOTICE, nullptr, bytes_str(h->stray_data));
}

static bool was_rewritten(const struct followed *f) {
    int fd = f->sent ? open(f->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC) : -1;
    if (fd < 0) return false;
    uint8_t block[1 << 14];
    uint64_t hash = 0;
    for (ssize_t got, left = f->sent; left > 0 && (got = read(fd, block, sizeof block)) > 0; left -= got)
        for (ssize_t i = 0; i < got && i < left; i++) hash = hash_mix(hash, block[i]);
    close(fd);
    return hash != f->hash;
}

/* Sends the rest of a program's assertions, or all of them if a child of the program has rewritten the file. */
static void send_last_assertions(struct agent *a, uint8_t node, uint8_t program) {
    for (uint8_t file = 1; file <= HOST_ASSERTION_FILES; file++) {
        struct followed *f = &a->followed[node][program][file];
        if (was_rewritten(f)) *f = (struct followed){f->path};
        send_file(a, node, program, file, TO_THE_END);
    }
}

static void request_disk(struct agent *a, const struct link_message *m) {
    struct disk_request request;
    struct error e;
    uint8_t node = node_of(a, m);
    if (!message_struct(m, &request, sizeof request)) return;
    if (request.kind == DISK_POWER_OFF || request.kind == DISK_POWER_LOSS) send_node(a, node, true);
    if (request.kind == DISK_POWER_OFF) a->powerless |= 1u << node;
    if (request.kind == DISK_POWER_LOSS) a->powerless &= ~(1u << node);
    for (uint8_t program = 0; request.kind == DISK_INSPECT && program < PROGRAMS_MAX; program++)
        send_last_assertions(a, node, program);
    int result = host_disk(a->host, node, request, &e);
    if (result < 0) machine_fail(&a->machine, "%s", e.text);
    if (result > 0) a->affected--;
    if (request.kind == DISK_POWER_LOSS) send_disk_effects(a, node);
}

static void follow_program(struct agent *a, const struct link_message *m) {
    uint8_t node = node_of(a, m), program = (uint8_t)message_number(m, "program");
    assert(program < PROGRAMS_MAX);
    struct followed *f = a->followed[node][program];
    struct host_log *log = &a->host->node[node].log[program];
    struct error e;
    if (!log->path) {
        char *path = xformat("%s/n%u/%u.log", a->config.output.folder, node + 1u, program);
        f[0].path = xstrdup(path);
        if (host_open_log_file(log, path, &e)) machine_fail(&a->machine, "%s", e.text);
    }
    send_last_assertions(a, node, program);
    char *folder = xformat("%s%.*s", a->host->layout.nodes[node].folder, (int)m->data.size, m->data.data);
    if (mkdir(folder, 0777) == 0) chmod(folder, 0777);
    for (uint8_t file = 1; file <= HOST_ASSERTION_FILES; file++) {
        free(f[file].path);
        f[file] = (struct followed){xformat("%s/%s", folder, host_assertion_files[file - 1])};
        unlink(f[file].path);
    }
    free(folder);
}

static void need_program(struct agent *a, const struct link_message *m) {
    char *name = message_text(m), *path = program_find_file(name);
    if (!path)
        machine_fail(&a->machine, "n%u needs %s, which is not there%s", node_of(a, m) + 1u, name,
                     strchr(name, '/') ? "; copy it to the same path" : "; install it in a directory of PATH");
    free(path);
    free(name);
}

static void need_libraries(struct agent *a, const struct link_message *m) {
    char *name = message_text(m), *path = program_find(name);
    char *script =
        xformat("%sunmet_needs \"$0\" 2>/dev/null", embedded_find("harness/worlds/hosts/remote/libraries.sh")->text);
    bool asked = false;
    char *needs = path ? program_output((const char *const[]){"sh", "-c", script, path, nullptr}, &asked) : nullptr;
    if (asked && *needs) machine_fail(&a->machine, "%s needs %s, or build it for that system", basename(name), needs);
    free(needs);
    free(script);
    free(path);
    free(name);
}

static void describe_program(struct agent *a, const struct link_message *m) {
    const json_t *words = json_object_get(m->json, "version_command");
    const char **ask = xcalloc(json_array_size(words) + 1, sizeof *ask);
    for (size_t i = 0; i < json_array_size(words); i++) ask[i] = json_string_value(json_array_get(words, i));
    char *name = message_text(m);
    json_t *program = program_describe(name, ask);
    if (program) agent_send(a, FROM_AGENT_PROGRAM, program, (struct bytes){});
    free(name);
    free(ask);
}

/* Returns the folder of the image that the message names, beside that of the run, or NULL. The caller frees it. */
static char *image_entry(const struct agent *a, const struct link_message *m) {
    const char *key = json_string_at(m->json, "image"), *run = a->config.output.folder;
    return key ? xformat("%.*s/" IMAGES_FOLDER "/%s", (int)(strrchr(run, '/') - run), run, key) : nullptr;
}

static void keep_image(struct agent *a, const struct link_message *m) {
    char *entry = image_entry(a, m), *arrived = xformat("%s" NEW_IMAGE_FOLDER, a->config.output.folder);
    int folder = a->world.caveats.machine_fault ? -1 : open(arrived, O_RDONLY | O_CLOEXEC);
    if (folder >= 0 && (syncfs(folder) || folder_make_parents(entry) || rename(arrived, entry)) && !is_folder(entry))
        machine_fail(&a->machine, "cannot create %s: %s", entry, strerror(errno));
    if (folder >= 0) close(folder);
    folder_remove(arrived); /* another agent on this machine may have been faster */
    if (!is_folder(entry)) agent_send(a, FROM_AGENT_LACKS_IMAGE, nullptr, (struct bytes){});
    free(arrived);
    free(entry);
}

/* A piece without a node belongs in TARGET_FOLDER. */
static void write_piece(struct agent *a, const struct link_message *m) {
    struct tree_writer *w = m->json ? &a->to_node : &a->to_target;
    struct error e;
    bool replace = message_number(m, "replace");
    *w = (struct tree_writer){.pattern = "*", .replace = replace, .links = true, .skips = w->skips};
    bool of_image = json_true_at(m->json, "of_image");
    w->sync = m->json && !replace && !of_image;
    if (m->json && !of_image) {
        snprintf(w->folder, sizeof w->folder, "%s", disk_of(a->host, node_of(a, m)));
    } else {
        snprintf(w->folder, sizeof w->folder, "%s%s", a->config.output.folder,
                 of_image ? NEW_IMAGE_FOLDER : TARGET_FOLDER);
        mkdir(w->folder, 0755);
    }
    if (tree_write(w, m->data, &e)) machine_fail(&a->machine, "%s", e.text);
}

/* May wait, because nothing is fetched during the run. The process ends if the controller is lost. */
static void send_piece(void *link, struct bytes piece) {
    while (!link_has_room(link)) poll(nullptr, 0, 1);
    link_send(link, LINK_BULK, FROM_AGENT_PIECE, nullptr, piece);
}

static void send_folder(struct agent *a, const struct link_message *m) {
    const char *from = json_string_at(m->json, "from");
    char *folder = from ? xformat("%s/%s", a->config.output.folder, from) : xstrdup(disk_of(a->host, node_of(a, m)));
    char *pattern = message_text(m);
    struct error e = {""};
    (void)tree_read(folder, pattern, send_piece, a->link, &e);
    make_printable(e.text);
    link_send(a->link, LINK_BULK, FROM_AGENT_PIECE, json_pack("{s:s}", "error", e.text), (struct bytes){});
    free(pattern);
    free(folder);
}

static void send_problem(struct agent *a, const char *text) {
    if (!a->problem_sent) agent_send(a, FROM_AGENT_PROBLEM, nullptr, bytes_str(text));
    a->problem_sent = true;
}

static void send_samples(struct agent *a) {
    const struct history *h = a->world.caller.history;
    for (; a->samples_sent < h->samples_count; a->samples_sent++) {
        const struct sample *s = &h->samples[a->samples_sent];
        agent_send(a, FROM_AGENT_SAMPLE,
                   json_pack("{s:I, s:i, s:i}", "time", (json_int_t)s->time_ns, "kind", s->kind, "node", s->node),
                   bytes_str(history_text(h, s->text)));
    }
    if (a->world.caveats.machine_fault) send_problem(a, a->world.caveats.machine_fault);
}

static void send_report(struct agent *a) {
    struct world_counters counters;
    a->host->ops->counters(a->host, &counters);
    agent_send(a, FROM_AGENT_COUNTERS, nullptr, bytes_of(&counters, sizeof counters));
    send_samples(a);
}

static void on_timer(void *ctx, uint64_t tag) {
    struct agent *a = ctx;
    send_output(a, 0);
    if (tag == 0) send_report(a);
    a->host->ops->set_timer(a->host, monotonic_ns() + OUTPUT_POLL_NS, (tag + 1) % POLLS_PER_REPORT);
}

static void on_node_exit(void *ctx, uint8_t node, uint8_t program, int status) {
    struct agent *a = ctx;
    uint32_t *process = &a->node[node].process[program];
    machine_on_exit(&a->machine, node, status);
    a->host->ops->check_machine(a->host);
    send_samples(a);
    send_output(a, 1u << node);
    agent_send(a, FROM_AGENT_EXIT,
               json_pack("{s:i, s:i, s:I, s:i}", "node", node, "program", program, "process", (json_int_t)*process,
                         "status", status),
               (struct bytes){});
    *process = 0;
}

static void on_crash(void *ctx, uint8_t node, uint8_t program, const struct process_crash *crash) {
    struct agent *a = ctx;
    send_samples(a);
    send_output(a, 1u << node);
    agent_send(a, FROM_AGENT_CRASH,
               json_pack("{s:i, s:i, s:I}", "node", node, "program", program, "process",
                         (json_int_t)a->node[node].process[program]),
               bytes_of(crash, sizeof *crash));
}

static void on_no_effect(void *ctx, uint8_t node, const char *why) {
    agent_send(ctx, FROM_AGENT_NO_EFFECT, json_pack("{s:i}", "node", node), bytes_str(why));
}

static void begin_run(struct agent *a, const struct link_message *m) {
    uint64_t start_ns = (uint64_t)message_number(m, "time"), now_ns = monotonic_ns();
    a->start_ns = start_ns < now_ns ? start_ns : now_ns;
    local_begin_at(a->host, a->start_ns);
}

/* Returns `count` strings from *at, in an array that ends with NULL. The caller frees it. */
static const char **unpack_strings(const char **at, json_int_t count) {
    const char **strings = xcalloc((size_t)count + 1, sizeof *strings);
    for (json_int_t i = 0; i < count; i++, *at += strlen(*at) + 1) strings[i] = *at;
    return strings;
}

static int spawn_with_control(struct agent *a, uint8_t node, struct host_program *p, struct error *e) {
    struct agent_node *n = &a->node[node];
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair))
        return error_set(e, "socketpair: %s", strerror(errno));
    control_open(&n->control, a->host, pair[0], a->link, FROM_AGENT_CONTROL, node, n->process[p->program]);
    p->control = pair[1];
    int failed = a->host->ops->spawn(a->host, node, p, e);
    close(pair[1]);
    return failed;
}

/* The caller frees the list of mounts. */
static struct container_options unpack_container(const json_t *message) {
    const json_t *list = json_object_get(message, "mounts");
    struct container_options c = {json_string_at(message, "user"), .mounts_count = json_array_size(list),
                                  .stdin_open = json_is_true(json_object_get(message, "stdin_open"))};
    c.mounts = xcalloc(c.mounts_count + 1, sizeof *c.mounts);
    for (size_t i = 0; i < c.mounts_count; i++) {
        const json_t *m = json_array_get(list, i);
        c.mounts[i] = (struct container_mount){(enum mount_type)json_integer_value(json_object_get(m, "type")),
                                               json_string_at(m, "source"), json_text_at(m, "target"),
                                               json_true_at(m, "read_only")};
    }
    return c;
}

/* The controller takes the start for granted, so a failure is a problem of this host, followed by an exit. */
static void spawn(struct agent *a, const struct link_message *m) {
    const char *at = (const char *)m->data.data;
    const char **argv = unpack_strings(&at, message_number(m, "arguments"));
    const char **env = unpack_strings(&at, message_number(m, "variables"));
    struct host_program p = {argv, env, *at ? at : nullptr, -1, .program = (uint8_t)message_number(m, "program")};
    p.container = unpack_container(m->json);
    at += strlen(at) + 1;
    p.input = bytes_of(at, m->data.size - (size_t)(at - (const char *)m->data.data));
    uint8_t node = node_of(a, m);
    struct error e, why;
    a->node[node].process[p.program] = (uint32_t)message_number(m, "process");
    char *entry = image_entry(a, m);
    if ((entry && !(p.image = image_get_unpacked(entry, &why))) ||
        (json_true_at(m->json, "control") ? spawn_with_control(a, node, &p, &why)
                                          : a->host->files->spawn(a->host, node, p, &why))) {
        error_set(&e, "cannot start n%u: %s", node + 1u, why.text);
        send_problem(a, e.text);
        on_node_exit(a, node, p.program, NOT_STARTED_STATUS);
    }
    free(p.container.mounts);
    free(entry);
    free(argv);
    free(env);
}

static void send_signal(struct agent *a, const struct link_message *m) {
    uint8_t program = (uint8_t)message_number(m, "program");
    if (a->node[node_of(a, m)].process[program])
        a->host->ops->signal(a->host, node_of(a, m), program, (int)message_number(m, "signal"));
}

static void kill_nodes(struct agent *a, const struct link_message *m) {
    uint32_t nodes = (uint32_t)message_number(m, "nodes"), programs = (uint32_t)message_number(m, "programs");
    EACH_PLACE(node, nodes) {
        bool runs = false;
        a->host->ops->reap(a->host, (uint8_t)node);
        EACH_PLACE(i, programs & first_nodes(PROGRAMS_MAX)) {
            runs |= a->node[node].process[i] != 0;
            a->node[node].process[i] = 0;
        }
        a->affected += runs && json_true_at(m->json, "begins");
    }
    a->host->ops->kill(a->host, nodes, programs);
    send_output(a, nodes);
}

static void set_power(struct agent *a, const struct link_message *m) {
    struct error e;
    uint8_t node = (uint8_t)message_number(m, "node"); /* may be on another machine */
    if (a->host->ops->power(a->host, node, json_true_at(m->json, "on"), &e)) send_problem(a, e.text);
}

static void link_fault(struct agent *a, const struct link_message *m) {
    uint64_t *rule = map64_put(&a->rules, (uint64_t)message_number(m, "fault"), nullptr);
    struct active_fault f = {.rule = (uint32_t)*rule};
    struct error e = {"cannot apply a fault to a link"};
    if (!message_struct(m, &f.spec, sizeof f.spec) ||
        a->host->ops->link(a->host, &f, json_true_at(m->json, "begins"), &e))
        send_problem(a, e.text);
    *rule = f.rule;
    a->affected += (int64_t)f.evidence.affected;
    a->offered += (int64_t)f.evidence.offered;
}

static void apply_condition(struct agent *a, const struct link_message *m) {
    struct node_condition c;
    if (!message_struct(m, &c, sizeof c)) return;
    c.program = nullptr;
    bool observed = a->host->ops->apply(a->host, node_of(a, m), (enum fault_kind)message_number(m, "kind"), &c);
    a->affected += observed && json_true_at(m->json, "begins");
}

/* Returns by how much a total has grown since the last call with this key, or 0 at the first call. */
static int64_t growth(struct agent *a, uint64_t key, uint64_t total) {
    bool first;
    uint64_t *last = map64_put(&a->totals, key, &first), grown = first || total < *last ? 0 : total - *last;
    *last = total;
    return (int64_t)grown;
}

static void count_evidence(struct agent *a, const struct link_message *m) {
    struct fault_spec spec;
    if (!message_struct(m, &spec, sizeof spec)) return;
    struct fault_evidence total = a->host->ops->count(a->host, node_of(a, m), &spec, json_true_at(m->json, "at_end"));
    uint64_t key = ((uint64_t)message_number(m, "fault") * NODES_MAX + node_of(a, m)) * 2;
    a->affected += growth(a, key, total.affected);
    a->offered += growth(a, key + 1, total.offered);
}

static void answer_sync(struct agent *a) {
    a->host->ops->check_machine(a->host);
    send_output(a, a->nodes);
    send_report(a);
    link_send(a->link, LINK_BULK, FROM_AGENT_SYNCED, nullptr, (struct bytes){});
}

static void execute(struct agent *a, const struct link_message *m) {
    json_int_t fault = message_number(m, "fault"), time_ns = (json_int_t)monotonic_ns();
    a->affected = a->offered = 0;
    switch (m->type) {
    case TO_AGENT_BEGIN: begin_run(a, m); break;
    case TO_AGENT_SPAWN: spawn(a, m); break;
    case TO_AGENT_CONTROL: control_deliver(&a->node[node_of(a, m)].control, m); break;
    case TO_AGENT_SIGNAL: send_signal(a, m); break;
    case TO_AGENT_KILL: kill_nodes(a, m); break;
    case TO_AGENT_POWER: set_power(a, m); break;
    case TO_AGENT_LINK: link_fault(a, m); break;
    case TO_AGENT_APPLY: apply_condition(a, m); break;
    case TO_AGENT_COUNT: count_evidence(a, m); break;
    case TO_AGENT_FINISH: a->host->ops->add_final_samples(a->host); break;
    case TO_AGENT_SYNC: answer_sync(a); break;
    case TO_AGENT_DISK: request_disk(a, m); break;
    case TO_AGENT_PIECE: write_piece(a, m); break;
    case TO_AGENT_LIBRARIES: need_libraries(a, m); break;
    case TO_AGENT_DESCRIBE: describe_program(a, m); break;
    case TO_AGENT_NEED: need_program(a, m); break;
    case TO_AGENT_IMAGE: keep_image(a, m); break;
    case TO_AGENT_FOLLOW: follow_program(a, m); break;
    case TO_AGENT_FETCH: send_folder(a, m); break;
    case TO_AGENT_TAKEN: a->under_way -= json_integer_value(m->json); break;
    default: assert(false && "the controller sends only these requests");
    }
    if (!fault) return;
    agent_send(a, FROM_AGENT_APPLIED,
               json_pack("{s:I, s:I, s:I, s:I, s:I}", "fault", fault, "sent", message_number(m, "sent"), "time",
                         time_ns, "affected", (json_int_t)a->affected, "offered", (json_int_t)a->offered),
               (struct bytes){});
    send_samples(a);
}

static void on_requests(void *ctx) {
    struct agent *a = ctx;
    for (struct link_message m; link_receive(a->link, &m);) execute(a, &m);
}

static uint64_t now_ns(const struct world *w) {
    const struct agent *a = w->caller.ctx;
    return a->start_ns ? monotonic_ns() - a->start_ns : 0;
}

static int start_host(struct agent *a, const char *folder, int udp, struct error *e) {
    static const struct world_ops ops = {.now_ns = now_ns};
    struct link_message m;
    static struct agent_start start; /* the network borrows its names */
    if (!link_wait(a->link, &m, START_WAIT_NS) || m.type != TO_AGENT_START || !message_struct(&m, &start, sizeof start))
        return error_set(e, "the controller did not start a run");
    uint32_t self = (uint32_t)message_number(&m, "self"), agents = (uint32_t)message_number(&m, "agents");
    struct error shortage = {""};
    resources_are_low(&shortage);
    umask(NODE_UMASK); /* only this user can enter the run's folder */
    a->config = start.config;
    a->config.target = a->config.mutant = ""; /* the controller's pointers mean nothing here */
    a->config.hosts = (struct hosts_options){};
    a->config.metrics.selectors = nullptr;
    a->config.output.folder = folder;
    a->config.output.disks_folder = a->config.output.pcap_folder = nullptr;
    static char here[PATH_MAX];
    snprintf(here, sizeof here, "%s" TARGET_FOLDER, folder);
    a->target = (struct target){.spec = "",
                                .folder = here,
                                .names = &start.names,
                                .has_data_folder = json_true_at(m.json, "has_data_folder"),
                                .third_party = json_true_at(m.json, "third_party"),
                                .runs_as_nobody = json_true_at(m.json, "runs_as_nobody")};
    a->world = (struct world){.ops = &ops, .caller = {a, history_new(), .on_no_effect = on_no_effect}};
    machine_begin(&a->machine, &a->world);
    for (uint32_t i = 0; i < a->config.nodes; i++) a->nodes |= (uint32_t)(agent_of_node(i, agents) == self) << i;
    struct host_user user = {&a->config,
                             &a->target,
                             &a->world,
                             nullptr,
                             &a->machine,
                             a,
                             on_timer,
                             on_node_exit,
                             on_requests,
                             .elsewhere = ~a->nodes,
                             .on_crash = on_crash};
    if (!(a->host = local_host_new(&user, e)) || a->host->ops->watch_calls(a->host, link_fd(a->link), e)) return -1;
    EACH_PLACE(node, a->nodes) a->followed[node][0][0].path = xstrdup(a->host->node[node].log[0].path);
    struct tunnel_options o = remote_placement(a->host, agents, self);
    o.socket = udp;
    o.link[0] = a->link;
    a->tunnel = tunnel_new(&o);
    agent_send(a, FROM_AGENT_READY,
               json_pack("{s:I, s:s}", "lacks", (json_int_t)a->host->lacks, "shortage", shortage.text),
               bytes_str(folder));
    return 0;
}

/* Locks a file in the folder of the run for as long as the agent or its cleaner lives. The file gets its name only when
 * it is locked, so a folder in which this name is unlocked has been abandoned. If locks do not work, it gets none. */
static void claim_folder(const char *folder, const char *claim) {
    char *draft = xformat("%s/claim", folder), *path = xformat("%s/%s", folder, claim);
    int fd = open(draft, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd >= 0 && (flock(fd, LOCK_EX | LOCK_NB) || rename(draft, path))) close(fd);
    free(draft);
    free(path);
}

static void remove_abandoned_folders(const char *claim) {
    glob_t found;
    if (glob("run-??????", 0, nullptr, &found)) return;
    for (char **folder = found.gl_pathv; *folder; folder++) {
        struct stat st;
        if (lstat(*folder, &st) || !S_ISDIR(st.st_mode) || st.st_uid != geteuid()) continue;
        char *path = xformat("%s/%s", *folder, claim);
        int fd = open(path, O_RDWR | O_NOFOLLOW | O_CLOEXEC);
        if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) == 0) folder_remove(*folder);
        if (fd >= 0) close(fd);
        free(path);
    }
    globfree(&found);
}

/* The cleaner waits for the end of a pipe that only the agent's processes hold. A claim names its machine, because
 * machines that share a folder may not see each other's locks. */
static int start_cleaner(const char *folder) {
    struct utsname machine = {};
    char claim[sizeof machine.nodename + 16];
    int ends[2];
    uname(&machine);
    snprintf(claim, sizeof claim, "claimed-by-%s", machine.nodename);
    claim_folder(folder, claim);
    pid_t pid = pipe2(ends, O_CLOEXEC) ? -1 : fork();
    if (pid) return pid < 0 ? -1 : close(ends[0]);
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, nullptr);
    setsid();
    prctl(PR_SET_NAME, "harrow-cleaner");
    close(ends[1]);
    close(STDIN_FILENO);
    close(STDOUT_FILENO);
    remove_abandoned_folders(claim);
    while (poll(&(struct pollfd){ends[0], POLLIN}, 1, -1) < 0) continue;
    for (int i = 0; folder_remove(folder) && i < REMOVE_TRIES; i++) poll(nullptr, 0, REMOVE_RETRY_MS);
    _exit(0);
}

struct link *agent_begin(const char **folder, struct error *e) {
    static char path[PATH_MAX];
    char name[] = "run-XXXXXX";
    if (isatty(STDIN_FILENO)) {
        error_set(e, "harrow starts its agents itself; see --hosts in harrow help run");
        return nullptr;
    }
    if (!mkdtemp(name) || !realpath(name, path) || start_cleaner(path)) {
        error_set(e, "cannot make a directory for the run: %s", strerror(errno));
        return nullptr;
    }
    *folder = path;
    if (namespaces_enter(e)) return nullptr;
    /* Nothing that the agent starts or prints may reach the connection. */
    int in = fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 3), out = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 3);
    int null = open("/dev/null", O_RDONLY | O_CLOEXEC);
    if (in < 0 || out < 0 || dup2(null, STDIN_FILENO) < 0 || dup2(STDERR_FILENO, STDOUT_FILENO) < 0) {
        error_set(e, "cannot take over standard input and output: %s", strerror(errno));
        return nullptr;
    }
    close(null);
    struct link *k = link_new(in, out, -1);
    link_exit_when_lost(k);
    return k;
}

int agent_serve(struct error *e) {
    static struct agent agent;
    const char *folder;
    int udp = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0); /* for direct links, so before the namespaces */
    if (!(agent.link = agent_begin(&folder, e))) return -1;
    if (start_host(&agent, folder, udp, e)) return -1;
    on_timer(&agent, 0);
    on_requests(&agent);
    for (;;) agent.host->ops->run(agent.host, UINT64_MAX, &(bool){false});
}
