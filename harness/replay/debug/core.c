/* Writes an ELF core file (see core(5)) of a stopped process, which stays as it is. Linux would kill the process, and
 * put the file wherever kernel.core_pattern says. The thread ids in the file are those that the process itself sees. */
#include "harness/replay/debug/internal.h"

#include <elf.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/procfs.h>
#include <sys/ptrace.h>
#include <sys/uio.h>
#include <unistd.h>

#define PAGE UINT64_C(4096)

struct core {
    pid_t tid;
    Elf64_Phdr *segments; /* the notes, and then the mappings */
    size_t count, capacity;
    struct buffer notes, files, names; /* the last two are the parts of NT_FILE */
};

static int open_proc(pid_t tid, const char *name) {
    char path[64];
    snprintf(path, sizeof path, "/proc/%d/%s", tid, name);
    return open(path, O_RDONLY | O_CLOEXEC);
}

static size_t read_proc(pid_t tid, const char *name, void *to, size_t size) {
    int fd = open_proc(tid, name);
    ssize_t got = read(fd, to, size);
    if (fd >= 0) close(fd);
    return got > 0 ? (size_t)got : 0;
}

/* Of a private mapping of a file, the core needs only the header that identifies it, until a page has been changed, as
 * by harrow's patches. Shared memory is saved whole, because a node's files do not outlive the replay. */
static void add_mapping(struct core *c, uint64_t start, uint64_t end, const char *rights, uint64_t offset,
                        const char *name) {
    bool is_file = *name == '/', whole = rights[3] == 's' || strcmp(name, "[vdso]") == 0;
    ARRAY_ROOM(c->segments, c->count, c->capacity);
    c->segments[c->count++] = (Elf64_Phdr){.p_type = PT_LOAD,
                                           .p_flags = (rights[0] == 'r' ? PF_R : 0u) | (rights[1] == 'w' ? PF_W : 0u) |
                                                      (rights[2] == 'x' ? PF_X : 0u),
                                           .p_vaddr = start,
                                           .p_filesz = whole ? end - start : PAGE * (is_file && !offset),
                                           .p_memsz = end - start,
                                           .p_align = PAGE};
    if (!is_file || whole) return;
    buffer_append(&c->files, (uint64_t[]){start, end, offset / PAGE}, 3 * sizeof(uint64_t));
    buffer_append(&c->names, name, strlen(name) + 1);
}

static void read_mappings(struct core *c) {
    FILE *in = fdopen(open_proc(c->tid, "smaps"), "r");
    char line[PATH_MAX + 128], rights[5];
    while (in && fgets(line, sizeof line, in)) {
        Elf64_Phdr *last = &c->segments[c->count - 1];
        uint64_t start, end, offset, kib;
        int name = 0;
        line[strcspn(line, "\n")] = 0;
        if (sscanf(line, "%lx-%lx %4s %lx %*s %*s %n", &start, &end, rights, &offset, &name) == 4)
            add_mapping(c, start, end, rights, offset, line + name);
        else if ((sscanf(line, "Anonymous: %lu", &kib) == 1 || sscanf(line, "Swap: %lu", &kib) == 1) && kib)
            last->p_filesz = last->p_memsz;
        else if (strncmp(line, "VmFlags:", 8) == 0 && strstr(line, " dd")) /* MADV_DONTDUMP */
            last->p_filesz = 0;
    }
    if (in) fclose(in);
}

static void add_note(struct core *c, uint32_t type, const void *data, size_t size) {
    buffer_append(&c->notes, &(Elf64_Nhdr){sizeof "CORE", (uint32_t)size, type}, sizeof(Elf64_Nhdr));
    buffer_append(&c->notes, "CORE\0\0\0", 8);
    buffer_append(&c->notes, data, size);
    buffer_append(&c->notes, "\0\0\0", (4 - size % 4) % 4);
}

static bool add_thread(struct core *c, const struct stopped_thread *t) {
    struct elf_prstatus status = {.pr_pid = t->inner_tid};
    elf_fpregset_t floats;
    if (ptrace(PTRACE_GETREGSET, t->tid, NT_PRSTATUS, &(struct iovec){status.pr_reg, sizeof status.pr_reg}) ||
        ptrace(PTRACE_GETREGSET, t->tid, NT_FPREGSET, &(struct iovec){&floats, sizeof floats}))
        return false;
    if (t->registers) memcpy(status.pr_reg, t->registers, sizeof status.pr_reg);
    add_note(c, NT_PRSTATUS, &status, sizeof status);
    add_note(c, NT_FPREGSET, &floats, sizeof floats);
    return true;
}

