/*
 * Patches a program when it is executed: the code with which it reads its clocks, and the time stamp counter, which
 * some programs use as a source of randomness.
 *
 * At exec, a program gets three pages at a fixed address: the clock page of its host, a page of code, and a scratch
 * page. The code reads the time from the clock page, and the entry points of the vDSO jump to it.
 */
#include "harness/kernel/clocks.h"

#ifdef __x86_64__

#include <dlfcn.h>
#include <elf.h>
#include <errno.h>
#include <signal.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <unistd.h>

#include "nemesis/process/process.h"

#define JUMP_BYTES 12
#define TICKS_STEP 1000           /* a reading of the time stamp counter costs a stop, so a loop should need few */
#define TICKS_AHEAD_MAX NS_PER_MS /* of the clock; the thread then waits for it */

const bool arch_supported = true;

static_assert(WALL_CLOCKS == 0x821 && (WALL_CLOCKS | MONOTONIC_CLOCKS) == 0x8f3 && CLOCK_READ_STEP_NS == 40,
              "the assembly code has these numbers");

/* Where this code cannot answer, it makes the system call, which we intercept. */
__asm__(".pushsection .rodata\n"
        ".globl guest_gettime, guest_timeofday, guest_time, guest_getcpu, guest_ticks, guest_random, guest_code_end\n"
        ".hidden guest_gettime, guest_timeofday, guest_time, guest_getcpu, guest_ticks, guest_random, guest_code_end\n"
        ".intel_syntax noprefix\n"
        "guest_gettime:\n" /* edi: clock, rsi: result */
        "    cmp edi, 11\n"
        "    ja 3f\n"
        "    mov eax, 0x8f3\n"
        "    bt eax, edi\n"
        "    jnc 3f\n"
        "1:  movabs r8, 0x6ff000000000\n"
        "    mov rax, [r8]\n"
        "    add rax, 40\n"
        "    cmp rax, [r8 + 8]\n"
        "    cmovb rax, [r8 + 8]\n"
        "    cmp rax, [r8 + 16]\n"
        "    ja 3f\n"
        "    mov [r8], rax\n"
        "    mov ecx, 0x821\n"
        "    bt ecx, edi\n"
        "    jnc 2f\n"
        "    add rax, [r8 + 24]\n"
        "2:  xor edx, edx\n"
        "    mov ecx, 1000000000\n"
        "    div rcx\n"
        "    mov [rsi], rax\n"
        "    mov [rsi + 8], rdx\n"
        "    xor eax, eax\n"
        "    ret\n"
        "3:  mov eax, 228\n" /* clock_gettime */
        "    syscall\n"
        "    ret\n"
        "guest_timeofday:\n" /* rdi: result, rsi: time zone; each may be NULL */
        "    test rsi, rsi\n"
        "    jz 8f\n"
        "    mov qword ptr [rsi], 0\n"
        "8:  test rdi, rdi\n"
        "    jz 4f\n"
        "    mov rsi, rdi\n"
        "    xor edi, edi\n"
        "    call 1b\n"
        "    mov rax, [rsi + 8]\n"
        "    xor edx, edx\n"
        "    mov ecx, 1000\n"
        "    div rcx\n"
        "    mov [rsi + 8], rax\n"
        "4:  xor eax, eax\n"
        "    ret\n"
        "guest_time:\n" /* rdi: result, or NULL */
        "    push rdi\n"
        "    sub rsp, 16\n"
        "    mov rsi, rsp\n"
        "    xor edi, edi\n"
        "    call 1b\n"
        "    mov rax, [rsp]\n"
        "    add rsp, 16\n"
        "    pop rdi\n"
        "    test rdi, rdi\n"
        "    jz 5f\n"
        "    mov [rdi], rax\n"
        "5:  ret\n"
        "guest_getcpu:\n" /* rdi: processor, rsi: NUMA node */
        "    xor eax, eax\n"
        "    test rdi, rdi\n"
        "    jz 6f\n"
        "    mov [rdi], eax\n"
        "6:  test rsi, rsi\n"
        "    jz 7f\n"
        "    mov [rsi], eax\n"
        "7:  ret\n"
        "guest_ticks:\n" /* replaces Go's runtime.cputicks, which returns its result on the stack */
        "    sub rsp, 16\n"
        "    mov rsi, rsp\n"
        "    mov edi, 1\n"
        "    call 1b\n"
        "    imul rax, [rsp], 1000000000\n"
        "    add rax, [rsp + 8]\n"
        "    add rsp, 16\n"
        "    mov [rsp + 8], rax\n"
        "    ret\n"
        "guest_random:\n" /* returns 32 random bits */
        "    push 0\n"
        "    mov rdi, rsp\n"
        "    mov esi, 4\n"
        "    xor edx, edx\n"
        "    mov eax, 318\n" /* getrandom */
        "    syscall\n"
        "    pop rax\n"
        "    ret\n"
        "guest_code_end:\n"
        ".att_syntax\n"
        ".popsection\n");
