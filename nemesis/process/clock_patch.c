/*
 * Changes the clocks of a real process (see process.h). While a traced process is stopped at exec, we write a stub and
 * a parameter block into the unused end of its vDSO, whose pages are copy-on-write. The entry points of clock_gettime,
 * gettimeofday and time become jumps to the stub.
 *
 * Each process has its own copy of the block. Changing it takes two small writes to /proc/PID/mem: first the unused
 * slot of parameters, then the byte that selects it.
 */
#include "nemesis/process/internal.h"

#include <dlfcn.h>
#include <elf.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/auxv.h>
#include <unistd.h>

#include "base/clock.h"
#include "nemesis/process/clock_stub.h"

#define OFFSET_NS_MAX (INT64_C(1) << 62) /* adding this offset to a clock reading cannot overflow */

#if !defined(__x86_64__) && !defined(__aarch64__)
const struct clock_stub clock_stub = {};
#endif

static const clockid_t adjusted_clocks[ADJUSTED_CLOCKS] = {CLOCK_REALTIME, CLOCK_TAI, CLOCK_MONOTONIC,
                                                           CLOCK_MONOTONIC_RAW, CLOCK_BOOTTIME};
#define WALL_CLOCKS 2 /* the first two of these clocks are wall clocks; only they get the offset */

static bool write_all(int memory, uint64_t address, const void *data, size_t size) {
    return pwrite(memory, data, size, (off_t)address) == (ssize_t)size;
}

static const struct clock_block first_block = {
    .line_of = {0, 32, -1, -1, 48, 0, 32, 64, 0, 64, -1, 16, -1, -1, -1, -1}};

/* Linux maps the same vDSO into all 64-bit programs, so we take the layout from ours. */
static const Elf64_Ehdr *own_vdso(void) {
    return (const Elf64_Ehdr *)getauxval(AT_SYSINFO_EHDR);
}

/* The block ends with the vDSO's last page, and the stub precedes it. */
static uint64_t block_offset(void) {
    const Elf64_Ehdr *own = own_vdso();
    if (!own) return 0;

    uint64_t image_bytes = own->e_shoff + (uint64_t)own->e_shnum * own->e_shentsize, page_bytes = getauxval(AT_PAGESZ);
    return (image_bytes + page_bytes - 1) / page_bytes * page_bytes - sizeof(struct clock_block);
}

static bool is_own_vdso(int memory, uint64_t vdso) {
    Elf64_Ehdr header;
    return vdso && own_vdso() && pread(memory, &header, sizeof header, (off_t)vdso) == (ssize_t)sizeof header &&
           memcmp(&header, own_vdso(), sizeof header) == 0 && header.e_shnum > 0;
}

static bool redirect_entry(int memory, uint64_t vdso, uint64_t stub, const struct vdso_entry *entry) {
    void *image = dlopen("linux-vdso.so.1", RTLD_LAZY | RTLD_NOLOAD);
    const uint8_t *original = image ? dlsym(image, entry->name) : nullptr;
    if (image) dlclose(image);
    if (!original) return false;

    uint64_t from = vdso + (uint64_t)(original - (const uint8_t *)own_vdso());
    uint64_t to = stub + (uint64_t)(entry->replacement - clock_stub.code);
    uint8_t jump[JUMP_BYTES_MAX];
    return write_all(memory, from, jump, clock_stub.encode_jump(jump, original, (int32_t)(to - from)));
}

static bool write_stub(int memory, uint64_t vdso, const struct clock_slot *slot) {
    /* If the image nearly fills its last page, the stub covers section headers, which only debuggers read. */
    size_t stub_bytes = (size_t)(clock_stub.end - clock_stub.code);
    if (block_offset() < own_vdso()->e_shoff + stub_bytes) return false;

    uint64_t stub = vdso + block_offset() - stub_bytes;
    struct clock_block block = first_block;
    block.slots[0] = *slot;
    if (!write_all(memory, stub + stub_bytes, &block, sizeof block)) return false;
    if (!write_all(memory, stub, clock_stub.code, stub_bytes)) return false;

    for (const struct vdso_entry *entry = clock_stub.entries; entry->name; entry++)
        if (!redirect_entry(memory, vdso, stub, entry)) return false;
    return true;
}

int clock_patch(const struct process *p, pid_t pid, struct error *e) {
    if (!clock_stub.code) return error_set(e, "clock faults of real processes need x86-64 or arm64; remove them");

    int folder = open_process_folder(pid), memory = openat(folder, "mem", O_RDWR | O_CLOEXEC), failed = 0;
    if (memory < 0) failed = error_set(e, "cannot open /proc/%d/mem: %s", pid, strerror(errno));
    uint64_t vdso = read_auxv(folder, "auxv", AT_SYSINFO_EHDR);
    if (!failed && !(is_own_vdso(memory, vdso) && write_stub(memory, vdso, &p->slot)))
        failed = error_set(e, "it has executed a program without a suitable 64-bit vDSO; remove the clock faults");
    if (memory >= 0) close(memory);
    if (folder >= 0) close(folder);
    return failed;
}

