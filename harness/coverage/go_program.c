/* Reads the table with which the runtime of Go 1.18 and later prints its stacks. Even a stripped program has it. */
#include "harness/coverage/internal.h"

#define HEADER_BYTES 8
#define MODULE_TEXT_WORD 22 /* the member `text` of runtime.moduledata */

struct go_table {
    struct bytes data;
    uint64_t address;
    struct {
        uint64_t functions_count, files_count, text;
        uint64_t names, units, files, values, functions; /* offsets of the parts */
    } header;
};

struct value_table { /* maps the addresses of a function to numbers */
    struct reader reader;
    uint64_t end; /* `value` holds below this address */
    uint32_t value;
};

bool is_go_program(Elf *elf) {
    return section_named(elf, ".gopclntab") || section_named(elf, ".go.buildinfo");
}

static struct reader table_reader(const struct go_table *t, uint64_t offset) {
    return (struct reader){t->data.data, t->data.size, offset, .failed = offset > t->data.size};
}

static uint32_t table_u32(const struct go_table *t, uint64_t offset) {
    struct reader r = table_reader(t, offset);
    return read_u32(&r);
}

static const char *table_text(const struct go_table *t, uint64_t offset) {
    bool fits = offset < t->data.size && memchr(t->data.data + offset, 0, t->data.size - offset);
    return fits ? (const char *)t->data.data + offset : "";
}

/* The table of a position-independent program lies somewhere in the relocated data. */
static bool find_table(Elf *elf, struct go_table *t) {
    static const char *const sections[] = {".gopclntab", ".data.rel.ro.gopclntab", ".data.rel.ro"};
    static const char *const headers[] = {"\xf1\xff\xff\xff\0\0\1\10", "\xf0\xff\xff\xff\0\0\1\10"}; /* 1.20, 1.18 */
    for (size_t i = 0; i < sizeof sections / sizeof *sections; i++) {
        GElf_Shdr section;
        struct bytes data = section_bytes(section_named(elf, sections[i]));
        for (size_t version = 0; version < sizeof headers / sizeof *headers; version++) {
            const uint8_t *found = memmem(data.data, data.size, headers[version], HEADER_BYTES);
            if (!found || !gelf_getshdr(section_named(elf, sections[i]), &section)) continue;
            size_t skipped = (size_t)(found - data.data);
            *t = (struct go_table){bytes_of(found, data.size - skipped), section.sh_addr + skipped};
            if (t->data.size < HEADER_BYTES + sizeof t->header) continue;
            memcpy(&t->header, found + HEADER_BYTES, sizeof t->header);
            return t->header.functions_count < t->data.size / sizeof(uint64_t);
        }
    }
    return false;
}

/* Not every version has the address of the code in the table. runtime.moduledata has it, and begins with the addresses
 * of the table and of its names. */
static uint64_t find_text(Elf *elf, const struct go_table *t) {
    const uint64_t start[] = {t->address, t->address + t->header.names};
    for (Elf_Scn *section = nullptr; (section = elf_nextscn(elf, section));) {
        GElf_Shdr header;
        if (!gelf_getshdr(section, &header) || !(header.sh_flags & SHF_WRITE)) continue;
        struct bytes data = section_bytes(section);
        const uint8_t *found = memmem(data.data, data.size, start, sizeof start);
        if (!found) continue;
        struct reader r = {data.data, data.size, (size_t)(found - data.data)};
        reader_take(&r, MODULE_TEXT_WORD * sizeof(uint64_t));
        return read_u64(&r);
    }
    return t->header.text;
}

static uint32_t read_varint(struct reader *r) {
    uint32_t value = 0;
    for (unsigned shift = 0; shift < 32; shift += 7) {
        uint8_t byte = read_u8(r);
        value |= (uint32_t)(byte & 0x7f) << shift;
        if (byte < 0x80) break;
    }
    return value;
}

/* Returns false at the end of the table. */
static bool next_value(struct value_table *v, bool is_first) {
    uint32_t change = read_varint(&v->reader);
    if (!change && !is_first) return false;
    v->value += change & 1 ? ~(change >> 1) : change >> 1;
    v->end += read_varint(&v->reader);
    return !v->reader.failed;
}

/* `record` is the offset of the function's runtime._func. */
static void add_rows(struct elf_program *p, const struct go_table *t, uint64_t record, uint64_t start) {
    uint32_t files_at = table_u32(t, record + 20), lines_at = table_u32(t, record + 24);
    uint32_t unit = table_u32(t, record + 32);
    struct value_table files = {table_reader(t, t->header.values + files_at), start, UINT32_MAX};
    struct value_table lines = {table_reader(t, t->header.values + lines_at), start, UINT32_MAX};
    struct line_row row = {start};
    if (!files_at || !lines_at) program_add_row(p, row);
    for (bool is_first = true; files_at && lines_at; is_first = false) {
        if (files.end == row.address) {
            if (!next_value(&files, is_first)) return;
            uint32_t name = table_u32(t, t->header.units + sizeof name * ((uint64_t)unit + files.value));
            row.source.file = listing_add_text(p->listing, table_text(t, t->header.files + name));
        }
        if (lines.end == row.address && !next_value(&lines, is_first)) return;
        row.source.line = lines.value;
        program_add_row(p, row);
        row.address = files.end < lines.end ? files.end : lines.end;
    }
}

void go_program_read(struct elf_program *p) {
    struct go_table t;
    uint64_t text = find_table(p->elf, &t) ? find_text(p->elf, &t) : 0;
    for (uint64_t i = 0; text && i < t.header.functions_count; i++) {
        uint64_t entry = t.header.functions + 8 * i, record = t.header.functions + table_u32(&t, entry + 4);
        struct elf_function f = {text + table_u32(&t, entry), text + table_u32(&t, entry + 8)};
        size_t first_row = p->rows_count;
        add_rows(p, &t, record, f.start);
        const char *file = listing_text(p->listing, first_row < p->rows_count ? p->rows[first_row].source.file : 0);
        name_go_function(&f, table_text(&t, t.header.names + table_u32(&t, record + 4)), file);
        program_add_function(p, f);
    }
}
