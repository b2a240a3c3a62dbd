/* Makes the listing of an ELF file: splits its own functions into basic blocks, and finds the source lines of each. */
#include "harness/coverage/internal.h"

#include <capstone/capstone.h>
#include <stdlib.h>

struct step {                 /* an instruction */
    uint64_t address, target; /* `target` is that of a direct jump or call, or 0 */
    uint64_t table;           /* an address that it uses, where a jump table may be, or 0 */
    enum { STEP_PLAIN, STEP_PADDING, STEP_CALL, STEP_BRANCH, STEP_LEAVE } kind;
    bool has_offsets; /* the table would have offsets from its own start, not addresses */
    bool is_proven;   /* control flow leads here, so it is not data */
    bool begins_block;
};

struct splitter {
    struct elf_program program;
    csh disassembler;
    cs_insn *instruction;
    struct step *steps; /* of the current function */
    size_t count, capacity;
    struct map64 own_folders; /* hashes of the folders with the system's own sources */
};

struct bytes section_bytes(Elf_Scn *section) {
    const Elf_Data *data = elf_rawdata(section, nullptr);
    return data && data->d_buf ? bytes_of(data->d_buf, data->d_size) : bytes_of("", 0);
}

static const char *section_name(Elf *elf, Elf_Scn *section) {
    GElf_Shdr header;
    size_t names;
    bool is_known = gelf_getshdr(section, &header) && elf_getshdrstrndx(elf, &names) == 0;
    const char *name = is_known ? elf_strptr(elf, names, header.sh_name) : nullptr;
    return name ? name : "";
}

Elf_Scn *section_named(Elf *elf, const char *name) {
    Elf_Scn *section = elf_nextscn(elf, nullptr);
    while (section && strcmp(section_name(elf, section), name) != 0) section = elf_nextscn(elf, section);
    return section;
}

void program_add_function(struct elf_program *p, struct elf_function f) {
    ARRAY_ROOM(p->functions, p->functions_count, p->functions_capacity);
    p->functions[p->functions_count++] = f;
}

void program_add_row(struct elf_program *p, struct line_row row) {
    ARRAY_ROOM(p->rows, p->rows_count, p->rows_capacity);
    p->rows[p->rows_count++] = row;
}

/* Returns the first row with a file at the address, or else the row that the address lies in. */
static size_t first_row(const struct elf_program *p, uint64_t address) {
    BISECT(size_t, i, 0, p->rows_count, p->rows[i].address < address);
    while (i < p->rows_count && p->rows[i].address == address && !p->rows[i].source.file) i++;
    return i && (i == p->rows_count || p->rows[i].address > address) ? i - 1 : i;
}

struct source_line program_line_at(const struct elf_program *p, uint64_t address) {
    size_t i = first_row(p, address);
    return i < p->rows_count && p->rows[i].address <= address ? p->rows[i].source : (struct source_line){};
}

/* Returns the rest of the section of code, or of data, that has the address. Sets *offset to its place in the file. */
static struct bytes bytes_from(Elf *elf, uint64_t address, bool is_code, uint64_t *offset) {
    for (Elf_Scn *section = nullptr; (section = elf_nextscn(elf, section));) {
        GElf_Shdr h;
        if (!gelf_getshdr(section, &h) || !h.sh_addr || address - h.sh_addr >= h.sh_size) continue;
        if (!(h.sh_flags & SHF_EXECINSTR) == is_code || strstr(section_name(elf, section), "plt")) continue;
        struct bytes all = section_bytes(section);
        size_t skipped = address - h.sh_addr;
        *offset = h.sh_offset + skipped;
        if (skipped < all.size) return bytes_of(all.data + skipped, all.size - skipped);
    }
    return bytes_of("", 0);
}

static struct step describe_step(const struct splitter *s) {
    const cs_insn *i = s->instruction;
    const cs_x86 *x86 = &i->detail->x86;
    struct step step = {i->address};
    if (i->id == X86_INS_NOP || i->id == X86_INS_INT3) step.kind = STEP_PADDING;
    if (cs_insn_group(s->disassembler, i, CS_GRP_JUMP)) step.kind = STEP_BRANCH;
    if (i->id == X86_INS_CALL) step.kind = STEP_CALL;
    if (step.kind >= STEP_CALL && x86->op_count && x86->operands[0].type == X86_OP_IMM)
        step.target = (uint64_t)x86->operands[0].imm;
    if (i->id == X86_INS_JMP || i->id == X86_INS_RET || i->id == X86_INS_UD2 || i->id == X86_INS_HLT)
        step.kind = STEP_LEAVE;
    const cs_x86_op *source = &x86->operands[x86->op_count ? x86->op_count - 1 : 0];
    step.has_offsets = i->id == X86_INS_LEA && source->mem.base == X86_REG_RIP;
    if (step.has_offsets || (source->type == X86_OP_MEM && !source->mem.base && source->mem.scale == 8))
        step.table = (uint64_t)source->mem.disp + (step.has_offsets ? i->address + i->size : 0);
    return step;
}