/* Patches a test process and also changes its clock, as a kernel may allow /proc/PID/mem writes only during ptrace. */
const char *process_clock_unavailable(void) {
    static struct error why;
    const char *const argv[] = {"sleep", "60", nullptr};
    struct process_options o = {.argv = argv, .output = -1, .network = -1, .pass = -1, .patch_clock = true};
    struct process *p = process_start(&o, &why);
    if (!p) return why.text;
    int failed = process_clock(p, (struct clock_condition){.wall_offset_ns = NS_PER_S}, &why);
    process_free(p);
    return failed ? why.text : nullptr;
}

__extension__ typedef __int128 int128;

static int64_t adjustment_ns(const struct clock_slot *s, size_t line, int64_t reading_ns) {
    int128 drift = (int128)(reading_ns - s->lines[line].base_ns) * s->drift_ppm;
    return s->lines[line].add_ns + (int64_t)(drift / (int64_t)PPM);
}

struct clock_update {
    const struct clock_slot *slot;
    uint32_t current, refused; /* the processes that now have these parameters, and those that could not be written */
};

/* Gives a process the parameters, unless it has them. Skips one that has ended, or has no stub. */
static void update_process(void *ctx, int folder, pid_t id) {
    struct clock_update *u = ctx;
    struct clock_block block;
    int memory = openat(folder, "mem", O_RDWR | O_CLOEXEC);
    if (memory < 0) return;
    uint64_t address = read_auxv(folder, "auxv", AT_SYSINFO_EHDR) + block_offset();
    if (pread(memory, &block, sizeof block, (off_t)address) == (ssize_t)sizeof block &&
        memcmp(block.line_of, first_block.line_of, sizeof block.line_of) == 0) {
        uint8_t next = (uint8_t)(block.generation + 1);
        uint64_t unused = address + offsetof(struct clock_block, slots) + (next & 1) * sizeof *u->slot;
        errno = 0;
        if (memcmp(&block.slots[block.generation & 1], u->slot, sizeof *u->slot) == 0 ||
            (write_all(memory, unused, u->slot, sizeof *u->slot) && write_all(memory, address, &next, 1)))
            u->current++;
        else
            u->refused += errno == EIO;
    }
    close(memory);
}

/* Updates all processes. The caller holds exec_lock. */
static int update_processes(const struct process *p, struct error *e) {
    struct clock_update u = {.slot = &p->slot};
    each_process(p, update_process, &u);
    if (u.refused)
        return error_set(e, "the kernel does not allow writes to /proc/PID/mem; boot it with "
                            "proc_mem.force_override=always, or remove the clock faults");
    if (u.current && !p->unpatched.text[0]) return 0;
    return error_set(e, "%s: cannot change the clock of the process: %s", p->name,
                     p->unpatched.text[0] ? p->unpatched.text : "it has exited");
}

int process_clock(struct process *p, struct clock_condition c, struct error *e) {
    if (!p->patch_clock)
        return error_set(e, "%s: its clock cannot be changed, because the process was started without patch_clock",
                         p->name);
    if (c.drift_ppm <= -(int32_t)PPM || c.drift_ppm >= (int32_t)PPM)
        return error_set(e, "%s: a drift of %" PRId32 " ppm is out of range; it must be from -999999 to 999999 ppm",
                         p->name, c.drift_ppm);
    if (c.wall_offset_ns < -OFFSET_NS_MAX || c.wall_offset_ns > OFFSET_NS_MAX)
        return error_set(e, "%s: the offset of a wall clock cannot exceed 146 years", p->name);
    pthread_mutex_lock(&p->exec_lock);
    for (size_t i = 0; i < ADJUSTED_CLOCKS; i++) {
        int64_t now_ns = (int64_t)clock_ns(adjusted_clocks[i]), step_ns = 0;
        if (i < WALL_CLOCKS) step_ns = c.wall_offset_ns - p->clock.wall_offset_ns;
        p->slot.lines[i] = (struct clock_adjustment){now_ns, adjustment_ns(&p->slot, i, now_ns) + step_ns};
    }
    p->slot.drift_ppm = c.drift_ppm;
    p->clock = c;
    int failed = update_processes(p, e);
    pthread_mutex_unlock(&p->exec_lock);
    return failed;
}

int process_clock_read(struct process *p, uint64_t *wall_ns, uint64_t *monotonic_ns) {
    pthread_mutex_lock(&p->exec_lock);
    int failed = update_processes(p, nullptr);
    pthread_mutex_unlock(&p->exec_lock);
    int64_t wall = (int64_t)clock_ns(CLOCK_REALTIME), monotonic = (int64_t)clock_ns(CLOCK_MONOTONIC);
    *wall_ns = (uint64_t)(wall + adjustment_ns(&p->slot, 0, wall));
    *monotonic_ns = (uint64_t)(monotonic + adjustment_ns(&p->slot, 2, monotonic));
    return failed;
}

void process_clock_refresh(struct process *p) {
    if (!p->slot.lines[0].base_ns || pthread_mutex_trylock(&p->exec_lock)) return;
    update_processes(p, nullptr);
    pthread_mutex_unlock(&p->exec_lock);
}
