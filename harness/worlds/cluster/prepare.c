/* Runs the commands of a target file's `prepare`; see the header. */
#include "harness/worlds/cluster/prepare.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/wait.h>

#include "base/file.h"
#include "harness/worlds/cluster/internal.h"

#define PREPARE_SEED 0
#define COMMAND_NS_MAX (600 * NS_PER_S)
#define INTERRUPT_POLL_NS (100 * NS_PER_MS)

struct preparer { /* a host without clients, faults or a scenario */
    const struct target *target;
    host_maker *make_host;
    struct world_config config;
    struct world world;
    struct faults faults;
    struct machine machine;
    struct host *host;
    struct host_user lender; /* the user of a borrowed host; see prepare_elsewhere */
    bool exited;
    int status;
};

static uint64_t time_zero(const struct world *w) {
    return 0;
}

static void on_command_exit(void *preparer, uint8_t node, uint8_t program, int status) {
    struct preparer *w = preparer;
    w->exited = true;
    w->status = status;
}

static int open_host(struct preparer *w, struct error *e) {
    static const struct world_ops ops = {.now_ns = time_zero};
    w->world = (struct world){.ops = &ops, .caller.history = history_new()};
    faults_reset(&w->faults, NULL, NULL);
    machine_begin(&w->machine, &w->world);
    struct host_user user = {&w->config, w->target, &w->world, &w->faults, &w->machine, w, .on_exit = on_command_exit};
    return (w->host = w->make_host(&user, e)) ? 0 : -1;
}

static void close_host(struct preparer *w) {
    if (w->host) w->host->ops->free(w->host);
    history_free(w->world.caller.history);
    w->world.caller.history = NULL;
    w->host = NULL;
}

int prepare_spawn(struct host *h, uint8_t node, const struct host_program *p, struct error *e) {
    if (!h->files) return host_spawn(h, node, *p, e);
    if (p->input.size) h->files->supply(h, node, p->input);
    for (const char *const *word = p->argv; *word; word++) h->files->supply(h, node, bytes_str(*word));
    for (const char *const *word = p->env; word && *word; word++) h->files->supply(h, node, bytes_str(*word));
    return h->files->deliver(h, node, false, e) ? -1 : host_spawn(h, node, *p, e);
}

static int write_files(struct host *h, uint8_t node, const struct third_party_preparation *p, struct error *e) {
    if (third_party_preparation_write(p, disk_of(h, node), e)) return -1;
    return h->files ? h->files->deliver(h, node, true, e) : 0;
}

static int start_command(struct host *h, uint8_t node, const struct third_party_step *command, const char *const *env,
                         struct error *e) {
    struct host_program p = {.argv = command->argv,
                             .env = env,
                             .directory = h->layout.nodes[node].folder,
                             .control = -1,
                             .input = command->input};
    return prepare_spawn(h, node, &p, e);
}

static int run_command(struct preparer *w, uint8_t node, const struct third_party_step *command, const char *const *env,
                       struct error *e) {
    struct host *h = w->host;
    const char *const *argv = command->argv;
    w->exited = false;
    if (start_command(h, node, command, env, e)) return -1;
    uint64_t end_ns = h->ops->now_ns(h) + COMMAND_NS_MAX;
    while (!w->exited) {
        if (w->config.interrupts && *w->config.interrupts) return error_set(e, "%s was interrupted", argv[0]);
        if (h->files && h->user.world->machine_fault) return error_set(e, "%s", h->user.world->machine_fault);
        if (w->world.halted) return error_set(e, "%s never waits, so simulated time stands still", argv[0]);
        if (h->ops->now_ns(h) >= end_ns)
            return error_set(e, "%s still runs after %lu s; see its log: %s", argv[0], COMMAND_NS_MAX / NS_PER_S,
                             h->node[node].log[0].path);
        h->ops->run(h, h->ops->now_ns(h) + INTERRUPT_POLL_NS, &w->exited);
    }
    if (w->status == 0) return 0;
    char tail[256];
    format_log_tail(h->node[node].log[0].path, 0, tail, sizeof tail);
    return error_set(e, "%s %s %d; %s %s%s%s", argv[0], WIFEXITED(w->status) ? "exited with status" : "died of signal",
                     WIFEXITED(w->status) ? WEXITSTATUS(w->status) : WTERMSIG(w->status), *tail ? "the end of" : "see",
                     h->node[node].log[0].path, *tail ? ": " : "", tail);
}

