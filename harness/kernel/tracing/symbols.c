/* Names a thread, and the function at an address of its program, for a finding. */
#include <elf.h>
#include <stdio.h>

#include "harness/kernel/tracing/tracing.h"

#define FUNCTION_BYTES 44 /* a finding has no room for more */

static bool read_at(FILE *file, uint64_t offset, void *to, size_t size) {
    return fseeko(file, (off_t)offset, SEEK_SET) == 0 && fread(to, size, 1, file) == 1;
}

/* Opens the file that is mapped at *at, and turns that address into an offset in the file. */
static FILE *open_mapped_file(pid_t tid, uint64_t *at) {
    char path[1100], line[1024];
    snprintf(path, sizeof path, "/proc/%d/maps", tid);
    FILE *maps = fopen(path, "re"), *file = nullptr;
    for (uint64_t from, to, offset; maps && !file && fgets(line, sizeof line, maps);) {
        const char *name = strchr(line, '/');
        if (!name || sscanf(line, "%lx-%lx %*s %lx", &from, &to, &offset) != 3 || *at - from >= to - from) continue;
        snprintf(path, sizeof path, "/proc/%d/root%.*s", tid, (int)strcspn(name, "\n"), name);
        if ((file = fopen(path, "re"))) *at += offset - from;
    }
    if (maps) fclose(maps);
    return file;
}

/* Leaves `name` empty if no symbol covers the offset. The file may be damaged. */
static void read_function(FILE *file, uint64_t offset, char name[FUNCTION_BYTES]) {
    Elf64_Ehdr h;
    Elf64_Shdr s, names;
    Elf64_Sym symbol;
    uint64_t at = 0;
    if (!read_at(file, 0, &h, sizeof h) || memcmp(h.e_ident, ELFMAG, SELFMAG)) return;
    for (size_t i = 0; i < h.e_shnum && read_at(file, h.e_shoff + i * sizeof s, &s, sizeof s); i++)
        if (s.sh_flags & SHF_EXECINSTR && offset - s.sh_offset < s.sh_size) at = s.sh_addr + offset - s.sh_offset;
    for (size_t i = 0; at && i < h.e_shnum && read_at(file, h.e_shoff + i * sizeof s, &s, sizeof s); i++) {
        if (s.sh_type != SHT_SYMTAB && s.sh_type != SHT_DYNSYM) continue;
        if (!read_at(file, h.e_shoff + s.sh_link * sizeof s, &names, sizeof names)) continue;
        for (size_t j = 0; j < s.sh_size && read_at(file, s.sh_offset + j, &symbol, sizeof symbol);
             j += sizeof symbol) {
            if (ELF64_ST_TYPE(symbol.st_info) != STT_FUNC || at - symbol.st_value >= symbol.st_size) continue;
            if (!read_at(file, names.sh_offset + symbol.st_name, name, FUNCTION_BYTES - 1)) *name = 0;
            return;
        }
    }
}

struct thread_text thread_describe(const struct thread *t, const char *verb, uint64_t at) {
    struct thread_text p;
    char name[17], function[FUNCTION_BYTES] = "";
    FILE *file = open_mapped_file(t->tid, &at);
    if (file) read_function(file, at, function);
    if (file) fclose(file);
    proc_read(t->tid, "comm", name, sizeof name);
    snprintf(p.text, sizeof p.text, "(%.*s) %s%s%s", (int)strcspn(name, "\n"), name, verb, *function ? " in " : "",
             function);
    return p;
}
