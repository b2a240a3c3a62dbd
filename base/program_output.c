/* Runs a command for its output; see the header. */
#include "base/program_output.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/file.h"
#include "base/program.h"

#define PATIENCE_MS 10000              /* enough to start Java on a busy machine */
#define OUTPUT_BYTES_MAX (64 << 10)    /* enough for a list of several hundred libraries */
#define BETWEEN_WORDS " \t\r\n,=()\"$" /* Debian's ZooKeeper prints 3.8.0-${mvngit.commit.id} */

/* Starts the command in a process group of its own. Returns 0 or an errno value. */
static int start(const char *const *argv, int output, int errors, pid_t *pid) {
    char *path = program_find(argv[0]);
    if (!path) return ENOENT;
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
    posix_spawn_file_actions_adddup2(&files, errors, STDERR_FILENO);
    posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK);

    int error = posix_spawn(pid, path, &files, &attributes, (char *const *)(uintptr_t)argv, environ);
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&files);
    free(path);
    return error;
}

static off_t size_of(int fd) {
    return lseek(fd, 0, SEEK_CUR);
}

/* Returns whether the command succeeded. A wrapper may ignore its arguments and start a server, so the whole group is
 * killed in the end. The command is reaped only then, which keeps its id from being reused. */
static bool finish(pid_t pid, int output, int errors, size_t bytes_max) {
    siginfo_t ended = {};
    for (int waited_ms = 0; waited_ms < PATIENCE_MS; waited_ms++) {
        if (waitid(P_PID, (id_t)pid, &ended, WEXITED | WNOHANG | WNOWAIT) || ended.si_pid) break;
        if (size_of(output) + size_of(errors) > (off_t)bytes_max) break;
        poll(nullptr, 0, 1);
    }
    kill(-pid, SIGKILL);
    int status = -1;
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR) continue;
    return status == 0;
}

static char *read_and_close(int fd, size_t bytes_max, bool *succeeded) {
    char *text = xcalloc(bytes_max + 1, 1);
    if (fd < 0 || pread(fd, text, bytes_max, 0) < 0) *succeeded = false;
    if (fd >= 0) close(fd);
    return text;
}

bool program_streams(const char *const *argv, size_t bytes_max, char **output, char **errors) {
    pid_t pid = 0;
    int output_fd = memfd_create("output", MFD_CLOEXEC), errors_fd = memfd_create("errors", MFD_CLOEXEC);
    int error = output_fd < 0 || errors_fd < 0 ? EMFILE : start(argv, output_fd, errors_fd, &pid);
    bool succeeded = !error && finish(pid, output_fd, errors_fd, bytes_max);
    *output = read_and_close(output_fd, bytes_max, &succeeded);
    *errors = read_and_close(errors_fd, bytes_max, &succeeded);
    if (error) snprintf(*errors, bytes_max, "%s", strerror(error));
    return succeeded;
}

char *program_output(const char *const *argv, bool *succeeded) {
    char *output, *errors;
    *succeeded = program_streams(argv, OUTPUT_BYTES_MAX, &output, &errors);
    bool has_output = *output;
    free(has_output ? errors : output);
    return has_output ? output : errors;
}

/* Returns the first word that begins with a digit, or with "v" and a digit; or NULL. Changes the text. */
static const char *find_version(char *text) {
    for (char *word; (word = strsep(&text, BETWEEN_WORDS));) {
        word += *word == 'v';
        if (!isdigit((unsigned char)*word)) continue;
        for (char *last = word + strlen(word) - 1; ispunct((unsigned char)*last);) *last-- = 0;
        return word;
    }
    return nullptr;
}

json_t *program_describe(const char *name, const char *const *ask) {
    char *path = program_find_file(name);
    if (!path) return nullptr;
    bool answered = false;
    char *answer = ask && *ask ? program_output(ask, &answered) : nullptr;
    const char *version = answered ? find_version(answer) : nullptr;
    json_t *program = json_pack("{s:o, s:o}", "path", json_text(path), "version", json_text_or_null(version));
    uint64_t hash;
    if (!version && file_hash(path, &hash) == 0) json_object_set_new(program, "hash", json_sprintf("%016lx", hash));
    free(answer);
    free(path);
    return program;
}

struct error program_text(const json_t *program) {
    const char *version = json_string_at(program, "version"), *host = json_text_at(program, "host");
    struct error out;
    error_set(&out, "%s %s%s%s%s", json_text_at(program, "path"), version ? version : "of unknown version, with hash ",
              json_text_at(program, "hash"), *host ? " on " : "", host);
    return out;
}
