/* Linked into the programs of `make coverage`, so that every process that exits writes its counts. */
#include <stdlib.h>
#include <sys/stat.h>

void __gcov_dump(void);
_Noreturn void __real__exit(int status);

/* Some tests run harrow as another user, who adds to the same files. Others run it where it cannot write at all, and
 * gcov's complaints would then change its output. */
__attribute__((destructor)) static void write_counts(void) {
    umask(0);
    setenv("GCOV_ERROR_FILE", "/dev/null", 1);
    __gcov_dump();
}

/* The workers of a hunt and other forked processes end with _exit, which runs no destructors. */
_Noreturn void __wrap__exit(int status) {
    write_counts();
    __real__exit(status);
}
