/* Creates the nodes' disks, and starts, watches and kills their processes. */
#include "harness/worlds/hosts/local/local_internal.h"

#include <stdio.h>
#include <stdlib.h>

/* Creates the node's log and folders. nN/data (node.folder in a target file) is the node's disk, mounted from nN/disk;
 * it may get a subfolder `data`. The log is outside the disk, so a power loss does not affect it. */
int local_prepare_node(struct local *l, uint8_t node, struct error *e) {
    struct host *h = &l->host;
    struct third_party_node *place = &h->layout.nodes[node];
    const char *folder = l->config->output.folder;
    l->node[node] = (struct local_node){.local = l, .id = node};
    memcpy(place->address, l->network.address[node], sizeof l->network.address[node]);
    if ((size_t)snprintf(place->folder, sizeof place->folder, "%s/n%u/data", folder, node + 1u) >= sizeof place->folder)
        return error_set(e, "the path %s is too long; choose a shorter one with --out", folder);
    if (host_open_log(h, node, folder, e)) return -1;
    if (!host_has(h, node)) return 0;
    if (host_make_folder(place->folder, e)) return -1;
    if (l->has_filesystem) snprintf(place->disk, sizeof place->disk, "%s/n%u/disk", folder, node + 1u);
    return l->has_filesystem && host_make_folder(place->disk, e) ? -1 : host_make_disk(h, node, e);
}

static void free_handle(uv_handle_t *handle) {
    free(handle);
}

static void free_process(struct local_node *n, struct local_program *p) {
    if (p->exit_watch) uv_close((uv_handle_t *)p->exit_watch, free_handle);
    n->ended_cpu_ns += process_cpu_ns(p->process);
    n->ended_syncs += process_sync_counters(p->process).syncs;
    process_free(p->process);
    host_flush_logs(&n->local->host, n->id);
    *p = (struct local_program){0};
}

void local_reap(struct host *h, uint8_t node) {
    struct local_node *n = &local_of(h)->node[node];
    for (struct local_program *p = NULL; (p = next_program(n, p));) {
        int status;
        if (!process_ended(p->process, &status)) continue;
        free_process(n, p);
        h->user.on_exit(h->user.ctx, node, (uint8_t)(p - n->program), status);
    }
}

static void on_process_exit(uv_poll_t *poll, int poll_status, int events) {
    struct local_node *n = poll->data;
    local_reap(&n->local->host, n->id);
}

static int watch_exit(struct local_node *n, struct local_program *p, struct error *e) {
    uv_poll_t *watch = xcalloc(1, sizeof *watch);
    int rc = uv_poll_init(&n->local->loop, watch, process_fd(p->process));
    if (rc != 0) {
        free(watch);
    } else {
        p->exit_watch = watch;
        watch->data = n;
        rc = uv_poll_start(watch, UV_READABLE, on_process_exit);
    }
    if (rc == 0) return 0;
    free_process(n, p);
    return error_set(e, "cannot watch the process of n%u: %s", n->id + 1u, uv_strerror(rc));
}

/* Sets the environment and the image of a program that is to run in a confinement. Without an image, it adds to the
 * user's environment, whose TMPDIR may be hidden, and whose PATH may lack the folders of servers. */
static int complete_options(const struct local *l, const struct container_image *image, struct process_options *o,
                            struct error *e) {
    const char *const usual[] = {l->path, getenv("TMPDIR") ? "TMPDIR=/tmp" : NULL, NULL};
    host_show_command(o->confinement, o->argv, o->env);
    o->env = environment_join(image ? image->env : usual, o->env);
    return image && !(o->in_image = image_find_program(image, o->argv[0], o->env, e)) ? -1 : 0;
}

static void free_options(struct process_options *o) {
    free((void *)(uintptr_t)o->env);
    free((void *)(uintptr_t)o->in_image);
}

static void record_program(void *programs, pid_t pid) {
    programs_add(programs, pid);
}

int local_spawn(struct host *h, uint8_t node, const struct host_program *p, struct error *e) {
    struct local *l = local_of(h);
    struct host_log *log = &h->node[node].log[p->program];
    int output = h->user.target->third_party ? host_log_pipe(log, e) : log->fd, streams[3];
    if (output < 0 || host_use_image(h, node, p->image, e)) return -1;
    for (int i = 0; p->streams && i < 3; i++) streams[i] = p->streams[i] == log->fd ? output : p->streams[i];
    struct process_options o = {.argv = p->argv,
                                .env = p->env,
                                .directory = p->directory,
                                .output = output,
                                .streams = p->streams ? streams : NULL,
                                .network = l->network.endpoint[node],
                                .pass = p->control,
                                .confinement = h->confinement[node],
                                .shares = p->program > 0,
                                .patch_clock = l->has_clock,
                                .watch_syncs = l->has_syncs,
                                .filesystem = h->node[node].filesystem,
                                .on_exec = l->has_syncs ? record_program : NULL,
                                .ctx = &h->programs};
    struct local_program *started = &l->node[node].program[p->program];
    started->process = complete_options(l, p->image, &o, e) ? NULL : process_start(&o, e);
    free_options(&o);
    return started->process ? watch_exit(&l->node[node], started, e) : -1;
}

int local_spawn_command(void *local, const struct third_party_tool *tool, struct error *e) {
    struct local *l = local;
    struct host *h = &l->host;
    bool on_node = tool->node != NODE_NONE;
    struct process_options o = {.argv = tool->argv,
                                .env = tool->env,
                                .directory = on_node ? h->layout.nodes[tool->node].folder : NULL,
                                .streams = tool->streams,
                                .network = on_node ? l->network.endpoint[tool->node] : -1,
                                .pass = -1,
                                .confinement = h->confinement[on_node ? tool->node : l->nodes]};
    if (on_node && confinement_is_empty(o.confinement)) return error_set(e, TOOL_NODE_IS_DOWN);
    pid_t pid = complete_options(l, on_node ? h->node[tool->node].image : NULL, &o, e) ? -1 : process_spawn(&o, e);
    if (pid > 0) programs_add_name(&h->programs, tool->argv[0]);
    free_options(&o);
    return pid;
}

/* Inspects one node at a time, since reading many descriptors delays the event loop. */
void local_poll_nodes(struct local *l) {
    for (uint8_t node = 0; node < l->nodes; node++)
        for (struct local_program *p = NULL; (p = next_program(&l->node[node], p));) process_clock_refresh(p->process);
    uint8_t next = (uint8_t)(l->polls++ % l->nodes);
    if (host_has(&l->host, next)) host_inspect_open_files(&l->host, next);
}

void local_signal(struct host *h, uint8_t node, uint8_t program, int signal) {
    process_signal(local_of(h)->node[node].program[program].process, signal);
}

void local_kill(struct host *h, uint32_t nodes, uint32_t programs) {
    struct local *l = local_of(h);
    for (struct local_node *n = l->node; n < l->node + l->nodes; n++)
        for (struct local_program *p = NULL; (p = next_program(n, p));)
            if (nodes >> n->id & programs >> (p - n->program) & 1) process_begin_kill(p->process);
    for (struct local_node *n = l->node; n < l->node + l->nodes; n++)
        for (struct local_program *p = NULL; (p = next_program(n, p));) {
            if (!(nodes >> n->id & programs >> (p - n->program) & 1)) continue;
            process_kill(p->process);
            free_process(n, p);
        }
}
