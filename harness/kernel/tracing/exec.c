/*
 * Patches a program's memory when it is executed or maps a library. We replace the code with which it reads its clocks,
 * the time stamp counter, and the functions with which the runtimes of Go and C++ take random numbers from the
 * processor.
 *
 * At exec, a program gets three pages at a fixed address: the clock page of its host, a page of code, and a scratch
 * page. The code reads the time from the clock page, and the entry points of the vDSO jump to it.
 */
#include "harness/kernel/tracing/tracing.h"

#ifdef __x86_64__

#include <dlfcn.h>
#include <elf.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/statfs.h>
#include <sys/user.h>
#include <unistd.h>

#define JUMP_BYTES 12

/* std::random_device::_M_getval of libstdc++, which executes RDSEED or RDRAND. */
#define RANDOM_DEVICE_SYMBOL "_ZNSt13random_device9_M_getvalEv"
#define LEAK_SANITIZER_SYMBOL "__lsan_do_recoverable_leak_check"
#define TICKS_HEAD_BYTES_MAX 32u

int kernel_check_cpu(struct error *e) {
    return 0;
}

static_assert(DEBUG_REGISTERS_OFFSET == offsetof(struct user, u_debugreg), "the layout that ptrace uses");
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
        "1:  movabs r8, 0x7e8000000000\n"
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
               {"__vdso_getrandom", nullptr}};

