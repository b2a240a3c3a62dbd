/* Runs the commands of a target file's `prepare`, which fill the nodes' disks before their first start. For a service
 * with `cache_init`, that command is its own program, which runs until it listens.
 *
 * In simulated time they fill disks in a cache, which each run copies. An entry of the cache is a folder, named after
 * the hash of what `prepare` returned. It holds:
 *   disk/        the prepared disk
 *   program.txt  each file that the commands executed or read, with its hash (harness/worlds/hosts/programs.h)
 *   missing      each absolute path that they did not find, one per line
 *   findings     what the simulation could not do for them, as one line of JSON each
 *   stamp        harrow's build and the disk's checksum; written last
 * Nothing is synced: an entry that a crash or an interrupt has left incomplete does not match its stamp.
 * The file ENTRY.lock is locked while a run uses the entry. Its modification time is that of the last use. */
#include "harness/worlds/cluster/target_file/internal.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/file.h"
#include "base/version.h"

/*| @term disk-cache [target-files/target-details]
 *| The cache of the disks that `prepare` and `cache_init` have initialized.
 *|
 *| In real time, the commands of `prepare` run before every run, and write to the node's log. In simulated time,
 *| they run with a fixed seed, and harrow caches the resulting directory and log. The cache preserves sparse files,
 *| but not hard links or file times.
 *|
 *| harrow prepares the disk again if `prepare` returns something different, or if a file that the commands read has
 *| changed. It also does so when you change the `user` field, the number of nodes or CPUs, or the build of harrow.
 *| It notices a new file only if the commands had tried `open` or `stat` on its absolute path. For example, if a
 *| command loads all `.sql` files in `schema` and you add a file there, delete the cache.
 *|
 *| The cache is `harrow/disks` in `$XDG_CACHE_HOME` or `~/.cache`. Concurrent runs can share it. When it exceeds
 *| 2 GiB, harrow removes the least recently used entries. To change that limit, set for example
 *| `HARROW_CACHE_LIMIT=20G`.
 *|
 *| harrow does not use the cache for a node that joins a running cluster. If a command fails on that node, harrow
 *| starts the preparation again.
 *| @alias HARROW_CACHE_LIMIT */

#define STAMP_BYTES_MAX 256
#define CACHE_BYTES_DEFAULT (UINT64_C(2) << 30) /* a node of an SQL database takes about 100 MB */
#define LIMIT_VARIABLE "HARROW_CACHE_LIMIT"
#define KEY_DIGITS 16
#define PREPARE_SEED 0
#define COMMAND_NS_MAX (600 * NS_PER_S)
#define FIRST_START_NS_MAX (60 * NS_PER_S) /* and as long again to stop */
#define INTERRUPT_POLL_NS (100 * NS_PER_MS)

struct cached_disk {
    char *entry; /* its folder in the cache; NULL if the node has no cached disk */
    int lock;    /* held from entry_open to cache_close, so that no other run replaces the entry meanwhile */
    uint64_t key, checksum;
    bool is_new; /* this run has made the entry, or tried to */
};

static int cache_error(const struct cached_disk *d, struct error *e) {
    return error_set(e, "cannot use the cache of prepared disks at %s: %s; XDG_CACHE_HOME can name another directory",
                     d->entry, strerror(errno));
}

static FILE *open_part(const struct cached_disk *d, const char *name, const char *mode) {
    char *path = xformat("%s/%s", d->entry, name);
    FILE *file = fopen(path, mode);
    free(path);
    return file;
}

static int read_limit(uint64_t *bytes, struct error *e) {
    const char *given = getenv(LIMIT_VARIABLE);
    *bytes = CACHE_BYTES_DEFAULT;
    if (!given || parse_size(given, bytes) == 0) return 0;
    return error_set(e, LIMIT_VARIABLE " must be a size such as 20G, not \"%s\"", given);
}

