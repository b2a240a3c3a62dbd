/* Gets the commands and files of a node from the target file: those that start it (node and restore), and those that
 * fill its disk beforehand (prepare). */
#include "targets/runtime/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <math.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/cluster/service_sets.h"
#include "base/file.h"
#include "targets/image/image.h"

#define ARGUMENTS_MAX 256
#define NO_IO_WHILE_PREPARING "prepare cannot use the network or run programs; it returns the commands to run"

struct result { /* of node(), restore() or prepare(), or one of the programs in it */
    const char **groups;
    char *name, *image, **argv, **args, *directory, *user, *stop_signal;
    struct container_mount *mounts;
    bool has_ready, stdin_open;
    struct third_party_text *env, *files;
    struct result *programs, *init, *sidecars;
    struct third_party_step *commands;
    size_t env_count, files_count, programs_count, init_count, sidecars_count, commands_count, mounts_count;
};

#define ITEMS(member) SCHEMA_COUNTED_ITEMS(struct result, member)
#define ARGS SCHEMA_ITEMS(struct result, args), .item = &word_item, .high = ARGUMENTS_MAX
#define ARGV SCHEMA_ITEMS(struct result, argv), .item = &word_item, .low = 1, .high = ARGUMENTS_MAX

/*| @type NodeProgram [target-files/target-shapes]
 *| One of several programs that run on a node.
 *|
 *| The programs start in the listed order. When a program exits, harrow kills any processes that it left behind and
 *| restarts it, while the node's other programs keep running. The node is up while all its programs run and the
 *| target's `ready` returns true. Different nodes may have different programs, but a node must keep the same ones
 *| for the whole run.
 *|
 *| To aim a fault at one program, write for example `process.kill("leader", { program = "sentinel" })`. The option
 *| `program` also works in `process.terminate`, `process.restart`, `process.start_failure` and `process.pause`, and
 *| in the cluster's methods `kill`, `terminate` and `pause`. The fault skips nodes that do not run the named
 *| program. Stopping one of the leader's programs does not make the `new_leader` check expect an election, because
 *| the rest of the node keeps running.
 *|
 *| Hunts also aim faults at single programs (`--set faults=program`). To learn the programs' names, a hunt calls
 *| your `node` function before the cluster exists. It can therefore use these faults only if `node` neither uses the
 *| network nor runs a process.
 *| @option name string = required -- its name in faults and results. Its log is `nN/NAME.log`
 *| @option argv Words -- the program and its arguments
 *| @option args Words -- in an image, the arguments of the entry point, instead of `argv`
 *| @option env Texts -- additional environment variables
 *| @option ready function -- returns true when the later programs may start */
static const struct schema_field program_fields[] = {
    {"name", SCHEMA_STRING, SCHEMA_AT(struct result, name), .required = true},
    {"argv", SCHEMA_LIST, ARGV},
    {"args", SCHEMA_LIST, ARGS},
    {"env", SCHEMA_MAP, ITEMS(env), .item = &text_item},
    {"ready", SCHEMA_FUNCTION, SCHEMA_AT(struct result, has_ready)},
    {},
};
static const struct schema_field program_item = {.type = SCHEMA_TABLE, .fields = program_fields};

/*| @type Mount [target-files/target-basics]
 *| A volume, bind mount, tmpfs or text file of a node that runs in an image.
 *|
 *| Each path that the image declares with `VOLUME` becomes a volume, unless you mount something else at that path. A
 *| volume named `data` is stored in `volumes/data` under `node.folder`. An unnamed volume is named after its mount
 *| point, so `/var/db` is stored in `volumes/+var+db`.
 *|
 *| An image's entry point often creates a database without syncing it, so the first power loss could destroy the
 *| database. To prevent this, harrow syncs the disk just before the workload starts, on every node that has a volume
 *| or another mount. As a result, harrow cannot find a missing `fsync` in your initialization code.
 *|
 *| Files that a node writes outside its mounts and `node.folder` go to its writable layer. Disk faults cannot reach
 *| them, so harrow warns if the node seems to keep its data there. These files are discarded when the node is
 *| replaced, or when `operator.upgrade { to = "image=new.tar" }` changes its image. Volumes survive an upgrade.
 *|
 *| Bind mounts never change your files. If a bind mount is writable, the node gets its own copy of the files, which
 *| is limited to 1 GiB. The copy omits `.git`, stored runs and harrow's cache. If a node mounts `./app` writable and
 *| also mounts `./app/conf`, both mounts use the same copy, so a change through one is visible through the other.
 *| Bind mounts, text files, `from` and `groups` do not work with `--hosts`.
 *| @option type "volume"|"bind"|"tmpfs"|"text" = required -- the type of the mount
 *| @option target string = required -- the absolute path at which the node sees it
 *| @option source string -- for a bind mount, a file or directory, relative to the target file. For a volume, an
 *|   optional name. In a pod, a tmpfs can have a name, too: its containers then share it until the pod is deleted or
 *|   loses power
 *| @option read_only boolean = false -- prevents the node from writing to it
 *| @option from string -- for a named volume: a one-shot service in `after`. The volume begins as a copy of that
 *|   service's volume with the same name
 *| @option content string -- for the type `"text"`: the content of a read-only file
 *| @option mode integer = 0644 in octal -- the permissions of that file
 *| @option ephemeral boolean = false -- for a volume of [a pod](kubernetes.md#pods): it is lost when the pod is
 *|   deleted, like an `emptyDir`
 *| @option subpath string -- for a volume or a named tmpfs of a pod: the file or directory in it that is mounted. A
 *|   missing directory is created */