extern const uint8_t guest_gettime[], guest_timeofday[], guest_time[], guest_getcpu[], guest_ticks[], guest_random[],
    guest_code_end[];

/* The getrandom of newer vDSOs is disabled, so that programs use the system call, which we intercept. */
static const struct vdso_entry {
    const char *name;
    const uint8_t *code; /* NULL: the function returns -ENOSYS */
} entries[] = {{"__vdso_clock_gettime", guest_gettime},
               {"__vdso_gettimeofday", guest_timeofday},
               {"__vdso_time", guest_time},
               {"__vdso_getcpu", guest_getcpu},
               {"__vdso_getrandom", NULL}};

/* Writes to the program's memory, even to read-only pages. */
static bool memory_poke(const struct thread *t, uint64_t at, const void *from, size_t size) {
    for (size_t done = 0; done < size; done += sizeof(long)) {
        size_t count = size - done < sizeof(long) ? size - done : sizeof(long);
        errno = 0;
        long word = ptrace(PTRACE_PEEKTEXT, t->tid, at + done, NULL);
        if (errno) return false;
        memcpy(&word, (const uint8_t *)from + done, count);
        if (ptrace(PTRACE_POKETEXT, t->tid, at + done, word)) return false;
    }
    return true;
}

/* Overwrites the code at `at` with a jump to the function `to` in the code page. */
static bool patch_jump(struct thread *t, uint64_t at, const uint8_t *to) {
    uint8_t jump[JUMP_BYTES] = {0x48, 0xb8, [10] = 0xff, 0xe0}; /* movabs rax, to; jmp rax */
    uint64_t code = CODE_PAGE + (uint64_t)(to - guest_gettime);
    memcpy(jump + 2, &code, sizeof code);
    return memory_poke(t, at, jump, sizeof jump);
}

bool patch_function(struct thread *t, uint64_t at, enum guest_function by) {
    return patch_jump(t, at, by == GUEST_TICKS ? guest_ticks : guest_random);
}

/* Redirects the vDSO's functions to the code page. Every process has the same vDSO, so we look them up in our own. */
static bool patch_vdso(struct thread *t, uint64_t vdso) {
    static const uint8_t refuse[] = {0x48, 0xc7, 0xc0, 0xda, 0xff, 0xff, 0xff, 0xc3}; /* mov rax, -ENOSYS; ret */
    void *own = dlopen("linux-vdso.so.1", RTLD_LAZY | RTLD_NOLOAD);
    bool patched = own != NULL;
    for (size_t i = 0; own && i < sizeof entries / sizeof *entries; i++) {
        uint64_t function = (uint64_t)(uintptr_t)dlsym(own, entries[i].name);
        uint64_t at = vdso + function - getauxval(AT_SYSINFO_EHDR);
        if (!function) continue;
        patched &= entries[i].code ? patch_jump(t, at, entries[i].code) : memory_poke(t, at, refuse, sizeof refuse);
    }
    if (own) dlclose(own);
    return patched;
}

/* Returns the offset of a syscall instruction in the vDSO, or 0. */
static uint64_t vdso_syscall_offset(void) {
    const uint8_t *vdso = (const uint8_t *)getauxval(AT_SYSINFO_EHDR);
    const uint8_t *found = vdso ? memmem(vdso, PAGE_BYTES, "\x0f\x05", 2) : NULL;
    return found ? (uint64_t)(found - vdso) : 0;
}

/* On some virtual machines rdtsc does not always fault. It therefore does not advance the clock, or the dynamic linker,
 * which only measures itself, would change the run. */
bool thread_emulate_rdtsc(struct thread *t) {
    struct host_state *h = host_of(t);
    struct registers r;
    uint8_t code[3] = {0};
    if (!registers_get(t, &r)) return false;
    if (!memory_read(t, r.rip, code, sizeof code)) memory_read(t, r.rip, code, 2);
    bool rdtscp = memcmp(code, "\x0f\x01\xf9", 3) == 0, rdtsc = memcmp(code, "\x0f\x31", 2) == 0;
    if (!rdtscp && !rdtsc) return false;
    uint64_t now_ns = host_time_ns(t->k, t->program->host, TIME_MONOTONIC);
    h->ticks = h->ticks + TICKS_STEP > now_ns ? h->ticks + TICKS_STEP : now_ns;
    r.rax = h->ticks & UINT32_MAX;
    r.rdx = h->ticks >> 32;
    r.rip += rdtscp ? 3 : 2;
    if (rdtscp) r.rcx = 0;
    if (h->ticks - now_ns > TICKS_AHEAD_MAX) thread_hold(t, h->ticks - now_ns);
    return registers_set(t, &r);
}