/* Returns the locked descriptor, or -1. Whoever removes an entry also removes its lock file, so a lock on a file that
 * has no name any more counts for nothing. */
static int lock_file(const char *path, int flags, int how) {
    for (;;) {
        struct stat st;
        int fd = open(path, O_RDWR | O_CLOEXEC | flags, 0644);
        if (fd < 0) return -1;
        bool failed = flock(fd, how) || fstat(fd, &st);
        if (!failed && st.st_nlink) return fd;
        close(fd);
        if (failed) return -1;
    }
}

static void unlock_file(int fd) {
    flock(fd, LOCK_UN); /* a child that was forked meanwhile may share the descriptor */
    close(fd);
}

/* Finds and locks the entry for this key, which may not exist yet. */
static int entry_open(struct cached_disk *d, uint64_t key, struct error *e) {
    char *cache = read_limit(&(uint64_t){}, e) ? nullptr : cache_path("disks", e);
    if (!cache) return -1;
    d->key = key;
    d->entry = xformat("%s/%016lx", cache, key);
    free(cache);
    char *path = xformat("%s.lock", d->entry);
    d->lock = folder_make_parents(path) ? -1 : lock_file(path, O_CREAT, LOCK_EX);
    free(path);
    return d->lock < 0 || futimens(d->lock, nullptr) ? cache_error(d, e) : 0;
}

static int copy_disk(const struct cached_disk *d, const char *to, uint64_t *checksum) {
    char *from = xformat("%s/disk", d->entry);
    int failed = folder_copy(from, to, checksum);
    free(from);
    return failed;
}

static void format_stamp(const struct cached_disk *d, uint64_t source, char out[STAMP_BYTES_MAX]) {
    snprintf(out, STAMP_BYTES_MAX, "%016lx from %016lx by %s\n", d->checksum, source, harrow_build);
}

/* Leaves out paths that exist on the machine but are hidden from the node. They would invalidate the entry at once. */
static int entry_save_missing(const struct cached_disk *d, struct buffer *paths, struct error *e) {
    FILE *out = open_part(d, "missing", "we");
    char *rest = (char *)paths->data;
    for (const char *path; out && (path = strsep(&rest, "\n")) && *path;)
        if (access(path, F_OK)) fprintf(out, "%s\n", path);
    return file_close(out) ? cache_error(d, e) : 0;
}

static bool missing_file_has_appeared(const struct cached_disk *d) {
    char path[PATH_MAX];
    bool has_appeared = false;
    FILE *in = open_part(d, "missing", "re");
    while (in && !has_appeared && fscanf(in, " %4095[^\n]", path) == 1) has_appeared = access(path, F_OK) == 0;
    if (in) fclose(in);
    return has_appeared;
}

/* Returns whether the entry is complete, and was made by this build from today's programs and files. `source` is the
 * checksum of the disk that it began with, or 0. */
static bool entry_is_current(struct cached_disk *d, uint64_t source) {
    char found[STAMP_BYTES_MAX] = "", expected[STAMP_BYTES_MAX];
    FILE *in = open_part(d, "stamp", "re");
    bool stamped = in && fgets(found, sizeof found, in);
    if (in) fclose(in);
    if (!stamped || copy_disk(d, nullptr, &d->checksum)) return false;
    format_stamp(d, source, expected);
    return strcmp(found, expected) == 0 && !programs_changed(d->entry, nullptr) && !missing_file_has_appeared(d);
}

/* Makes the entry empty. */
static int entry_clear(struct cached_disk *d, struct error *e) {
    d->is_new = true;
    return (folder_remove(d->entry) && errno != ENOENT) || mkdir(d->entry, 0700) ? cache_error(d, e) : 0;
}

