/*
 * Patches a program when it is executed: the code with which it reads its clocks, and the time stamp counter, which
 * some programs use as a source of randomness.
 *
 * At exec, a program gets two pages at a fixed address. We write the time to the clock page before its threads run. The
 * code page has functions that read that time, and the entry points of the vDSO jump to them. Each reading is at least
 * 40 ns later than the previous one, so that timestamps differ and loops that poll the clock end.
 */
#include "harness/hosts/simulated/kernel/internal.h"

#ifdef __x86_64__

#include <dlfcn.h>
#include <elf.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "nemesis/process/process.h"

#define CLOCK_READ_STEP_NS 40
#define CLOCK_ID_COUNT 12
#define JUMP_BYTES 12

const bool arch_supported = true;

struct clock_page {
    uint64_t last_ns, now_ns;           /* last_ns is the latest reading; the assembly code relies on these offsets */
    int64_t offsets_ns[CLOCK_ID_COUNT]; /* indexed by clock id */
};

__asm__(".pushsection .rodata\n"
        ".globl guest_gettime, guest_timeofday, guest_time, guest_getcpu, guest_ticks, guest_code_end\n"
        ".hidden guest_gettime, guest_timeofday, guest_time, guest_getcpu, guest_ticks, guest_code_end\n"
        ".intel_syntax noprefix\n"
        "guest_gettime:\n" /* edi: clock, rsi: result */
        "    cmp edi, 11\n"
        "    ja 3f\n"
        "    mov edi, edi\n"
        "1:  movabs r8, 0x6ff000000000\n"
        "    mov rax, [r8]\n"
        "    add rax, 40\n"
        "    cmp rax, [r8 + 8]\n"
        "    jae 2f\n"
        "    mov rax, [r8 + 8]\n"
        "2:  mov [r8], rax\n"
        "    add rax, [r8 + rdi * 8 + 16]\n"
        "    xor edx, edx\n"
        "    mov ecx, 1000000000\n"
        "    div rcx\n"
        "    mov [rsi], rax\n"
        "    mov [rsi + 8], rdx\n"
        "    xor eax, eax\n"
        "    ret\n"
        "3:  mov eax, 228\n" /* __NR_clock_gettime, which we intercept */
        "    syscall\n"
        "    ret\n"
        "guest_timeofday:\n" /* rdi: result, rsi: time zone */
        "    test rdi, rdi\n"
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
        "    movabs rcx, 0x6ff000000000\n"
        "    mov rax, [rcx]\n"
        "    add rax, 40\n"
        "    cmp rax, [rcx + 8]\n"
        "    jae 8f\n"
        "    mov rax, [rcx + 8]\n"
        "8:  mov [rcx], rax\n"
        "    mov [rsp + 8], rax\n"
        "    ret\n"
        "guest_code_end:\n"
        ".att_syntax\n"
        ".popsection\n");
extern const uint8_t guest_gettime[], guest_timeofday[], guest_time[], guest_getcpu[], guest_ticks[], guest_code_end[];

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

void clock_page_update(struct thread *t) {
    struct program *p = t->program;
    struct kernel *k = t->k;
    if (p->clock_ns == k->now_ns) return;
    p->clock_ns = k->now_ns;
    struct clock_page page = {.now_ns = k->now_ns};
    for (int i = 0; i < CLOCK_ID_COUNT; i++) page.offsets_ns[i] = clock_offset_ns(k, host_of(t), i);
    size_t from = offsetof(struct clock_page, now_ns);
    memory_write(t, CLOCK_PAGE + from, &page.now_ns, sizeof page - from);
}

uint64_t read_and_advance_clock(struct thread *t, int clock) {
    struct clock_page page;
    if (!memory_read(t, CLOCK_PAGE, &page, sizeof page)) return t->k->now_ns;
    page.last_ns += CLOCK_READ_STEP_NS;
    if (page.last_ns < page.now_ns) page.last_ns = page.now_ns;
    memory_write(t, CLOCK_PAGE, &page.last_ns, sizeof page.last_ns);
    return page.last_ns + (uint64_t)(clock >= 0 && clock < CLOCK_ID_COUNT ? page.offsets_ns[clock] : 0);
}

