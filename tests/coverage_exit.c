/* Linked into the programs of `make coverage`. It decides when a process adds its counts to gcov's files. */
#include <stdlib.h>
#include <sys/stat.h>

void __gcov_dump(void);
_Noreturn void __real__exit(int status);

/* The runner sets GCOV_ERROR_FILE. A node or a probe has its own environment, and writes nothing: on the simulated
 * kernel, that would change its trace. */
void __wrap___gcov_exit(void) {
    if (!getenv("GCOV_ERROR_FILE")) return;
    umask(0); /* some tests run harrow as another user, who adds to the same files */
    __gcov_dump();
}

/* The workers of a hunt and other forked processes end with _exit, which runs no destructors. */
_Noreturn void __wrap__exit(int status) {
    __wrap___gcov_exit();
    __real__exit(status);
}