static void add_process(struct core *c, const struct stopped_thread *t) {
    struct elf_prpsinfo info = {.pr_pid = t->inner_pid};
    char auxv[1024];
    struct buffer files = {};
    snprintf(info.pr_fname, sizeof info.pr_fname, "%s", t->program);
    for (size_t i = read_proc(c->tid, "cmdline", info.pr_psargs, sizeof info.pr_psargs - 1); i-- > 0;)
        if (!info.pr_psargs[i] && info.pr_psargs[i + 1]) info.pr_psargs[i] = ' ';
    add_note(c, NT_PRPSINFO, &info, sizeof info);
    add_note(c, NT_AUXV, auxv, read_proc(c->tid, "auxv", auxv, sizeof auxv));
    buffer_append(&files, (uint64_t[]){c->files.size / (3 * sizeof(uint64_t)), PAGE}, 2 * sizeof(uint64_t));
    buffer_append(&files, c->files.data, c->files.size);
    buffer_append(&files, c->names.data, c->names.size);
    add_note(c, NT_FILE, files.data, files.size);
    buffer_free(&files);
}

static bool write_at(int fd, const void *data, size_t size, uint64_t offset) {
    errno = ENOSPC; /* if only a part is written */
    return pwrite(fd, data, size, (off_t)offset) == (ssize_t)size;
}

/* Leaves holes for zeros. Ends the segment where memory cannot be read, as beyond the end of a mapped file. */
static bool copy_segment(int memory, int out, Elf64_Phdr *s) {
    static const char zeros[PAGE];
    char page[PAGE];
    for (uint64_t done = 0; done < s->p_filesz; done += PAGE) {
        if (pread(memory, page, PAGE, (off_t)(s->p_vaddr + done)) != (ssize_t)PAGE)
            s->p_filesz = done;
        else if (memcmp(page, zeros, PAGE) != 0 && !write_at(out, page, PAGE, s->p_offset + done))
            return false;
    }
    return true;
}

static bool write_parts(struct core *c, int memory, int out) {
    Elf64_Ehdr program = {};
    read_proc(c->tid, "exe", &program, sizeof program);
    Elf64_Ehdr header = {.e_type = ET_CORE,
                         .e_machine = program.e_machine,
                         .e_version = EV_CURRENT,
                         .e_phoff = sizeof header,
                         .e_ehsize = sizeof header,
                         .e_phentsize = sizeof(Elf64_Phdr),
                         .e_phnum = (uint16_t)c->count};
    memcpy(header.e_ident, program.e_ident, EI_OSABI);
    uint64_t notes_at = sizeof header + c->count * sizeof(Elf64_Phdr), end = notes_at + c->notes.size;
    c->segments[0] = (Elf64_Phdr){.p_type = PT_NOTE, .p_offset = notes_at, .p_filesz = c->notes.size, .p_align = 4};
    for (Elf64_Phdr *s = c->segments + 1; s < c->segments + c->count; s++) {
        s->p_offset = (end + PAGE - 1) / PAGE * PAGE;
        if (!copy_segment(memory, out, s)) return false;
        end = s->p_offset + s->p_filesz;
    }
    return write_at(out, &header, sizeof header, 0) &&
           write_at(out, c->segments, c->count * sizeof(Elf64_Phdr), sizeof header) &&
           write_at(out, c->notes.data, c->notes.size, notes_at) && ftruncate(out, (off_t)end) == 0;
}

int core_write(const char *path, const struct stopped_thread *threads, size_t count, struct error *e) {
    struct core c = {.tid = threads->tid};
    ARRAY_ROOM(c.segments, c.count, c.capacity);
    c.count++;
    read_mappings(&c);
    add_process(&c, threads);
    int memory = open_proc(c.tid, "mem"), out = -1;
    bool written = memory >= 0;
    for (size_t i = 0; i < count && written; i++) written = add_thread(&c, &threads[i]);
    if (written) unlink(path);
    if (written) out = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    written = out >= 0 && write_parts(&c, memory, out);
    if (!written) error_set(e, "cannot write the core file %s: %s", path, strerror(errno));
    if (!written && out >= 0) unlink(path);
    if (memory >= 0) close(memory);
    if (out >= 0) close(out);
    free(c.segments);
    buffer_free(&c.notes);
    buffer_free(&c.files);
    buffer_free(&c.names);
    return written ? 0 : -1;
}
