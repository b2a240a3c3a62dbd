/* Implements struct host_files for nodes on other machines. Nothing that an agent sends names a file here, except the
 * pieces of a folder, which tree.c confines to the one that was asked for. */
#include "harness/worlds/hosts/remote/remote_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/program.h"
#include "targets/runtime/schema/install.h"

#define PIECES_PER_WAIT 64            /* bounds the queue while a whole disk is sent */
#define SUPPLY_BYTES_MAX (256u << 20) /* it is queued all at once */
#define FETCH_SILENCE_NS (60 * NS_PER_S)

struct files {
    struct remote *remote;
    char *assertions[NODES_MAX][PROGRAMS_MAX]; /* the folders here; owned */
    struct map64 supplied;                     /* has the hash of each host and name that `supply` has sent */
    struct peer *source;                       /* whose pieces `writer` expects, or NULL */
    struct tree_writer writer;
    struct error fetch_error;
    struct third_party_commands commands; /* the local host's */
    _Atomic int misplaced;                /* 1 + a node on whose host a command of the controller has named a path */
    bool closing;
};

static int request_disk(struct host *h, uint8_t node, struct disk_request request, struct error *e) {
    if (request.kind == DISK_ERASE) folder_empty(h->layout.nodes[node].disk);
    request_for_node(h, node, TO_AGENT_DISK, json_object(), bytes_of(&request, sizeof request));
    return 0;
}

static void send_target_piece(void *link, struct bytes piece) {
    link_send(link, LINK_CONTROL, TO_AGENT_PIECE, nullptr, piece);
}

/* Returns true the first time that it is asked about this host and name. */
static bool is_new_for(const struct peer *p, const char *name) {
    return !(*map64_put(&p->remote->files->supplied, hash_bytes(bytes_str(name), p->nodes) >> 1 | 1, nullptr))++;
}

/* An empty name stands for the whole folder, without its hidden entries. */
static void supply_entry(struct peer *p, const char *name) {
    const char *here = p->remote->host->user.target->folder;
    if (!is_new_for(p, name)) return;
    struct error e;
    char *path = xformat("%s/%s", here, name);
    if (strcmp(name, "..") == 0)
        remote_problem(p, "cannot get %s: only files below the directory of the target file are copied", path);
    else if (folder_bytes(path) > SUPPLY_BYTES_MAX)
        remote_problem(p, "cannot get %s, which has more than %u MiB; install it there", path, SUPPLY_BYTES_MAX >> 20);
    else if (tree_read(here, *name ? name : "[!.]*", send_target_piece, p->link, &e))
        remote_problem(p, "cannot get a file: %s", e.text);
    free(path);
}

/* Sends the node's machine what this text names in the folder of the target file, by the layout's `here`. */
static void supply(struct host *h, uint8_t node, struct bytes text) {
    struct bytes here = bytes_str(h->layout.nodes[node].here);
    const uint8_t *at = text.data, *end = at + text.size;
    while (here.size && (at = memmem(at, (size_t)(end - at), here.data, here.size))) {
        at += here.size;
        char *rest = xformat("%.*s", (int)(end - at), at), *name = rest + strspn(rest, "/");
        name[strcspn(name, "/\n")] = 0;
        char *whole = xformat("%s/%s", h->user.target->folder, name); /* a name may have spaces */
        if (access(whole, F_OK)) name[strcspn(name, AFTER_A_PATH)] = 0;
        supply_entry(remote_of(h)->node[node].peer, strcmp(name, ".") ? name : "");
        free(whole);
        free(rest);
    }
}

struct delivery {
    struct host *host;
    uint8_t node;
    bool replace, waits, of_image;
    uint32_t pieces;
};

static void send_piece(void *delivery, struct bytes piece) {
    struct delivery *d = delivery;
    if (!d->waits) supply(d->host, d->node, piece);
    request_for_node(d->host, d->node, TO_AGENT_PIECE,
                     json_pack("{s:i, s:b}", "replace", d->replace, "of_image", d->of_image), piece);
    if (d->waits && ++d->pieces % PIECES_PER_WAIT == 0) remote_sync(remote_of(d->host));
}

/* Moves the files in the layout's `disk` to the node. */
static int move_files(struct delivery d, struct error *e) {
    const char *folder = d.host->layout.nodes[d.node].disk;
    if (tree_read(folder, "*", send_piece, &d, e)) return -1;
    return folder_empty(folder) ? error_set(e, "cannot empty the directory %s: %s", folder, strerror(errno)) : 0;
}