static struct step *step_at(const struct splitter *s, uint64_t address) {
    BISECT(size_t, i, 0, s->count, s->steps[i].address < address);
    return i < s->count && s->steps[i].address == address ? &s->steps[i] : nullptr;
}

/* A table ends at the first entry that is not an instruction of the function. */
static void follow_table(const struct splitter *s, const struct step *user) {
    struct bytes table = bytes_from(s->program.elf, user->table, false, &(uint64_t){});
    for (struct reader r = {table.data, table.size};;) {
        uint64_t entry = user->has_offsets ? user->table + (uint64_t)(int32_t)read_u32(&r) : read_u64(&r);
        struct step *step = step_at(s, entry);
        if (r.failed || !step) return;
        step->begins_block = true;
    }
}

static bool begins_line(const struct elf_program *p, uint64_t address) {
    size_t i = first_row(p, address);
    return i < p->rows_count && p->rows[i].address == address && p->rows[i].source.file;
}

/* A block begins at the target of a jump, and after a jump or return. Bytes that nothing leads to may be data, which a
 * breakpoint would change. Returns false if a jump shows that the instructions were decoded wrongly. */
static bool follow_control_flow(const struct splitter *s, const struct elf_function *f) {
    for (bool has_grown = true; has_grown;) { /* a jump may lead back to a step that was passed over */
        bool is_led_to = false, is_after_jump = false;
        has_grown = false;
        for (struct step *step = s->steps; step < s->steps + s->count; step++) {
            is_led_to = is_led_to || step->begins_block || begins_line(&s->program, step->address);
            if (is_led_to && !step->is_proven) {
                step->is_proven = has_grown = true;
                step->begins_block |= is_after_jump && step->kind != STEP_PADDING;
                if (step->table) follow_table(s, step);
                bool stays = step->kind >= STEP_BRANCH && step->target >= f->start && step->target < f->end;
                if (stays && !step_at(s, step->target)) return false;
                if (stays) step_at(s, step->target)->begins_block = true;
            }
            if (step->kind != STEP_PADDING) is_after_jump = step->kind >= STEP_BRANCH;
            is_led_to &= step->kind != STEP_LEAVE;
        }
    }
    return true;
}

/* Returns false if blocks may be missing. A function that cannot be decoded is one block. */
static bool decode(struct splitter *s, const struct elf_function *f, struct bytes code) {
    uint64_t address = f->start;
    for (s->count = 0; cs_disasm_iter(s->disassembler, &code.data, &code.size, &address, s->instruction);) {
        ARRAY_ROOM(s->steps, s->count, s->capacity);
        s->steps[s->count++] = describe_step(s);
    }
    s->steps[0].begins_block = true;
    if (code.size || !follow_control_flow(s, f)) {
        s->steps[0] = (struct step){f->start, .begins_block = true};
        s->count = 1;
        return false;
    }
    for (size_t i = 0; i < s->count; i++)
        if (!s->steps[i].is_proven && s->steps[i].kind != STEP_PADDING) return false;
    return true;
}

static const struct elf_function *function_at(const struct elf_program *p, uint64_t start) {
    BISECT(size_t, i, 0, p->functions_count, p->functions[i].start < start);
    return i < p->functions_count && p->functions[i].start == start ? &p->functions[i] : nullptr;
}

/* Returns whether the first call in the steps is one that the compiler has added. */
static bool is_check(const struct elf_program *p, const struct step *step, const struct step *end) {
    while (step < end && step->kind != STEP_CALL) step++;
    if (step == end) return false;
    const struct elf_function *called = function_at(p, step->target);
    return called && called->is_check;
}

static uint64_t hash_folder(const struct listing *l, uint32_t file) {
    const char *path = listing_text(l, file);
    return hash_bytes(bytes_of(path, (size_t)(basename(path) - path)), 0);
}

static bool is_own_line(const struct splitter *s, struct source_line line) {
    return line.line && map64_get(&s->own_folders, hash_folder(s->program.listing, line.file));
}

/* Returns the line 0 if the function has none of the system's own. */
static struct source_line first_own_line(const struct splitter *s, const struct elf_function *f) {
    const struct elf_program *p = &s->program;
    for (size_t i = first_row(p, f->start); i < p->rows_count && p->rows[i].address < f->end; i++)
        if (is_own_line(s, p->rows[i].source)) return p->rows[i].source;
    return (struct source_line){};
}

/* A cold piece often begins with inlined code, such as a destructor. So it takes the first line of its function. */
static struct source_line definition_of(const struct splitter *s, const struct elf_function *f) {
    const struct elf_function *whole = f->split_from ? function_at(&s->program, f->split_from) : nullptr;
    struct source_line line = first_own_line(s, whole ? whole : f);
    return whole && !line.line ? first_own_line(s, f) : line;
}