static const char *const mount_types[] = {
    [MOUNT_VOLUME] = "volume", [MOUNT_BIND] = "bind", [MOUNT_TMPFS] = "tmpfs", [MOUNT_TEXT] = "text", nullptr};
static const struct schema_field mount_fields[] = {
    {"type", SCHEMA_CHOICE, SCHEMA_AT(struct container_mount, type), .choices = mount_types, .required = true},
    {"source", SCHEMA_STRING, SCHEMA_AT(struct container_mount, source)},
    {"target", SCHEMA_STRING, SCHEMA_AT(struct container_mount, target), .required = true},
    {"read_only", SCHEMA_BOOLEAN, SCHEMA_AT(struct container_mount, read_only)},
    {"from", SCHEMA_STRING, SCHEMA_AT(struct container_mount, from)},
    {"content", SCHEMA_STRING, SCHEMA_AT(struct container_mount, content)},
    {"mode", SCHEMA_INTEGER, SCHEMA_AT(struct container_mount, mode), .low = 0400, .high = 0777},
    {"ephemeral", SCHEMA_BOOLEAN, SCHEMA_AT(struct container_mount, ephemeral)},
    {"subpath", SCHEMA_STRING, SCHEMA_AT(struct container_mount, subpath)},
    {},
};
static const struct schema_field mount_item = {.type = SCHEMA_TABLE, .fields = mount_fields};

/*| @type PodContainer
 *| An init container or a sidecar of [a pod](kubernetes.md#pods).
 *| @alias InitContainer
 *| @option name string = required -- its name in messages
 *| @option image string = required -- its image, named like that of a service
 *| @option argv Words -- the program and its arguments
 *| @option args Words = the image's Cmd -- the arguments of the image's entry point, instead of `argv`
 *| @option env Texts -- additional environment variables
 *| @option user string|integer = the image's User, or root -- `USER` or `USER:GROUP`
 *| @option groups Words -- supplementary groups
 *| @option directory string = the image's WorkingDir -- the working directory
 *| @option stop_signal string|integer = the image's StopSignal, or SIGTERM -- the signal that stops it
 *| @option stdin_open boolean = false -- makes standard input an empty pipe that stays open
 *| @option mounts Mount[] -- its own mounts. The containers of a pod share the volumes that have the same name */
static const struct schema_field container_fields[] = {
    {"name", SCHEMA_STRING, SCHEMA_AT(struct result, name), .required = true},
    {"image", SCHEMA_STRING, SCHEMA_AT(struct result, image), .required = true},
    {"argv", SCHEMA_LIST, ARGV},
    {"args", SCHEMA_LIST, ARGS},
    {"env", SCHEMA_MAP, ITEMS(env), .item = &text_item},
    {"user", SCHEMA_TEXT, SCHEMA_AT(struct result, user)},
    {"groups", SCHEMA_LIST, SCHEMA_ITEMS(struct result, groups), .item = &word_item},
    {"directory", SCHEMA_STRING, SCHEMA_AT(struct result, directory)},
    {"stop_signal", SCHEMA_TEXT, SCHEMA_AT(struct result, stop_signal)},
    {"stdin_open", SCHEMA_BOOLEAN, SCHEMA_AT(struct result, stdin_open)},
    {"mounts", SCHEMA_LIST, ITEMS(mounts), .item = &mount_item, .high = CONTAINER_MOUNTS_MAX},
    {},
};
static const struct schema_field container_item = {.type = SCHEMA_TABLE, .fields = container_fields};

