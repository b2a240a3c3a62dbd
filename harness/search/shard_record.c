/* Writes and replays the record of a shard; run_batch.h has its format. */
#include "harness/search/run_batch.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "harness/run/drive/conceal.h"
#include "harness/run/facts/fields.h"
#include "targets/target_secrets.h"

#define CUT_MARK " (cut)\n"
#define RESUME_CURE "remove its directory, or choose another --out"
#define MERGE_CURE "merge with the files that the shards had"

static const struct field report_fields[] = {
    {FIELD(pool_report, index, AS_INTEGER)},
    {FIELD(pool_report, ops, AS_INTEGER)},
    {FIELD(pool_report, ops_ok, AS_INTEGER)},
    {FIELD(pool_report, faults, AS_INTEGER)},
    {FIELD(pool_report, events, AS_INTEGER)},
    {FIELD(pool_report, trace_hash, AS_INTEGER)},
    {FIELD(pool_report, end_ns, AS_INTEGER)},
    {FIELD(pool_report, unknown_checks, AS_INTEGER)},
    {FIELD(pool_report, verdict, AS_INTEGER)},
    {FIELD(pool_report, refused, AS_FLAG)},
    {FIELD(pool_report, asked_needs, AS_INTEGER)},
    {.name = "refused_need_words",
     .offset = offsetof(struct pool_report, refused_needs),
     .size = sizeof(uint64_t),
     .kind = AS_INTEGER,
     .shape = SHAPE_ARRAY,
     .count = sizeof(capability_mask) / sizeof(uint64_t)},
    {FIELD(pool_report, crashed, AS_FLAG)},
    {FIELD(pool_report, only_speed, AS_FLAG)},
    {FIELD(pool_report, only_untested, AS_FLAG)},
    {FIELD(pool_report, is_over_budget, AS_FLAG)},
    {FIELD(pool_report, tolerated, AS_FLAG)},
    {FIELD(pool_report, known_has_consequences, AS_FLAG)},
    {FIELD(pool_report, known, AS_INTEGER)},
    {FIELD(pool_report, repeated, AS_FLAG)},
    {FIELD(pool_report, differs, AS_FLAG)},
    {FIELD(pool_report, trace_lines, AS_INTEGER)},
    {FIELD(pool_report, measured, AS_FLAG)},
    {FIELD(pool_report, workload, AS_TEXT)},
    {FIELD(pool_report, check, AS_TEXT)},
    {FIELD(pool_report, invariant, AS_TEXT)},
    {FIELD(pool_report, cause, AS_TEXT)},
    {FIELD(pool_report, why, AS_TEXT)},
    {FIELD(pool_report, undecided, AS_TEXT)},
    {FIELD(pool_report, run, AS_TEXT)},
    {FIELD(pool_report, findings, AS_TEXT)},
    {FIELD(pool_report, wall_seconds, AS_REAL)},
    {FIELD_ARRAY(pool_report, figures, AS_REAL)},
    {0},
};
static const struct field latency_fields[] = {
    {FIELD(latency, operation, AS_TEXT)},          {FIELD(latency, region, AS_TEXT)},
    {FIELD(latency, count, AS_INTEGER)},           {FIELD(latency, p50_ns, AS_INTEGER)},
    {FIELD(latency, p99_ns, AS_INTEGER)},          {FIELD(latency, p999_ns, AS_INTEGER)},
    {FIELD(latency, at_least, AS_INTEGER)},        {FIELD(latency, timeout, AS_INTEGER)},
    {FIELD(latency, too_few_clients, AS_INTEGER)}, {FIELD(latency, calm_p50_ns, AS_INTEGER)},
    {FIELD(latency, calm_p99_ns, AS_INTEGER)},     {FIELD(latency, faulty_p50_ns, AS_INTEGER)},
    {FIELD(latency, faulty_p99_ns, AS_INTEGER)},   {0},
};
static const struct field fault_time_fields[] = {
    {FIELD(fault_time, name, AS_TEXT)},           {FIELD(fault_time, start_ns, AS_INTEGER)},
    {FIELD(fault_time, end_ns, AS_INTEGER)},      {FIELD(fault_time, failover_ns, AS_INTEGER)},
    {FIELD(fault_time, recovery_ns, AS_INTEGER)}, {FIELD(fault_time, recovery_known, AS_FLAG)},
    {FIELD(fault_time, moved, AS_FLAG)},          {0},
};
static const struct field region_fields[] = {
    {FIELD(measured_region, name, AS_TEXT)},
    {FIELD(measured_region, quorum_ms, AS_REAL)},
    {},
};
static const struct field around_fields[] = {
    {FIELD(around_faults, name, AS_TEXT)},
    {FIELD_ARRAY(around_faults, faults, AS_INTEGER)},
    {FIELD_ARRAY(around_faults, answers, AS_INTEGER)},
    {FIELD_ARRAY(around_faults, requests, AS_INTEGER)},
    {FIELD_ARRAY(around_faults, latency_us, AS_INTEGER)},
    {},
};
static const struct field threshold_fields[] = {
    {FIELD(threshold, ns, AS_INTEGER)},
    {FIELD(threshold, source, AS_INTEGER)},
    {},
};
static const struct field received_fields[] = {
    {FIELD(service_received, availability, AS_REAL)},
    {FIELD(service_received, served_in_time, AS_REAL)},
    {FIELD(service_received, outage_ms, AS_REAL)},
    {},
};
static const struct field in_faults_fields[] = {
    {FIELD(service_in_faults, served_in_time, AS_REAL)},
    {FIELD(service_in_faults, outage_ms, AS_REAL)},
    {},
};
static const struct field level_fields[] = {
    {FIELD(service_level, late_after_ns, AS_INTEGER)},
    {FIELD(service_level, all, AS_OBJECT), received_fields},
    {FIELD_ARRAY(service_level, regions, AS_OBJECT), received_fields},
    {FIELD_ARRAY(service_level, faults, AS_OBJECT), in_faults_fields},
    {FIELD(service_level, surge_recovery_ms, AS_REAL)},
    {FIELD(service_level, never_recovered, AS_FLAG)},
    {},
};
static const struct field effects_fields[] = {
    {FIELD(client_effects, too_few, AS_FLAG)},
    {FIELD(client_effects, timeouts, AS_FLAG)},
    {},
};
static const struct field percentile_fields[] = {
    {FIELD(percentile, ns, AS_INTEGER)},
    {FIELD(percentile, at_least, AS_FLAG)},
    {FIELD(percentile, timeout, AS_FLAG)},
    {FIELD(percentile, too_few_clients, AS_FLAG)},
    {},
};
static const struct field block_latency_fields[] = {
    {FIELD(block_latency, count, AS_INTEGER)},
    {FIELD(block_latency, p50, AS_OBJECT), percentile_fields},
    {FIELD(block_latency, p99, AS_OBJECT), percentile_fields},
    {},
};
static const struct field block_part_fields[] = {
    {FIELD(block_part, requests, AS_INTEGER)},
    {FIELD(block_part, unanswered, AS_INTEGER)},
    {FIELD_ARRAY(block_part, latencies, AS_OBJECT), block_latency_fields},
    {FIELD_ARRAY(block_part, served_in_time, AS_REAL)},
    {},
};
static const struct field block_fields[] = {
    {FIELD(result_block, title, AS_TEXT)},
    {FIELD(result_block, name, AS_TEXT)},
    {FIELD(result_block, former_title, AS_TEXT)},
    {FIELD_ARRAY(result_block, parts, AS_OBJECT), block_part_fields},
    {FIELD(result_block, start_ns, AS_INTEGER)},
    {FIELD(result_block, requests, AS_INTEGER)},
    {FIELD(result_block, unanswered, AS_INTEGER)},
    {FIELD_ARRAY(result_block, latencies, AS_OBJECT), block_latency_fields},
    {FIELD_ARRAY(result_block, levels, AS_OBJECT), in_faults_fields},
    {FIELD(result_block, throughput, AS_REAL)},
    {FIELD(result_block, failover_ms, AS_REAL)},
    {FIELD(result_block, recovery_ms, AS_REAL)},
    {FIELD(result_block, never_recovered, AS_FLAG)},
    {FIELD(result_block, is_surge, AS_FLAG)},
    {FIELD(result_block, fails_over_late, AS_FLAG)},
    {FIELD(result_block, line, AS_INTEGER)},
    {FIELD(result_block, effects, AS_OBJECT), effects_fields},
    {},
};
static const struct field limit_fields[] = {
    {FIELD(measured_limit, check, AS_TEXT)},
    {FIELD(measured_limit, unit, AS_TEXT)},
    {FIELD(measured_limit, operation, AS_TEXT)},
    {FIELD(measured_limit, region, AS_TEXT)},
    {FIELD(measured_limit, period, AS_TEXT)},
    {FIELD(measured_limit, percent, AS_REAL)},
    {FIELD(measured_limit, least, AS_REAL)},
    {FIELD(measured_limit, greatest, AS_REAL)},
    {FIELD(measured_limit, limit, AS_REAL)},
    {FIELD(measured_limit, is_minimum, AS_FLAG)},
    {FIELD(measured_limit, too_few_clients, AS_FLAG)},
    {FIELD(measured_limit, verdict, AS_INTEGER)},
    {},
};
static const struct field measured_fields[] = {
    {FIELD_ARRAY(measured, blocks, AS_OBJECT), block_fields},
    {FIELD(measured, blocks_count, AS_INTEGER)},
    {FIELD_ARRAY(measured, operations, AS_TEXT)},
    {FIELD(measured, operations_count, AS_INTEGER)},
    {FIELD(measured, has_roles, AS_FLAG)},
    {FIELD_ARRAY(measured, limits, AS_OBJECT), limit_fields},
    {FIELD(measured, limits_count, AS_INTEGER)},
    {FIELD_ARRAY(measured, values, AS_REAL)},
    {FIELD(measured, clients, AS_INTEGER)},
    {FIELD(measured, warmup_ns, AS_INTEGER)},
    {FIELD(measured, main_ns, AS_INTEGER)},
    {FIELD(measured, committed, AS_INTEGER)},
    {FIELD(measured, latencies_count, AS_INTEGER)},
    {FIELD(measured, faults_count, AS_INTEGER)},
    {FIELD_ARRAY(measured, buckets, AS_INTEGER)},
    {FIELD(measured, bin_ns, AS_INTEGER)},
    {FIELD_ARRAY(measured, bins, AS_INTEGER)},
    {FIELD(measured, bins_count, AS_INTEGER)},
    {FIELD(measured, clients_needed, AS_INTEGER)},
    {FIELD(measured, too_few_clients, AS_FLAG)},
    {FIELD(measured, closed_loop, AS_FLAG)},
    {FIELD(measured, overloaded, AS_FLAG)},
    {FIELD(measured, third_party, AS_FLAG)},
    {FIELD(measured, schedule_hash, AS_INTEGER)},
    {FIELD_ARRAY(measured, settings, AS_TEXT)},
    {FIELD(measured, remark, AS_TEXT)},
    {FIELD(measured, clients_to_compare, AS_INTEGER)},
    {FIELD(measured, leader_region, AS_TEXT)},
    {FIELD(measured, client_timeout_ns, AS_INTEGER)},
    {FIELD(measured, effects, AS_OBJECT), effects_fields},
    {FIELD_ARRAY(measured, region_effects, AS_OBJECT), effects_fields},
    {FIELD_ARRAY(measured, fault_effects, AS_OBJECT), effects_fields},
    {FIELD_MATRIX(measured, parts_ms, AS_REAL)},
    {FIELD(measured, regions_count, AS_INTEGER)},
    {FIELD(measured, around_count, AS_INTEGER)},
    {FIELD(measured, threshold, AS_OBJECT), threshold_fields},
    {FIELD_ARRAY(measured, levels, AS_OBJECT), level_fields},
    {FIELD(measured, levels_count, AS_INTEGER)},
    {FIELD(measured, level, AS_INTEGER)},
    {FIELD_ARRAY(measured, fault_kinds, AS_TEXT)},
    {FIELD(measured, fault_kinds_count, AS_INTEGER)},
    {FIELD_ARRAY(measured, regions, AS_OBJECT), region_fields},
    {FIELD_ARRAY(measured, around, AS_OBJECT), around_fields},
    {FIELD_ARRAY(measured, latencies, AS_OBJECT), latency_fields},
    {FIELD_ARRAY(measured, faults, AS_OBJECT), fault_time_fields},
    {},
};

