/* Counts the notes of many runs. In a report, a note is the number of its kind, and then its text unless that is the
 * text of its row. */
#include "harness/search/note_counts.h"

#include "reports/reports.h"

#define KIND_BYTES_MAX 4u /* in JSON, with its comma */
#define NAMES_SHOWN_MAX 3u

static_assert(NOTE_KINDS < 1000, "a kind must fit into KIND_BYTES_MAX");

static bool is_first_of_kind(const struct notes *n, size_t at) {
    for (size_t i = 0; i < at; i++)
        if (n->items[i].kind == n->items[at].kind) return false;
    return true;
}

/* A kind may need its number twice: once with a text, and once for the texts that did not fit. But a text is packed
 * only if there is room for that, too. */
size_t notes_bytes_min(const struct notes *n) {
    size_t size = 0;
    for (size_t i = 0; i < n->count; i++) size += is_first_of_kind(n, i) ? KIND_BYTES_MAX : 0;
    return size;
}

void notes_pack(const struct notes *n, json_t *packed, size_t room) {
    bool is_plain[NOTE_KINDS] = {};
    size_t reserved = notes_bytes_min(n);
    for (const struct note *note = n->items; note && note < n->items + n->count; note++) {
        const struct note_row *row = &note_rows[note->kind];
        if (row->weight == NOTE_ADVICE && row->traits & NOTE_OF_ONE_RUN) continue;
        size_t before = json_array_size(packed);
        json_array_append_new(packed, json_integer(note->kind));
        json_array_append_new(packed, json_text(note->text));
        if (strcmp(note->text, row->text) != 0 && json_dumpb(packed, nullptr, 0, JSON_COMPACT) + reserved <= room)
            continue;
        while (json_array_size(packed) > before) json_array_remove(packed, before);
        is_plain[note->kind] = true;
    }
    for (int kind = 0; kind < NOTE_KINDS; kind++)
        if (is_plain[kind]) json_array_append_new(packed, json_integer(kind));
}

static const struct note_row *row_of(const json_t *count) {
    const struct note_row *row = note_rows;
    while (strcmp(row->id, json_text_at(count, "id")) != 0) row++;
    return row;
}

/* Returns the count that stands for this note, which is new if it has no `runs`. */
static json_t *count_of(json_t **all, const struct note_row *row, const char *text) {
    json_t *count;
    size_t i, texts = 0;
    if (!*all) *all = json_array();
    json_array_foreach(*all, i, count) {
        if (strcmp(json_text_at(count, "id"), row->id) != 0) continue;
        if (!(row->traits & NOTE_PER_TEXT) || strcmp(json_text_at(count, "text"), text) == 0) return count;
        texts++;
    }
    if (texts >= NOTE_TEXTS_MAX && text != row->text) return count_of(all, row, row->text);
    json_array_append_new(*all, note_json((enum note_kind)(row - note_rows), text));
    return json_array_get(*all, json_array_size(*all) - 1);
}

/* The lowest seed gives the text, so that the timing of the workers does not show. */
static void add_runs(json_t *count, const char *text, json_int_t runs, json_int_t seed, const char *run) {
    json_int_t before = json_integer_at(count, "runs");
    json_object_set_new(count, "runs", json_integer(before + runs));
    if (runs && (!before || seed < json_integer_at(count, "seed"))) {
        json_object_set_new(count, "seed", json_integer(seed));
        if (!(row_of(count)->traits & NOTE_PER_TEXT)) json_object_set_new(count, "text", json_text(text));
    }
    if (*run && row_of(count)->traits & NOTE_KEEPS_RUN && !json_object_get(count, "run"))
        json_object_set_new(count, "run", json_text(run));
}

void note_counts_add_run(json_t **all, const struct pool_report *r, uint64_t seed) {
    json_t *item, *packed = *r->findings ? json_loads(r->findings, 0, nullptr) : nullptr;
    size_t i;
    json_array_foreach(packed, i, item) {
        if (!json_is_integer(item) || (uint64_t)json_integer_value(item) >= NOTE_KINDS) continue;
        const struct note_row *row = &note_rows[json_integer_value(item)];
        const json_t *next = json_array_get(packed, i + 1);
        const char *text = json_is_string(next) ? json_string_value(next) : row->text;
        add_runs(count_of(all, row, text), text, 1, (json_int_t)seed, r->run);
    }
    json_decref(packed);
}

void note_counts_add(json_t **all, enum note_kind kind, const char *text) {
    json_t *valid = json_text(text ? text : note_rows[kind].text);
    add_runs(count_of(all, &note_rows[kind], json_string_value(valid)), nullptr, 0, 0, "");
    json_decref(valid);
}