static int fill_disk(struct preparer *w, uint8_t node, const struct third_party_preparation *p, struct error *e) {
    if (write_files(w->host, node, p, e)) return -1;
    for (size_t i = 0; i < p->commands_count; i++)
        if (run_command(w, node, &p->commands[i], p->env, e)) return -1;
    return 0;
}

static int prepare_in_place(struct preparer *w, uint8_t node, const struct third_party_preparation *p,
                            struct error *e) {
    uint64_t checksum;
    if (p->copy == NODE_NONE) return fill_disk(w, node, p, e);
    if (w->host->files) return w->host->files->copy(w->host, p->copy, node, e) ? -1 : fill_disk(w, node, p, e);
    if (folder_copy(disk_of(w->host, p->copy), disk_of(w->host, node), &checksum))
        return error_set(e, "cannot copy the disk of n%u: %s", p->copy + 1u, strerror(errno));
    return fill_disk(w, node, p, e);
}

/* Each image gets a new host, so that it does not depend on which other images were in the cache. */
static int make_image(struct preparer *w, uint8_t node, const struct third_party_preparation *p,
                      const struct image *source, struct image *image, struct error *e) {
    if (image_clear(image, e)) return -1;
    w->config.folder = image->entry;
    int failed = open_host(w, e);
    if (!failed) w->host->reads_below = xstrdup("/");
    failed = failed || (source && image_copy(source, disk_of(w->host, node), e)) || fill_disk(w, node, p, e);
    if (!failed) w->host->ops->add_final_samples(w->host);
    failed = failed || image_save(image, disk_of(w->host, node), w->world.caller.history, e);
    close_host(w); /* writes the list of programs */
    return failed ? -1 : image_stamp(image, source ? source->checksum : 0, e);
}

static int prepare_image(struct preparer *w, uint8_t node, const struct third_party_preparation *p,
                         struct image images[RUN_NODES_MAX], struct error *e) {
    const struct image *source = p->copy == NODE_NONE ? NULL : &images[p->copy];
    const uint64_t inputs[] = {p->hash,         source ? source->key : 0, node,
                               w->config.nodes, w->config.processors,     third_party_has(w->target->file, "user")};
    if (image_open(&images[node], hash_bytes(bytes_of(inputs, sizeof inputs), 0), e)) return -1;
    if (image_is_current(&images[node], source ? source->checksum : 0)) return 0;
    return make_image(w, node, p, source, &images[node], e);
}

static int ask_target(struct preparer *w, struct third_party_preparation all[RUN_NODES_MAX], struct error *e) {
    char **settings = third_party_settings(w->target->file, w->target->spec, e);
    struct third_party_cluster layout = w->host->layout;
    layout.size = w->config.nodes;
    layout.spares = 0;
    layout.settings = (const char *const *)settings;
    int failed = !settings || third_party_preparations(w->target->file, &layout, all, e);
    third_party_settings_free(settings);
    return failed ? -1 : 0;
}

/* With `images`, closes the host before it makes them. */
static int prepare_founders(struct preparer *w, struct image *images, struct error *e) {
    struct third_party_preparation all[RUN_NODES_MAX] = {0};
    int failed = ask_target(w, all, e);
    if (images) close_host(w);
    for (uint8_t node = 0; node < w->config.nodes && !failed; node++) {
        struct error why;
        if (!all[node].given) continue;
        failed =
            images ? prepare_image(w, node, &all[node], images, &why) : prepare_in_place(w, node, &all[node], &why);
        if (failed) error_set(e, "cannot prepare n%u: %s", node + 1u, why.text);
    }
    for (uint8_t node = 0; node < w->config.nodes; node++) arena_free(&all[node].memory);
    return failed ? -1 : 0;
}