/* Returns false if the line is not a report. */
static bool report_from_json(const json_t *line, struct pool_report *r) {
    *r = (struct pool_report){};
    fields_from_json(report_fields, line, r, nullptr, nullptr);
    return json_is_integer(json_object_get(line, "index")) && json_is_integer(json_object_get(line, "verdict")) &&
           (r->verdict == VERDICT_VALID || r->verdict == VERDICT_INVALID || r->verdict == VERDICT_UNKNOWN);
}

json_t *measured_to_json(const struct measured *m) {
    return fields_to_json(measured_fields, m, nullptr);
}

bool measured_from_json(const json_t *detail, struct measured *m) {
    fields_from_json(measured_fields, detail, m, nullptr, nullptr);
    bool sound = json_object_get(detail, "values") && m->latencies_count <= MEASURE_LATENCIES_MAX &&
                 m->faults_count <= MEASURE_FAULTS_MAX && m->bins_count <= MEASURE_BINS_MAX &&
                 m->regions_count <= MEASURE_REGIONS_MAX && m->around_count <= AROUND_KINDS_MAX &&
                 m->levels_count <= THRESHOLD_STEPS && m->level < THRESHOLD_STEPS &&
                 m->fault_kinds_count <= MEASURE_FAULT_KINDS_MAX && m->threshold.source <= THRESHOLD_SET &&
                 m->blocks_count <= BLOCKS_MAX && m->operations_count <= BLOCK_OPERATIONS_MAX &&
                 m->limits_count <= MEASURE_LIMITS_MAX;
    if (!sound) memset(m, 0, sizeof *m);
    return sound;
}