void note_counts_merge(json_t **all, const json_t *part, const char *name) {
    const json_t *from;
    size_t i;
    json_array_foreach(part, i, from) {
        const char *text = json_text_at(from, "text");
        json_t *count = count_of(all, row_of(from), text);
        json_int_t runs = json_integer_at(from, "runs"), before = json_integer_at(count, "runs");
        /* The seed and the text are those of the first part that is named. */
        add_runs(count, text, runs, before ? INT64_MAX : json_integer_at(from, "seed"), json_text_at(from, "run"));
        if (!name || !runs) continue;
        if (!json_object_get(count, "in")) json_object_set_new(count, "in", json_array());
        json_t *names = json_object_get(count, "in"), *added = json_text(name);
        size_t at = 0;
        while (at < json_array_size(names) && !json_equal(json_array_get(names, at), added)) at++;
        if (at == json_array_size(names)) json_array_append(names, added);
        json_decref(added);
    }
}

/* For example: "TEXT (7 runs of a.lua and b.lua; first seed 3; stored as ID)". */
static json_t *line_of(const json_t *count) {
    const json_t *names = json_object_get(count, "in");
    uint64_t runs = (uint64_t)json_integer_at(count, "runs");
    size_t all = json_array_size(names), shown = all > NAMES_SHOWN_MAX ? NAMES_SHOWN_MAX - 1 : all;
    struct buffer line = {};
    buffer_printf(&line, "%s", json_text_at(count, "text"));
    if (runs) {
        buffer_printf(&line, " (%lu run%s", runs, plural(runs));
        for (size_t i = 0; i < shown; i++)
            buffer_printf(&line, "%s%s",
                          i == 0         ? " of "
                          : i + 1 == all ? " and "
                                         : ", ",
                          json_string_value(json_array_get(names, i)));
        if (all > shown) buffer_printf(&line, " and %zu more", all - shown);
        buffer_printf(&line, "; %sseed %lld", runs > 1 ? "first " : "", json_integer_at(count, "seed"));
        if (json_string_at(count, "run")) buffer_printf(&line, "; stored as %s", json_string_at(count, "run"));
        buffer_printf(&line, ")");
    }
    json_t *text = json_text((char *)line.data);
    buffer_free(&line);
    return text;
}

/* Limits come first, and the rest of the order does not depend on which worker came first. */
static int order_counts(const void *a, const void *b) {
    const json_t *x = *(json_t *const *)a, *y = *(json_t *const *)b;
    const struct note_row *p = row_of(x), *q = row_of(y);
    if (p->weight != q->weight) return p->weight == NOTE_LIMIT ? -1 : 1;
    if (p != q) return p < q ? -1 : 1;
    return strverscmp(json_text_at(x, "text"), json_text_at(y, "text"));
}

/*| @term notes-json [json/results]
 *| A [note](runs.md#notes) in the key `notes` of a result.
 *| @option id string -- its kind, such as `check/no-values`; it stays the same in later releases
 *| @option weight string -- `limit` if it limits what the verdict proves, or else `advice`
 *| @option text string -- the note in words
 *| @option runs integer = absent -- in a result of many runs: how many had it; 0 if it is about all of them together
 *| @option seed integer = absent -- the first seed that had it
 *| @option in string[] = absent -- the tests or targets that had it, if there are several
 *| @option run string = absent -- for an excused crash: the id of a stored run that has it */
void note_counts_report(const json_t *all, json_t *result) {
    size_t count = json_array_size(all);
    json_t **sorted = xcalloc(count + 1, sizeof(json_t *)), *notes = json_array();
    for (size_t i = 0; i < count; i++) sorted[i] = json_copy(json_array_get(all, i));
    qsort((void *)sorted, count, sizeof(json_t *), order_counts);

    for (size_t i = 0; i < count; i++) {
        json_object_set_new_nocheck(sorted[i], UNPRINTED, json_pack("{s:o}", "line", line_of(sorted[i])));
        json_array_append_new(notes, sorted[i]);
    }
    json_object_set_new(result, "notes", notes);
    free((void *)sorted);
}

bool notes_claim_run(struct tally *claimed, const struct run_result *r) {
    bool is_new = false;
    for (const struct note *n = r->notes.items; n && n < r->notes.items + r->notes.count; n++) {
        if (!(note_rows[n->kind].traits & NOTE_KEEPS_RUN) || tally_has(claimed, n->kind, n->text)) continue;
        tally_count(claimed, n->kind, n->text, true, nullptr);
        is_new |= !tally_is_full(claimed);
    }
    return is_new;
}