/* Sends the node's machine an image, unless it has kept it from an earlier run. Waits. */
static int supply_image(struct host *h, uint8_t node, const struct container_image *image, struct error *e) {
    struct remote *r = remote_of(h);
    struct peer *p = r->node[node].peer;
    if (!image || !is_new_for(p, image->entry)) return 0;
    p->lacks_image = false;
    request_for_node(h, node, TO_AGENT_IMAGE, json_pack("{s:s}", "image", image_key(image)), (struct bytes){});
    if (remote_sync(r) || !p->lacks_image) return 0; /* the problem of a host is reported later */
    fprintf(stderr, "harrow: copying the image %s to host %s\n", image->name, p->name);
    if (tree_read(image->entry, "*", send_piece, &(struct delivery){h, node, .waits = true, .of_image = true}, e))
        return -1;
    request_for_node(h, node, TO_AGENT_IMAGE, json_pack("{s:s}", "image", image_key(image)), (struct bytes){});
    return 0;
}

/* A file that the node already has stays as it is. */
static int spawn(struct host *h, uint8_t node, struct host_program p, struct error *e) {
    for (size_t i = 0; i < p.container.mounts_count; i++) {
        const struct container_mount *m = &p.container.mounts[i];
        if (m->type == MOUNT_BIND)
            return error_set(e, "bind mounts do not work with --hosts; put %s into the image", m->source);
        if (m->content.data || m->from)
            return error_set(e, "`content` and `from` do not work with --hosts; put %s into the image", m->target);
    }
    if (p.container.groups) return error_set(e, "`groups` does not work with --hosts; put the groups into the image");
    if (supply_image(h, node, p.image, e)) return -1;
    /* The agent knows only whether the whole target refuses to run as root. */
    struct image_user user = {};
    if (p.image && !p.container.user && image_find_user(p.image, json_text_at(p.image->config, "User"), &user, e))
        return -1;
    if (!p.container.user && !user.uid && target_of_node(h->user.target, node)->runs_as_nobody)
        p.container.user = "65534:65534";
    if (p.image) programs_add_image(&h->programs, p.image);
    if (p.input.size) supply(h, node, p.input);
    for (const char *const *word = p.argv; *word; word++) supply(h, node, bytes_str(*word));
    for (const char *const *word = p.env; word && *word; word++) supply(h, node, bytes_str(*word));
    return move_files((struct delivery){h, node}, e) ? -1 : h->ops->spawn(h, node, &p, e);
}

static int write_files(struct host *h, uint8_t node, const struct third_party_preparation *p, struct error *e) {
    return local_files.write(h, node, p, e) ? -1 : move_files((struct delivery){h, node, .replace = true}, e);
}

void files_on_piece(struct peer *p, const struct link_message *m) {
    struct files *f = p->remote->files;
    if (!f || f->source != p) return;
    const char *error = json_string_at(m->json, "error");
    if (error && *error) error_set(&f->fetch_error, "%s", error);
    if (error) f->source = nullptr;
    if (!error && !*f->fetch_error.text) (void)tree_write(&f->writer, m->data, &f->fetch_error);
}

/* Copies the matching entries of a folder on the node's machine into the folder `to`. `from` is relative to the run's
 * folder there, and NULL stands for the node's disk. */
static int fetch(struct files *f, uint8_t node, const char *from, const char *pattern, const char *to,
                 struct error *e) {
    struct peer *p = f->source = f->remote->node[node].peer;
    f->writer = (struct tree_writer){.replace = true, .links = !from};
    snprintf(f->writer.folder, sizeof f->writer.folder, "%s", to);
    snprintf(f->writer.pattern, sizeof f->writer.pattern, "%s", pattern);
    f->fetch_error = (struct error){""};
    request_for_node(f->remote->host, node, TO_AGENT_FETCH, json_pack("{s:s*}", "from", from), bytes_str(pattern));
    for (struct link_message m; f->source && link_wait(p->link, &m, FETCH_SILENCE_NS);) remote_handle(p, &m);
    if (f->source) error_set(&f->fetch_error, "%s", link_lost(p->link) ? link_lost(p->link) : "it does not answer");
    f->source = nullptr;
    if (!*f->fetch_error.text) return 0;
    return error_set(e, "cannot fetch the files of %s from host %s: %.800s", node_name(node).text, p->name,
                     f->fetch_error.text);
}

static int copy_disk(struct host *h, uint8_t from, uint8_t to, struct error *e) {
    if (fetch(remote_of(h)->files, from, nullptr, "*", h->layout.nodes[to].disk, e)) return -1;
    return move_files((struct delivery){h, to, .replace = true, .waits = true}, e);
}

static int need(struct host *h, uint8_t node, struct host_program p, struct error *e) {
    if (p.image) return local_files.need(h, node, p, e);
    supply(h, node, bytes_str(p.argv[0]));
    request_for_node(h, node, TO_AGENT_NEED, json_object(), bytes_str(p.argv[0]));
    return 0;
}