/* Adds a copy of `disk` to the entry, and the findings in `h`. */
static int entry_save(struct cached_disk *d, const char *disk, const struct history *h, struct error *e) {
    char *to = xformat("%s/disk", d->entry);
    FILE *out = mkdir(to, 0755) || folder_copy(disk, to, &d->checksum) ? nullptr : open_part(d, "findings", "we");
    free(to);
    for (uint32_t n = 0; out && n < h->samples_count; n++)
        if (h->samples[n].kind == SAMPLE_FINDING) fprintf(out, "%s\n", history_text(h, h->samples[n].text));
    return file_close(out) ? cache_error(d, e) : 0;
}

/* Marks the entry as complete. */
static int entry_stamp(const struct cached_disk *d, uint64_t source, struct error *e) {
    char stamp[STAMP_BYTES_MAX];
    format_stamp(d, source, stamp);
    FILE *out = open_part(d, "stamp", "we");
    if (out) fputs(stamp, out);
    return file_close(out) ? cache_error(d, e) : 0;
}

static int entry_copy(const struct cached_disk *d, const char *disk, struct error *e) {
    uint64_t checksum;
    if (copy_disk(d, disk, &checksum))
        return error_set(e, "cannot copy the prepared disk %s to %s: %s", d->entry, disk, strerror(errno));
    return checksum == d->checksum ? 0 : error_set(e, "the prepared disk %s changed while it was copied", d->entry);
}

static void report_findings(const struct cached_disk *d, const struct world *w, uint8_t node) {
    char *line = nullptr;
    size_t size = 0;
    FILE *in = open_part(d, "findings", "re");
    while (in && getline(&line, &size, in) > 0)
        world_sample(w, (struct sample){.kind = SAMPLE_FINDING, .node = node}, line);
    if (in) fclose(in);
    free(line);
}

/* Copies the cached disks to the nodes' disks, and adds the findings of their commands to the host's world. */
static int cache_install(const struct cached_disk cached[NODES_MAX], const struct host *h, struct error *e) {
    for (uint8_t node = 0; node < h->layout.size; node++) {
        if (!cached[node].entry) continue;
        if (entry_copy(&cached[node], disk_of(h, node), e)) return -1;
        report_findings(&cached[node], h->user.world, node);
    }
    return 0;
}

struct cache_entry {
    uint64_t used_ns, bytes;
    char *path;
};

/* Returns false if a run uses the entry. */
static bool remove_entry(const char *entry) {
    char *path = xformat("%s.lock", entry);
    int lock = lock_file(path, 0, LOCK_EX | LOCK_NB);
    bool removed = lock >= 0 && (folder_remove(entry) == 0 || errno == ENOENT) && unlink(path) == 0;
    if (lock >= 0) unlock_file(lock);
    free(path);
    return removed;
}

/* Removes the entries that were used least recently, until the cache with this entry is within its limit. */
static void trim_cache(const struct cached_disk *disk) {
    struct cache_entry *all = nullptr;
    size_t count = 0, capacity = 0;
    uint64_t limit, total = 0;
    char *folder = xformat("%.*s", (int)strlen(disk->entry) - KEY_DIGITS, disk->entry);
    DIR *listing = read_limit(&limit, &(struct error){""}) ? nullptr : opendir(folder);
    for (const struct dirent *file; listing && (file = readdir(listing));) {
        struct stat st;
        if (strspn(file->d_name, "0123456789abcdef") != KEY_DIGITS || strcmp(file->d_name + KEY_DIGITS, ".lock") != 0 ||
            fstatat(dirfd(listing), file->d_name, &st, 0))
            continue;
        char *path = xformat("%s%.*s", folder, KEY_DIGITS, file->d_name);
        uint64_t used_ns = (uint64_t)st.st_mtim.tv_sec * NS_PER_S + (uint64_t)st.st_mtim.tv_nsec;
        ARRAY_ROOM(all, count, capacity);
        all[count] = (struct cache_entry){used_ns, folder_bytes(path), path};
        total += all[count++].bytes;
    }
    if (count) qsort(all, count, sizeof *all, order_u64);
    for (size_t i = 0; i < count; i++) {
        if (total > limit && remove_entry(all[i].path)) total -= all[i].bytes;
        free(all[i].path);
    }
    if (listing) closedir(listing);
    free(all);
    free(folder);
}

