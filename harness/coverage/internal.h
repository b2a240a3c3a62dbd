/*
 * Private to harness/coverage.
 *
 *   go_program.c      reads the functions and source lines of a Go program
 *   native_program.c  does the same for C, C++ and Rust
 *   names.c           demangles names, and decides which programs and functions are the system's own
 *   blocks.c          splits the functions into basic blocks, which gives the listing of a program
 *   listing.c         stores and loads a listing
 *   journal.c         the file that the workers share
 *   collect.c         what a worker notes during a run
 *   parts.c           counts by package, file and function
 *   lcov.c            writes LCOV
 *   summary.c         the result as JSON
 */
#pragma once

#include <gelf.h>
#include <sys/stat.h>

#include "harness/coverage/coverage.h"

#define NO_SEED UINT64_MAX

/* In these two, a text is an offset in the listing's `texts`. The offset 0 is the empty text. */
struct function {
    uint32_t name, package, file, line;
};
struct source_line {
    uint32_t file, line;
};

struct listing { /* the system's own code in one ELF file */
    struct listing_header {
        uint64_t file_hash;
        uint32_t why;        /* a text: why it has no blocks */
        uint32_t incomplete; /* functions with bytes that harrow cannot prove to be instructions */
    } header;
    struct buffer blocks, functions, lines, texts; /* arrays; `lines` has those of each block in turn */
    struct map64 known_texts;                      /* while it is built */
};
#define ITEMS_OF(type, buffer) ((struct type *)(void *)(buffer).data)
#define COUNT_IN(type, buffer) ((buffer).size / sizeof(struct type))

/* listing.c */
uint32_t listing_add_text(struct listing *l, const char *text);
static inline const char *listing_text(const struct listing *l, uint32_t text) {
    return (const char *)l->texts.data + text;
}
bool listing_has_text(const struct listing *l, const char *text);
void listing_store(const struct listing *l, struct buffer *out);
void listing_load(struct listing *l, struct bytes stored); /* from a record whose checksum is right */
void listing_free(struct listing *l);

struct elf_program { /* what the tables of an ELF file say about its code */
    Elf *elf;
    const char *path;
    struct listing *listing; /* gets the texts */
    struct elf_function {
        uint64_t start, end;
        char *name, *package; /* owned; `package` may be NULL */
        uint32_t file;        /* a text: the source of its first instruction */
        uint64_t split_from;  /* of a cold piece: the start of its function; otherwise 0 */
        bool is_own;
        bool is_runtime;   /* of the language's runtime or standard library */
        bool is_generated; /* by the compiler, without a source */
        bool is_check;     /* the compiler adds its calls, to grow the stack, for the collector, or to check bounds */
    } *functions;          /* sorted by address */
    size_t functions_count, functions_capacity;
    struct line_row {
        uint64_t address; /* the row lasts until the next one */
        uint32_t order;   /* among the rows of one address */
        struct source_line source;
    } *rows; /* sorted */
    size_t rows_count, rows_capacity;
};

/* blocks.c */
void listing_make(struct listing *l, int fd, const char *path, const struct own_code *own);
struct bytes section_bytes(Elf_Scn *section);
Elf_Scn *section_named(Elf *elf, const char *name); /* NULL if there is none */
void program_add_function(struct elf_program *p, struct elf_function f);
void program_add_row(struct elf_program *p, struct line_row row);
struct source_line program_line_at(const struct elf_program *p, uint64_t address);

/* go_program.c and native_program.c */
bool is_go_program(Elf *elf);
void go_program_read(struct elf_program *p);
void native_program_read(struct elf_program *p);

/* names.c */
void name_go_function(struct elf_function *f, const char *symbol, const char *file);
void name_native_function(struct elf_function *f, const char *symbol, const char *file);
bool is_runtime_file(const char *path);
bool is_own_function(struct listing *l, const struct own_code *own, const struct elf_function *f);
enum file_kind { FILE_OWN, FILE_INTERPRETER, FILE_OTHER_PROGRAM, FILE_IGNORED };
enum file_kind classify_file(const struct code_coverage *c, const struct code_file *file, const char *path);

/* What a run says besides its blocks. The key of a remark in the journal begins with its kind. */
enum remark { REMARK_NOTE, REMARK_NO_BLOCKS /* also a note */, REMARK_LEFT_OUT, REMARK_LOG_LINE };

struct covered_program {
    struct covered_program *next;
    uint64_t id; /* a hash of the stored listing, which depends on the debug files, too */
    struct listing listing;
    uint64_t *first_seeds; /* for each block, the lowest seed that has reached it, or NO_SEED */
    uint64_t first_seed;   /* the lowest seed that has run the program */
    char *name;            /* in that run */

    /* In a worker. */
    struct stat file; /* that was last seen to have this content */
    char *name_in_run;
    struct watched_code watched; /* `states` is NULL until the current run uses the program */
};

struct code_coverage {
    const struct own_code *own;
    const char *command;
    int journal;
    off_t journal_read; /* the end of the last record that this process has read */

    /* What the journal says. */
    struct covered_program *programs; /* sorted by id */
    uint64_t *seeds;                  /* of the runs; may repeat */
    size_t seeds_count, seeds_capacity;
    json_t *remarks; /* an object; each value is {seed, text}, of the lowest seed that has it */

    /* The current run. */
    uint64_t seed;
    json_t *run_remarks; /* an object of texts */
};

/* journal.c */
enum record_kind { RECORD_LISTING = 1, RECORD_RUN };
void journal_lock(struct code_coverage *c); /* and reads the new records */
void journal_unlock(const struct code_coverage *c);
void journal_append(struct code_coverage *c, enum record_kind kind, struct bytes content); /* needs the lock */

/* lcov.c */
struct lcov_function {
    const char *name;
    uint32_t line;
    bool has_run;
};
struct lcov_line {
    uint32_t number;
    bool is_reached;
};
/* Takes arrays of these two. The lines must ascend; it sorts the functions. */
void lcov_write_file(struct buffer *out, const char *path, struct buffer *functions, const struct buffer *lines);

/* parts.c */
/* Sets the summary's totals, appends to its four lists of parts, and appends the LCOV. */
void count_parts(const struct covered_program *programs, uint64_t last_seed, json_t *summary, struct buffer *lcov);