/* Whether a program on another machine has an SDK is unknown, so each one is followed. */
static char *follow(struct host *h, uint8_t node, uint8_t program, const char *suffix) {
    char **folder = &remote_of(h)->files->assertions[node][program];
    free(*folder);
    *folder = xformat("%s/%s/data%s", h->user.config->output.folder, node_name(node).text, suffix);
    request_for_node(h, node, TO_AGENT_FOLLOW, json_pack("{s:i}", "program", program), bytes_str(suffix));
    return xstrdup(*folder);
}

static void add_assertions(struct host *h, const char *folder, const char *name, struct bytes text) {
    char *path = xformat("%s/%s", folder, name);
    errno = ENOSPC; /* the reason for a short write */
    int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
    if (fd < 0 || write(fd, text.data, text.size) != (ssize_t)text.size) machine_check(h->user.machine, folder, errno);
    if (fd >= 0) close(fd);
    free(path);
}

void files_on_output(struct peer *p, const struct link_message *m) {
    struct host *h = p->remote->host;
    const struct files *f = p->remote->files;
    struct output_head at;
    if (!f || m->data.size < sizeof at) return;
    memcpy(&at, m->data.data, sizeof at);
    struct bytes text = bytes_of(m->data.data + sizeof at, m->data.size - sizeof at);
    link_send(p->link, LINK_CONTROL, TO_AGENT_TAKEN, json_integer((json_int_t)text.size), (struct bytes){});
    if (at.node >= NODES_MAX || !(p->nodes >> at.node & 1) || at.program >= PROGRAMS_MAX) return;
    const char *folder = f->assertions[at.node][at.program];
    const struct host_log *log = &h->node[at.node].log[at.program];
    uint64_t time_ns = at.time_ns - (uint64_t)link_status(p->link).offset_ns, now_ns = h->ops->now_ns(h);
    if (at.file == 0 && log->path)
        h->user.add_output(h->user.ctx, at.node, log, text, time_ns < now_ns ? time_ns : now_ns,
                           at.powerless && !f->closing);
    else if (at.file && at.file <= HOST_ASSERTION_FILES && folder)
        add_assertions(h, folder, host_assertion_files[at.file - 1], text);
}

void files_on_notice(struct peer *p, const struct link_message *m) {
    struct host *h = p->remote->host;
    if (h->stray_data[0]) return;
    snprintf(h->stray_data, sizeof h->stray_data, "%.*s", (int)m->data.size, m->data.data);
    make_printable(h->stray_data);
    world_note_printf(h->user.world, NOTE_STRAY_DATA, "%s", h->stray_data);
}

/* process.run and process.start run on the controller, beside the clients, where a node's folder does not exist. */
static int spawn_command(void *files, const struct third_party_tool *tool, struct error *e) {
    struct files *f = files;
    const struct third_party_cluster *layout = &f->remote->host->layout;
    for (const char *const *word = tool->argv; *word; word++)
        for (uint8_t node = 0; node < layout->size; node++) {
            if (node != tool->node && !strstr(*word, f->remote->node[node].peer->folder)) continue;
            f->misplaced = node + 1;
            return error_set(e, "%s runs on the controller, but needs host %s", tool->argv[0],
                             f->remote->node[node].peer->name);
        }
    return f->commands.spawn(f->commands.ctx, tool, e);
}

static int flush(struct host *h, struct error *e) {
    struct remote *r = remote_of(h);
    int misplaced = r->files->misplaced;
    if (misplaced)
        remote_problem(
            r->node[misplaced - 1].peer,
            "has a file or node that the target file named in process.run or process.start, which run on the "
            "controller; run this target without --hosts");
    return remote_sync(r) ? error_set(e, "%s", r->problem) : 0;
}

/* Returns the word as the node's machine will get it, and sends the file that it names. The caller frees it. */
static char *supply_word(struct host *h, uint8_t node, const char *word) {
    const char *folder = h->user.target->folder, *at = folder ? strstr(word, folder) : nullptr;
    if (!at || at[strlen(folder)] != '/') return xstrdup(word);
    char *there = xformat("%.*s%s%s", (int)(at - word), word, h->layout.nodes[node].here, at + strlen(folder));
    supply(h, node, bytes_str(there));
    return there;
}

/* Returns whether the libraries may be where only the node sees them, or in files that the host gets later. */
static bool brings_libraries(const struct target *t, const char *const *argv, const char *const *env) {
    for (; env && *env; env++)
        if (strncmp(*env, "LD_", 3) == 0) return true;
    return t->folder && strstr(argv[0], t->folder) && program_may_contain(argv[0], "$ORIGIN");
}