/* Unlocks the entries. If one is new, first removes others until the cache is within its limit. */
static void cache_close(struct cached_disk cached[NODES_MAX]) {
    const struct cached_disk *made = cached;
    while (made < cached + NODES_MAX && !made->is_new) made++;
    if (made < cached + NODES_MAX) trim_cache(made); /* first, so that the locks protect this run's entries */
    for (struct cached_disk *d = cached; d < cached + NODES_MAX; d++) {
        if (d->entry && d->lock >= 0) unlock_file(d->lock);
        free(d->entry);
    }
}

struct preparer { /* a host without clients, faults or a scenario */
    const struct target *target;
    host_maker *make_host;
    struct world_config config;
    struct world world;
    struct faults faults;
    struct machine machine;
    struct host *host;
    struct host_user lender; /* the user of a borrowed host; see prepare_on_host */
    uint32_t first_starts;   /* mask of the nodes whose disk their own program fills */
    bool exited;
    int status;
};

static uint64_t time_zero(const struct world *w) {
    return 0;
}

static void on_command_exit(void *preparer, uint8_t node, uint8_t program, int status) {
    struct preparer *w = preparer;
    log_mask_end_line(w->host->node[node].log[program].mask);
    w->exited = true;
    w->status = status;
}

static int open_host(struct preparer *w, struct error *e) {
    static const struct world_ops ops = {.now_ns = time_zero};
    w->world =
        (struct world){.ops = &ops, .caller = {.history = history_new(), .observers = w->world.caller.observers}};
    faults_reset(&w->faults, nullptr, nullptr);
    machine_begin(&w->machine, &w->world);
    struct host_user user = {&w->config, w->target, &w->world, &w->faults, &w->machine, w, .on_exit = on_command_exit};
    return (w->host = w->make_host(&user, e)) ? 0 : -1;
}

static void close_host(struct preparer *w) {
    if (w->host) w->host->ops->free(w->host);
    notes_free(&w->world.caveats.notes);
    history_free(w->world.caller.history);
    w->world.caller.history = nullptr;
    w->host = nullptr;
}

static int start_command(struct host *h, uint8_t node, const struct target *t, const struct third_party_step *command,
                         const char *const *env, struct error *e) {
    struct host_program p = {.argv = command->argv,
                             .env = env,
                             .directory = h->layout.nodes[node].folder,
                             .control = -1,
                             .input = command->input};
    return target_image(target_of_node(t, node), &p.image, e) ? -1 : h->files->spawn(h, node, p, e);
}

static int run_command(struct preparer *w, uint8_t node, const struct third_party_step *command, const char *const *env,
                       struct error *e) {
    struct host *h = w->host;
    const char *const *argv = command->argv;
    w->exited = false;
    if (start_command(h, node, w->target, command, env, e)) return -1;
    uint64_t end_ns = h->ops->now_ns(h) + COMMAND_NS_MAX;
    while (!w->exited) {
        if (world_is_interrupted(&w->world)) return error_set(e, "%s was interrupted", argv[0]);
        if (h->user.world->caveats.machine_fault) return error_set(e, "%s", h->user.world->caveats.machine_fault);
        if (w->world.caveats.halted) return error_set(e, "%s never waits, so simulated time stands still", argv[0]);
        if (h->ops->now_ns(h) >= end_ns)
            return error_set(e, "%s still runs after %lu s; see its log: %s", argv[0], COMMAND_NS_MAX / NS_PER_S,
                             h->node[node].log[0].path);
        h->ops->run(h, h->ops->now_ns(h) + INTERRUPT_POLL_NS, &w->exited);
    }
    if (w->status == 0) return 0;
    char tail[448];
    format_last_lines(h->node[node].log[0].path, 0, TAIL_LINES, tail, sizeof tail);
    return error_set(e, "%s %s %d; %s %s%s%s%s", argv[0],
                     WIFEXITED(w->status) ? "exited with status" : "died of signal",
                     WIFEXITED(w->status) ? WEXITSTATUS(w->status) : WTERMSIG(w->status), *tail ? "the end of" : "see",
                     h->node[node].log[0].path, *tail ? ": " : "", tail,
                     confinement_explain_hidden(h->confinement[node], tail).text);
}

