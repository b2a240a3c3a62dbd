/* Reads a program in C, C++ or Rust. Even a stripped one lists its functions in .eh_frame, for unwinding. Their names
 * come from the symbols, and their lines from DWARF; both may be in a separate debug file. */
#include "harness/coverage/internal.h"

#include <dwarf.h>
#include <elfutils/libdwelf.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#define DEBUG_FOLDER "/usr/lib/debug"

struct span {
    uint64_t start, end;
    const char *symbol; /* NULL if it comes from .eh_frame */
    uint32_t object;    /* numbers the object files, whose local symbols may have equal names; 0 if it is global */
};

static struct bytes build_id(Elf *elf) {
    const void *id = nullptr;
    ssize_t size = dwelf_elf_gnu_build_id(elf, &id);
    return bytes_of(id, size > 0 ? (size_t)size : 0);
}

/* Frees `path`. Returns NULL unless that file belongs to the program. */
static Elf *open_debug_file(Elf *program, char *path, int *fd) {
    *fd = open(path, O_RDONLY | O_CLOEXEC);
    free(path);
    Elf *debug = *fd < 0 ? nullptr : elf_begin(*fd, ELF_C_READ, nullptr);
    if (debug && bytes_equal(build_id(debug), build_id(program))) return debug;
    elf_end(debug);
    if (*fd >= 0) close(*fd);
    return nullptr;
}

/* Looks where gdb does: by the build id, and then by the name in .gnu_debuglink. */
static Elf *find_debug_file(const struct elf_program *p, int *fd) {
    static const char *const places[][2] = {{"", ""}, {"", ".debug/"}, {DEBUG_FOLDER, ""}};
    struct bytes id = build_id(p->elf);
    struct buffer name = {};
    buffer_printf(&name, DEBUG_FOLDER "/.build-id/");
    for (size_t i = 0; i < id.size; i++) buffer_printf(&name, "%02x%s", id.data[i], i ? "" : "/");
    buffer_printf(&name, ".debug");
    Elf *debug = open_debug_file(p->elf, (char *)name.data, fd);
    const char *link = dwelf_elf_gnu_debuglink(p->elf, &(GElf_Word){});
    int folder = (int)(basename(p->path) - p->path);
    for (size_t i = 0; link && !debug && i < sizeof places / sizeof *places; i++)
        debug = open_debug_file(p->elf, xformat("%s%.*s%s%s", places[i][0], folder, p->path, places[i][1], link), fd);
    return debug;
}

/* Assemblers write the addresses as 4 bytes, relative to their own place. The test also leaves out the code that
 * returns from a signal handler, which unwinders recognize by its bytes. */
static bool has_relative_addresses(const Dwarf_CIE *cie) {
    size_t size = strlen(cie->augmentation);
    return size && cie->augmentation[size - 1] == 'R' && cie->augmentation_data_size &&
           cie->augmentation_data[cie->augmentation_data_size - 1] == (DW_EH_PE_pcrel | DW_EH_PE_sdata4);
}

static void read_frames(Elf *elf, struct buffer *spans) {
    GElf_Shdr header;
    Dwarf_CFI_Entry entry, common;
    Elf_Scn *section = section_named(elf, ".eh_frame");
    Elf_Data *data = gelf_getshdr(section, &header) ? elf_rawdata(section, nullptr) : nullptr;
    const unsigned char *ident = (const unsigned char *)elf_getident(elf, nullptr);
    if (!data || !data->d_buf) return;
    for (Dwarf_Off at = 0, next, unused; dwarf_next_cfi(ident, data, true, at, &next, &entry) == 0; at = next) {
        if (dwarf_cfi_cie_p(&entry) || dwarf_next_cfi(ident, data, true, entry.fde.CIE_pointer, &unused, &common) ||
            !dwarf_cfi_cie_p(&common) || !has_relative_addresses(&common.cie))
            continue;
        struct reader r = {entry.fde.start, (size_t)(entry.fde.end - entry.fde.start)};
        uint64_t place = header.sh_addr + (uint64_t)(entry.fde.start - (const uint8_t *)data->d_buf);
        uint64_t start = place + (uint64_t)(int32_t)read_u32(&r);
        buffer_append(spans, &(struct span){start, start + read_u32(&r)}, sizeof(struct span));
    }
}

static void read_symbols(Elf *elf, const char *table, struct buffer *spans) {
    GElf_Shdr header;
    GElf_Sym s;
    Elf_Scn *section = section_named(elf, table);
    Elf_Data *data =
        gelf_getshdr(section, &header) && header.sh_type != SHT_NOBITS ? elf_getdata(section, nullptr) : nullptr;
    uint32_t objects = 0;
    for (int i = 0; gelf_getsym(data, i, &s); i++) {
        struct span span = {s.st_value, s.st_value + s.st_size, elf_strptr(elf, header.sh_link, s.st_name)};
        objects += GELF_ST_TYPE(s.st_info) == STT_FILE;
        span.object = GELF_ST_BIND(s.st_info) == STB_LOCAL ? objects : 0;
        if (GELF_ST_TYPE(s.st_info) == STT_FUNC && s.st_shndx != SHN_UNDEF && s.st_size)
            buffer_append(spans, &span, sizeof span);
    }
}

static uint32_t add_source_file(struct listing *l, Dwarf_Die *unit, const char *name) {
    Dwarf_Attribute attribute;
    const char *folder = dwarf_formstring(dwarf_attr(unit, DW_AT_comp_dir, &attribute));
    if (*name == '/' || !folder || *folder != '/') return listing_add_text(l, name);
    char *path = xformat("%s/%s", folder, name);
    uint32_t text = listing_add_text(l, path);
    free(path);
    return text;
}

