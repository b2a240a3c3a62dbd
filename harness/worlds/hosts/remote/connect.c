/* Starts harrow on a host: has the launcher run a shell there, sends it start.sh, and then the program if the script
 * asks for it. */
#include "harness/worlds/hosts/remote/connect.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/embedded.h"
#include "base/thread.h"
#include "base/version.h"
#include "nemesis/process/process.h"

#define GRACE_MS 2000                 /* for the command to end by itself */
#define MAKE_SOCKET HOSTS_MAX         /* in place of a host */
#define PATIENCE_S 60                 /* for each step of the start, such as a login or the next part of the copy */
#define LOGIN_TEXT_BYTES (256u << 10) /* what login scripts may print */

/* Has the launcher run a host's command with these descriptors for its stream and its errors. The command is ended when
 * the other end of the stream is closed. Returns 0, or -1 with errno set. */
static int ask_launcher(const struct host_list *list, uint32_t host, int stream, int errors) {
    return descriptors_send(list->launcher, bytes_of(&host, sizeof host), (const int[]){stream, errors}, 2);
}

int launcher_socket(const struct host_list *list) {
    int reply[2], made;
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, reply)) return -1;
    ask_launcher(list, MAKE_SOCKET, reply[1], reply[1]);
    close(reply[1]);
    descriptors_receive(reply[0], &(char){}, 1, &made, 1);
    close(reply[0]);
    return made;
}

/* Holds the stream until the command has ended, so that its last words are in `errors` when the link closes. */
static _Noreturn void supervise(char *const *command, int stream, int errors) {
    signal(SIGCHLD, SIG_DFL);
    pid_t pid = fork();
    if (pid == 0) {
        setpgid(0, 0);
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (dup2(stream, 0) == 0 && dup2(stream, 1) == 1 && dup2(errors, 2) == 2) execvp(command[0], command);
    }
    if (pid <= 0) {
        dprintf(errors, "cannot run %s: %s\n", command[0], strerror(errno));
        _exit(0);
    }
    struct pollfd ends[] = {{(int)syscall(SYS_pidfd_open, pid, 0), POLLIN}, {stream, 0}};
    poll(ends, 2, -1);
    poll(ends, 1, GRACE_MS);
    kill(-pid, SIGKILL);
    int status = 0;
    waitpid(pid, &status, 0);
    if (WIFSIGNALED(status)) dprintf(errors, "\n%s was ended by signal %d\n", command[0], WTERMSIG(status));
    if (WIFEXITED(status) && WEXITSTATUS(status) && lseek(errors, 0, SEEK_END) == 0)
        dprintf(errors, "%s exited with status %d\n", command[0], WEXITSTATUS(status));
    shutdown(stream, SHUT_RDWR);
    _exit(0);
}

/* The launcher is a process that stays outside the namespaces of the run. For each request, it forks a supervisor,
 * which runs the host's command and makes sure that it ends with the connection. */
static _Noreturn void serve(const struct host_list *list, int requests) {
    setsid(); /* Ctrl-C is for the controller, which still needs its agents to end the run */
    signal(SIGCHLD, SIG_IGN);
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    for (int fd = 0; fd <= 2; fd++) dup2(null, fd);
    uint32_t host;
    for (int fds[2]; descriptors_receive(requests, &host, sizeof host, fds, 2) > 0 && fds[0] >= 0;
         close(fds[0]), close(fds[1])) {
        if (host == MAKE_SOCKET) {
            int made = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
            if (made < 0) continue;
            descriptors_send(fds[0], bytes_of("", 1), &made, 1);
            close(made);
            continue;
        }
        pid_t pid = fork();
        if (pid == 0) close(requests);
        if (pid == 0) supervise(list->host[host].command, fds[0], fds[1]);
        if (pid < 0) dprintf(fds[1], "fork: %s\n", strerror(errno));
    }
    _exit(0);
}