static int ask_command(struct preparer *w, uint8_t node, struct third_party_command *command, struct host_program *p,
                       struct error *e) {
    struct third_party_cluster layout = w->host->layout;
    char **settings = third_party_settings(w->target->file, w->target->spec, e);
    layout.settings = (const char *const *)settings;
    int failed = !settings || target_image(target_of_node(w->target, node), &layout.image, e) ||
                 third_party_command(w->target->file, &layout, node, command, e);
    third_party_settings_free(settings);
    if (failed) return -1;

    *p = program_of_command(command, layout.nodes[node].folder, layout.image);
    if (p->argv) return 0;
    third_party_command_free(command);
    return error_set(e, "cache_init needs a node with one program");
}

static uint64_t hash_text(const char *text, uint64_t hash) {
    return hash_bytes(bytes_str(text ? text : ""), hash);
}

static uint64_t hash_words(const char *const *words, uint64_t hash) {
    for (; words && *words; words++) hash = hash_text(*words, hash);
    return hash_mix(hash, 0);
}

/* The entry's list of files shows which have changed. Only the checksum of a directory shows a new script. */
static uint64_t hash_program(const struct host_program *p) {
    const struct container_options *c = &p->container;
    uint64_t hash = hash_words(p->argv, hash_words(p->env, hash_words(c->groups, 0)));
    hash = hash_text(p->directory, hash_text(c->user, hash_text(p->image ? p->image->digest : nullptr, hash)));
    for (const struct container_mount *m = c->mounts; m < c->mounts + c->mounts_count; m++) {
        uint64_t checksum = 0;
        if (m->type == MOUNT_BIND && is_folder(m->source)) folder_copy(m->source, nullptr, &checksum);
        hash = hash_bytes(m->content, hash_mix(hash, checksum));
        hash = hash_text(m->source, hash_text(m->target, hash));
        hash = hash_mix(hash, (uint64_t)m->type << 1 | m->read_only);
    }
    return hash;
}

static void await_exit(struct preparer *w, uint8_t node, bool or_listener) {
    struct host *h = w->host;
    uint64_t end_ns = h->ops->now_ns(h) + FIRST_START_NS_MAX;
    while (!w->exited && !(or_listener && h->ops->listens(h, node)) && h->ops->now_ns(h) < end_ns &&
           !world_is_interrupted(&w->world) && !w->world.caveats.halted)
        h->ops->run(h, h->ops->now_ns(h) + INTERRUPT_POLL_NS, &w->exited);
}

/* While the entry point of a database initializes it, other nodes cannot connect. So the work is done once the node
 * listens, and has then stopped with status 0. Otherwise, the disk stays empty and each run makes the first start. */
static int run_first_start(struct preparer *w, uint8_t node, struct error *e) {
    struct host *h = w->host;
    struct third_party_command command;
    struct host_program program;
    if (ask_command(w, node, &command, &program, e)) return -1;
    w->exited = false;
    int stop_signal = command.stop_signal, failed = h->files->spawn(h, node, program, e);
    third_party_command_free(&command);
    if (failed) return -1;

    await_exit(w, node, true);
    bool is_serving = !w->exited && h->ops->listens(h, node);
    if (is_serving) h->ops->signal(h, node, 0, stop_signal);
    if (is_serving) await_exit(w, node, false);
    if (world_is_interrupted(&w->world)) return error_set(e, "its first start was interrupted");
    if (w->world.caveats.machine_fault) return error_set(e, "%s", w->world.caveats.machine_fault);
    if (is_serving && w->exited && w->status == 0) return 0;
    h->ops->kill(h, 1u << node, ALL_PROGRAMS);
    return host_disk(h, node, (struct disk_request){DISK_ERASE}, e);
}

