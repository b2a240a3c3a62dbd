/* The changes of falsify.h. They are small on purpose: a message that is nearly right gets past the receiver's first
 * checks (Winter et al., "Randomized Testing of Byzantine Fault Tolerant Algorithms", OOPSLA 2023). */
#include "harness/worlds/sim/falsify.h"

#include "targets/kv/kv.h"

enum { WORD_BYTES = 8, SIZE_BYTES = 4 };
#define HUGE_NUMBER (UINT64_C(1) << 40) /* beyond any run, but not so large that a decoder refuses it */

const struct field_position *layout_find(const struct message_layout *l, const char *name) {
    for (const struct field_position *f = l->fields; f < l->fields + l->count; f++)
        if (strcmp(f->name, name) == 0) return f;
    return nullptr;
}

static struct bytes payload_of(const struct laid_message *m, const struct field_position *f) {
    return bytes_of(m->bytes.data + f->offset + SIZE_BYTES, m->bytes.size - f->offset - SIZE_BYTES);
}

static uint64_t number_at(const uint8_t *at, size_t size) {
    uint64_t n = 0;
    memcpy(&n, at, size);
    return n;
}

/* The caller cuts the result to `size` bytes. */
static uint64_t false_number(enum lie how, uint64_t n, uint64_t earlier, size_t size) {
    switch (how) {
    case LIE_PLUS_ONE: return n + 1;
    case LIE_MINUS_ONE: return n - 1;
    case LIE_ZERO: return 0;
    case LIE_HUGE: return size == WORD_BYTES ? HUGE_NUMBER : UINT64_MAX >> (65 - 8 * size);
    case LIE_EARLIER: return earlier;
    default: return n;
    }
}

/* `earlier` is the same field of an earlier message. */
static void falsify_numbers(uint8_t *at, const uint8_t *earlier, const struct field_position *f, enum lie how) {
    if (f->type == FIELD_FLAG) {
        uint64_t bit = false_number(how, *at >> f->bit & 1, *earlier >> f->bit & 1, 1) & 1;
        *at = (uint8_t)((*at & ~(1u << f->bit)) | bit << f->bit);
        return;
    }
    size_t size = f->type == FIELD_PER_NODE ? sizeof(uint32_t) : f->size;
    for (size_t i = 0; i < f->size; i += size) {
        uint64_t n = false_number(how, number_at(at + i, size), number_at(earlier + i, size), size);
        memcpy(at + i, &n, size);
    }
}

/* Many payloads are arrays of words, so half of the changes treat one as a number. The others hit a few bytes. */
static void change_bytes(uint8_t *data, size_t size, struct prng *p) {
    if (size >= WORD_BYTES && prng_below(p, 2)) {
        uint8_t *word = data + prng_below(p, size / WORD_BYTES) * WORD_BYTES;
        uint64_t other = number_at(data + prng_below(p, size / WORD_BYTES) * WORD_BYTES, WORD_BYTES);
        uint64_t n =
            false_number((enum lie)prng_below(p, LIE_EARLIER + 1), number_at(word, WORD_BYTES), other, WORD_BYTES);
        memcpy(word, &n, WORD_BYTES);
    } else if (size) {
        size_t first = prng_below(p, size), end = first + 1 + prng_below(p, 3);
        for (size_t i = first; i < end && i < size; i++) data[i] += (uint8_t)(1 + prng_below(p, UINT8_MAX));
    }
}

static void append_command(struct buffer *batch, struct bytes command) {
    uint32_t size = (uint32_t)command.size;
    buffer_append(batch, &size, sizeof size);
    buffer_append(batch, command.data, command.size);
}

/* A replica signs its own commands, so it can change them, as long as they do not turn into a client's. */
static void append_changed_command(struct buffer *batch, struct bytes command, struct prng *p) {
    append_command(batch, command);
    uint8_t *copy = batch->data + batch->size - command.size;
    change_bytes(copy, command.size, p);
    if (!kv_command_ends_lease(bytes_of(copy, command.size))) memcpy(copy, command.data, command.size);
}

/* A client's request can only be left out, repeated, or moved to the end. */
static void change_batch(struct bytes batch, struct prng *p, struct buffer *out) {
    struct reader r = {.data = batch.data, .size = batch.size};
    uint64_t count = 0;
    for (; r.offset < r.size && !r.failed; count++) (void)read_bytes(&r);
    if (!count) return;

    enum { LEFT_OUT, REPEATED, MOVED, WAYS };
    uint64_t chosen = prng_below(p, count), way = prng_below(p, WAYS);
    struct bytes last = {};
    r.offset = 0;
    for (uint64_t i = 0; i < count; i++) {
        struct bytes command = read_bytes(&r);
        if (i == chosen && kv_command_ends_lease(command)) {
            append_changed_command(out, command, p);
            continue;
        }
        if (i != chosen || way == REPEATED) append_command(out, command);
        if (i == chosen && way != LEFT_OUT) last = command;
    }
    if (last.data) append_command(out, last);
}

