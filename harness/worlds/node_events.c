/* Gives exits and failures their subject, and notes what faults of a disk have delivered. */
#include "harness/worlds/node_events.h"

#include <fnmatch.h>

#include "harness/worlds/world.h"
#include "nemesis/process/crash.h"

void world_note_disk(struct world *w, uint8_t node, const struct disk_counters *now, uint64_t time_ns) {
    struct disk_effects *all = &w->activity.disks;
    const struct disk_counters *last = &all->last[node];
    uint32_t kinds = 0;
    if (now->write_errors > last->write_errors || now->sync_errors > last->sync_errors ||
        now->limits_shown > last->limits_shown)
        kinds |= 1u << DELIVERY_WRITE_ERROR;
    if (now->read_errors > last->read_errors) kinds |= 1u << DELIVERY_READ_ERROR;
    if (now->syncs_stalled > last->syncs_stalled) kinds |= 1u << DELIVERY_STALL;
    if (now->syncs_lied > last->syncs_lied) kinds |= 1u << DELIVERY_FALSE_SYNC;
    if (now->bits_rotted > last->bits_rotted) kinds |= 1u << DELIVERY_BAD_DATA;
    if (now->files_damaged > last->files_damaged) kinds |= 1u << DELIVERY_BAD_DATA;
    all->last[node] = *now;
    if (!kinds) return;

    ARRAY_ROOM(all->list, all->count, all->capacity);
    all->list[all->count++] = (struct disk_effect){time_ns, w->caller.history->faults_count, kinds, node};
}

enum failure_subject subject_of_message(struct bytes message) {
    static const struct {
        const char *glob;
        enum failure_subject subject;
    } rows[] = {
        {"*WARNING: DATA RACE*", SUBJECT_MEMORY},
        {"*fatal error: concurrent map *", SUBJECT_MEMORY},
        {"*[a-z]Sanitizer[: ]*", SUBJECT_MEMORY},
        {"*[0-9]: runtime error:*", SUBJECT_MEMORY},
        {"*segmentation fault*", SUBJECT_MEMORY}, /* a parent reports that of its child */
        {"*invalid memory address or nil pointer dereference*", SUBJECT_MEMORY}, /* Go's words for one */
        {"*double free *", SUBJECT_MEMORY}, /* this and the next three are from glibc */
        {"free(): *", SUBJECT_MEMORY},
        {"malloc(): *corrupt*", SUBJECT_MEMORY},
        {"* detected \\*\\*\\*: terminated*", SUBJECT_MEMORY},
        {"*input/output error*", SUBJECT_IO},
        {"*no space left on device*", SUBJECT_IO},
    };
    char *text = xcalloc(message.size + 1, 1);
    for (size_t i = 0; i < message.size; i++) text[i] = (char)(message.data[i] ? message.data[i] : ' ');

    enum failure_subject subject = SUBJECT_OTHER;
    for (size_t i = 0; i < sizeof rows / sizeof *rows && subject == SUBJECT_OTHER; i++)
        if (fnmatch(rows[i].glob, text, FNM_CASEFOLD) == 0) subject = rows[i].subject;
    free(text);
    return subject;
}

bool exit_may_be_bug(const struct node_exit *x, bool has_other_reasons) {
    bool has_error_status = x->status && x->status < 126; /* a shell exits with 126 or 127 if it cannot run a program */
    return x->place.headline || signal_is_crash(x->signal) || (has_error_status && !has_other_reasons);
}

enum failure_subject subject_of_exit(const struct node_exit *x) {
    switch (x->signal ? x->signal : x->status - SHELL_SIGNAL_BASE) {
    case SIGSEGV: return SUBJECT_MEMORY;
    case SIGBUS: return SUBJECT_IO; /* this is how a read or write of a mapped file fails */
    case SIGFPE: return SUBJECT_RUNTIME;
    case SIGABRT: return subject_of_message(bytes_str(x->last_line));
    default: return SUBJECT_OTHER;
    }
}