static struct preparer *preparer_new(const struct world_config *config, const struct target *target) {
    struct preparer *w = xcalloc(1, sizeof *w);
    w->target = target;
    w->config = (struct world_config){.nodes = config->nodes - config->spares,
                                      .seed = PREPARE_SEED,
                                      .election_timeout_ns = config->election_timeout_ns,
                                      .heartbeat_ns = config->heartbeat_ns,
                                      .timeouts_given = config->timeouts_given,
                                      .processors = config->processors,
                                      .interrupts = config->interrupts};
    return w;
}

int prepare_nodes(const struct world_config *config, const struct target *target, host_maker *make_host,
                  struct image images[RUN_NODES_MAX], struct error *e) {
    bool cached = make_host == simulated_host_new;
    if (!cached && make_host != local_host_new) return 0; /* see prepare_elsewhere */
    /* The driver reports a system that is not installed. */
    if (!target->file || !third_party_has(target->file, "prepare") || third_party_missing(target->file)) return 0;
    struct preparer *w = preparer_new(config, target);
    w->make_host = make_host;
    w->config.folder = cached ? NULL : config->folder;
    int failed = open_host(w, e) || prepare_founders(w, cached ? images : NULL, e);
    close_host(w);
    free(w);
    return failed ? -1 : 0;
}

static void add_command_output(void *preparer, uint8_t node, int log, struct bytes text, uint64_t time_ns,
                               bool powerless) {
    const struct host_user *user = &((struct preparer *)preparer)->lender;
    user->add_output(user->ctx, node, log, text, time_ns, powerless);
}

int prepare_elsewhere(struct host *h, struct error *e) {
    const struct target *t = h->user.target;
    const char *program = t->file ? third_party_program(t->file) : t->bin;
    for (uint8_t node = 0; program && *program && node < h->layout.size; node++) h->files->need(h, node, program);
    if (h->files->flush(h, e)) return -1;
    if (!t->file || !third_party_has(t->file, "prepare")) return 0;
    struct preparer *w = preparer_new(h->user.config, t);
    w->host = h;
    w->lender = h->user;
    h->user.ctx = w;
    h->user.on_exit = on_command_exit;
    h->user.add_output = add_command_output;
    int failed = prepare_founders(w, NULL, e);
    for (uint8_t node = 0; node < w->config.nodes;
         node++) { /* nothing but the disk remains, as with a host of their own */
        host_disk(h, node, (struct disk_request){DISK_REBOOT}, NULL);
        host_disk(h, node, (struct disk_request){DISK_SYNC}, NULL);
    }
    h->user = w->lender;
    free(w);
    return failed ? -1 : h->files->flush(h, e);
}

static int take_next_step(struct cluster *c, uint8_t node, const struct third_party_preparation *p, struct error *e) {
    struct node *n = &c->node[node];
    n->preparing = true;
    if (n->prepare_steps == 0 && write_files(c->host, node, p, e)) return -1;
    if (n->prepare_steps < p->commands_count)
        return start_command(c->host, node, &p->commands[n->prepare_steps++], p->env, e);
    host_disk(c->host, node, (struct disk_request){DISK_SYNC}, NULL); /* a power loss does not undo `prepare` */
    n->preparing = false;
    n->prepare_steps = UINT32_MAX;
    return 0;
}

int prepare_joining_node(struct cluster *c, const struct third_party_target *file, uint8_t node, struct error *e) {
    struct node *n = &c->node[node];
    struct third_party_preparation p;
    if (!n->id.incarnation || n->prepare_steps == UINT32_MAX || !third_party_has(file, "prepare")) return 0;
    int failed = third_party_joining_preparation(file, &c->host->layout, node, &p, e) || take_next_step(c, node, &p, e);
    arena_free(&p.memory);
    return failed ? -1 : 0;
}
