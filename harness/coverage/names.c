/* Turns symbols into names and packages, and decides by such names what is the system's own code. */
#include "harness/coverage/internal.h"

#include <dlfcn.h>
#include <fnmatch.h>
#include <stdlib.h>

#include "base/rust_symbols.h"

#define IDENTIFIER "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"
#define RUST_HASH_BYTES 19 /* "::h" and 16 digits end a name */

/* These are patterns for fnmatch with FNM_EXTMATCH. Go names some closures of its runtime as in "_.goready.func1". */
#define GO_LIBRARY                                                                                                     \
    "@(archive|bufio|bytes|cmp|compress|container|context|crypto|database|debug|embed|encoding|errors|expvar|flag|"    \
    "fmt|go|hash|html|image|index|internal|io|iter|log|maps|math|mime|net|os|path|plugin|reflect|regexp|runtime|"      \
    "slices|sort|strconv|strings|structs|sync|syscall|testing|text|time|unicode|unique|uuid|vendor|weak|_)?(/*)"
#define GO_CHECKS "runtime.@(morestack|gcWriteBarrier|wb|panic@(Index|Slice|Bounds|dottype|divide|shift))*"
#define RUST_LIBRARY                                                                                                   \
    "@(std|core|alloc|std_detect|panic_unwind|panic_abort|compiler_builtins|hashbrown|addr2line|gimli|object|"         \
    "miniz_oxide|adler|adler2|libc|memchr|rustc_demangle|__rustc)"
#define RUNTIME_SYMBOLS                                                                                                \
    "@(_start|_init|_fini|_dl_relocate_static_pie|__libc_csu_*|_Z?(Z)?(N)?(K)@(S[tabsiod]|9__gnu_cxx|10__cxxabiv1)*|"  \
    "__cxa_*|_Unwind_*|__rust_*|__rdl_*|__rg_*|rust_@(panic|begin_unwind|eh_personality|oom)*)"
#define RUNTIME_FILES                                                                                                  \
    "@(/usr/include/*|*/lib/gcc/*|*/@(libgcc|libstdc++-v3)/*|*/include/c++/*|/rustc/*|/rust/deps/*|"                   \
    "*/rustc-*/@(library|vendor)/*|*/rustlib/*)"
#define INTERPRETERS                                                                                                   \
    "@(java|beam?(.*)|python*([0-9.])|pypy*([0-9.])|ruby*([0-9.])|node?(js)|deno|bun|dotnet|php*([0-9.])|perl*([0-9.]" \
    ")|lua*([0-9.])|luajit*)"
#define LAUNCHERS                                                                                                      \
    "@(sh|dash|bash|zsh|busybox|env|nice|nohup|setsid|setpriv|stdbuf|taskset|timeout|sleep|erlexec|erl_child_setup|"   \
    "epmd|inet_gethost|jspawnhelper)"
#define LOADERS "ld@(-linux*|-musl*|-[0-9]*|.so)"
#define SYSTEM_FOLDERS "?(/usr)/?(s)bin/*"

static bool matches(const char *pattern, const char *text) {
    return text && *text && fnmatch(pattern, text, FNM_EXTMATCH) == 0;
}

static bool matches_any(char *const *patterns, size_t count, const char *text) {
    for (size_t i = 0; i < count; i++)
        if (matches(patterns[i], text)) return true;
    return false;
}

/* The package of "example.org/a/b.(*T).F" is "example.org/a/b". */
void name_go_function(struct elf_function *f, const char *symbol, const char *file) {
    const char *slash = memrchr(symbol, '/', strcspn(symbol, "[(")), *dot = strchr(slash ? slash : symbol, '.');
    f->name = xstrdup(symbol);
    f->package = xformat("%.*s", dot ? (int)(dot - symbol) : 0, symbol);
    f->is_runtime = !*f->package || matches(GO_LIBRARY, f->package);
    f->is_generated = !*file || *file == '<';
    f->is_check = f->is_runtime && matches(GO_CHECKS, symbol);
}

/* The demangler of C++ is loaded only here, so that harrow does not need the C++ library. */
static char *demangle(const char *symbol) {
    static char *(*demangler)(const char *symbol, char *buffer, size_t *size, int *status);
    static void *library;
    char *name = rust_symbol_name(symbol);
    if (strncmp(symbol, "_Z", 2) != 0) return name ? name : xstrdup(symbol);
    if (!library && (library = dlopen("libstdc++.so.6", RTLD_LAZY)))
        *(void **)&demangler = dlsym(library, "__cxa_demangle");
    name = demangler ? demangler(symbol, nullptr, nullptr, &(int){}) : nullptr;
    return name ? name : xstrdup(symbol);
}

