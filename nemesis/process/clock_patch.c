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

#define PAGE_BYTES UINT64_C(4096)
#define JUMP_BYTES 5
#define OFFSET_NS_MAX (INT64_C(1) << 62) /* adding this offset to a clock reading cannot overflow */

struct clock_block {
    uint8_t generation; /* its lowest bit selects the slot */
    uint8_t padding[15];
    int8_t line_of[16]; /* for each clock id, the byte offset of its entry in `lines`, or -1 if it is not adjusted */
    struct clock_slot slots[2];
};
_Static_assert(sizeof(struct clock_slot) == 88 && offsetof(struct clock_block, slots) == 32, "the stub's offsets");

static const clockid_t adjusted_clocks[ADJUSTED_CLOCKS] = {CLOCK_REALTIME, CLOCK_TAI, CLOCK_MONOTONIC,
                                                           CLOCK_MONOTONIC_RAW, CLOCK_BOOTTIME};
#define WALL_CLOCKS 2 /* the first two of these clocks are wall clocks; only they get the offset */

static bool write_all(int memory, uint64_t address, const void *data, size_t size) {
    return pwrite(memory, data, size, (off_t)address) == (ssize_t)size;
}

static const struct clock_block first_block = {
    .line_of = {0, 32, -1, -1, 48, 0, 32, 64, 0, 64, -1, 16, -1, -1, -1, -1}};

#ifdef __x86_64__

/* clock_gettime(edi, rsi) reads the kernel's clock and adjusts it; it retries if the generation changes meanwhile.
 * gettimeofday(rdi, rsi) and time(rdi) call it. All three change only caller-saved registers. */
__asm__(".pushsection .rodata\n"
        ".globl clock_stub, clock_stub_gettimeofday, clock_stub_time, clock_stub_end\n"
        ".hidden clock_stub, clock_stub_gettimeofday, clock_stub_time, clock_stub_end\n"
        ".intel_syntax noprefix\n"
        "clock_stub:\n"
        "    mov eax, 228\n" /* __NR_clock_gettime */
        "    syscall\n"
        "    test eax, eax\n"
        "    jnz 3f\n"
        "    cmp edi, 15\n"
        "    ja 3f\n"
        "    mov edi, edi\n"
        "    lea r8, [rip + clock_stub_end]\n" /* the block follows the stub */
        "    movsx ecx, byte ptr [r8 + rdi + 16]\n"
        "    test ecx, ecx\n"
        "    js 3f\n"
        "    imul r9, [rsi], 1000000000\n"
        "    add r9, [rsi + 8]\n"
        "1:  movzx edi, byte ptr [r8]\n"
        "    mov r11d, edi\n"
        "    and r11d, 1\n"
        "    imul r11d, r11d, 88\n"
        "    lea r11, [r8 + r11 + 32]\n"
        "    mov rax, [r11]\n"
        "    mov r10, [r11 + rcx + 8]\n"
        "    mov r11, [r11 + rcx + 16]\n"
        "    cmp dil, [r8]\n"
        "    jne 1b\n"
        "    mov rdx, r9\n"
        "    sub rdx, r10\n"
        "    imul rdx\n"
        "    mov ecx, 1000000\n"
        "    idiv rcx\n"
        "    add rax, r11\n"
        "    add rax, r9\n"
        "    cqo\n"
        "    mov ecx, 1000000000\n"
        "    idiv rcx\n"
        "    test rdx, rdx\n"
        "    jns 2f\n"
        "    add rdx, rcx\n"
        "    dec rax\n"
        "2:  mov [rsi], rax\n"
        "    mov [rsi + 8], rdx\n"
        "    xor eax, eax\n"
        "3:  movsxd rax, eax\n"
        "    ret\n"
        "clock_stub_gettimeofday:\n"
        "    push rdi\n"
        "    sub rsp, 16\n"
        "    test rsi, rsi\n"
        "    jz 1f\n"
        "    xor edi, edi\n" /* let the kernel fill in the time zone */
        "    mov eax, 96\n"  /* __NR_gettimeofday */
        "    syscall\n"
        "1:  xor edi, edi\n"
        "    mov rsi, rsp\n"
        "    call clock_stub\n"
        "    mov rdi, [rsp + 16]\n"
        "    test rdi, rdi\n"
        "    jz 2f\n"
        "    mov rax, [rsp]\n"
        "    mov [rdi], rax\n"
        "    mov rax, [rsp + 8]\n"
        "    xor edx, edx\n"
        "    mov ecx, 1000\n"
        "    div rcx\n"
        "    mov [rdi + 8], rax\n"
        "2:  add rsp, 24\n"
        "    xor eax, eax\n"
        "    ret\n"
        "clock_stub_time:\n"
        "    push rdi\n"
        "    sub rsp, 16\n"
        "    mov edi, 5\n" /* CLOCK_REALTIME_COARSE, as in the kernel's time() */
        "    mov rsi, rsp\n"
        "    call clock_stub\n"
        "    mov rax, [rsp]\n"
        "    add rsp, 16\n"
        "    pop rdi\n"
        "    test rdi, rdi\n"
        "    jz 1f\n"
        "    mov [rdi], rax\n"
        "1:  ret\n"
        "    .balign 16\n"
        "clock_stub_end:\n"
        ".att_syntax\n"
        ".popsection\n");

extern const uint8_t clock_stub[], clock_stub_gettimeofday[], clock_stub_time[], clock_stub_end[];

static const struct vdso_entry { /* an entry point of the vDSO and its replacement */
    const char *name;
    const uint8_t *replacement;
} entries[] = {{"__vdso_clock_gettime", clock_stub},
               {"__vdso_gettimeofday", clock_stub_gettimeofday},
               {"__vdso_time", clock_stub_time}};
