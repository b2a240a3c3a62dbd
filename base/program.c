/* Finding programs by name; see the header. */
#include "base/program.h"

#include <elf.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/base.h"

static bool is_program(const char *path) {
    struct stat st;
    return stat(path, &st) == 0 && S_ISREG(st.st_mode) && access(path, X_OK) == 0;
}

char *program_find_in(const char *folders, const char *name) {
    while (*folders) {
        size_t length = strcspn(folders, ":");
        char *candidate = xformat("%.*s/%s", length ? (int)length : 1, length ? folders : ".", name);
        if (is_program(candidate)) return candidate;
        free(candidate);
        folders += length + (folders[length] == ':');
    }
    return nullptr;
}

const char *program_path(void) {
    const char *path = getenv("PATH");
    return path ? path : "/usr/local/bin:/usr/bin:/bin";
}

char *program_find(const char *name) {
    if (strchr(name, '/')) return is_program(name) ? xstrdup(name) : nullptr;
    char *found = program_find_in(program_path(), name);
    return found ? found : program_find_in(SBIN_FOLDERS, name);
}

char *program_find_file(const char *name) {
    struct stat st;
    bool is_file = *name == '/' && stat(name, &st) == 0 && S_ISREG(st.st_mode) && access(name, R_OK) == 0;
    return is_file ? xstrdup(name) : program_find(name);
}

const char *program_exec_failure(const char *path, int error) {
    FILE *in = error == ENOENT ? fopen(path, "re") : nullptr;
    if (!in) return strerror(error);
    char line[256];
    bool has_crlf = fgets(line, sizeof line, in) && strncmp(line, "#!", 2) == 0 && strchr(line, '\r');
    fclose(in);
    return has_crlf ? "its #! line ends with CRLF; save it with Unix line endings"
                    : "its interpreter or loader does not exist";
}

bool program_may_contain(const char *name, const char *text) {
    struct stat st;
    char *path = program_find(name);
    int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    free(path);
    if (fd < 0) return true;
    size_t size = fstat(fd, &st) == 0 ? (size_t)st.st_size : 0;
    void *file = size < SELFMAG ? MAP_FAILED : mmap(nullptr, size, PROT_READ, MAP_PRIVATE, fd, 0);
    close(fd);
    if (file == MAP_FAILED) return true;
    bool may = memcmp(file, ELFMAG, SELFMAG) != 0 || memmem(file, size, text, strlen(text));
    munmap(file, size);
    return may;
}

const char *const *environment_find(const char *const *env, const char *variable) {
    while (*env && strncmp(*env, variable, strcspn(variable, "=") + 1) != 0) env++;
    return env;
}
