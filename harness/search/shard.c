/* Writes and replays the record of a shard; shard.h has its format. */
#include "harness/search/shard.h"

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <stdlib.h>
#include <unistd.h>
#include <zlib.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/json.h"
#include "base/version.h"

/* The members of a pool_report, without its figures. */
#define REPORT_NUMBERS(X) X(index) X(ops) X(ops_ok) X(events) X(trace_hash) X(end_ns) X(unknown_checks)
#define REPORT_FLAGS(X) X(refused) X(crashed) X(only_speed) X(measured)
#define REPORT_TEXTS(X) X(workload) X(check) X(invariant) X(cause) X(why) X(undecided) X(run) X(findings)

static json_t *report_to_json(const struct pool_report *r) {
    json_t *o = json_object(), *figures = r->measured ? json_array() : NULL;
#define PUT_NUMBER(name) json_object_set_new(o, #name, json_integer((json_int_t)r->name));
#define PUT_FLAG(name)                                                                                                 \
    if (r->name) json_object_set_new(o, #name, json_true());
#define PUT_TEXT(name)                                                                                                 \
    if (*r->name) json_object_set_new(o, #name, json_text(r->name));
    REPORT_NUMBERS(PUT_NUMBER) PUT_NUMBER(verdict) REPORT_FLAGS(PUT_FLAG) REPORT_TEXTS(PUT_TEXT);
    json_object_set_new(o, "seconds", json_real(r->wall_seconds));
    for (size_t i = 0; figures && i < KEY_FIGURES; i++)
        json_array_append_new(figures, isfinite(r->figures[i]) ? json_real(r->figures[i]) : json_null());
    if (figures) json_object_set_new(o, "figures", figures);
    return o;
}

static uint64_t number_at(const json_t *o, const char *key) {
    return (uint64_t)json_integer_at(o, key);
}

/* Returns false if the line is not a report. */
static bool report_from_json(const json_t *o, struct pool_report *r) {
    uint64_t verdict = number_at(o, "verdict");
    if (!json_is_integer(json_object_get(o, "index")) || !json_is_integer(json_object_get(o, "verdict")) ||
        (verdict != VERDICT_VALID && verdict != VERDICT_INVALID && verdict != VERDICT_UNKNOWN))
        return false;
    *r = (struct pool_report){.verdict = (enum verdict)verdict};
#define GET_NUMBER(name) r->name = number_at(o, #name);
#define GET_FLAG(name) r->name = json_true_at(o, #name);
#define GET_TEXT(name) snprintf(r->name, sizeof r->name, "%s", json_text_at(o, #name));
    REPORT_NUMBERS(GET_NUMBER) REPORT_FLAGS(GET_FLAG) REPORT_TEXTS(GET_TEXT);
    r->wall_seconds = json_number_at(o, "seconds");
    for (size_t i = 0; i < KEY_FIGURES; i++) {
        const json_t *figure = json_array_get(json_object_get(o, "figures"), i);
        r->figures[i] = json_is_number(figure) ? json_number_value(figure) : (double)NAN;
    }
    return true;
}

json_t *shard_detail_of(const void *data, size_t size) {
    uLongf packed_size = compressBound(size);
    uint8_t *packed = xmalloc(packed_size);
    char *hex = xcalloc(2 * packed_size + 1, 1);
    if (compress(packed, &packed_size, data, size) != Z_OK) out_of_memory(size);
    for (size_t i = 0; i < packed_size; i++) snprintf(hex + 2 * i, 3, "%02x", packed[i]);
    json_t *detail = json_string(hex);
    free(hex);
    free(packed);
    return detail;
}

bool shard_detail_get(const json_t *detail, void *data, size_t size) {
    const char *hex = json_string_value(detail);
    size_t packed_size = json_string_length(detail) / 2;
    uint8_t *packed = xmalloc(packed_size + 1);
    uLongf got = size;
    for (size_t i = 0; i < packed_size; i++)
        packed[i] = (uint8_t)strtoul((char[]){hex[2 * i], hex[2 * i + 1], 0}, NULL, 16);
    bool whole = uncompress(data, &got, packed, packed_size) == Z_OK && got == size;
    free(packed);
    return whole;
}

void shard_add_input(struct shard *s, const struct run_options *o) {
    if (!s) return;
    s->inputs = hash_bytes(o->scenario_text, s->inputs + 1);
    if (target_of(o->target)->text.size) s->inputs = hash_bytes(target_of(o->target)->text, s->inputs);
}

bool shard_owns(const struct shard *s, uint64_t index) {
    if (!shard_is_part(s)) return true;
    /* A suite has the test in the upper half. Adding it spreads tests with few seeds over all shards. */
    return ((index >> 32) + (uint32_t)index / (s->group ? s->group : 1)) % s->count == s->number - 1;
}

bool shard_wants(const struct shard *s, uint64_t index) {
    return !s || (shard_owns(s, index) && !map64_get(&s->done, index));
}

/* Appends the line with a single write, so that the lines of several workers do not mix. Frees `line`. */
static int write_line(const struct shard *s, json_t *line, struct error *e) {
    char *text = json_dumps(line, JSON_COMPACT);
    size_t size = strlen(text) + 1;
    text[size - 1] = '\n';
    errno = ENOSPC; /* the cause of a short write */
    int failed = write(fileno(s->record), text, size) == (ssize_t)size
                     ? 0
                     : error_set(e, "cannot write %s/" SHARD_FILE ": %s", s->folder, strerror(errno));
    free(text);
    json_decref(line);
    return failed;
}

static int write_timed_line(const struct shard *s, json_t *line, struct error *e) {
    json_object_set_new(line, "at_ns", json_integer((json_int_t)(s->spent_ns + monotonic_ns() - s->start_ns)));
    return write_line(s, line, e);
}

int shard_append(struct shard *s, const struct pool_report *r, struct error *e) {
    json_t *line = report_to_json(r);
    if (s->detail) json_object_set_new(line, "detail", s->detail);
    s->detail = NULL;
    return write_timed_line(s, line, e);
}

void shard_add_crash(struct shard *s, const struct pool_report *r) {
    if (!s->crashes) s->crashes = json_array();
    json_array_append_new(s->crashes, report_to_json(r));
}

int shard_complete(struct shard *s, struct error *e) {
    for (size_t i = 0; i < json_array_size(s->crashes); i++)
        if (write_timed_line(s, json_incref(json_array_get(s->crashes, i)), e)) return -1;
    return write_timed_line(s, json_pack("{s:b}", "complete", true), e);
}

/* Sets *out to the next line, or to NULL if that is damaged. Returns false at the end of the file. */
static bool read_line(FILE *in, json_t **out) {
    char *text = NULL;
    size_t capacity = 0;
    ssize_t size = getline(&text, &capacity, in);
    *out = size > 0 ? json_loadb(text, (size_t)size, 0, NULL) : NULL;
    free(text);
    return size > 0;
}

static json_t *header_of(const struct shard *s) {
    char inputs[17];
    snprintf(inputs, sizeof inputs, "%016lx", s->inputs);
    return json_pack("{s:I, s:I, s:s, s:s, s:O?}", "shard", (json_int_t)s->number, "shards", (json_int_t)s->count,
                     "build", harrow_build, "inputs", inputs, "words", s->words);
}

/* Returns what a record with this header has instead of this shard's work, or NULL if nothing differs. */
static const char *header_difference(const struct shard *s, const json_t *found) {
    static const char *const differences[][2] = {{"inputs", "another version of a scenario or target file"},
                                                 {"build", "another build of harrow"},
                                                 {"words", "another command"},
                                                 {"shard", "another shard"},
                                                 {"shards", "another shard"}};
    json_t *own = header_of(s);
    const char *difference = NULL;
    for (size_t i = 0; i < (shard_is_part(s) ? 5u : 2u); i++)
        if (!json_equal(json_object_get(own, differences[i][0]), json_object_get(found, differences[i][0])))
            difference = differences[i][1];
    json_decref(own);
    return json_object_get(found, "shards") ? difference : "something that harrow cannot read";
}

static int continue_record(struct shard *s, const char *path, struct error *e) {
    json_t *found;
    if (!read_line(s->record, &found)) return write_line(s, header_of(s), e);
    const char *difference = header_difference(s, found), *build = json_text_at(found, "build");
    if (*build && strcmp(build, harrow_build) != 0)
        error_set(e, "%s is the record of harrow %s; resume it with that build, or choose another --out", path, build);
    else if (difference)
        error_set(e, "%s is the record of %s; remove its folder, or choose another --out", path, difference);
    json_decref(found);
    if (difference) return -1;
    bool cut = fseek(s->record, -1, SEEK_END) == 0 && fgetc(s->record) != '\n';
    if (cut && write(fileno(s->record), "\n", 1) != 1)
        return error_set(e, "cannot write %s: %s", path, strerror(errno));
    return 0;
}

static int check_merged_inputs(const struct shard *s, struct error *e) {
    FILE *in = fopen(s->merged[0], "re");
    json_t *found;
    if (!in) return error_set(e, "cannot read %s: %s", s->merged[0], strerror(errno));
    read_line(in, &found);
    fclose(in);
    const char *difference = header_difference(s, found);
    json_decref(found);
    if (!difference) return 0;
    return error_set(e, "%s is the record of %s; merge with the files that the shards had", s->merged[0], difference);
}

int shard_open(struct shard *s, FILE *out, struct error *e) {
    if (s && s->merged_count) return check_merged_inputs(s, e);
    if (!shard_is_part(s)) return 0;
    char *path = xformat("%s/" SHARD_FILE, s->folder);
    struct flock lock = {.l_type = F_WRLCK}; /* workers do not inherit it, so it ends with this process */
    int failed;
    if (folder_make_parents(path) || !(s->record = fopen(path, "a+e")))
        failed = error_set(e, "cannot write %s: %s; choose another folder with --out", path, strerror(errno));
    else if (fcntl(fileno(s->record), F_SETLK, &lock) && (errno == EAGAIN || errno == EACCES))
        failed = error_set(e, "shard %lu/%lu is already running in %s", s->number, s->count, s->folder);
    else
        failed = continue_record(s, path, e);
    if (!failed)
        fprintf(out, "shard    %lu/%lu in %s; `harrow merge` joins the shards\n", s->number, s->count, s->folder);
    fflush(out);
    free(path);
    return failed;
}

static int replay_record(struct shard *s, FILE *in, const char *name, const struct shard_listener *to,
                         struct error *e) {
    json_t *line;
    rewind(in);
    read_line(in, &line);
    const char *difference = header_difference(s, line);
    uint64_t number = number_at(line, "shard");
    json_decref(line);
    if (difference) return error_set(e, "%s is the record of %s", name, difference);
    for (; read_line(in, &line); json_decref(line)) {
        struct pool_report r;
        bool is_new = false;
        if (number_at(line, "at_ns") > s->spent_ns) s->spent_ns = number_at(line, "at_ns");
        if (!report_from_json(line, &r)) continue;
        size_t used = strlen(r.run);
        if (s->merged_count && used) snprintf(r.run + used, sizeof r.run - used, SHARD_RUN_SUFFIX, number);
        s->detail = json_object_get(line, "detail");
        if (!map64_get(&s->done, r.index) && shard_owns(s, r.index) && to->on_report(to->ctx, &r))
            map64_put(&s->done, r.index, &is_new);
        s->replayed += is_new;
        s->detail = NULL;
    }
    return ferror(in) ? error_set(e, "cannot read %s: %s", name, strerror(errno)) : 0;
}

int shard_replay(struct shard *s, const struct shard_listener *to, struct error *e) {
    int failed = s->record ? replay_record(s, s->record, s->folder, to, e) : 0;
    for (size_t i = 0; i < s->merged_count && !failed; i++) {
        FILE *in = fopen(s->merged[i], "re");
        if (!in) return error_set(e, "cannot read %s: %s", s->merged[i], strerror(errno));
        failed = replay_record(s, in, s->merged[i], to, e);
        fclose(in);
    }
    if (s->record && s->replayed)
        fprintf(stderr, "resumed  %lu run%s from the record\n", s->replayed, plural(s->replayed));
    s->start_ns = monotonic_ns();
    return failed;
}

void shard_close(struct shard *s) {
    map64_free(&s->done);
    if (s->record) fclose(s->record);
    json_decref(s->words);
    json_decref(s->crashes);
    free(s->folder);
}