/* Overwrites the code at `at` with a jump to the function `to` in the code page. */
static bool patch_jump(struct thread *t, uint64_t at, const uint8_t *to) {
    uint8_t jump[JUMP_BYTES] = {0x48, 0xb8, [10] = 0xff, 0xe0}; /* movabs rax, to; jmp rax */
    uint64_t code = CODE_PAGE + (uint64_t)(to - guest_gettime);
    memcpy(jump + 2, &code, sizeof code);
    return memory_poke(t, at, jump, sizeof jump);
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

/*
 * Go before 1.22 seeds the order of maps and of select from the time stamp counter. On some machines rdtsc cannot be
 * made to fault, so we replace the function that reads it, or put a trap there. Programs may lack symbols, so we search
 * for its bytes: a comparison and a jump of 9 bytes; rdtscp; shl rdx, 32; add rax, rdx.
 */
static bool patch_go_cputicks(struct thread *t) {
    static const uint8_t rdtscp[] = {0x0f, 0x01, 0xf9, 0x48, 0xc1, 0xe2, 0x20, 0x48, 0x01, 0xd0};
    static const uint8_t rdtsc[] = {0x0f, 0xae, 0xe8, 0x0f, 0x31, 0xeb};
    char path[64];
    struct stat st;
    snprintf(path, sizeof path, "/proc/%d/exe", t->tid);
    int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0) return true;
    const uint8_t *image = fstat(file, &st) == 0 && st.st_size > 0
                               ? mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, file, 0)
                               : MAP_FAILED;
    close(file);
    if (image == MAP_FAILED) return true;
    const Elf64_Ehdr *header = (const Elf64_Ehdr *)image;
    bool patched = true;
    bool fixed = (size_t)st.st_size > sizeof *header && header->e_type == ET_EXEC;
    for (int i = 0; fixed && i < header->e_phnum; i++) {
        const Elf64_Phdr *part = (const Elf64_Phdr *)(image + header->e_phoff) + i;
        if (part->p_type != PT_LOAD || !(part->p_flags & PF_X)) continue;
        const uint8_t *code = image + part->p_offset;
        const uint8_t *newer = memmem(code, part->p_filesz, rdtscp, sizeof rdtscp);
        const uint8_t *older = newer ? NULL : memmem(code, part->p_filesz, rdtsc, sizeof rdtsc);
        if (newer && newer - code > 9 && newer[-9] == 0x80 && newer[-2] == 0x75)
            patched &= patch_jump(t, part->p_vaddr + (uint64_t)(newer - 9 - code), guest_ticks);
        else if (newer)
            patched &= memory_poke(t, part->p_vaddr + (uint64_t)(newer - code), "\xcc\x90\x90", 3);
        if (older) patched &= memory_poke(t, part->p_vaddr + (uint64_t)(older - code) + 3, "\xcc\x90", 2);
    }
    munmap((void *)(uintptr_t)image, (size_t)st.st_size);
    return patched;
}

bool thread_emulate_rdtsc(struct thread *t) {
    struct registers r;
    uint8_t code[3] = {0};
    if (!registers_get(t, &r)) return false;
    if (!memory_read(t, r.rip, code, sizeof code)) memory_read(t, r.rip, code, 2);
    bool rdtscp = memcmp(code, "\x0f\x01\xf9", 3) == 0, rdtsc = memcmp(code, "\x0f\x31", 2) == 0;
    uint8_t before = 0;
    bool trap = memory_read(t, r.rip - 1, &before, 1) && before == 0xcc;
    if (!rdtscp && !rdtsc && !trap) return false;
    uint64_t ticks = read_and_advance_clock(t, CLOCK_MONOTONIC);
    r.rax = ticks & UINT32_MAX;
    r.rdx = ticks >> 32;
    r.rip += rdtscp ? 3 : rdtsc ? 2 : 0;
    if (rdtscp) r.rcx = 0;
    return registers_set(t, &r);
}

/* Recognizes a Go program by the ELF note with its build id. */
static bool is_go_program(const struct thread *t) {
    static const char note[] = "\4\0\0\0Go\0";
    char first[PAGE_BYTES] = "";
    proc_read(t->tid, "exe", first, sizeof first);
    return memmem(first, sizeof first, note, sizeof note);
}

bool thread_patch_after_exec(struct thread *t) {
    uint64_t vdso = process_auxv(t->tid, AT_SYSINFO_EHDR), at = vdso + vdso_syscall_offset();
    uint64_t random = process_auxv(t->tid, AT_RANDOM), seed[2];
    if (!vdso || at == vdso || !random) return false;
    const uint64_t map[6] = {CLOCK_PAGE,
                             (uint64_t)3 * PAGE_BYTES,
                             PROT_READ | PROT_WRITE,
                             MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED,
                             UINT64_MAX,
                             0};
    const uint64_t protect[6] = {CODE_PAGE, PAGE_BYTES, PROT_READ | PROT_EXEC};
    const uint64_t counter[6] = {PR_SET_TSC, PR_TSC_SIGSEGV};
    t->call_address = at;
    t->program->is_go = is_go_program(t);
    if (syscall_execute_as(t, CALL_mmap, map) != (int64_t)CLOCK_PAGE) return false;
    memory_write(t, CODE_PAGE, guest_gettime, (size_t)(guest_code_end - guest_gettime));
    if (syscall_execute_as(t, CALL_mprotect, protect)) return false;
    syscall_execute_as(t, CALL_prctl, counter); /* some virtual machines ignore this; see patch_go_cputicks */
    for (size_t i = 0; i < 2; i++) seed[i] = prng_next(&host_of(t)->prng);
    t->program->clock_ns = NEVER;
    return memory_write(t, random, seed, sizeof seed) && patch_vdso(t, vdso) && patch_go_cputicks(t);
}

#else

const bool arch_supported = false;

bool thread_patch_after_exec(struct thread *t) {
    return false;
}
bool thread_emulate_rdtsc(struct thread *t) {
    return false;
}
void clock_page_update(struct thread *t) {
}
uint64_t read_and_advance_clock(struct thread *t, int clock) {
    return 0;
}

#endif
