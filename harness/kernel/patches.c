/*
 * Replaces the functions with which the runtimes of Go and C++ take random numbers from the processor. They are patched
 * in memory, when a program is executed or maps a library.
 */
#include <elf.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "harness/kernel/internal.h"
#include "nemesis/process/process.h"

/* std::random_device::_M_getval of libstdc++, which executes RDSEED or RDRAND. */
#define RANDOM_DEVICE_SYMBOL "_ZNSt13random_device9_M_getvalEv"
#define TICKS_HEAD_BYTES_MAX 32u

struct image { /* an ELF file, which may be damaged */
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
    if (fstatfs(fd, &fs) == 0 && fs.f_type != FUSE_SUPER_MAGIC) return mmap(NULL, size, PROT_READ, MAP_PRIVATE, fd, 0);
    void *copy = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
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
    *image = (struct image){bytes_of(h, (size_t)st.st_size), h};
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

static bool replace(struct thread *t, struct mapping m, uint64_t offset, enum guest_function by) {
    return !offset || offset - m.offset >= m.size || patch_function(t, m.at + offset - m.offset, by);
}

static bool patch_mapping(struct thread *t, const struct image *image, struct mapping m) {
    return replace(t, m, find_function(image, RANDOM_DEVICE_SYMBOL), GUEST_RANDOM) &&
           (!is_go(image) || replace(t, m, find_go_ticks(image, m), GUEST_TICKS));
}

bool patch_executable(struct thread *t) {
    char path[64];
    struct image image;
    snprintf(path, sizeof path, "/proc/%d/exe", t->tid);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool opened = image_open(&image, fd), patched = true;
    if (fd >= 0) close(fd);
    t->program->is_go = opened && is_go(&image);
    if (!opened) return true;
    uint64_t base = process_auxv(t->tid, AT_ENTRY) - image.header->e_entry;
    for (size_t i = 0; i < image.segments_count; i++) {
        const Elf64_Phdr *s = &image.segments[i];
        if (s->p_type == PT_LOAD && s->p_flags & PF_X)
            patched &= patch_mapping(t, &image, (struct mapping){base + s->p_vaddr, s->p_offset, s->p_filesz});
    }
    image_close(&image);
    return patched;
}

/* Only private, executable mappings of files stop here. */
void handle_mmap(struct thread *t) {
    struct image image;
    if (!image_open(&image, descriptor_copy(t, syscall_arg(t, 4)))) return;
    struct mapping m = {0, syscall_arg(t, 5), syscall_arg(t, 1)};
    if (m.offset < image.file.size && m.size > image.file.size - m.offset) m.size = image.file.size - m.offset;
    m.at = (uint64_t)syscall_execute(t);
    if (syscall_result(t) > 0 && !patch_mapping(t, &image, m))
        report_finding(t, FINDING_NOT_REPEATABLE, "harrow cannot replace the random numbers of a library");
    image_close(&image);
}
