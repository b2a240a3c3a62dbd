/* The agent's side of the nodes' files; see files.h. */
#include "harness/worlds/hosts/remote/files.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/json.h"
#include "base/program.h"
#include "harness/worlds/hosts/remote/tree.h"

#define OUTPUT_WINDOW_BYTES (256 << 10) /* output under way; more would hold up frames */

static struct agent_files { /* an agent serves one run */
    struct followed {
        char *path; /* owned; NULL if there is none */
        off_t sent;
    } followed[NODES_MAX][PROGRAMS_MAX][1 + HOST_ASSERTION_FILES]; /* indexed as in struct output_head */
    int64_t under_way;
    uint32_t powerless; /* a mask of nodes */
    uint32_t turn;
    bool stray_data_sent;
    struct tree_writer to_node, to_target;
} files;

static uint8_t node_of(const struct agent *a, const struct link_message *m) {
    json_int_t node = message_number(m, "node");
    assert(node >= 0 && node < NODES_MAX && a->nodes >> node & 1);
    return (uint8_t)node;
}

static char *text_of(const struct link_message *m) {
    return xformat("%.*s", (int)m->data.size, m->data.data);
}

/* Sends what is new in a file, or all of it if it has shrunk. Of assertions it sends only whole lines. */
static void send_file(struct agent *a, uint8_t node, uint8_t program, uint8_t file, bool all) {
    struct followed *f = &files.followed[node][program][file];
    struct stat st;
    if (!f->path || lstat(f->path, &st) || !S_ISREG(st.st_mode) || st.st_size == f->sent) return;
    if (st.st_size < f->sent) f->sent = 0;
    struct {
        struct output_head head;
        char text[LINK_CHUNK_BYTES];
    } out = {{monotonic_ns(), node, program, file, files.powerless >> node & 1}};
    int fd = open(f->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    while (fd >= 0 && f->sent < st.st_size && (all || files.under_way < OUTPUT_WINDOW_BYTES)) {
        ssize_t size = pread(fd, out.text, sizeof out.text, f->sent);
        const char *last = file && size > 0 ? memrchr(out.text, '\n', (size_t)size) : NULL;
        if (last) size = last + 1 - out.text;
        if (size <= 0 || (file && !last && size < (ssize_t)sizeof out.text)) break;
        agent_send(a, FROM_AGENT_OUTPUT, NULL, bytes_of(&out, sizeof out.head + (size_t)size));
        files.under_way += size;
        f->sent += size;
    }
    if (fd >= 0) close(fd);
}

static void send_node(struct agent *a, uint8_t node, bool all) {
    for (uint8_t program = 0; program < PROGRAMS_MAX; program++)
        for (uint8_t file = 0; file <= HOST_ASSERTION_FILES; file++) send_file(a, node, program, file, all);
}

void agent_files_send(struct agent *a, uint32_t completely) {
    const struct host *h = a->host;
    files.turn++; /* so that a flood from one node does not hide the others */
    for (uint32_t i = 0; i < h->layout.size; i++) {
        uint8_t node = (uint8_t)((i + files.turn) % h->layout.size);
        send_node(a, node, completely >> node & 1);
    }
    if (files.stray_data_sent || !h->stray_data[0]) return;
    files.stray_data_sent = true;
    agent_send(a, FROM_AGENT_NOTICE, NULL, bytes_str(h->stray_data));
}

void agent_files_taken(struct agent *a, const struct link_message *m) {
    files.under_way -= json_integer_value(m->json);
}

void agent_files_set_up(struct agent *a, const struct link_message *m) {
    struct host *h = a->host;
    uint8_t node = node_of(a, m);
    files.followed[node][0][0].path = xstrdup(h->node[node].log[0].path);
    h->third_party = message_number(m, "third_party");
    if (message_number(m, "nobody")) confinement_run_as_nobody(h->confinement[node]);
    if (h->third_party) host_show_search_paths(h->confinement[node]);
}

/* A child of the program may have rewritten its file of assertions, so the last version is sent as a whole. */
static void send_assertions_again(struct agent *a, uint8_t node, uint8_t program) {
    for (uint8_t file = 1; file <= HOST_ASSERTION_FILES; file++) {
        files.followed[node][program][file].sent = 0;
        send_file(a, node, program, file, true);
    }
}

void agent_files_disk(struct agent *a, const struct link_message *m) {
    struct disk_request request;
    struct error e;
    uint8_t node = node_of(a, m);
    if (!message_struct(m, &request, sizeof request)) return;
    if (request.kind == DISK_POWER_OFF || request.kind == DISK_POWER_LOSS) send_node(a, node, true);
    if (request.kind == DISK_POWER_OFF) files.powerless |= 1u << node;
    if (request.kind == DISK_POWER_LOSS) files.powerless &= ~(1u << node);
    for (uint8_t program = 0; request.kind == DISK_INSPECT && program < PROGRAMS_MAX; program++)
        send_assertions_again(a, node, program);
    int result = host_disk(a->host, node, request, &e);
    if (result < 0) machine_fail(&a->machine, e.text);
    if (result > 0) a->affected--;
}

void agent_files_follow(struct agent *a, const struct link_message *m) {
    uint8_t node = node_of(a, m), program = (uint8_t)message_number(m, "program");
    assert(program < PROGRAMS_MAX);
    struct followed *f = files.followed[node][program];
    struct host_log *log = &a->host->node[node].log[program];
    struct error e;
    if (!log->path) {
        char *path = xformat("%s/n%u/%u.log", a->config.folder, node + 1u, program);
        f[0].path = xstrdup(path);
        if (host_open_log_file(log, path, &e)) machine_fail(&a->machine, e.text);
    }
    send_assertions_again(a, node, program);
    char *folder = xformat("%s%.*s", a->host->layout.nodes[node].folder, (int)m->data.size, m->data.data);
    if (mkdir(folder, 0777) == 0) chmod(folder, 0777);
    for (uint8_t file = 1; file <= HOST_ASSERTION_FILES; file++) {
        free(f[file].path);
        f[file] = (struct followed){xformat("%s/%s", folder, host_assertion_files[file - 1])};
        unlink(f[file].path);
    }
    free(folder);
}

void agent_files_need(struct agent *a, const struct link_message *m) {
    char *name = text_of(m), *path = program_find(name);
    struct error e;
    error_set(&e, "n%u needs %s, which is not there%s", node_of(a, m) + 1u, name,
              strchr(name, '/') ? "; copy it to the same path" : "; install it in a folder of PATH");
    if (!path && (*name != '/' || access(name, R_OK))) machine_fail(&a->machine, e.text);
    free(path);
    free(name);
}

/* A piece without a node belongs in TARGET_FOLDER. */
void agent_files_piece(struct agent *a, const struct link_message *m) {
    struct tree_writer *w = m->json ? &files.to_node : &files.to_target;
    struct error e;
    bool replace = message_number(m, "replace");
    *w = (struct tree_writer){.pattern = "*", .replace = replace, .links = true, .skips = w->skips};
    w->sync = m->json && !replace;
    if (m->json) {
        snprintf(w->folder, sizeof w->folder, "%s", disk_of(a->host, node_of(a, m)));
    } else {
        snprintf(w->folder, sizeof w->folder, "%s" TARGET_FOLDER, a->config.folder);
        mkdir(w->folder, 0755);
    }
    if (tree_write(w, m->data, &e)) machine_fail(&a->machine, e.text);
}

/* May wait, because nothing is fetched during the run. The process ends if the controller is lost. */
static void send_piece(void *link, struct bytes piece) {
    while (!link_has_room(link)) poll(NULL, 0, 1);
    link_send(link, LINK_BULK, FROM_AGENT_PIECE, NULL, piece);
}

void agent_files_fetch(struct agent *a, const struct link_message *m) {
    const char *from = json_string_at(m->json, "from");
    char *folder = from ? xformat("%s/%s", a->config.folder, from) : xstrdup(disk_of(a->host, node_of(a, m)));
    char *pattern = text_of(m);
    struct error e = {""};
    tree_read(folder, pattern, send_piece, a->link, &e);
    make_printable(e.text);
    link_send(a->link, LINK_BULK, FROM_AGENT_PIECE, json_pack("{s:s}", "error", e.text), (struct bytes){0});
    free(pattern);
    free(folder);
}