/*| @type ContainerOptions
 *| How a node's program runs. Only `args` and `mounts` need an image.
 *|
 *| To run a different program than the image's entry point, set `command` in a service, or return `argv` from
 *| `node`. To replace the image's `User`, give [`user`](target-file.md#starting-a-node).
 *|
 *| In an image, the node does not inherit your environment. It gets `HOME` and `HOSTNAME` from harrow, then the
 *| image's variables, and then your `env`. If a variable is set twice, the later value wins.
 *|
 *| Besides the image's files and its mounts, the node sees its data directory (`node.folder`) and the directories for
 *| its assertions. It can read, but not change, a directory of test commands that its service names, and the directory
 *| of a target file in Lua (`cluster.here`). It sees no other file of this machine, even if its command names one.
 *| `/dev` has only the usual devices of a container, such as `null` and `urandom`. harrow provides `/etc/hosts`,
 *| `/etc/hostname` and `/etc/resolv.conf`.
 *|
 *| The commands of `prepare` and `restore` run in the image, with the user and volumes that the image itself
 *| declares. Client programs see this machine's files.
 *| @option args Words = the image's Cmd -- the arguments of the image's entry point
 *| @option directory string -- the working directory. By default, an entry point runs in the image's `WorkingDir`, and
 *|   any other command in `node.folder`. A relative path starts at `WorkingDir`, or at `node.folder` without an image
 *| @option stop_signal string|integer = the image's StopSignal, or SIGTERM -- the signal with which `process.terminate`
 *|   and the `operator` functions stop the node
 *| @option stdin_open boolean = false -- makes standard input an empty pipe that stays open, instead of `/dev/null`
 *| @option groups Words -- supplementary groups, as names or numbers, besides those that the image gives the user
 *| @option mounts Mount[] -- up to 1,000 [volumes and mounts](applications.md#volumes-and-mounts)
 *| @type NodeCommand
 *| How to start a node: the result of `node` or `restore`.
 *| @option argv Words -- the program and its arguments. In an image, it replaces the entry point and its arguments
 *| @option env Texts -- additional environment variables
 *| @option files Texts -- the contents of files to create, by their paths in `node.folder`. Existing files are not
 *|   overwritten, so a node's own changes survive a restart
 *| @option programs NodeProgram[] -- up to 8 [programs](target-file.md#several-programs), instead of `argv` and `env`
 *| @option user string|integer = the image's User, or root -- `USER` or `USER:GROUP`, each a name or a number
 *| @option init PodContainer[] -- the init containers of a pod that must complete, in their order
 *| @option sidecars PodContainer[] -- the further containers of a pod, in the order of `pod.sidecars`
 *| @options ContainerOptions */
static const struct schema_field node_fields[] = {
    {"argv", SCHEMA_LIST, ARGV},
    {"args", SCHEMA_LIST, ARGS},
    {"env", SCHEMA_MAP, ITEMS(env), .item = &text_item},
    {"files", SCHEMA_MAP, ITEMS(files), .item = &text_item},
    {"programs", SCHEMA_LIST, ITEMS(programs), .item = &program_item, .low = 1, .high = THIRD_PARTY_PROGRAMS_MAX},
    {"init", SCHEMA_LIST, ITEMS(init), .item = &container_item},
    {"sidecars", SCHEMA_LIST, ITEMS(sidecars), .item = &container_item},
    {"directory", SCHEMA_STRING, SCHEMA_AT(struct result, directory)},
    {"user", SCHEMA_TEXT, SCHEMA_AT(struct result, user)},
    {"stop_signal", SCHEMA_TEXT, SCHEMA_AT(struct result, stop_signal)},
    {"stdin_open", SCHEMA_BOOLEAN, SCHEMA_AT(struct result, stdin_open)},
    {"groups", SCHEMA_LIST, SCHEMA_ITEMS(struct result, groups), .item = &word_item},
    {"mounts", SCHEMA_LIST, ITEMS(mounts), .item = &mount_item, .high = CONTAINER_MOUNTS_MAX},
    {},
};

/*| @type PrepareCommand [target-files/target-steps]
 *| A command that initializes a node's disk.
 *| @option [integer] string|number -- the program and its arguments
 *| @option stdin string -- its standard input */
static const struct schema_field step_fields[] = {
    {"stdin", SCHEMA_TEXT, SCHEMA_AT(struct third_party_step, input)},
    {},
};
static const struct schema_field step_item = {.type = SCHEMA_LIST,
                                              SCHEMA_ITEMS(struct third_party_step, argv),
                                              .item = &word_item,
                                              .low = 1,
                                              .high = INFINITY,
                                              .fields = step_fields};

/*| @type Preparation
 *| How to initialize a node's disk: the result of `prepare`.
 *| @option copy integer -- the number of an earlier node whose prepared directory is copied first. Use it for a
 *|   standby, which cannot fetch its data because no node runs yet
 *| @option files Texts -- the contents of files to create next, by their paths
 *| @option commands PrepareCommand[] -- commands to run last, such as `{ "sqlite3", "db", stdin = "..." }`. Each must
 *|   succeed within 10 minutes
 *| @option env Texts -- additional environment variables for the commands */
static const struct schema_field prepare_fields[] = {
    {"commands", SCHEMA_LIST, ITEMS(commands), .item = &step_item},
    {"files", SCHEMA_MAP, ITEMS(files), .item = &text_item},
    {"env", SCHEMA_MAP, ITEMS(env), .item = &text_item},
    {"copy", SCHEMA_ANY}, /* see read_copy */
    {},
};