static int fill_disk(struct preparer *w, uint8_t node, const struct third_party_preparation *p, struct error *e) {
    if (w->first_starts >> node & 1) return run_first_start(w, node, e);
    if (w->host->files->write(w->host, node, p, e)) return -1;
    for (size_t i = 0; i < p->commands_count; i++)
        if (run_command(w, node, &p->commands[i], p->env, e)) return -1;
    return 0;
}

static int prepare_in_place(struct preparer *w, uint8_t node, const struct third_party_preparation *p,
                            struct error *e) {
    if (p->copy != NODE_NONE && w->host->files->copy(w->host, p->copy, node, e)) return -1;
    return fill_disk(w, node, p, e);
}

/* Each disk gets a new host, so that it does not depend on which other disks were in the cache. */
static int make_cached_disk(struct preparer *w, uint8_t node, const struct third_party_preparation *p,
                            const struct cached_disk *source, struct cached_disk *disk, struct error *e) {
    if (entry_clear(disk, e)) return -1;
    w->config.output.folder = disk->entry;
    struct buffer missing = {};
    int failed = open_host(w, e);
    if (!failed) {
        w->host->reads_below = "";
        w->host->missing = &missing;
        w->host->fills_cache = true;
    }
    failed = failed || (source && entry_copy(source, disk_of(w->host, node), e)) || fill_disk(w, node, p, e);
    if (!failed) w->host->ops->add_final_samples(w->host);
    failed = failed || entry_save(disk, disk_of(w->host, node), w->world.caller.history, e);
    close_host(w); /* writes the list of programs */
    failed = failed || entry_save_missing(disk, &missing, e);
    buffer_free(&missing);
    return failed ? -1 : entry_stamp(disk, source ? source->checksum : 0, e);
}

static int prepare_in_cache(struct preparer *w, uint8_t node, const struct third_party_preparation *p,
                            struct cached_disk cached[NODES_MAX], struct error *e) {
    const struct cached_disk *source = p->copy == NODE_NONE ? nullptr : &cached[p->copy];
    const struct target *t = target_of_node(w->target, node);
    const uint64_t inputs[] = {p->hash,         source ? source->key : 0, node,
                               w->config.nodes, w->config.processors,     t->runs_as_nobody};
    uint64_t container = t->image ? hash_bytes(bytes_str(t->image), 0) : 0;
    if (entry_open(&cached[node], hash_bytes(bytes_of(inputs, sizeof inputs), container + w->config.needs), e))
        return -1;
    if (entry_is_current(&cached[node], source ? source->checksum : 0)) return 0;
    return make_cached_disk(w, node, p, source, &cached[node], e);
}

static int ask_target(struct preparer *w, struct third_party_preparation all[NODES_MAX], struct error *e) {
    char **settings = third_party_settings(w->target->file, w->target->spec, e);
    struct third_party_cluster layout = w->host->layout;
    layout.size = w->config.nodes;
    layout.spares = 0;
    layout.settings = (const char *const *)settings;
    int failed = !settings;
    for (uint32_t node = 0; node < layout.size && !failed;) { /* each service may have another image */
        const struct service *service = service_of_node(&w->target->services, node);
        uint32_t nodes = service ? service->nodes : first_nodes(layout.size);
        failed = target_image(target_of_node(w->target, node), &layout.image, e) ||
                 third_party_preparations(w->target->file, &layout, nodes, all, e);
        node += mask_count(nodes);
    }
    third_party_settings_free(settings);
    return failed ? -1 : 0;
}