json_t *limit_to_json(const struct measured_limit *l) {
    return fields_to_json(limit_fields, l, nullptr);
}

struct measured_limit limit_from_json(const json_t *object) {
    struct measured_limit l = {};
    fields_from_json(limit_fields, object, &l, nullptr, nullptr);
    return l;
}

static void add_file(void *used, const char *name) {
    if (*name == '/')
        programs_add_path(used, name);
    else
        programs_add_name(used, name);
}

/* Adds what the target's commands name. The runs add what they are seen to execute or read. */
static void add_target_files(struct shard *s, const struct run_options *o) {
    const struct target *t = o->target;
    struct script *script = t->file ? run_load_script(o, nullptr) : nullptr;
    target_each_file(t, script ? script_scenario(script)->world.nodes : 1, add_file, &s->used);
    if (t->third_party) programs_collect_in(&s->used);
    script_free(script);
}

void shard_add_input(struct shard *s, const struct run_options *o) {
    if (!s) return;
    struct buffer scenario = {}, target = {}; /* a hash of their secrets would give a weak password away */
    run_conceal_scenario(o, o->scenario_text, &scenario);
    target_conceal(o->target, &target);
    s->inputs = hash_bytes(bytes_of(scenario.data, scenario.size), s->inputs + 1);
    if (target.size) s->inputs = hash_bytes(bytes_of(target.data, target.size), s->inputs);
    buffer_free(&scenario);
    buffer_free(&target);
    if (shard_is_part(s)) add_target_files(s, o);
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

/* Returns a file's name in the record, which must be UTF-8: other bytes and backslashes become \xNN. */
static char *recorded_name(const char *path) {
    struct buffer out = {};
    char *name = program_portable_name(path);
    for (const char *at = name; *at;) {
        size_t size = *at == '\\' ? 0 : utf8_size(bytes_str(at));
        if (size) buffer_printf(&out, "%.*s", (int)size, at);
        if (!size) buffer_printf(&out, "\\x%02x", (uint8_t)*at++);
        at += size;
    }
    free(name);
    return (char *)out.data;
}

/* Takes a recorded name. Returns NULL if there is no such file. */
static json_t *hash_of_file(const char *recorded) {
    char *name = xcalloc(strlen(recorded) + 1, 1);
    for (char *to = name; *recorded; to++, recorded++) {
        *to = *recorded;
        if (*to != '\\' || strnlen(recorded, 4) < 4) continue;
        *to = (char)strtol((char[]){recorded[2], recorded[3], 0}, nullptr, 16);
        recorded += 3;
    }
    uint64_t hash;
    bool exists = program_hash(name, &hash);
    free(name);
    return exists ? json_sprintf("%016lx", hash) : nullptr;
}

/* Returns the files that have become known, except for those that nodes have made in the shard's store, and for cached
 * modules, whose sources stand for them. */
static json_t *new_files(struct shard *s) {
    char *store = realpath(s->folder, nullptr), *below = xformat("%s/", store ? store : s->folder);
    json_t *files = json_object();
    for (; s->used_recorded < s->used.count; s->used_recorded++) {
        const char *path = s->used.paths[s->used_recorded];
        char *name = recorded_name(path), *source = program_source(path);
        if (!source && strncmp(path, below, strlen(below)) != 0 && !json_object_get(s->files, name))
            json_object_set_new(files, name, hash_of_file(name));
        free(source);
        free(name);
    }
    free(below);
    free(store);
    return files;
}

static int record_files(struct shard *s, struct error *e) {
    if (s->used_recorded == s->used.count) return 0;
    json_t *files = new_files(s);
    json_object_update(s->files, files);
    int failed = json_object_size(files) ? write_line(s, json_pack("{s:O}", "files", files), e) : 0;
    json_decref(files);
    return failed;
}

int shard_append(struct shard *s, const struct pool_report *r, struct error *e) {
    if (record_files(s, e)) return -1;
    json_t *line = fields_to_json(report_fields, r, nullptr);
    if (s->detail) json_object_set_new(line, "detail", s->detail);
    s->detail = nullptr;
    return write_timed_line(s, line, e);
}

void shard_add_crash(struct shard *s, const struct pool_report *r) {
    if (!s->crashes) s->crashes = json_array();
    json_array_append_new(s->crashes, fields_to_json(report_fields, r, nullptr));
}

int shard_complete(struct shard *s, uint64_t runs, struct error *e) {
    for (size_t i = 0; i < json_array_size(s->crashes); i++)
        if (write_timed_line(s, json_incref(json_array_get(s->crashes, i)), e)) return -1;
    return write_timed_line(
        s, json_pack("{s:b, s:I, s:b}", "complete", true, "runs", (json_int_t)runs, "repaired", s->repairs), e);
}

/* Sets *out to the next line: NULL if it is damaged, JSON null if a kill has cut it. Returns false at the end. */
static bool read_line(FILE *in, json_t **out) {
    char *text = nullptr;
    size_t capacity = 0;
    ssize_t size = getline(&text, &capacity, in);
    *out = size > 0 ? json_loadb(text, (size_t)size, 0, nullptr) : nullptr;
    if (size > 0 && !*out && (text[size - 1] != '\n' || strstr(text, CUT_MARK))) *out = json_null();
    free(text);
    return size > 0;
}

static json_t *header_of(const struct shard *s) {
    return json_pack("{s:i, s:I, s:I, s:s, s:o, s:O?}", "format", SHARD_FORMAT, "shard", (json_int_t)s->number,
                     "shards", (json_int_t)s->count, "build", harrow_build, "inputs", json_sprintf("%016lx", s->inputs),
                     "words", s->words);
}

/* Returns what a record with this header has instead of this shard's work, or NULL if nothing differs. */
static const char *header_difference(const struct shard *s, const json_t *found) {
    static const char *const differences[][2] = {{"inputs", "another version of a scenario or target file"},
                                                 {"format", "another format"},
                                                 {"build", "another build of harrow"},
                                                 {"words", "another command"},
                                                 {"shard", "another shard"},
                                                 {"shards", "another shard"}};
    json_t *own = header_of(s);
    const char *difference = nullptr;
    for (size_t i = 0; i < (shard_is_part(s) ? 6u : 3u); i++)
        if (!json_equal(json_object_get(own, differences[i][0]), json_object_get(found, differences[i][0])))
            difference = differences[i][1];
    json_decref(own);
    return json_object_get(found, "shards") ? difference : "something that harrow cannot read";
}

/* Returns the first file that has another hash here, or NULL. A merge does not need the files: the first shard that
 * names a missing one decides its hash. */
static const char *changed_file(struct shard *s, json_t *files) {
    const char *name;
    json_t *hash;
    json_object_foreach(files, name, hash) {
        if (!json_object_get(s->files, name)) json_object_set_new(s->files, name, hash_of_file(name));
        if (!json_object_get(s->files, name) && !shard_is_part(s)) json_object_set(s->files, name, hash);
        if (!json_equal(json_object_get(s->files, name), hash)) return name;
    }
    return nullptr;
}

/*| @term shard-inputs [commands/sharding]
 *| What must stay the same between the [shards](hunts.md#shards) of a job.
 *|
 *| Resuming and merging need the same build of harrow, and the same files at the same paths. harrow exits with status
 *| 254 if one of these files has changed, so do not let nodes write to them:
 *|
 *| - scenarios and target files;
 *| - the programs that nodes start, and the files that their command lines name;
 *| - in simulated time, the files that nodes read under the target file's directory.
 *|
 *| Before the merge declares a simulated third-party system valid, it runs the first seed again, to confirm that the
 *| system still behaves as it did in the shard. If the two runs differ, the verdict is unknown.
 *|
 *| harrow does not notice changes to the following files, so it could mix the results of two versions of your system:
 *|
 *| - libraries, newly added files, and files on the other machines of `--hosts`;
 *| - files in a directory, if a node's command line names only the directory;
 *| - files behind a symbolic link that leads out of the target file's directory;
 *| - in real time, the modules that an interpreter such as Python loads;
 *| - in real time, the program that a wrapper script starts, if the machine forbids ptrace.
 *|
 *| You can make harrow watch a file by putting its absolute path in any environment variable of a node. */
static int check_files(struct shard *s, FILE *in, const char *path, const char *cure, struct error *e) {
    static const char start[] = "{\"files\":";
    char *text = nullptr;
    int failed = 0;
    for (size_t capacity = 0; !failed && getline(&text, &capacity, in) > 0;) {
        json_t *line = strncmp(text, start, strlen(start)) == 0 ? json_loads(text, 0, nullptr) : nullptr;
        const char *name = changed_file(s, json_object_get(line, "files"));
        if (name) failed = error_set(e, "%s is the record of another version of %s; %s", path, name, cure);
        json_decref(line);
    }
    free(text);
    return failed;
}

/* The commands must not name a file that they did not name before, as after a link was pointed to another build. */
static int check_no_new_files(struct shard *s, const char *path, struct error *e) {
    json_t *files = new_files(s);
    const char *name = json_object_iter_key(json_object_iter(files));
    int failed = name ? error_set(e, "%s is the record of runs without %s; " RESUME_CURE, path, name) : 0;
    json_decref(files);
    return failed;
}

static int continue_record(struct shard *s, const char *path, struct error *e) {
    json_t *found;
    if (!read_line(s->record, &found)) return write_line(s, header_of(s), e);
    const char *difference = header_difference(s, found), *build = json_text_at(found, "build");
    if (*build && strcmp(build, harrow_build) != 0)
        error_set(e, "%s is the record of harrow %s; resume it with that build, or choose another --out", path, build);
    else if (difference)
        error_set(e, "%s is the record of %s; " RESUME_CURE, path, difference);
    json_decref(found);
    long header_end = ftell(s->record);
    if (difference || check_files(s, s->record, path, RESUME_CURE, e)) return -1;
    if (ftell(s->record) > header_end && check_no_new_files(s, path, e)) return -1;
    bool cut = fseek(s->record, -1, SEEK_END) == 0 && fgetc(s->record) != '\n';
    if (cut && write(fileno(s->record), CUT_MARK, strlen(CUT_MARK)) != (ssize_t)strlen(CUT_MARK))
        return error_set(e, "cannot write %s: %s", path, strerror(errno));
    return 0;
}

static int check_merged_inputs(struct shard *s, const char *path, struct error *e) {
    FILE *in = fopen(path, "re");
    json_t *found;
    if (!in) return error_set(e, "cannot read %s: %s", path, strerror(errno));
    read_line(in, &found);
    const char *difference = header_difference(s, found);
    json_decref(found);
    int failed = difference ? error_set(e, "%s is the record of %s; " MERGE_CURE, path, difference)
                            : check_files(s, in, path, MERGE_CURE ", and give all shards the same ones", e);
    fclose(in);
    return failed;
}

int shard_open(struct shard *s, FILE *out, struct error *e) {
    if (!s) return 0;
    s->out = out;
    s->files = json_object();
    for (size_t i = 0; i < s->merged_count; i++)
        if (check_merged_inputs(s, s->merged[i], e)) return -1;
    if (!shard_is_part(s)) return 0;
    char *path = xformat("%s/" SHARD_FILE, s->folder);
    struct flock lock = {.l_type = F_WRLCK}; /* workers do not inherit it, so it ends with this process */
    int failed;
    if (folder_make_parents(path) || !(s->record = fopen(path, "a+e")))
        failed = error_set(e, "cannot write %s: %s; choose another directory with --out", path, strerror(errno));
    else if (fcntl(fileno(s->record), F_SETLK, &lock) && (errno == EAGAIN || errno == EACCES))
        failed = error_set(e, "shard %lu/%lu is already running in %s", s->number, s->count, s->folder);
    else
        failed = continue_record(s, path, e) || record_files(s, e);
    if (!failed)
        fprintf(out, "shard    %lu/%lu in %s; `harrow merge` joins the shards\n", s->number, s->count, s->folder);
    fflush(out);
    free(path);
    return failed;
}

/* A shard without a time limit repeats every run that its record lacks. With one, nobody knows which runs are lost. */
static void handle_damage(struct shard *s, const char *name, uint64_t number, bool timed) {
    s->repairs = s->record && !timed;
    if (s->repairs) return;
    char *text = xformat("damaged: %s has lost or unreadable lines; %sstart shard %lu again", name,
                         timed ? "remove the shard's directory, and " : "", number);
    fprintf(s->out, "    %s\n", text);
    buffer_printf(&s->gaps, "%s%s", s->gaps.size ? "; " : "", text);
    json_array_append_new(json_object_get(s->summary, "damaged"), json_integer((json_int_t)number));
    free(text);
}

static int replay_record(struct shard *s, FILE *in, const char *name, bool timed, shard_listener *on_report, void *ctx,
                         struct error *e) {
    json_t *line;
    rewind(in);
    read_line(in, &line);
    const char *difference = header_difference(s, line);
    uint64_t number = (uint64_t)json_integer_at(line, "shard"), before = s->replayed;
    bool damaged = false;
    json_decref(line);
    if (difference) return error_set(e, "%s is the record of %s", name, difference);
    for (; read_line(in, &line); json_decref(line)) {
        struct pool_report r;
        bool is_new = false;
        uint64_t at_ns = (uint64_t)json_integer_at(line, "at_ns");
        if (at_ns > s->spent_ns) s->spent_ns = at_ns;
        if (json_true_at(line, "complete")) {
            if (json_true_at(line, "repaired")) damaged = false;
            damaged |= s->replayed - before < (uint64_t)json_integer_at(line, "runs");
            continue;
        }
        if (!report_from_json(line, &r)) {
            damaged |= !json_is_null(line) && !json_object_get(line, "files");
            continue;
        }
        if (s->merged_count && *r.run) string_append(r.run, sizeof r.run, SHARD_RUN_SUFFIX, number);
        s->detail = json_object_get(line, "detail");
        if (!map64_get(&s->done, r.index) && shard_owns(s, r.index) && on_report(ctx, &r))
            map64_put(&s->done, r.index, &is_new);
        damaged |= !map64_get(&s->done, r.index);
        s->replayed += is_new;
        s->detail = nullptr;
    }
    if (damaged) handle_damage(s, name, number, timed);
    return ferror(in) ? error_set(e, "cannot read %s: %s", name, strerror(errno)) : 0;
}

int shard_replay(struct shard *s, bool timed, shard_listener *on_report, void *ctx, struct error *e) {
    int failed = s->record ? replay_record(s, s->record, s->folder, timed, on_report, ctx, e) : 0;
    for (size_t i = 0; i < s->merged_count && !failed; i++) {
        FILE *in = fopen(s->merged[i], "re");
        if (!in) return error_set(e, "cannot read %s: %s", s->merged[i], strerror(errno));
        failed = replay_record(s, in, s->merged[i], timed, on_report, ctx, e);
        fclose(in);
    }
    if (s->record && s->replayed)
        fprintf(stderr, "resumed  %lu run%s from the record\n", s->replayed, plural(s->replayed));
    s->start_ns = monotonic_ns();
    return failed;
}

void shard_close(struct shard *s) {
    map64_free(&s->done);
    buffer_free(&s->gaps);
    if (s->record) fclose(s->record);
    json_decref(s->words);
    json_decref(s->crashes);
    json_decref(s->files);
    programs_free(&s->used);
    free(s->folder);
}