/* Calls the function, and returns a reader of its result that allocates in `memory`. */
static struct schema_reader call_for_node(lua_State *L, const char *function, uint32_t node, struct arena *memory) {
    state_set_here(L, node);
    state_call(L, function, node, 1);
    struct schema_reader r = result_reader(L, function);
    r.memory = memory;
    return r;
}

void *join_variables(const struct schema_reader *r, const struct third_party_text *variables, size_t count) {
    char **env = arena_alloc(r->memory, (count + 1) * sizeof *env);
    int top = lua_gettop(r->L);
    for (size_t i = 0; i < count; i++, lua_settop(r->L, top)) {
        const char *name = variables[i].name;
        if (!*name || strchr(name, '='))
            r->report(r, "env", "env: the name of a variable cannot be empty or contain '='", true);
        const char *text = lua_pushfstring(r->L, "%s=%s", name, (const char *)variables[i].text.data);
        env[i] = arena_copy(r->memory, text, strlen(text) + 1);
    }
    env[count] = nullptr;
    return env;
}

/* The name of a file is a relative or absolute path inside the node's folder. Makes all of them relative. */
static void make_paths_relative(const struct schema_reader *r, const struct result *result, uint32_t node) {
    const char *folder = state_of(r->L)->cluster->nodes[node].folder;
    size_t size = strlen(folder);
    for (size_t i = 0; i < result->files_count; i++) {
        struct third_party_text *f = &result->files[i];
        if (strncmp(f->name, folder, size) == 0 && f->name[size] == '/') f->name += size + 1;
        if (*f->name == '/' || !*f->name || strstr(f->name, ".."))
            schema_fail(r, "files", "files: '%s' is not below the node's directory %s", f->name, folder);
    }
}

/* Writes and syncs the whole file, or removes it. The file is written only once, so it must survive a power loss. */
static int write_durable(const char *path, struct bytes text) {
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    if (fd < 0) return -1;
    size_t done = 0;
    for (ssize_t count; done < text.size && (count = write(fd, text.data + done, text.size - done)) > 0;)
        done += (size_t)count;
    bool written = done == text.size && fsync(fd) == 0;
    int error = errno;
    close(fd);
    if (written) return 0;
    unlink(path);
    errno = error;
    return -1;
}

static void write_missing_files(const struct schema_reader *r, const struct result *result, uint32_t node) {
    const struct third_party_node *n = &state_of(r->L)->cluster->nodes[node];
    char path[1024];
    make_paths_relative(r, result, node);
    for (size_t i = 0; i < result->files_count; i++) {
        const struct third_party_text *f = &result->files[i];
        if (snprintf(path, sizeof path, "%s/%s", *n->disk ? n->disk : n->folder, f->name) >= (int)sizeof path)
            schema_fail(r, "files", "files: a path is too long");
        if (access(path, F_OK) != 0 && (folder_make_parents(path) || write_durable(path, f->text)))
            schema_fail(r, "files", "files: %s: %s", path, strerror(errno));
    }
}

static size_t count_words(const char *const *words) {
    size_t count = 0;
    while (words[count]) count++;
    return count;
}

/* As in a container, `args` follow the image's entry point, in place of the image's own. */
static void take_entry_point(const struct schema_reader *r, const struct result *from,
                             const struct container_image *image, struct third_party_command *out) {
    const char *const *args = from->args ? (const char *const *)from->args : image->command;
    size_t first = count_words(image->entrypoint), rest = count_words(args) + 1;
    out->argv = memcpy(arena_alloc(r->memory, (first + rest) * sizeof *args), image->entrypoint, first * sizeof *args);
    memcpy(out->argv + first, args, rest * sizeof *args);
    if (!*out->argv) schema_fail(r, nullptr, "the image has no entry point or command, so argv must name a program");
    out->directory = image->directory;
}

static void take_program(const struct schema_reader *r, const struct result *from, struct third_party_command *out) {
    const struct container_image *image = out->image;
    if (image && from->argv && from->args) schema_fail(r, "args", "give either argv, or args for the entry point");
    out->argv = from->argv;
    if (image && !from->argv) take_entry_point(r, from, image, out);
    if (!out->argv) schema_fail(r, nullptr, "argv must be a list of the program and its arguments");
    out->name = from->name;
    out->has_ready = from->has_ready;
    out->has_own_command = from->argv;
    out->env = join_variables(r, from->env, from->env_count);
    qsort(out->env, from->env_count, sizeof *out->env, order_strings);
}