int launcher_start(struct host_list *list, struct error *e) {
    int pair[2];
    if (list->launcher >= 0) return 0;
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair))
        return error_set(e, "socketpair: %s", strerror(errno));
    pid_t pid = fork();
    if (pid == 0) close(pair[0]);
    if (pid == 0) serve(list, pair[1]);
    if (pid < 0) error_set(e, "fork: %s", strerror(errno));
    close(pair[1]);
    list->launcher = pair[0];
    return pid < 0 ? -1 : 0;
}

struct session {
    const struct host_list *list;
    uint32_t host;
    const volatile sig_atomic_t *interrupts;
    int stream, errors;
    struct link *link;
    struct error error;
};

/* Waits until the stream is ready. Returns why it gave up, or NULL. */
static const char *await(const struct session *s, short event) {
    for (int tenths = 0; tenths < 10 * PATIENCE_S; tenths++) {
        if (s->interrupts && *s->interrupts) return "was interrupted";
        if (poll(&(struct pollfd){s->stream, event}, 1, 100) > 0) return nullptr;
    }
    return "did not answer for 60 s";
}

/* Like await. A closed stream is left for the next read to find. */
static const char *send_all(const struct session *s, struct bytes b) {
    for (ssize_t done = 0; b.size && done >= 0;) {
        const char *why = await(s, POLLOUT);
        if (why) return why;
        done = send(s->stream, b.data, b.size, MSG_NOSIGNAL | MSG_DONTWAIT);
        if (done > 0) b = bytes_of(b.data + done, b.size - (size_t)done);
    }
    return nullptr;
}

static void set_variable(struct buffer *script, const char *name, const char *value) {
    buffer_printf(script, "%s='", name);
    for (; *value; value++) buffer_printf(script, *value == '\'' ? "'\\%c'" : "%c", *value);
    buffer_printf(script, "'\n");
}

static void send_script(const struct session *s, const char *arguments, size_t size) {
    const struct embedded_file *body = embedded_find("harness/worlds/hosts/remote/start.sh");
    const char *folder = s->list->host[s->host].folder;
    struct utsname system;
    uname(&system);
    struct buffer script = {};
    buffer_printf(&script, "{ set -- %s\nsize=%zu machine='Linux %s' copy=harrow-%016" PRIx64 "\n", arguments, size,
                  system.machine, hash_bytes(bytes_str(harrow_build), size));
    set_variable(&script, "folder", folder ? folder : "");
    set_variable(&script, "build", harrow_build);
    buffer_printf(&script, "%s", embedded_find("harness/worlds/hosts/remote/libraries.sh")->text);
    buffer_printf(&script, "%.*s}\n", (int)body->size, (const char *)body->text);
    send_all(s, bytes_of(script.data, script.size));
    buffer_free(&script);
}

/* Reads single bytes, because what follows the last line is for the link. Returns what went wrong, or NULL. */
static const char *follow_script(const struct session *s, struct bytes program) {
    char line[200];
    for (size_t total = 0, size = 0; total < LOGIN_TEXT_BYTES; total++) {
        const char *why = await(s, POLLIN);
        if (why || read(s->stream, &line[size], 1) != 1) return why ? why : "could not start harrow";
        if (line[size] != '\n' && ++size < sizeof line - 1) continue;
        line[size - (size && line[size - 1] == '\r')] = 0;
        if (strcmp(line, "harrow says terminal") == 0 && ftruncate(s->errors, 0) == 0) /* drops the script's echo */
            return "allocates a terminal, which garbles data; remove its option -t";
        if (strcmp(line, "harrow says start") == 0) return nullptr;
        if (strcmp(line, "harrow says copy") == 0)
            why = send_all(s, program);
        else if (size)
            dprintf(s->errors, "%s\n", line); /* from a login script; shown only if the start fails */
        if (why) return why;
        size = 0;
    }
    return "prints text without end";
}

