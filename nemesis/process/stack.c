/* Unwinds the stack of a stopped thread with libdw, and names its frames by the program's own symbols and debug
 * information. It never looks for separate debug files: libdw might ask a server for them, and the same crash would get
 * different names on different machines. */
#include "nemesis/process/crash.h"

#include <dwarf.h>
#include <elfutils/libdwfl.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/rust_symbols.h"

#define DEPTH_MAX 256u /* ends the walk through a damaged stack */

struct walk {
    Dwfl *dwfl;
    struct process_crash *crash;
    pid_t tid;
    uint64_t at;
    uint32_t depth;
    bool found;
};

/* The paths are those of the process, which has mounts of its own. */
static int open_object(Dwfl_Module *module, void **walk, const char *name, Dwarf_Addr base, char **path, Elf **elf) {
    if (*name != '/') return -1;
    char *own = xformat("/proc/%d/root%s", ((struct walk *)*walk)->tid, name);
    int fd = open(own, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    free(own);
    return fd;
}

static int no_debug_file(Dwfl_Module *module, void **walk, const char *name, Dwarf_Addr base, const char *path,
                         const char *link, GElf_Word crc, char **debug_path) {
    return -1;
}

static int remember_walk(Dwfl_Module *module, void **slot, const char *name, Dwarf_Addr base, void *walk) {
    *slot = walk;
    return DWARF_CB_OK;
}

static void copy_last_part(char *out, size_t size, const char *path) {
    snprintf(out, size, "%s", path ? basename(path) : "");
}

static void add_frame(struct process_crash *crash, const struct crash_frame *f) {
    if (crash->frames_count < CRASH_FRAMES_MAX) crash->frames[crash->frames_count++] = *f;
}

/* dwfl_module_addrdie needs an index of addresses, which clang does not write. */
static Dwarf_Die *find_unit(Dwfl_Module *module, Dwarf_Addr pc, Dwarf_Addr *bias) {
    Dwarf_Die *unit = nullptr;
    while ((unit = dwfl_module_nextcu(module, unit, bias)) && dwarf_haspc(unit, pc - *bias) != 1) continue;
    return unit;
}

static Dwarf_Word number_of(Dwarf_Die *die, unsigned name) {
    Dwarf_Attribute attribute;
    Dwarf_Word number;
    return dwarf_formudata(dwarf_attr(die, name, &attribute), &number) == 0 ? number : 0;
}

/* Adds a frame for each function that is inlined at the address, and leaves in *f the place in the outermost one. */
static void add_source(struct process_crash *crash, Dwarf_Die *unit, Dwarf_Addr pc, struct crash_frame *f) {
    Dwarf_Line *line = dwarf_getsrc_die(unit, pc);
    int number = 0;
    if (line && dwarf_lineno(line, &number) == 0)
        copy_last_part(f->file, sizeof f->file, dwarf_linesrc(line, nullptr, nullptr));
    f->line = (uint32_t)number;

    /* The scopes of an address follow an inlined function to its definition; those of a DIE lead to its callers. */
    Dwarf_Die *innermost = nullptr, *scopes = nullptr;
    Dwarf_Files *files = nullptr;
    int count = dwarf_getscopes(unit, pc, &innermost) > 0 ? dwarf_getscopes_die(innermost, &scopes) : 0;
    dwarf_getsrcfiles(unit, &files, nullptr);
    for (int i = 0; i < count; i++) {
        int tag = dwarf_tag(&scopes[i]);
        const char *name = dwarf_diename(&scopes[i]);
        if (tag == DW_TAG_subprogram && name) snprintf(f->function, sizeof f->function, "%s", name);
        if (tag == DW_TAG_subprogram) break;
        if (tag != DW_TAG_inlined_subroutine) continue;

        struct crash_frame inlined = *f;
        snprintf(inlined.function, sizeof inlined.function, "%s", name ? name : "");
        add_frame(crash, &inlined);
        copy_last_part(f->file, sizeof f->file,
                       dwarf_filesrc(files, number_of(&scopes[i], DW_AT_call_file), nullptr, nullptr));
        f->line = (uint32_t)number_of(&scopes[i], DW_AT_call_line);
    }
    free(innermost);
    free(scopes);
}

static void add_address(const struct walk *w, Dwarf_Addr pc) {
    struct crash_frame f = {};
    Dwfl_Module *module = dwfl_addrmodule(w->dwfl, pc);
    if (module) {
        Dwarf_Addr start, bias;
        GElf_Off offset;
        GElf_Sym symbol;
        copy_last_part(f.object, sizeof f.object,
                       dwfl_module_info(module, nullptr, &start, nullptr, nullptr, nullptr, nullptr, nullptr));
        f.offset = pc - start;
        const char *name = dwfl_module_addrinfo(module, pc, &offset, &symbol, nullptr, nullptr, nullptr);
        if (name && offset < symbol.st_size) {
            char *rust_name = rust_symbol_name(name); /* the symbol is often too long to be kept */
            snprintf(f.function, sizeof f.function, "%s", rust_name ? rust_name : name);
            free(rust_name);
        }
        Dwarf_Die *unit = find_unit(module, pc, &bias);
        if (unit) add_source(w->crash, unit, pc - bias, &f);
    }
    add_frame(w->crash, &f);
}

static int on_frame(Dwfl_Frame *frame, void *walk) {
    struct walk *w = walk;
    Dwarf_Addr pc;
    bool was_interrupted; /* otherwise pc is a return address, which may belong to the line after the call */
    if (!dwfl_frame_pc(frame, &pc, &was_interrupted)) return DWARF_CB_ABORT;
    w->found |= was_interrupted && pc == w->at;
    if (w->found) add_address(w, pc - !was_interrupted);
    return w->crash->frames_count < CRASH_FRAMES_MAX && ++w->depth < DEPTH_MAX ? DWARF_CB_OK : DWARF_CB_ABORT;
}

bool crash_read_stack(struct process_crash *crash, pid_t pid, pid_t tid, uint64_t at) {
    static const Dwfl_Callbacks callbacks = {.find_elf = open_object, .find_debuginfo = no_debug_file};
    struct walk w = {dwfl_begin(&callbacks), crash, tid, at};
    crash->frames_count = 0;
    if (w.dwfl && dwfl_linux_proc_report(w.dwfl, tid) == 0 && dwfl_report_end(w.dwfl, nullptr, nullptr) == 0) {
        dwfl_getmodules(w.dwfl, remember_walk, &w, 0);
        if (dwfl_linux_proc_attach(w.dwfl, pid, true) == 0) dwfl_getthread_frames(w.dwfl, tid, on_frame, &w);
    }
    dwfl_end(w.dwfl);
    return w.found;
}