static void take_programs(const struct schema_reader *r, const struct result *from, struct third_party_command *out) {
    if (from->argv || from->env) schema_fail(r, nullptr, "with programs, write argv and env into each program");
    out->programs = arena_alloc(r->memory, from->programs_count * sizeof *out->programs);
    for (size_t i = 0; i < from->programs_count; i++) {
        const char *name = from->programs[i].name;
        if (!is_short_name(name)) schema_fail(r, nullptr, "each program needs a name of " SHORT_NAME_RULE);
        for (size_t other = 0; other < i; other++)
            if (strcmp(from->programs[other].name, name) == 0)
                schema_fail(r, nullptr, "two programs have the name '%s'", name);
        out->programs[i] = (struct third_party_command){.image = out->image};
        take_program(r, &from->programs[i], &out->programs[i]);
    }
    out->programs_count = from->programs_count;
}

/* Moves a text into the reader's memory, so that an error does not leak it. */
static const char *keep_text(const struct schema_reader *r, char *text) {
    const char *kept = arena_copy(r->memory, text, strlen(text) + 1);
    free(text);
    return kept;
}

static void check_volume_origin(const struct schema_reader *r, const struct container_mount *m) {
    const struct service *job = service_named(&state_of(r->L)->target->services, m->from);
    if (m->type != MOUNT_VOLUME || !m->source || !job || !job->once)
        schema_fail(r, "mounts", "mounts: `from` at %s needs a named volume, and a service with once = true",
                    m->target);
}

static void check_pod_volume(const struct schema_reader *r, const struct container_mount *m, bool is_pod) {
    if (!is_pod || m->from || !(m->type == MOUNT_VOLUME || (m->type == MOUNT_TMPFS && m->source)))
        schema_fail(r, "mounts", "mounts: at %s, ephemeral and subpath need a volume of a pod, without `from`",
                    m->target);
    if (m->subpath && fnmatch("@(/*|?(*/)..?(/*))", m->subpath, FNM_EXTMATCH) == 0)
        schema_fail(r, "mounts", "mounts: the subpath '%s' must be a relative path without '..'", m->subpath);
}

static void check_mount(const struct schema_reader *r, struct container_mount *m, bool is_pod) {
    const char *given = m->target;
    m->target = keep_text(r, path_normalize(given));
    if (*given != '/' || fnmatch("/@(|dev|proc|proc/*|run/harrow|run/harrow/*)", m->target, FNM_EXTMATCH) == 0)
        schema_fail(r, "mounts",
                    "mounts: the target '%s' must be an absolute path other than /, /dev, /proc and /run/harrow",
                    given);
    if (m->type == MOUNT_BIND && !m->source)
        schema_fail(r, "mounts", "mounts: the bind mount at %s needs a source", given);
    if (m->type == MOUNT_TMPFS && m->source && !is_pod)
        schema_fail(r, "mounts", "mounts: the tmpfs at %s cannot have a source", given);
    if ((m->type == MOUNT_VOLUME || m->type == MOUNT_TMPFS) && m->source &&
        fnmatch("[[:alnum:]_]*([[:alnum:]_.-])", m->source, FNM_EXTMATCH) != 0)
        schema_fail(r, "mounts", "mounts: '%s' is not the name of a volume; for a path, write type = \"bind\"",
                    m->source);
    if ((m->type == MOUNT_TEXT) != (m->content.data != nullptr))
        schema_fail(r, "mounts", "mounts: at %s, give both type = \"text\" and `content`, or neither", given);
    if (m->mode && !m->content.data) schema_fail(r, "mounts", "mounts: at %s, `mode` needs type = \"text\"", given);
    if (m->from) check_volume_origin(r, m);
    if (m->type == MOUNT_BIND && *m->source != '/')
        m->source = keep_text(r, xformat("%s/%s", state_of(r->L)->target->folder, m->source));
}

static void check_mounts(const struct schema_reader *r, const struct result *from, bool is_pod) {
    if (from->mounts_count && !state_of(r->L)->cluster->image)
        schema_fail(r, "mounts", "mounts need an image; without one, keep the data in node.folder");
    for (size_t i = 0; i < from->mounts_count; i++) {
        check_mount(r, &from->mounts[i], is_pod);
        if (from->mounts[i].ephemeral || from->mounts[i].subpath) check_pod_volume(r, &from->mounts[i], is_pod);
        for (size_t other = 0; other < i; other++)
            if (strcmp(from->mounts[other].target, from->mounts[i].target) == 0)
                schema_fail(r, "mounts", "mounts: two have the target %s", from->mounts[i].target);
    }
}

/* Accepts what Docker does: SIGINT, INT, 2 or SIGRTMIN+3. */
static int parse_signal(const struct schema_reader *r, const char *text) {
    const char *name = strncasecmp(text, "SIG", 3) == 0 ? text + 3 : text;
    for (int signal = 1; signal <= SIGRTMAX; signal++) {
        char number[16], real_time[24];
        snprintf(number, sizeof number, "%d", signal);
        snprintf(real_time, sizeof real_time, "RTMIN+%d", signal - SIGRTMIN);
        const char *own = sigabbrev_np(signal);
        if (strcmp(text, number) == 0 || strcasecmp(name, own ? own : real_time) == 0) return signal;
    }
    schema_fail(r, "stop_signal", "stop_signal must name a signal, such as \"SIGINT\", not \"%s\"", text);
}