static int fail(struct session *s, const char *what) {
    const struct host_entry *h = &s->list->host[s->host];
    error_set(&s->error, "host %s: %s %s", h->name, h->command[0], what);
    link_describe_errors(s->errors, &s->error);
    if (s->stream >= 0) close(s->stream);
    if (s->errors >= 0) close(s->errors);
    return -1;
}

/* Leaves `harrow ARGUMENTS` running at the other end of s->stream. */
static int start_harrow(struct session *s, const char *arguments) {
    int pair[2] = {-1, -1}, self = open("/proc/self/exe", O_RDONLY | O_CLOEXEC);
    struct stat st = {};
    void *program = fstat(self, &st) ? MAP_FAILED : mmap(nullptr, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, self, 0);
    const char *why = nullptr;
    s->errors = memfd_create("errors", MFD_CLOEXEC);
    if (program == MAP_FAILED || fcntl(s->errors, F_SETFL, O_APPEND) ||
        socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) ||
        ask_launcher(s->list, s->host, pair[1], s->errors)) {
        dprintf(s->errors, "%s", strerror(errno));
        why = "was not started";
    }
    if (self >= 0) close(self);
    if (pair[1] >= 0) close(pair[1]);
    s->stream = pair[0];
    if (!why) {
        send_script(s, arguments, (size_t)st.st_size);
        why = follow_script(s, bytes_of(program, (size_t)st.st_size));
    }
    if (program != MAP_FAILED) munmap(program, (size_t)st.st_size);
    return why ? fail(s, why) : 0;
}

static void *start_agent(void *session) {
    struct session *s = session;
    if (start_harrow(s, "agent")) return nullptr;
    const char *why = await(s, POLLIN);
    if (why || recv(s->stream, &(char){}, 1, MSG_PEEK) != 1) { /* its first ping */
        fail(s, why ? why : "started harrow, but the agent failed");
        return nullptr;
    }
    (void)!ftruncate(s->errors, 0); /* what the login printed explains no later loss */
    s->link = link_new(s->stream, s->stream, s->errors);
    while (!link_status(s->link).round_trip_ns && !link_lost(s->link)) poll(nullptr, 0, 1);
    if (link_lost(s->link)) error_set(&s->error, "host %s: %s", s->list->host[s->host].name, link_lost(s->link));
    return nullptr;
}

int agents_start(const struct host_list *list, uint32_t count, const volatile sig_atomic_t *interrupts,
                 struct link **links, struct error *e) {
    struct session *s = xcalloc(count, sizeof *s);
    pthread_t thread[HOSTS_MAX];
    bool started[HOSTS_MAX];
    int failed = 0;
    assert(count <= list->count);
    for (uint32_t i = 0; i < count; i++) {
        s[i] = (struct session){list, i, interrupts};
        if (!(started[i] = thread_start(&thread[i], start_agent, &s[i]) == 0)) start_agent(&s[i]);
    }
    for (uint32_t i = 0; i < count; i++) {
        if (started[i]) pthread_join(thread[i], nullptr);
        if (*s[i].error.text && !failed) failed = error_set(e, "%s", s[i].error.text);
    }
    for (uint32_t i = 0; i < count; i++) {
        if (failed) link_free(s[i].link);
        links[i] = failed ? nullptr : s[i].link;
    }
    free(s);
    return failed;
}

json_t *host_examine(const struct host_list *list, uint32_t host, struct error *e) {
    struct session s = {list, host};
    json_t *rows = nullptr;
    if (start_harrow(&s, "doctor --json --out .") == 0) {
        if (!await(&s, POLLIN)) rows = json_loadfd(s.stream, JSON_DISABLE_EOF_CHECK, nullptr);
        if (rows) {
            close(s.stream);
            close(s.errors);
        } else {
            fail(&s, "started harrow, but its doctor failed");
        }
    }
    if (!rows) error_set(e, "%s", s.error.text);
    return rows;
}
