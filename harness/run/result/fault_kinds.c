/* Counts the faults of a run by kind; see the header. */
#include "harness/run/result/fault_kinds.h"

#include <stdlib.h>

#include "harness/run/judge/judge.h"

static struct fault_count *find_or_add(struct fault_kinds *all, const char *name) {
    size_t size = fault_name_size(name);
    for (size_t i = 0; i < all->count; i++)
        if (strncmp(all->list[i].name, name, size) == 0 && !all->list[i].name[size]) return &all->list[i];
    ARRAY_ROOM(all->list, all->count, all->capacity);
    all->list[all->count] = (struct fault_count){.name = xformat("%.*s", (int)size, name)};
    return &all->list[all->count++];
}

static char *why_no_effect(const struct facts *f, uint32_t fault) {
    const struct fallback *refusal = fault_refusal(f, fault);
    if (refusal) return xstrdup(refusal->text);
    struct buffer why = {};
    explain_no_effect(f, fault, &why);
    return buffer_text(&why);
}

struct fault_kinds fault_kinds_of(const struct facts *f) {
    const struct history *h = f->history;
    struct fault_kinds all = {};
    for (uint32_t i = 0; i < h->faults_count; i++) {
        if (i < f->nemeses.skipped_count && f->nemeses.skipped[i]) continue;
        struct fault_count *kind = find_or_add(&all, history_text(h, h->faults[i].name));
        kind->started++;
        kind->took_effect += fault_took_effect(f, i);
        if (kind->why && *kind->why && !kind->took_effect) continue; /* the first reason stands for the others */
        free(kind->why);
        kind->why = kind->took_effect ? nullptr : why_no_effect(f, i);
    }
    return all;
}

void fault_kinds_free(struct fault_kinds *all) {
    for (size_t i = 0; i < all->count; i++) {
        free(all->list[i].name);
        free(all->list[i].why);
    }
    free(all->list);
    *all = (struct fault_kinds){};
}