/* Gives one of the node's programs the fields that hold for all of them. */
static void take_surroundings(const struct schema_reader *r, const struct result *from, uint32_t node,
                              struct third_party_command *out) {
    const struct third_party_cluster *c = state_of(r->L)->cluster;
    const char *signal = from->stop_signal ? from->stop_signal
                         : out->image      ? json_text_at(out->image->config, "StopSignal")
                                           : "";
    out->stop_signal = *signal ? parse_signal(r, signal) : SIGTERM;
    out->container =
        (struct container_options){from->user, from->mounts, from->mounts_count, from->stdin_open, from->groups};
    if (out->image && third_party_pod(state_of(r->L)->target, node)) out->directory = out->image->directory;
    if (!from->directory) return;
    const char *base = out->image ? out->image->directory : c->nodes[node].folder;
    out->directory = *from->directory == '/' ? from->directory : keep_text(r, xformat("%s/%s", base, from->directory));
}

static const struct container_image *load_image(const struct third_party_target *t, const char *name, struct error *e) {
    char *path = *name != '/' && image_is_path(t->folder, name) ? xformat("%s/%s", t->folder, name) : xstrdup(name);
    const struct container_image *image = image_get(path, e);
    free(path);
    return image;
}

static struct third_party_command *take_containers(const struct schema_reader *r, const char *field,
                                                   const struct result *given, size_t count, uint32_t node) {
    struct third_party_command *all = arena_alloc(r->memory, count * sizeof *all);
    for (size_t i = 0; i < count; i++) {
        struct error why;
        struct schema_reader own = *r;
        own.what = keep_text(r, xformat("%s: the container %s", r->what, given[i].name));
        all[i] = (struct third_party_command){.image = load_image(state_of(r->L)->target, given[i].image, &why)};
        if (!*given[i].name) schema_fail(r, field, "%s: the name of a container cannot be empty", field);
        if (!all[i].image) schema_fail(&own, field, "%s", why.text);
        take_program(&own, &given[i], &all[i]);
        check_mounts(&own, &given[i], true);
        take_surroundings(&own, &given[i], node, &all[i]);
    }
    return all;
}

static void take_pod(const struct schema_reader *r, const struct result *from, uint32_t node,
                     struct third_party_command *out) {
    const struct pod_options *pod = third_party_pod(state_of(r->L)->target, node);
    bool matches = from->sidecars_count == pod->sidecars_count;
    for (size_t i = 0; matches && i < pod->sidecars_count; i++) {
        matches = strcmp(from->sidecars[i].name, pod->sidecars[i].name) == 0;
        if (pod->sidecars[i].after_init > from->init_count)
            schema_fail(r, "init", "the after_init of %s exceeds the number of init containers", pod->sidecars[i].name);
    }
    if (!matches) schema_fail(r, "sidecars", "sidecars must have the names of `pod.sidecars`, in the same order");

    out->init = take_containers(r, "init", from->init, from->init_count, node);
    out->init_count = from->init_count;
    out->programs = take_containers(r, "sidecars", from->sidecars, from->sidecars_count, node);
    out->programs_count = from->sidecars_count;
}

struct command_query {
    const char *function;
    uint32_t node;
    struct third_party_command *out;
    bool writes_files;
};

static int read_command(lua_State *L) {
    const struct command_query *q = lua_touserdata(L, 1);
    struct schema_reader r = call_for_node(L, q->function, q->node, &q->out->memory);
    struct result result = {};
    schema_read(&r, node_fields, &result);
    bool is_pod = third_party_pod(state_of(L)->target, q->node);
    if (result.init_count && !is_pod) schema_fail(&r, "init", "init containers need a service with the field `pod`");
    if (result.sidecars_count && !is_pod) schema_fail(&r, "sidecars", "sidecars need a service with the field `pod`");
    if (result.programs && is_pod) schema_fail(&r, "programs", "in a pod, write `sidecars` instead of `programs`");
    q->out->image = state_of(L)->cluster->image;
    if (result.programs)
        take_programs(&r, &result, q->out);
    else
        take_program(&r, &result, q->out);
    check_mounts(&r, &result, is_pod);
    if (is_pod && q->out->image) take_pod(&r, &result, q->node, q->out);
    take_surroundings(&r, &result, q->node, q->out);
    for (size_t i = 0; i < result.programs_count; i++) take_surroundings(&r, &result, q->node, &q->out->programs[i]);
    if (q->writes_files) write_missing_files(&r, &result, q->node);
    return 0;
}