#define VDSO_ENTRIES_COUNT (sizeof entries / sizeof *entries)

struct vdso {
    uint64_t address;                /* the address of the vDSO in the child */
    uint64_t image_bytes;            /* the size of the ELF image, rounded up to 16; the rest of its page is unused */
    uint64_t at[VDSO_ENTRIES_COUNT]; /* offsets of the entry points */
};

/* Linux maps the same vDSO into all 64-bit programs, so we take offsets from ours. The section headers come last. */
static uint64_t vdso_image_bytes(void) {
    const Elf64_Ehdr *own = (const Elf64_Ehdr *)getauxval(AT_SYSINFO_EHDR);
    return own ? (own->e_shoff + (uint64_t)own->e_shnum * own->e_shentsize + 15) / 16 * 16 : 0;
}

static uint64_t block_offset(void) {
    return vdso_image_bytes() + (uint64_t)(clock_stub_end - clock_stub);
}

/* Finds the entry points of the child's vDSO, and the end of its image. */
static bool find_vdso_entries(struct vdso *v, int memory) {
    const uint8_t *own = (const uint8_t *)getauxval(AT_SYSINFO_EHDR);
    Elf64_Ehdr header;
    if (!own || pread(memory, &header, sizeof header, (off_t)v->address) != (ssize_t)sizeof header) return false;
    if (memcmp(&header, own, sizeof header) != 0 || header.e_shnum == 0) return false;
    v->image_bytes = vdso_image_bytes();
    void *image = dlopen("linux-vdso.so.1", RTLD_LAZY | RTLD_NOLOAD);
    size_t found = 0;
    for (; image && found < VDSO_ENTRIES_COUNT; found++) {
        const uint8_t *at = dlsym(image, entries[found].name);
        if (!at) break;
        v->at[found] = (uint64_t)(at - own);
    }
    if (image) dlclose(image);
    return found == VDSO_ENTRIES_COUNT;
}

static bool write_stub(int memory, const struct vdso *v, const struct clock_slot *slot) {
    size_t stub_bytes = (size_t)(clock_stub_end - clock_stub);
    uint64_t free_bytes = PAGE_BYTES - v->image_bytes % PAGE_BYTES, stub = v->address + v->image_bytes;
    struct clock_block block = first_block;
    block.slots[0] = *slot;
    if (v->image_bytes % PAGE_BYTES == 0 || stub_bytes + sizeof block > free_bytes) return false;
    if (!write_all(memory, stub + stub_bytes, &block, sizeof block)) return false;
    if (!write_all(memory, stub, clock_stub, stub_bytes)) return false;
    for (size_t k = 0; k < VDSO_ENTRIES_COUNT; k++) {
        uint64_t target = v->image_bytes + (uint64_t)(entries[k].replacement - clock_stub);
        int32_t distance = (int32_t)((int64_t)target - (int64_t)(v->at[k] + JUMP_BYTES));
        uint8_t jump[JUMP_BYTES] = {0xe9}; /* jmp rel32 */
        memcpy(jump + 1, &distance, sizeof distance);
        if (!write_all(memory, v->address + v->at[k], jump, sizeof jump)) return false;
    }
    return true;
}

int clock_patch(const struct process *p, pid_t pid, struct error *e) {
    int folder = open_process_folder(pid), memory = openat(folder, "mem", O_RDWR | O_CLOEXEC), failed = 0;
    if (memory < 0) failed = error_set(e, "cannot open /proc/%d/mem: %s", pid, strerror(errno));
    struct vdso v = {.address = read_auxv(folder, "auxv", AT_SYSINFO_EHDR)};
    if (!failed && !(v.address && find_vdso_entries(&v, memory) && write_stub(memory, &v, &p->slot)))
        failed = error_set(e, "it has executed a program without a suitable 64-bit vDSO; remove the clock faults");
    if (memory >= 0) close(memory);
    if (folder >= 0) close(folder);
    return failed;
}

/* Patches a test process and also changes its clock, as a kernel may allow /proc/PID/mem writes only during ptrace. */
const char *process_clock_unavailable(void) {
    static struct error why;
    const char *const argv[] = {"sleep", "60", NULL};
    struct process_options o = {.argv = argv, .output = -1, .network = -1, .pass = -1, .patch_clock = true};
    struct process *p = process_start(&o, &why);
    if (!p) return why.text;
    int failed = process_clock(p, (struct clock_condition){.wall_offset_ns = NS_PER_S}, &why);
    process_free(p);
    return failed ? why.text : NULL;
}

#else

static uint64_t block_offset(void) {
    return 0;
}

int clock_patch(const struct process *p, pid_t pid, struct error *e) {
    return error_set(e, "%s", process_clock_unavailable());
}

const char *process_clock_unavailable(void) {
    return "clock faults of real processes need an x86-64 processor; remove them";
}

#endif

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
    int failed = update_processes(p, NULL);
    pthread_mutex_unlock(&p->exec_lock);
    int64_t wall = (int64_t)clock_ns(CLOCK_REALTIME), monotonic = (int64_t)clock_ns(CLOCK_MONOTONIC);
    *wall_ns = (uint64_t)(wall + adjustment_ns(&p->slot, 0, wall));
    *monotonic_ns = (uint64_t)(monotonic + adjustment_ns(&p->slot, 2, monotonic));
    return failed;
}

void process_clock_refresh(struct process *p) {
    if (!p->slot.lines[0].base_ns || pthread_mutex_trylock(&p->exec_lock)) return;
    update_processes(p, NULL);
    pthread_mutex_unlock(&p->exec_lock);
}