static void read_unit_lines(struct elf_program *p, Dwarf_Die *unit) {
    Dwarf_Lines *lines;
    size_t count;
    const char *last_name = nullptr;
    uint32_t file = 0;
    if (dwarf_getsrclines(unit, &lines, &count)) return;
    for (size_t i = 0; i < count; i++) {
        Dwarf_Line *line = dwarf_onesrcline(lines, i);
        const char *name = dwarf_linesrc(line, nullptr, nullptr);
        Dwarf_Addr address;
        int number;
        bool ends;
        if (!name || dwarf_lineaddr(line, &address) || dwarf_lineno(line, &number) ||
            dwarf_lineendsequence(line, &ends))
            continue;
        if (name != last_name) file = add_source_file(p->listing, unit, last_name = name);
        struct line_row row = {address, (uint32_t)p->rows_count + 1, {file, (uint32_t)number}};
        program_add_row(p, ends ? (struct line_row){address} : row);
    }
}

static int order_rows(const void *a, const void *b) {
    const struct line_row *x = a, *y = b;
    return x->address != y->address ? order_u64(a, b) : order_u32(&x->order, &y->order);
}

static void read_lines(struct elf_program *p, Elf *elf) {
    Dwarf *dwarf = dwarf_begin_elf(elf, DWARF_C_READ, nullptr);
    Dwarf_Die die;
    uint8_t type;
    for (Dwarf_CU *unit = nullptr; dwarf && dwarf_get_units(dwarf, unit, &unit, nullptr, &type, &die, nullptr) == 0;)
        if (type == DW_UT_compile || type == DW_UT_skeleton) read_unit_lines(p, &die);
    dwarf_end(dwarf);
    if (p->rows) qsort(p->rows, p->rows_count, sizeof *p->rows, order_rows);
}

/* Of the spans of one function, one with a name comes first. */
static int order_spans(const void *a, const void *b) {
    const struct span *x = a, *y = b;
    if (x->start != y->start) return order_u64(a, b);
    return x->symbol && y->symbol ? strcmp(x->symbol, y->symbol) : !x->symbol - !y->symbol;
}

/* Maps each symbol to its address, both within its object file and for the whole program. */
static struct map64 index_symbols(const struct buffer *spans) {
    struct map64 starts = {};
    for (size_t i = 0; i < COUNT_IN(span, *spans); i++) {
        const struct span *s = &ITEMS_OF(span, *spans)[i];
        if (!s->symbol) continue;
        bool is_new;
        uint64_t *in_program = map64_put(&starts, hash_bytes(bytes_str(s->symbol), 0), &is_new);
        if (is_new) *in_program = s->start; /* the linker makes hidden symbols local */
        *map64_put(&starts, hash_bytes(bytes_str(s->symbol), s->object), nullptr) = s->start;
    }
    return starts;
}

/* Returns the address of `main` for `main.cold`, and 0 for a symbol of another form. */
static uint64_t find_split_function(const struct map64 *starts, const struct span *s) {
    const char *suffix = s->symbol ? strstr(s->symbol, ".cold") : nullptr;
    if (!suffix) return 0;
    struct bytes name = bytes_of(s->symbol, (size_t)(suffix - s->symbol));
    const uint64_t *start = map64_get(starts, hash_bytes(name, s->object));
    if (!start) start = map64_get(starts, hash_bytes(name, 0));
    return start ? *start : 0;
}

/* A function without a symbol is named after the symbol before it, which is usually from the same source file. */
static void add_functions(struct elf_program *p, const struct buffer *spans) {
    struct span named = {.symbol = ""};
    struct map64 starts = index_symbols(spans);
    uint64_t end = 0;
    for (size_t i = 0; i < COUNT_IN(span, *spans); i++) {
        const struct span *s = &ITEMS_OF(span, *spans)[i];
        if (s->start < end) continue;
        if (s->symbol) named = *s;
        struct elf_function f = {s->start, end = s->end, .split_from = find_split_function(&starts, s)};
        name_native_function(&f, named.symbol, listing_text(p->listing, program_line_at(p, f.start).file));
        if (!s->symbol) {
            char *before = f.name;
            f.name = xformat("%s%s%#lx", before, *before ? "+" : "", s->start - named.start);
            f.is_runtime = f.is_generated = f.is_check = false;
            free(before);
        }
        program_add_function(p, f);
    }
    map64_free(&starts);
}

/* A static program contains the C library. If its `main` has lines, the library is the code that has none. */
static void mark_static_runtime(struct elf_program *p) {
    bool main_has_lines = false;
    if (section_named(p->elf, ".interp")) return;
    for (size_t i = 0; i < p->functions_count; i++)
        main_has_lines |= !strcmp(p->functions[i].name, "main") && program_line_at(p, p->functions[i].start).line;
    for (size_t i = 0; main_has_lines && i < p->functions_count; i++)
        p->functions[i].is_runtime |= !program_line_at(p, p->functions[i].start).file;
}

void native_program_read(struct elf_program *p) {
    struct buffer all = {};
    int fd;
    Elf *debug = section_named(p->elf, ".debug_line") ? nullptr : find_debug_file(p, &fd);
    read_lines(p, debug ? debug : p->elf);
    read_frames(p->elf, &all);
    read_symbols(p->elf, ".dynsym", &all);
    read_symbols(debug ? debug : p->elf, ".symtab", &all);
    if (all.size) qsort(all.data, COUNT_IN(span, all), sizeof(struct span), order_spans);
    add_functions(p, &all);
    mark_static_runtime(p);
    buffer_free(&all);
    elf_end(debug);
    if (debug) close(fd);
}
