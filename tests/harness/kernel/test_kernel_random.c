/* Random numbers on the simulated kernel. */
/* Tier: check no-valgrind */
#include <dlfcn.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "tests/harness/kernel/probes.h"

static void random_numbers_come_from_the_seed(void) {
    uint64_t a = 0, b = 0;
    int file = open("/dev/urandom", O_RDONLY | O_CLOEXEC);
    if (getrandom(&a, sizeof a, 0) != sizeof a || read(file, &b, sizeof b) != sizeof b) return;
    close(file);
    printf("%016lx %016lx %d %p\n", a, b, getpid(), (void *)&a);
}

static uint8_t many[1 << 20];

static bool ends_with_random_bytes(void) {
    uint64_t last;
    memcpy(&last, many + sizeof many - sizeof last, sizeof last);
    memset(many, 0, sizeof many);
    return last;
}

static void the_random_devices_never_end_or_repeat(void) {
    static const char *const paths[] = {"/dev/urandom", "/dev/random", "/dev/urandom"};
    uint64_t first = 0, previous = 0;
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++, previous = first) {
        struct iovec buffers[] = {{&first, sizeof first}, {many, sizeof many}};
        struct stat st;
        int fd = open(paths[i], O_RDONLY | O_CLOEXEC);
        ssize_t size = fstat(fd, &st) ? -1 : readv(fd, buffers, 2);
        printf("%d %zd %d %d\n", S_ISCHR(st.st_mode), size, first != previous, ends_with_random_bytes());
        close(fd);
    }
    puts(outcome(read(open("/dev/urandom", O_WRONLY | O_CLOEXEC), &first, sizeof first)));
}

static void getrandom_fills_a_buffer_of_any_size(void) {
    char *pages = mmap(nullptr, 8192, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    mprotect(pages + 4096, 4096, PROT_NONE);
    ssize_t size = getrandom(many, sizeof many, 0);
    printf("%zd %d %zd\n", size, ends_with_random_bytes(), getrandom(many, 0, GRND_NONBLOCK));
    puts(outcome(syscall(SYS_getrandom, pages + 4096, 8, 0))); /* the vDSO's getrandom would crash */
    puts(outcome(getrandom(pages, 8, 64)));
}

static void sendfile_cannot_read_real_random_numbers(void) {
    puts(outcome(sendfile(STDOUT_FILENO, open("/dev/urandom", O_RDONLY | O_CLOEXEC), nullptr, 8)));
}

/* Calls the members of the class by their symbols, so that the tests need no C++ compiler. */
static void random_device_of_libstdcxx_comes_from_the_seed(void) {
    static uint64_t device[1024];
    void *library = dlopen("libstdc++.so.6", RTLD_NOW);
    void (*init)(void *device, const void *token);
    unsigned (*next)(void *device);
    const struct {
        const char *text;
        size_t size, unused[2];
    } token = {"default", 7};
    if (!library) return;
    *(void **)&init =
        dlsym(library, "_ZNSt13random_device7_M_initERKNSt7__cxx1112basic_stringIcSt11char_traitsIcESaIcEEE");
    *(void **)&next = dlsym(library, "_ZNSt13random_device9_M_getvalEv");
    init(device, &token);
    unsigned first = next(device), second = next(device);
    if (first != second) printf("%08x %08x\n", first, second);
}

static const struct probe probes[] = {
    PROBE(random_numbers_come_from_the_seed, nullptr, .depends_on_seed = true),
    PROBE(the_random_devices_never_end_or_repeat, "1 1048584 1 1\n1 1048584 1 1\n1 1048584 1 1\nEBADF\n"),
    PROBE(getrandom_fills_a_buffer_of_any_size, "1048576 1 0\nEFAULT\nEINVAL\n"),
    PROBE(sendfile_cannot_read_real_random_numbers, "EINVAL\n", .simulated_only = true),
    PROBE(random_device_of_libstdcxx_comes_from_the_seed, nullptr, .depends_on_seed = true),
};

PROBES_MAIN(probes)