/* Writes to the program's memory, even to read-only pages. */
static bool memory_poke(const struct thread *t, uint64_t at, const void *from, size_t size) {
    for (size_t done = 0; done < size; done += sizeof(long)) {
        size_t count = size - done < sizeof(long) ? size - done : sizeof(long);
        errno = 0;
        long word = ptrace(PTRACE_PEEKTEXT, t->tid, at + done, nullptr);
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

/* Redirects the vDSO's functions to the code page. Every process has the same vDSO, so we look them up in our own. */
static bool patch_vdso(struct thread *t, uint64_t vdso) {
    static const uint8_t refuse[] = {0x48, 0xc7, 0xc0, 0xda, 0xff, 0xff, 0xff, 0xc3}; /* mov rax, -ENOSYS; ret */
    void *own = dlopen("linux-vdso.so.1", RTLD_LAZY | RTLD_NOLOAD);
    bool patched = own != nullptr;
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
    const uint8_t *found = vdso ? memmem(vdso, PAGE_BYTES, "\x0f\x05", 2) : nullptr;
    return found ? (uint64_t)(found - vdso) : 0;
}

/* Passes one of our descriptors to the program. Returns its number there, which is negative on failure. */
static int give_descriptor(struct thread *t, int fd) {
    uint32_t pair[2], id;
    if (syscall_execute_as(t, CALL_socketpair, (uint64_t[6]){AF_UNIX, SOCK_DGRAM, 0, SCRATCH_PAGE}) ||
        !memory_read(t, SCRATCH_PAGE, pair, sizeof pair))
        return -1;
    descriptor_send(descriptor_copy(t, pair[0]), fd, 0);
    thread_close_copies(t);
    close_in_program(t, (int)pair[0]);
    fd = descriptor_receive(t, pair[1], 0, &id);
    close_in_program(t, (int)pair[1]);
    return fd;
}

/* Maps zeros if `fd` is -1, and otherwise the host's page of that file. */
static bool map_pages(struct thread *t, uint64_t at, uint64_t count, int fd) {
    uint64_t flags = MAP_FIXED | (fd < 0 ? MAP_PRIVATE | MAP_ANONYMOUS : MAP_SHARED);
    uint64_t offset = fd < 0 ? 0 : (uint64_t)t->program->host * PAGE_BYTES;
    const uint64_t args[6] = {at, count * PAGE_BYTES, PROT_READ | PROT_WRITE, flags, (uint64_t)fd, offset};
    return syscall_execute_as(t, CALL_mmap, args) == (int64_t)at;
}

static bool add_pages(struct thread *t, int clock_pages_fd) {
    if (!map_pages(t, CODE_PAGE, 2, -1) ||
        !memory_write(t, CODE_PAGE, guest_gettime, (size_t)(guest_code_end - guest_gettime)) ||
        syscall_execute_as(t, CALL_mprotect, (uint64_t[6]){CODE_PAGE, PAGE_BYTES, PROT_READ | PROT_EXEC}))
        return false;
    int fd = give_descriptor(t, clock_pages_fd);
    return fd >= 0 && map_pages(t, CLOCK_PAGE, 1, fd) && close_in_program(t, fd) == 0;
}

struct image { /* an ELF file, which may be damaged */
    int fd;    /* borrowed */
    struct bytes file;
    const Elf64_Ehdr *header;
    const Elf64_Phdr *segments;
    const Elf64_Shdr *sections;
    size_t segments_count, sections_count;
};

struct mapping { /* a part of the file in the program's memory */
    uint64_t at, offset, size;
};

/* Returns no bytes unless the part lies within the file and is aligned. */
static struct bytes image_part(const struct image *image, uint64_t offset, uint64_t size, uint64_t alignment) {
    bool fits = offset <= image->file.size && size <= image->file.size - offset && offset % alignment == 0;
    return fits ? bytes_of(image->file.data + offset, size) : bytes_of("", 0);
}

static void image_close(const struct image *image) {
    munmap((void *)(uintptr_t)image->file.data, image->file.size);
}

/* Copies a file that may be on a node's disk. We serve that disk ourselves, so a mapping could deadlock, and a read
 * error would be a SIGBUS. */
static void *load_file(int fd, size_t size) {
    struct statfs fs;
    if (fstatfs(fd, &fs) == 0 && fs.f_type != FUSE_SUPER_MAGIC)
        return mmap(nullptr, size, PROT_READ, MAP_PRIVATE, fd, 0);
    void *copy = mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (copy == MAP_FAILED || pread(fd, copy, size, 0) == (ssize_t)size) return copy;
    munmap(copy, size);
    return MAP_FAILED;
}

static bool image_open(struct image *image, int fd) {
    struct stat st;
    char magic[SELFMAG];
    if (fstat(fd, &st) || !S_ISREG(st.st_mode) || (size_t)st.st_size < sizeof(Elf64_Ehdr) ||
        pread(fd, magic, SELFMAG, 0) != SELFMAG || memcmp(magic, ELFMAG, SELFMAG))
        return false;
    const Elf64_Ehdr *h = load_file(fd, (size_t)st.st_size);
    if (h == MAP_FAILED) return false;
    *image = (struct image){fd, bytes_of(h, (size_t)st.st_size), h};
    struct bytes segments = image_part(image, h->e_phoff, h->e_phnum * sizeof(Elf64_Phdr), sizeof(uint64_t));
    struct bytes sections = image_part(image, h->e_shoff, h->e_shnum * sizeof(Elf64_Shdr), sizeof(uint64_t));
    image->segments = (const void *)segments.data;
    image->segments_count = segments.size / sizeof(Elf64_Phdr);
    image->sections = (const void *)sections.data;
    image->sections_count = sections.size / sizeof(Elf64_Shdr);
    return true;
}

static struct bytes section_data(const struct image *image, size_t index, uint64_t alignment) {
    if (index >= image->sections_count) return bytes_of("", 0);
    return image_part(image, image->sections[index].sh_offset, image->sections[index].sh_size, alignment);
}

/* Go's linker writes a note with the build id. Without one, the names of the sections tell. */
static bool is_go(const struct image *image) {
    static const char note[] = "\4\0\0\0Go\0", table[] = ".gopclntab", build[] = ".go.buildinfo";
    struct bytes names = section_data(image, image->header->e_shstrndx, 1);
    return memmem(image->file.data, image->file.size < PAGE_BYTES ? image->file.size : PAGE_BYTES, note, sizeof note) ||
           memmem(names.data, names.size, table, sizeof table) || memmem(names.data, names.size, build, sizeof build);
}

/* Returns the offset in the file of a function that the symbol tables name, or 0. */
static uint64_t find_function(const struct image *image, const char *name) {
    for (size_t i = 0; i < image->sections_count; i++) {
        if (image->sections[i].sh_type != SHT_DYNSYM && image->sections[i].sh_type != SHT_SYMTAB) continue;
        struct bytes names = section_data(image, image->sections[i].sh_link, 1);
        struct bytes table = section_data(image, i, sizeof(uint64_t));
        const uint8_t *found = memmem(names.data, names.size, name, strlen(name) + 1);
        for (size_t j = 0; found && j < table.size / sizeof(Elf64_Sym); j++) {
            const Elf64_Sym *s = (const Elf64_Sym *)(const void *)table.data + j;
            if (s->st_name != (size_t)(found - names.data) || !s->st_shndx || s->st_shndx >= image->sections_count)
                continue;
            return s->st_value - image->sections[s->st_shndx].sh_addr + image->sections[s->st_shndx].sh_offset;
        }
    }
    return 0;
}

/*
 * Returns the offset in the file of Go's runtime.cputicks, or 0. It seeds the order of maps and of select, and rdtsc
 * does not always fault in a virtual machine. Programs may lack symbols, so we search for its bytes.
 */
static uint64_t find_go_ticks(const struct image *image, struct mapping m) {
    static const char tail[] =
        "\x48\xc1\xe2\x20\x48\x01\xd0\x48\x89\x44\x24\x08\xc3"; /* returns edx:eax on the stack */
    struct bytes code = image_part(image, m.offset, m.size, 1);
    for (size_t from = TICKS_HEAD_BYTES_MAX; from < code.size;) {
        const uint8_t *end = memmem(code.data + from, code.size - from, tail, sizeof tail - 1);
        if (!end) break;
        from = (size_t)(end - code.data) + 1;
        if (memcmp(end - 2, "\x0f\x31", 2) && memcmp(end - 3, "\x0f\x01\xf9", 3)) continue; /* rdtsc, rdtscp */
        for (const uint8_t *head = end - 8; head >= end - TICKS_HEAD_BYTES_MAX; head--)     /* cmp byte [...], 1; jne */
            if (!memcmp(head, "\x80\x3d", 2) && !memcmp(head + 6, "\x01\x75", 2))
                return (uint64_t)(head - image->file.data);
    }
    return 0;
}

static bool replace(struct thread *t, struct mapping m, uint64_t offset, const uint8_t *by) {
    return !offset || offset - m.offset >= m.size || patch_jump(t, m.at + offset - m.offset, by);
}

/* The breakpoints come first, so that none ends up in the middle of a jump. */
static bool patch_mapping(struct thread *t, const struct image *image, struct mapping m, bool is_library) {
    breakpoints_set(t, image->fd, is_library, (struct watched_mapping){m.at, m.offset, m.size});
    t->program->has_leak_sanitizer |= find_function(image, LEAK_SANITIZER_SYMBOL) != 0;
    return replace(t, m, find_function(image, RANDOM_DEVICE_SYMBOL), guest_random) &&
           (!is_go(image) || replace(t, m, find_go_ticks(image, m), guest_ticks));
}

static bool patch_executable(struct thread *t) { /* also sets is_go */
    char path[64];
    struct image image;
    snprintf(path, sizeof path, "/proc/%d/exe", t->tid);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool opened = image_open(&image, fd), patched = true;
    t->program->is_go = opened && is_go(&image);
    t->program->has_leak_sanitizer = false;
    if (!opened && fd >= 0) close(fd);
    if (!opened) return true;
    uint64_t base = process_auxv(t->tid, AT_ENTRY) - image.header->e_entry;
    for (size_t i = 0; i < image.segments_count; i++) {
        const Elf64_Phdr *s = &image.segments[i];
        if (s->p_type == PT_LOAD && s->p_flags & PF_X)
            patched &= patch_mapping(t, &image, (struct mapping){base + s->p_vaddr, s->p_offset, s->p_filesz}, false);
    }
    image_close(&image);
    close(fd);
    return patched;
}

/* Only private, executable mappings of files stop here. */
void handle_mmap(struct thread *t) {
    struct image image;
    if (!image_open(&image, descriptor_copy(t, t->args[4]))) return;
    struct mapping m = {0, t->args[5], t->args[1]};
    if (m.offset < image.file.size && m.size > image.file.size - m.offset) m.size = image.file.size - m.offset;
    m.at = (uint64_t)syscall_execute(t);
    if (syscall_result(t) > 0 && !patch_mapping(t, &image, m, true))
        report_finding(t, FINDING_NOT_REPEATABLE, "harrow cannot replace the random numbers of a library");
    image_close(&image);
}

bool thread_patch_after_exec(struct thread *t, int clock_pages_fd) {
    uint64_t vdso = process_auxv(t->tid, AT_SYSINFO_EHDR), at = vdso + vdso_syscall_offset();
    uint64_t random = process_auxv(t->tid, AT_RANDOM), seed[2];
    if (!vdso || at == vdso || !random) return false;
    t->call_address = at;
    if (!add_pages(t, clock_pages_fd)) return false;
    syscall_execute_as(t, CALL_prctl, (uint64_t[6]){PR_SET_TSC, PR_TSC_SIGSEGV});
    random_fill(t->k, t->program->host, seed, sizeof seed);
    return memory_write(t, random, seed, sizeof seed) && patch_vdso(t, vdso) && patch_executable(t);
}

#else

int kernel_check_cpu(struct error *e) {
    return error_set(e, "third-party programs in simulated time need an x86-64 CPU; use --world local");
}

bool thread_patch_after_exec(struct thread *t, int clock_pages_fd) {
    return false;
}
void handle_mmap(struct thread *t) {
}

#endif