static uint32_t nodes_with_cache_init(const struct target *t) {
    uint32_t nodes = 0;
    for (uint32_t i = 0; i < t->services.count; i++)
        if (third_party_service(t->file, i)->caches_init) nodes |= t->services.list[i].nodes;
    return nodes;
}

static int add_first_starts(struct preparer *w, struct third_party_preparation all[NODES_MAX], struct error *e) {
    EACH_PLACE(node, nodes_with_cache_init(w->target)) {
        struct third_party_command command;
        struct host_program program;
        if (all[node].given) continue; /* its own `prepare` does that work */
        if (ask_command(w, (uint8_t)node, &command, &program, e)) return -1;
        all[node].given = true;
        all[node].copy = NODE_NONE;
        all[node].hash = hash_program(&program);
        w->first_starts |= 1u << node;
        third_party_command_free(&command);
    }
    return 0;
}

/* With `cached`, closes the host before it makes them. */
static int prepare_founders(struct preparer *w, struct cached_disk *cached, struct error *e) {
    struct third_party_preparation all[NODES_MAX] = {};
    int failed = third_party_has(w->target->file, TARGET_PREPARE) && ask_target(w, all, e);
    if (cached && !failed) failed = add_first_starts(w, all, e);
    if (cached) close_host(w);
    for (uint8_t node = 0; node < w->config.nodes && !failed; node++) {
        struct error why;
        if (!all[node].given) continue;
        failed =
            cached ? prepare_in_cache(w, node, &all[node], cached, &why) : prepare_in_place(w, node, &all[node], &why);
        if (failed) error_set(e, "cannot prepare %s: %s", node_name(node).text, why.text);
    }
    for (uint8_t node = 0; node < w->config.nodes; node++) arena_free(&all[node].memory);
    return failed ? -1 : 0;
}

static struct preparer *preparer_new(const struct world *world, const struct world_config *config,
                                     const struct target *target) {
    struct preparer *w = xcalloc(1, sizeof *w);
    w->target = target;
    w->config = (struct world_config){.nodes = config->nodes - config->spares,
                                      .needs = config->needs & 1u << FAULT_DNS, /* cluster.tls depends on it */
                                      .seed = PREPARE_SEED,
                                      .election_timeout_ns = config->election_timeout_ns,
                                      .heartbeat_ns = config->heartbeat_ns,
                                      .timeouts_given = config->timeouts_given,
                                      .processors = config->processors};
    w->world.caller.observers.interrupts = world->caller.observers.interrupts;
    return w;
}

/* Runs the commands before the cluster's host exists. With `cached` they fill those, and otherwise the nodes' disks. */
static int prepare_on_own_host(const struct cluster *c, host_maker *make_host, struct cached_disk *cached,
                               struct error *e) {
    struct preparer *w = preparer_new(&c->world, &c->config, c->target);
    w->make_host = make_host;
    w->config.output.folder = cached ? nullptr : c->config.output.folder;
    int failed = open_host(w, e) || prepare_founders(w, cached, e);
    close_host(w);
    free(w);
    return failed ? -1 : 0;
}

static void add_command_output(void *preparer, uint8_t node, const struct host_log *log, struct bytes text,
                               uint64_t time_ns, bool powerless) {
    const struct host_user *user = &((struct preparer *)preparer)->lender;
    user->add_output(user->ctx, node, log, text, time_ns, powerless);
}