static void censor_batch(struct bytes batch, struct bytes censored, struct buffer *out) {
    for (struct reader r = {.data = batch.data, .size = batch.size}; r.offset < r.size && !r.failed;) {
        struct bytes command = read_bytes(&r);
        if (!bytes_equal(command, censored)) append_command(out, command);
    }
}

static void make_payload(const struct laid_message *m, const struct field_position *f, const struct falsehood *lie,
                         struct buffer *out) {
    struct bytes payload = payload_of(m, f);
    struct prng p;
    prng_seed(&p, lie->random, hash_bytes(payload, 0));
    if (lie->how == LIE_EMPTY) return;
    if (f->type == FIELD_BATCH && lie->how == LIE_CHANGED) {
        change_batch(payload, &p, out);
        return;
    }
    if (f->type == FIELD_BATCH && lie->how == LIE_WITHHELD) {
        censor_batch(payload, lie->censored, out);
        return;
    }

    /* The only other requests that the sender has are those of its earlier messages. */
    bool takes_earlier = lie->how == LIE_EARLIER || (lie->how == LIE_CHANGED && f->type == FIELD_REQUESTS);
    if (takes_earlier && lie->earlier) payload = payload_of(lie->earlier, layout_find(&lie->earlier->layout, f->name));
    buffer_append(out, payload.data, payload.size);
    if (lie->how == LIE_CHANGED && f->type == FIELD_BYTES) change_bytes(out->data, out->size, &p);
}

static void falsify_payload(struct laid_message *m, const struct field_position *f, const struct falsehood *lie) {
    struct buffer made = {};
    make_payload(m, f, lie, &made);
    m->bytes.size = f->offset;
    append_command(&m->bytes, bytes_of(made.data, made.size));

    uint64_t checksum = payload_checksum(bytes_of(made.data, made.size));
    for (const struct field_position *other = m->layout.fields; other < f; other++)
        if (other->type == FIELD_CHECKSUM) memcpy(m->bytes.data + other->offset, &checksum, sizeof checksum);
    buffer_free(&made);
}

void falsify(struct laid_message *m, const struct falsehood *lie) {
    const struct field_position *f = layout_find(&m->layout, lie->field);
    const struct laid_message *earlier = lie->earlier ? lie->earlier : m;
    if (f && is_payload(f->type)) {
        falsify_payload(m, f, lie);
    } else if (f) {
        const uint8_t *old = earlier->bytes.data + layout_find(&earlier->layout, f->name)->offset;
        falsify_numbers(m->bytes.data + f->offset, old, f, lie->how);
    } else if (!*lie->field && lie->earlier) {
        m->bytes.size = 0;
        buffer_append(&m->bytes, earlier->bytes.data, earlier->bytes.size);
    }
}

static uint64_t shown_number(const struct laid_message *m,
                             const struct field_position *f) { /* of an array, the first */
    const uint8_t *at = m->bytes.data + f->offset;
    return f->type == FIELD_FLAG ? *at >> f->bit & 1u
                                 : number_at(at, f->type == FIELD_PER_NODE ? sizeof(uint32_t) : f->size);
}

static void print_payload_difference(struct bytes lie, struct bytes truth, struct buffer *out) {
    size_t at = 0;
    while (at < lie.size && at < truth.size && lie.data[at] == truth.data[at]) at++;
    if (lie.size != truth.size)
        buffer_printf(out, "the payload has %zu bytes, not %zu", lie.size, truth.size);
    else
        buffer_printf(out, "the payload differs from byte %zu on", at);
}

void print_difference(const struct laid_message *lie, const struct laid_message *truth, struct buffer *out) {
    const char *separator = "";
    size_t before = out->size;
    for (uint32_t i = 0; i < truth->layout.count; i++) {
        const struct field_position *f = &truth->layout.fields[i], *g = &lie->layout.fields[i];
        if (is_payload(f->type) && !bytes_equal(payload_of(lie, g), payload_of(truth, f))) {
            buffer_printf(out, "%s", separator);
            print_payload_difference(payload_of(lie, g), payload_of(truth, f), out);
        } else if (!is_payload(f->type) && f->type != FIELD_CHECKSUM &&
                   shown_number(lie, g) != shown_number(truth, f)) {
            buffer_printf(out, "%s%s is %lu, not %lu", separator, f->name, shown_number(lie, g),
                          shown_number(truth, f));
            separator = "; ";
        }
    }
    if (out->size == before) buffer_printf(out, "its checksum or a later number of a list differs");
}