struct descriptor_message {
    struct msghdr header;
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))];
};

/* Passes one of our descriptors to the program, through a pair of sockets. Returns its number there, or -1. */
static int give_descriptor(struct thread *t, int fd) {
    struct descriptor_message m = {{.msg_control = m.control, .msg_controllen = sizeof m.control}};
    struct cmsghdr *rights = CMSG_FIRSTHDR(&m.header);
    uint32_t pair[2];
    if (syscall_execute_as(t, CALL_socketpair, (uint64_t[6]){AF_UNIX, SOCK_DGRAM, 0, SCRATCH_PAGE}) ||
        !memory_read(t, SCRATCH_PAGE, pair, sizeof pair))
        return -1;
    *rights = (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof fd), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(CMSG_DATA(rights), &fd, sizeof fd);
    sendmsg(descriptor_copy(t, pair[0]), &m.header, MSG_NOSIGNAL);
    thread_close_copies(t);
    syscall_execute_as(t, CALL_close, (uint64_t[6]){pair[0]});
    m.header.msg_control = (void *)(uintptr_t)(SCRATCH_PAGE + offsetof(struct descriptor_message, control));
    bool received = memory_write(t, SCRATCH_PAGE, &m, sizeof m) &&
                    syscall_execute_as(t, CALL_recvmsg, (uint64_t[6]){pair[1], SCRATCH_PAGE, MSG_DONTWAIT}) == 0 &&
                    memory_read(t, SCRATCH_PAGE, &m, sizeof m) && m.header.msg_controllen;
    syscall_execute_as(t, CALL_close, (uint64_t[6]){pair[1]});
    memcpy(&fd, CMSG_DATA(rights), sizeof fd);
    return received ? fd : -1;
}

/* Maps zeros if `fd` is -1, and otherwise the host's page of that file. */
static bool map_pages(struct thread *t, uint64_t at, uint64_t count, int fd) {
    uint64_t flags = MAP_FIXED | (fd < 0 ? MAP_PRIVATE | MAP_ANONYMOUS : MAP_SHARED);
    uint64_t offset = fd < 0 ? 0 : (uint64_t)t->program->host * PAGE_BYTES;
    const uint64_t args[6] = {at, count * PAGE_BYTES, PROT_READ | PROT_WRITE, flags, (uint64_t)fd, offset};
    return syscall_execute_as(t, CALL_mmap, args) == (int64_t)at;
}

static bool add_pages(struct thread *t) {
    if (!map_pages(t, CODE_PAGE, 2, -1) ||
        !memory_write(t, CODE_PAGE, guest_gettime, (size_t)(guest_code_end - guest_gettime)) ||
        syscall_execute_as(t, CALL_mprotect, (uint64_t[6]){CODE_PAGE, PAGE_BYTES, PROT_READ | PROT_EXEC}))
        return false;
    int fd = give_descriptor(t, t->k->clock_pages_fd);
    return fd >= 0 && map_pages(t, CLOCK_PAGE, 1, fd) &&
           syscall_execute_as(t, CALL_close, (uint64_t[6]){(uint64_t)fd}) == 0;
}

bool thread_patch_after_exec(struct thread *t) {
    uint64_t vdso = process_auxv(t->tid, AT_SYSINFO_EHDR), at = vdso + vdso_syscall_offset();
    uint64_t random = process_auxv(t->tid, AT_RANDOM), seed[2];
    if (!vdso || at == vdso || !random) return false;
    t->call_address = at;
    if (!add_pages(t)) return false;
    syscall_execute_as(t, CALL_prctl, (uint64_t[6]){PR_SET_TSC, PR_TSC_SIGSEGV});
    random_fill(t->k, t->program->host, seed, sizeof seed);
    return memory_write(t, random, seed, sizeof seed) && patch_vdso(t, vdso) && patch_executable(t);
}

#else

const bool arch_supported = false;

bool thread_patch_after_exec(struct thread *t) {
    return false;
}
bool thread_emulate_rdtsc(struct thread *t) {
    return false;
}
bool patch_function(struct thread *t, uint64_t at, enum guest_function by) {
    return false;
}

#endif