/* Rust's older scheme mangles names as C++ does, but appends a hash and escapes the punctuation. */
static void unescape_rust(char *name) {
    static const char *const escapes[][2] = {
        {"_$LT$", "<"}, {"$LT$", "<"},  {"$GT$", ">"},  {"$LP$", "("},   {"$RP$", ")"},  {"$RF$", "&"},
        {"$BP$", "*"},  {"$C$", ","},   {"$u20$", " "}, {"_$u7b$", "{"}, {"$u7b$", "{"}, {"$u7d$", "}"},
        {"$u5b$", "["}, {"$u5d$", "]"}, {"$u3b$", ";"}, {"$u2b$", "+"},  {"..", "::"}};
    enum { ESCAPES = sizeof escapes / sizeof *escapes };
    char *to = name;
    name[strlen(name) - RUST_HASH_BYTES] = 0;
    for (const char *from = name; *from;) {
        size_t i = 0;
        while (i < ESCAPES && strncmp(from, escapes[i][0], strlen(escapes[i][0])) != 0) i++;
        to = i < ESCAPES ? mempcpy(to, escapes[i][1], strlen(escapes[i][1])) : (char *)memmove(to, from, 1) + 1;
        from += i < ESCAPES ? strlen(escapes[i][0]) : 1;
    }
    *to = 0;
}

/* Returns the first crate or namespace in a name, or NULL. */
static char *first_scope(const char *name) {
    const char *end = strstr(name, "::"), *start = end;
    while (start && start > name && strchr(IDENTIFIER, start[-1])) start--;
    return start != end ? xformat("%.*s", (int)(end - start), start) : nullptr;
}

bool is_runtime_file(const char *path) {
    return matches(RUNTIME_FILES, path);
}

/* The package is the crate in Rust, and otherwise the folder of the source, or else the namespace. */
void name_native_function(struct elf_function *f, const char *symbol, const char *file) {
    char *whole = xstrdup(symbol);
    char *suffix = strchr(matches("_ZN*17h*E*", whole) ? strstr(whole, "17h") : whole, '.');
    if (suffix) *suffix = 0; /* such as .cold or .part.0, of a piece that the compiler has split off */
    f->name = demangle(whole);
    size_t size = strlen(f->name);
    bool is_escaped = size > RUST_HASH_BYTES && matches("::h+([0-9a-f])", f->name + size - RUST_HASH_BYTES);
    bool is_rust = is_escaped || matches("_R[NIMXY]*", symbol);
    if (is_escaped) unescape_rust(f->name);
    if (is_rust)
        f->package = is_escaped ? first_scope(f->name) : rust_symbol_crate(symbol);
    else
        f->package = strchr(file, '/') ? xformat("%.*s", (int)(basename(file) - file - 1), file) : first_scope(f->name);
    if (is_rust)
        f->is_runtime = !f->package || matches(RUST_LIBRARY, f->package);
    else
        f->is_runtime = matches(RUNTIME_SYMBOLS, symbol) || is_runtime_file(file);
    f->is_check = is_rust && strcmp(f->name, "core::panicking::panic_bounds_check") == 0;
    free(whole);
}

/* Adds each pattern that matches to the listing's texts, where the summary looks for it. */
static bool function_matches(struct listing *l, char *const *patterns, size_t count, const struct elf_function *f) {
    bool found = false;
    for (char *const *pattern = patterns; pattern < patterns + count; pattern++) {
        const char *file = listing_text(l, f->file);
        if (!matches(*pattern, f->package) && !matches(*pattern, file) && !matches(*pattern, basename(file)) &&
            !matches(*pattern, f->name))
            continue;
        listing_add_text(l, *pattern);
        found = true;
    }
    return found;
}

bool is_own_function(struct listing *l, const struct own_code *own, const struct elf_function *f) {
    bool is_included = own->include_count ? function_matches(l, own->include, own->include_count, f) : !f->is_runtime;
    return !function_matches(l, own->exclude, own->exclude_count, f) && is_included && !f->is_generated;
}

/* A user's own program may be called `node`, too. None of the interpreters is written in Go. */
static bool is_interpreter(const char *name, int fd) {
    if (!matches(INTERPRETERS, name)) return false;
    elf_version(EV_CURRENT);
    Elf *elf = elf_begin(fd, ELF_C_READ, nullptr);
    bool is_go = elf && is_go_program(elf);
    elf_end(elf);
    return !is_go;
}

/* `process` differs from the file's name if a symbolic link or a script was executed. */
enum file_kind classify_file(const struct code_coverage *c, const struct code_file *file, const char *path) {
    const struct own_code *own = c->own;
    const char *name = basename(path), *command = c->command ? basename(c->command) : "";
    bool is_run_by_loader = matches(LOADERS, file->process) && !matches("*.so?(.*)", name);
    if (file->role == CODE_OF_LIBRARY && !is_run_by_loader)
        return matches_any(own->libraries, own->libraries_count, name) ? FILE_OWN : FILE_IGNORED;
    if (matches_any(own->programs, own->programs_count, name)) return FILE_OWN;
    if (is_interpreter(name, file->fd)) return FILE_INTERPRETER;
    if (matches(LAUNCHERS, name) || matches(LOADERS, name)) return FILE_IGNORED;
    if (own->programs_count)
        return matches_any(own->programs, own->programs_count, file->process) ? FILE_OWN : FILE_OTHER_PROGRAM;
    bool is_tool = file->role == CODE_OF_CHILD && matches(SYSTEM_FOLDERS, path);
    return is_tool && strcmp(command, name) != 0 && strcmp(command, file->process) != 0 ? FILE_OTHER_PROGRAM : FILE_OWN;
}