static int get_command(struct third_party_target *t, const struct third_party_cluster *c, const char *function,
                       uint32_t node, struct third_party_command *out, struct error *e) {
    assert(node < c->size && node < MEMBERS_MAX);
    *out = (struct third_party_command){};
    if (state_run(t, c, nullptr, read_command, &(struct command_query){function, node, out, true}, e) == 0) return 0;
    third_party_command_free(out);
    return -1;
}

int third_party_command(struct third_party_target *t, const struct third_party_cluster *c, uint32_t node,
                        struct third_party_command *out, struct error *e) {
    return get_command(t, c, "node", node, out, e);
}

int third_party_restore_command(struct third_party_target *t, const struct third_party_cluster *c, uint32_t node,
                                struct third_party_command *out, struct error *e) {
    return get_command(t, c, "restore", node, out, e);
}

void third_party_command_free(struct third_party_command *c) {
    arena_free(&c->memory);
    *c = (struct third_party_command){};
}

/* Makes up a cluster, and gets the commands of its nodes with `read`. Errors are left to the runs. Returns the settings
 * of `c`. */
static char **imagine_cluster(const struct third_party_target *t, const char *spec, uint32_t size, lua_CFunction read,
                              struct third_party_cluster *c, struct third_party_command nodes[NODES_MAX]) {
    struct error ignored;
    struct state s = {};
    char **settings = third_party_settings(t, spec, &ignored);
    *c = (struct third_party_cluster){.size = size, .settings = (const char *const *)settings};
    for (uint32_t i = 0; i < size; i++) {
        snprintf(c->nodes[i].address, sizeof c->nodes[i].address, "127.0.0.%u", i + 1);
        snprintf(c->nodes[i].folder, sizeof c->nodes[i].folder, "/n%u", i + 1);
    }
    if (!settings || state_open(&s, t, c, -1, &ignored)) return settings;
    s.io_refusal = NO_IO_WHILE_PREPARING;
    for (uint32_t i = 0; i < size; i++) {
        state_begin(&s, state_now(&s) + THIRD_PARTY_LOAD_NS);
        (void)state_protect(&s, read, &(struct command_query){"node", i, &nodes[i]}, nullptr);
    }
    state_close(&s);
    return settings;
}

/* Gives each init container and sidecar only the name of its image, as its `name`, and lists all in `init`. */
static int read_pod_images(lua_State *L) {
    const struct command_query *q = lua_touserdata(L, 1);
    if (!third_party_pod(state_of(L)->target, q->node)) return 0;
    struct schema_reader r = call_for_node(L, q->function, q->node, &q->out->memory);
    struct result result = {};
    schema_read(&r, node_fields, &result);
    q->out->init = arena_alloc(r.memory, (result.init_count + result.sidecars_count) * sizeof *q->out->init);
    for (size_t i = 0; i < result.init_count; i++)
        q->out->init[q->out->init_count++] = (struct third_party_command){.name = result.init[i].image};
    for (size_t i = 0; i < result.sidecars_count; i++)
        q->out->init[q->out->init_count++] = (struct third_party_command){.name = result.sidecars[i].image};
    return 0;
}

int third_party_load_pod_images(const struct third_party_target *t, const char *spec, struct error *e) {
    struct third_party_cluster c;
    struct third_party_command nodes[NODES_MAX] = {};
    uint32_t size = services_size(&t->services);
    bool failed = false;
    third_party_settings_free(imagine_cluster(t, spec, size, read_pod_images, &c, nodes));
    for (uint32_t i = 0; i < size; third_party_command_free(&nodes[i++]))
        for (size_t n = 0; n < nodes[i].init_count && !failed; n++) failed = !load_image(t, nodes[i].init[n].name, e);
    return failed ? -1 : 0;
}

bool third_party_outline(const struct third_party_target *t, const char *spec, uint32_t size,
                         struct third_party_outline out[NODES_MAX]) {
    struct services parts;
    struct third_party_cluster c;
    struct third_party_command nodes[NODES_MAX] = {};
    struct error unused;
    if (third_party_check_size(t, size, &unused) || third_party_divide(t, size, &parts, &unused)) return false;
    third_party_settings_free(imagine_cluster(t, spec, size, read_command, &c, nodes));
    for (uint32_t i = 0; i < size; third_party_command_free(&nodes[i++])) {
        out[i] = (struct third_party_outline){.programs_count = nodes[i].programs_count};
        snprintf(out[i].kind, sizeof out[i].kind, "%s", parts.count ? service_of_node(&parts, i)->name : "");
        for (size_t n = 0; n < out[i].programs_count; n++)
            snprintf(out[i].programs[n], sizeof out[i].programs[n], "%s", nodes[i].programs[n].name);
    }
    return true;
}