/* Leaves out the lines that were inlined from the code of others. Returns how many it has added. */
static uint16_t add_lines(const struct splitter *s, uint64_t start, uint64_t end) {
    const struct elf_program *p = &s->program;
    struct source_line last = {};
    uint16_t count = 0;
    for (size_t i = first_row(p, start); i < p->rows_count && p->rows[i].address < end && count < UINT16_MAX; i++) {
        struct source_line line = p->rows[i].source;
        if ((line.line == last.line && line.file == last.file) || !is_own_line(s, line)) continue;
        buffer_append(&p->listing->lines, &line, sizeof line);
        last = line;
        count++;
    }
    return count;
}

/* Rust and C++ inline much of a program into the generic functions of their libraries. Of those, only the blocks with
 * lines of the system count. */
static void add_blocks(struct splitter *s, const struct elf_function *f) {
    struct source_line source = definition_of(s, f);
    if (!f->is_own && (!f->is_runtime || f->is_generated || !source.line)) return;
    struct listing *l = s->program.listing;
    uint64_t offset = 0;
    struct bytes code = bytes_from(s->program.elf, f->start, true, &offset);
    if (f->end <= f->start || f->end - f->start > code.size || code.data[0] == INT3) return;
    l->header.incomplete += !decode(s, f, bytes_of(code.data, f->end - f->start));
    for (const struct step *first = s->steps, *next, *end = s->steps + s->count; first < end; first = next) {
        for (next = first + 1; next < end && !next->begins_block;) next++;
        uint64_t at = first->address - f->start;
        if (code.data[at] == INT3 || (at && is_check(&s->program, first, next))) continue;
        struct block b = {offset + at, (uint32_t)COUNT_IN(function, l->functions),
                          add_lines(s, first->address, next < end ? next->address : f->end), code.data[at]};
        if (f->is_own || b.lines) buffer_append(&l->blocks, &b, sizeof b);
    }
    struct function added = {listing_add_text(l, f->name), 0, source.file, source.line};
    if (f->is_own && f->package) added.package = listing_add_text(l, f->package);
    buffer_append(&l->functions, &added, sizeof added);
}

/* A function may begin with inlined code. So a package of Go takes the folder in which most of its functions begin. */
static void find_own_folders(struct splitter *s, bool is_go) {
    const struct elf_program *p = &s->program;
    struct map64 votes = {}, most_votes = {};
    for (int is_counted = !is_go; is_counted <= 1; is_counted++) {
        for (const struct elf_function *f = p->functions; f < p->functions + p->functions_count; f++) {
            if (!f->file || !f->is_own || is_runtime_file(listing_text(p->listing, f->file))) continue;
            uint64_t folder = hash_folder(p->listing, f->file);
            uint64_t package = is_go ? hash_bytes(bytes_str(f->package), 0) : 0;
            uint64_t *count = map64_put(&votes, hash_mix(package, folder), nullptr);
            uint64_t *most = map64_put(&most_votes, package, nullptr);
            if (!is_counted && ++*count > *most) *most = *count;
            if (is_counted && *count == *most) map64_put(&s->own_folders, folder, nullptr);
        }
    }
    map64_free(&votes);
    map64_free(&most_votes);
}

/* Returns why there are no blocks, or "". */
static const char *split_program(struct splitter *s, const struct own_code *own) {
    struct elf_program *p = &s->program;
    GElf_Ehdr header;
    if (!gelf_getehdr(p->elf, &header) || header.e_machine != EM_X86_64) return "it is not a program for x86-64";
    bool is_go = is_go_program(p->elf);
    (is_go ? go_program_read : native_program_read)(p);
    if (!p->functions_count) return is_go ? "harrow reads the tables of Go 1.18 and later" : "it lists no functions";
    for (struct elf_function *f = p->functions; f < p->functions + p->functions_count; f++) {
        f->file = program_line_at(p, f->start).file;
        f->is_own = is_own_function(p->listing, own, f);
    }
    if (cs_open(CS_ARCH_X86, CS_MODE_64, &s->disassembler) != CS_ERR_OK) return "Capstone cannot decode x86-64";
    cs_option(s->disassembler, CS_OPT_DETAIL, CS_OPT_ON);
    if (!(s->instruction = cs_malloc(s->disassembler))) out_of_memory(sizeof *s->instruction);
    find_own_folders(s, is_go);
    ARRAY_ROOM(s->steps, s->count, s->capacity);
    for (size_t i = 0; i < p->functions_count; i++) add_blocks(s, &p->functions[i]);
    cs_free(s->instruction, 1);
    cs_close(&s->disassembler);
    return p->listing->blocks.size ? ""
                                   : "none of its functions is the system's own; see `coverage` in the target file";
}

void listing_make(struct listing *l, int fd, const char *path, const struct own_code *own) {
    elf_version(EV_CURRENT);
    struct splitter s = {{elf_begin(fd, ELF_C_READ, nullptr), path, l}};
    listing_add_text(l, "");
    l->header.why = listing_add_text(l, split_program(&s, own));
    for (size_t i = 0; i < s.program.functions_count; i++) {
        free(s.program.functions[i].name);
        free(s.program.functions[i].package);
    }
    free(s.program.functions);
    free(s.program.rows);
    free(s.steps);
    map64_free(&s.own_folders);
    elf_end(s.program.elf);
}