/* Borrows the cluster's host. Afterwards nothing but the disks remains, as with a host of their own. */
static int prepare_on_host(struct host *h, struct error *e) {
    struct preparer *w = preparer_new(h->user.world, h->user.config, h->user.target);
    w->host = h;
    w->lender = h->user;
    h->user.ctx = w;
    h->user.on_exit = on_command_exit;
    h->user.on_crash = nullptr;
    h->user.add_output = add_command_output;
    int failed = prepare_founders(w, nullptr, e);
    if (failed) h->ops->kill(h, first_nodes(w->config.nodes), ALL_PROGRAMS); /* a reboot would wait for a command */
    for (uint8_t node = 0; node < w->config.nodes; node++) {
        host_disk(h, node, (struct disk_request){DISK_REBOOT}, nullptr);
        host_disk(h, node, (struct disk_request){DISK_SYNC}, nullptr);
    }
    h->user = w->lender;
    free(w);
    return failed ? -1 : h->files->flush(h, e);
}

/* Takes the error of a failed preparation. After ^C it is no failure: the run halts before its nodes start. */
static bool halt_if_interrupted(struct cluster *c, const struct error *e) {
    if (!world_is_interrupted(&c->world)) return false;
    supervisor_halt(c, e->text);
    return true;
}

/* A disk without files means that the first start failed, and that the run makes its own. */
static void warn_of_cached_starts(struct cluster *c) {
    EACH_PLACE(node, nodes_with_cache_init(c->target)) {
        if (!folder_bytes(disk_of(c->host, (uint8_t)node))) continue;
        world_note_printf(&c->world, NOTE_CACHED_DISK,
                          "%s began with the cached disk of an earlier start; to test its first start, set its "
                          "`cache_init` to false",
                          node_name(node).text);
    }
}

/* In simulated time, the commands fill the cache. On this machine, they run on a host of their own, whose disks the
 * run's host takes over. On other machines, they run on the run's host. */
int prepare_and_open_host(struct cluster *c, host_maker *make_host, struct error *e) {
    struct cached_disk cached[NODES_MAX] = {};
    bool caches = make_host == simulated_host_new;
    if (!third_party_has(c->target->file, TARGET_PREPARE) && !(caches && nodes_with_cache_init(c->target)))
        return cluster_open_host(c, make_host, e);
    if (!caches && make_host != local_host_new) {
        if (cluster_open_host(c, make_host, e)) return -1;
        return prepare_on_host(c->host, e) && !halt_if_interrupted(c, e) ? -1 : 0;
    }
    if (target_missing(c->target)) return cluster_open_host(c, make_host, e); /* which reports that */
    int failed = prepare_on_own_host(c, make_host, caches ? cached : nullptr, e);
    if (!failed)
        failed = cluster_open_host(c, make_host, e) || cache_install(cached, c->host, e);
    else if (halt_if_interrupted(c, e))
        failed = cluster_open_host(c, make_host, e);
    if (caches && !failed) warn_of_cached_starts(c);
    cache_close(cached);
    return failed ? -1 : 0;
}

static int take_next_step(struct cluster *c, uint8_t node, const struct third_party_preparation *p, struct error *e) {
    struct node *n = &c->node[node];
    n->preparing = true;
    if (n->prepare_steps == 0 && c->host->files->write(c->host, node, p, e)) return -1;
    if (n->prepare_steps < p->commands_count)
        return start_command(c->host, node, node_target(c, node), &p->commands[n->prepare_steps++], p->env, e);
    host_disk(c->host, node, (struct disk_request){DISK_SYNC}, nullptr); /* a power loss does not undo `prepare` */
    n->preparing = false;
    n->prepare_steps = UINT32_MAX;
    return 0;
}

int prepare_joining_node(struct cluster *c, const struct third_party_target *file, uint8_t node, struct error *e) {
    struct node *n = &c->node[node];
    struct third_party_preparation p;
    if (!n->id.incarnation || n->prepare_steps == UINT32_MAX || !third_party_has(file, TARGET_PREPARE)) return 0;
    struct third_party_cluster layout = c->host->layout;
    if (target_image(node_service(c, node), &layout.image, e)) return -1;
    int failed = third_party_joining_preparation(file, &layout, node, &p, e) || take_next_step(c, node, &p, e);
    arena_free(&p.memory);
    return failed ? -1 : 0;
}