void third_party_each_command(const struct third_party_target *t, const char *spec, uint32_t size,
                              third_party_command_visitor *visit, void *ctx) {
    struct third_party_cluster c;
    struct third_party_command nodes[NODES_MAX] = {};
    struct third_party_preparation prepared[NODES_MAX] = {};
    char **settings = imagine_cluster(t, spec, size, read_command, &c, nodes);
    if (third_party_has(t, TARGET_PREPARE))
        (void)third_party_preparations(t, &c, first_nodes(size), prepared, &(struct error){""});
    for (uint32_t i = 0; i < size; i++) {
        for (size_t n = 0; n <= nodes[i].programs_count; n++) {
            const struct third_party_command *one = n ? &nodes[i].programs[n - 1] : &nodes[i];
            visit(ctx, (const char *const *)one->argv, (const char *const *)one->env);
        }
        for (size_t n = 0; n < prepared[i].commands_count; n++)
            visit(ctx, prepared[i].commands[n].argv, prepared[i].env);
        third_party_command_free(&nodes[i]);
        arena_free(&prepared[i].memory);
    }
    third_party_settings_free(settings);
}

static uint64_t hash_text(uint64_t hash, struct bytes text) {
    return hash_bytes(text, hash_mix(hash, text.size));
}

static uint64_t hash_texts(uint64_t hash, const struct third_party_text *texts, size_t count) {
    hash = hash_mix(hash, count);
    for (size_t i = 0; i < count; i++)
        hash = hash_bytes(texts[i].text, hash_bytes(bytes_str(texts[i].name), hash_mix(hash, texts[i].text.size)));
    return hash;
}

static uint64_t hash_preparation(const struct result *result) {
    uint64_t hash = 0;
    for (size_t i = 0; i < result->commands_count; i++) {
        const struct third_party_step *step = &result->commands[i];
        size_t count = count_words(step->argv);
        hash = hash_mix(hash, count);
        for (size_t word = 0; word < count; word++) hash = hash_text(hash, bytes_str(step->argv[word]));
        if (step->input.data) hash = hash_text(hash, step->input);
    }
    return hash_texts(hash_texts(hash, result->env, result->env_count), result->files, result->files_count);
}

struct prepare_query {
    struct third_party_preparation *all;
    uint32_t node, end;
};

static uint8_t read_copy(const struct schema_reader *r, const struct prepare_query *q) {
    if (lua_getfield(r->L, -1, "copy") == LUA_TNIL) return NODE_NONE;
    lua_Integer number = lua_tointeger(r->L, -1);
    if (state_of(r->L)->target->roster.incarnations[q->node])
        schema_fail(r, "copy", "a node that joins cannot use copy; return something else if node.joins");
    if (!(number >= 1 && number <= (lua_Integer)q->node && q->all[number - 1].given))
        schema_fail(r, "copy", "copy must be the number of an earlier node that is prepared");
    return (uint8_t)(number - 1);
}

static int read_preparations(lua_State *L) {
    for (struct prepare_query *q = lua_touserdata(L, 1); q->node < q->end; q->node++, lua_settop(L, 1)) {
        struct third_party_preparation *p = &q->all[q->node];
        struct schema_reader r = call_for_node(L, "prepare", q->node, &p->memory);
        struct result result = {};
        if (!lua_toboolean(L, -1)) continue;
        schema_read(&r, prepare_fields, &result);
        p->given = true;
        p->copy = read_copy(&r, q);
        p->hash = hash_preparation(&result);
        p->env = join_variables(&r, result.env, result.env_count);
        p->commands = result.commands;
        p->commands_count = result.commands_count;
        make_paths_relative(&r, &result, q->node);
        p->files = result.files;
        p->files_count = result.files_count;
    }
    return 0;
}

int third_party_preparations(const struct third_party_target *t, const struct third_party_cluster *c, uint32_t nodes,
                             struct third_party_preparation all[NODES_MAX], struct error *e) {
    struct prepare_query q = {all, (uint32_t)__builtin_ctz(nodes), 32 - (uint32_t)__builtin_clz(nodes)};
    return state_run(t, c, NO_IO_WHILE_PREPARING, read_preparations, &q, e);
}

int third_party_joining_preparation(const struct third_party_target *t, const struct third_party_cluster *c,
                                    uint32_t node, struct third_party_preparation *out, struct error *e) {
    struct third_party_preparation all[NODES_MAX] = {};
    int failed = third_party_preparations(t, c, 1u << node, all, e);
    *out = all[node];
    return failed;
}

int third_party_preparation_write(const struct third_party_preparation *p, const char *disk, struct error *e) {
    int failed = 0;
    for (size_t i = 0; i < p->files_count && !failed; i++) {
        char *path = xformat("%s/%s", disk, p->files[i].name);
        if (folder_make_parents(path) || file_write(path, p->files[i].text))
            failed = error_set(e, "cannot write %s: %s", path, strerror(errno));
        free(path);
    }
    return failed;
}