/* Has each host check that it can load the command's program. Node i is the first one of host i. */
static void need_libraries(void *host, const char *const *argv, const char *const *env) {
    if (!argv || brings_libraries(((struct host *)host)->user.target, argv, env)) return;
    for (uint8_t node = 0; node < remote_of(host)->peers_count; node++) {
        char *program = supply_word(host, node, argv[0]), *key = xformat("libraries of %s", program);
        if (is_new_for(remote_of(host)->node[node].peer, key))
            request_for_node(host, node, TO_AGENT_LIBRARIES, json_object(), bytes_str(program));
        free(key);
        free(program);
    }
}

static void ask_for_versions(struct host *h, const struct install *in) {
    json_t *words = json_array();
    for (const char *const *word = in->version; word && *word; word++) json_array_append_new(words, json_text(*word));
    for (uint8_t node = 0; in->command && node < remote_of(h)->peers_count; node++)
        request_for_node(h, node, TO_AGENT_DESCRIBE, json_pack("{s:O}", "version_command", words),
                         bytes_str(in->command));
    json_decref(words);
}

static int check_installed(struct host *h, struct error *e) {
    const struct target *t = h->user.target;
    bool has_image = false;
    for (uint8_t node = 0; node < h->layout.size; node++) {
        const struct target *own = target_of_node(t, node);
        const char *const argv[] = {own->program, nullptr};
        has_image |= own->image != nullptr;
        if (!own->image && own->program && *own->program) need(h, node, (struct host_program){argv}, e);
        for (const struct container_image *image = images_loaded(); image; image = image->next) /* also for upgrades */
            if (supply_image(h, node, image, e)) return -1;
    }
    need_libraries(h, (const char *const *)t->argv, (const char *const *)t->env);
    if (t->file && !has_image) {
        third_party_each_command(t->file, t->spec, h->layout.size - h->layout.spares, need_libraries, h);
        ask_for_versions(h, t->install);
    }
    return flush(h, e);
}

static const struct host_files remote_files = {request_disk, spawn,           write_files, copy_disk,
                                               .need = need, check_installed, follow,      flush};

static int open_node(struct remote *r, uint8_t node, struct error *e) {
    struct host *h = r->host;
    struct third_party_node *place = &h->layout.nodes[node];
    const char *here = h->user.config->output.folder, *there = r->node[node].peer->folder;
    if ((size_t)snprintf(place->folder, sizeof place->folder, "%s/n%u/data", there, node + 1u) >=
            sizeof place->folder ||
        (size_t)snprintf(place->disk, sizeof place->disk, "%s/%s/disk", here, node_name(node).text) >=
            sizeof place->disk)
        return error_set(e, "the path %s or %s is too long", here, there);
    if (h->user.target->folder) snprintf(place->here, sizeof place->here, "%s" TARGET_FOLDER, there);
    return host_make_folder(place->disk, e);
}

int files_open(struct remote *r, struct error *e) {
    struct host *h = r->host;
    for (uint8_t node = 0; node < h->layout.size; node++)
        if (open_node(r, node, e)) return -1;
    struct files *f = r->files = xcalloc(1, sizeof *f);
    f->remote = r;
    f->commands = h->layout.commands;
    h->layout.commands = (struct third_party_commands){f, spawn_command};
    h->files = &remote_files;
    h->has_disks = true;
    return 0;
}

static int bring_back(struct files *f, uint8_t node, struct error *e) {
    const struct host *h = f->remote->host;
    const struct world_config *config = h->user.config;
    const char *disk = h->layout.nodes[node].disk;
    char name[16], capture[16], *own = xformat("%s/%s", config->output.folder, node_name(node).text);
    snprintf(name, sizeof name, "n%u", node + 1u);
    snprintf(capture, sizeof capture, "n%u.pcap", node + 1u);
    folder_empty(disk);
    int failed = (config->output.pcap && fetch(f, node, ".", capture, config->output.folder, e)) ||
                 (config->output.record && fetch(f, node, name, "recording-*", own, e)) ||
                 (!h->user.world->discards_disks && fetch(f, node, nullptr, "*", disk, e));
    free(own);
    return failed;
}

void files_close(struct remote *r) {
    struct files *f = r->files;
    struct error e;
    if (!f) return;
    f->closing = true;
    r->ops.kill(r->host, first_nodes(r->host->layout.size), ALL_PROGRAMS);
    for (uint8_t node = 0; node < r->host->layout.size; node++)
        if (!r->node[node].peer->lost && bring_back(f, node, &e)) fprintf(stderr, "harrow: %s\n", e.text);
    for (size_t node = 0; node < NODES_MAX; node++)
        for (size_t program = 0; program < PROGRAMS_MAX; program++) free(f->assertions[node][program]);
    map64_free(&f->supplied);
    free(f);
    r->files = nullptr;
}
