/* Runs a check program, check("name", { argv = ... }), and turns its answer into a verdict. The program gets the same
 * operations as a check function, as JSON lines. Only a complete and correct answer of a program that exits with
 * status 0 counts. Anything else gives the verdict unknown, with the program's output. */
#include "harness/script/checks/checks.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "harness/script/checks/program_call.h"

#define OUTPUT_MIB_MAX 64u         /* room for millions of operations; it stops a program that prints without end */
#define LINE_BYTES_MAX 500u        /* of a message or an output in the result's one line */
#define SHOWN_BYTES_MAX (8u << 10) /* of a message or an output in the explanation */
#define CHUNK_BYTES (64u << 10)

struct program_check {
    const struct check_program *program;
    const struct history *h;
    uint32_t *ops, count; /* those that the program gets */
    struct check_result *out;
};

static void put_text(struct buffer *line, const char *before, const struct history *h, uint32_t id) {
    buffer_append(line, before, strlen(before));
    history_value_print(h, id == NO_STRING ? VALUE_OF_NIL : (struct value){.kind = VALUE_STRING, .string = id}, line);
}

static void put_seconds(struct buffer *line, const char *field, uint64_t ns) {
    if (ns == UINT64_MAX)
        buffer_printf(line, ",\"%s\":null", field);
    else
        buffer_printf(line, ",\"%s\":%lu.%09lu", field, ns / NS_PER_S, ns % NS_PER_S);
}

static void put_operation(struct buffer *line, const struct history *h, uint32_t op, uint32_t index) {
    buffer_printf(line, "{\"index\":%u,\"process\":%u,\"node\":", index, h->process[op]);
    if (h->node[op] == NODE_NONE)
        buffer_printf(line, "null");
    else
        buffer_printf(line, "%u", h->node[op] + 1u);
    if (h->f[op] < OP_CUSTOM)
        buffer_printf(line, ",\"f\":\"%s\"", history_function_name(h, h->f[op]));
    else
        put_text(line, ",\"f\":", h, h->custom[h->f[op] - OP_CUSTOM]);
    put_text(line, ",\"key\":", h, h->key[op]);

    buffer_printf(line, ",\"argument\":");
    history_value_print(h, h->argument[op], line);
    buffer_printf(line, ",\"result\":");
    history_value_print(h, h->result[op], line);
    buffer_printf(line, ",\"status\":\"%s\"", history_status_names[h->status[op]]);
    put_text(line, ",\"error\":", h, h->error[op]);

    put_seconds(line, "intended", h->intended_ns[op]);
    put_seconds(line, "invoked", h->invoke_ns[op]);
    put_seconds(line, "completed", h->complete_ns[op]);
    buffer_printf(line, ",\"final\":%s}\n", h->final_phase[op] ? "true" : "false");
}

/* Returns a temporary file with the history, open at its start; or NULL with errno set. Reads of long lists share their
 * elements in memory, but not as text. So the text goes to a disk, and the deadline applies to writing it, too. */
static FILE *write_history(const struct program_check *k, uint64_t deadline_ns) {
    char *path = xformat("%s/harrow-check-XXXXXX", temporary_folder());
    int fd = mkostemp(path, O_CLOEXEC);
    if (fd >= 0) unlink(path);
    FILE *file = fd < 0 ? nullptr : fdopen(fd, "w");
    int error = file ? 0 : errno;
    free(path);

    struct buffer chunk = {};
    for (uint32_t i = 0; i < k->count && !error; i++) {
        put_operation(&chunk, k->h, k->ops[i], i + 1);
        if (chunk.size < CHUNK_BYTES && i + 1 < k->count) continue;
        if (fwrite(chunk.data, 1, chunk.size, file) < chunk.size) error = errno;
        if (i + 1 < k->count && monotonic_ns() >= deadline_ns) error = ETIMEDOUT;
        chunk.size = 0;
    }
    buffer_free(&chunk);

    if (!error && (fflush(file) || lseek(fd, 0, SEEK_SET) < 0)) error = errno;
    if (error && file) fclose(file);
    errno = error;
    return error ? nullptr : file;
}

static struct bytes trimmed(struct bytes text) {
    while (text.size && isspace(text.data[text.size - 1])) text.size--;
    return text;
}

/* Appends the lines of a text without control characters. */
static void put_lines(struct buffer *out, struct bytes text) {
    for (const uint8_t *c = text.data; c < text.data + text.size; c++)
        buffer_append(out, (*c < ' ' && *c != '\n') || *c == 0x7f ? (const uint8_t *)" " : c, 1);
    buffer_append(out, "\n", 1);
}

/* A long text keeps both ends, since Go prints the reason for a crash first, and Python prints it last. */
static void put_section(struct buffer *out, const char *heading, struct bytes text) {
    size_t half = SHOWN_BYTES_MAX / 2;
    if (!text.size) return;
    buffer_printf(out, "%s", heading);
    if (text.size > SHOWN_BYTES_MAX) {
        put_lines(out, bytes_of(text.data, half));
        buffer_printf(out, "[%zu bytes left out]\n", text.size - 2 * half);
        text = bytes_of(text.data + text.size - half, half);
    }
    put_lines(out, text);
}

static void give_up(const struct program_check *k, const struct program_result *r, const char *why) {
    struct bytes output = trimmed(bytes_of(r->output.data, r->output.size));
    struct bytes errors = trimmed(bytes_of(r->errors.data, r->errors.size));
    struct bytes shown = errors.size ? errors : output;
    struct buffer detail = {}, explanation = {};
    buffer_printf(&detail, "the check program %s", why);
    if (shown.size) {
        const uint8_t *newline = memrchr(shown.data, '\n', shown.size), *last = newline ? newline + 1 : shown.data;
        buffer_printf(&detail, "; its last line was: ");
        text_excerpt(bytes_of(last, (size_t)(shown.data + shown.size - last)), LINE_BYTES_MAX, &detail);
        put_section(&explanation, "Standard output:\n", output);
        put_section(&explanation, "Standard error:\n", errors);
        k->out->explanation = buffer_text(&explanation);
    }
    k->out->detail = buffer_text(&detail);
    k->out->reason = "the check program gave no verdict";
}

/* Returns -1 with e set unless the program has exited with status 0. */
static int require_success(const struct program_check *k, const struct program_result *r, struct error *e) {
    switch (r->end) {
    case PROGRAM_NOT_STARTED: return error_set(e, "could not start: %.400s", r->why.text);
    case PROGRAM_LATE: return error_set(e, "ran out of time after %g s", ns_to_seconds(k->program->timeout_ns));
    case PROGRAM_INTERRUPTED: return error_set(e, "was interrupted");
    case PROGRAM_TOO_MUCH_OUTPUT: return error_set(e, "printed more than %u MiB", OUTPUT_MIB_MAX);
    case PROGRAM_ENDED: break;
    }
    if (WIFSIGNALED(r->status))
        return error_set(e, "was killed by signal %d (%s)", WTERMSIG(r->status), strsignal(WTERMSIG(r->status)));
    return r->status ? error_set(e, "exited with status %d", WEXITSTATUS(r->status)) : 0;
}

static int require_operations(const struct program_check *k, const json_t *list, struct error *e) {
    if (!json_is_array(list)) return error_set(e, "must give `operations` as a list of indices");
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *item = json_array_get(list, i);
        if (!json_is_integer(item)) return error_set(e, "must give `operations` as a list of indices");
        if (json_integer_value(item) < 1 || json_integer_value(item) > k->count)
            return error_set(e, "named the operation %lld, but the history has %u, counted from 1",
                             json_integer_value(item), k->count);
    }
    return 0;
}

/* Returns -1 with e set unless the answer has a verdict, and nothing that harrow would have to ignore. */
static int require_answer(const struct program_check *k, json_t *answer, enum verdict *verdict, struct error *e) {
    const char *field;
    json_t *value;
    json_object_foreach(answer, field, value) {
        bool is_text = strcmp(field, "cause") == 0 || strcmp(field, "message") == 0;
        bool is_list = strcmp(field, "operations") == 0;
        if (!is_text && !is_list && strcmp(field, "verdict") != 0)
            return error_set(e, "answered with a field other than verdict, cause, message and operations");
        if (json_is_null(value)) continue;
        if (is_text && !json_is_string(value)) return error_set(e, "must give `%s` as a string", field);
        if (is_list && require_operations(k, value, e)) return -1;
    }
    for (enum verdict v = VERDICT_VALID; v <= VERDICT_INVALID; v++) {
        *verdict = v;
        if (strcmp(json_text_at(answer, "verdict"), verdict_name(v)) == 0) return 0;
    }
    return error_set(e, "must give `verdict` as \"valid\", \"invalid\" or \"unknown\"");
}

static void take_violation(const struct program_check *k, const json_t *answer) {
    struct check_result *out = k->out;
    const json_t *list = json_object_get(answer, "operations");
    bool *is_named = xcalloc(k->count + (size_t)1, sizeof *is_named);
    for (size_t i = 0; i < json_array_size(list); i++) is_named[json_integer_value(json_array_get(list, i))] = true;
    out->ops = xcalloc(json_array_size(list) + 1, sizeof *out->ops);
    for (uint32_t i = 0; i < k->count; i++)
        if (is_named[i + 1]) out->ops[out->ops_count++] = k->ops[i];
    free(is_named);

    struct buffer cause = {};
    text_excerpt(trimmed(bytes_str(json_text_at(answer, "cause"))), SIZE_MAX, &cause);
    if (cause.size) result_cause(out, CAUSE_VIOLATION, buffer_text(&cause));
    buffer_free(&cause);
}

static void take_answer(const struct program_check *k, const json_t *answer, enum verdict verdict) {
    struct check_result *out = k->out;
    struct bytes message = trimmed(bytes_str(json_text_at(answer, "message")));
    if (!message.size && verdict != VERDICT_VALID) message = trimmed(bytes_str(json_text_at(answer, "cause")));
    if (!message.size && verdict != VERDICT_VALID) message = bytes_str("the check program gave no reason");

    struct buffer detail = {}, explanation = {};
    size_t line_size = strcspn((const char *)message.data, "\n");
    text_excerpt(bytes_of(message.data, line_size < message.size ? line_size : message.size), LINE_BYTES_MAX, &detail);
    out->detail = buffer_text(&detail);
    if (line_size < message.size || message.size > LINE_BYTES_MAX) put_section(&explanation, "", message);
    if (explanation.size) out->explanation = buffer_text(&explanation);

    if (verdict == VERDICT_VALID) result_pass(out, JUDGED(answered_operations(k->h), "answered operations"));
    if (verdict != VERDICT_INVALID) return;
    out->verdict = verdict;
    take_violation(k, answer);
    explain_offending_ops(k->h, out);
}

static int read_answer(const struct program_check *k, const struct buffer *output, struct error *e) {
    enum verdict verdict = VERDICT_UNKNOWN;
    json_t *answer = json_loadb((const char *)output->data, output->size, JSON_REJECT_DUPLICATES, nullptr);
    int failed = json_is_object(answer)
                     ? require_answer(k, answer, &verdict, e)
                     : error_set(e, "must print one JSON object, such as {\"verdict\":\"valid\"}, and nothing else");
    if (!failed) take_answer(k, answer, verdict);
    json_decref(answer);
    return failed;
}

void script_check_program(const char *name, const struct check_program *p, const struct history *h,
                          const volatile sig_atomic_t *interrupts, struct check_result *out) {
    struct program_check k = {.program = p, .h = h, .out = out};
    struct program_result r = {.end = PROGRAM_NOT_STARTED};
    struct error e;
    *out = (struct check_result){.name = xstrdup(name), .verdict = VERDICT_UNKNOWN, .is_custom = true};
    k.ops = checked_operations(h, &k.count);

    uint64_t deadline_ns = monotonic_ns() + p->timeout_ns;
    FILE *input = write_history(&k, deadline_ns);
    if (input) {
        r = program_call(&(struct program_call){p->argv, p->directory, fileno(input), deadline_ns,
                                                (size_t)OUTPUT_MIB_MAX << 20, interrupts});
        fclose(input);
    } else if (errno == ETIMEDOUT) {
        r.end = PROGRAM_LATE;
    } else {
        error_set(&r.why, "cannot write the history to %s: %s", temporary_folder(), strerror(errno));
    }

    if (require_success(&k, &r, &e) || read_answer(&k, &r.output, &e)) give_up(&k, &r, e.text);
    result_require_evidence(out);
    buffer_free(&r.output);
    buffer_free(&r.errors);
    free(k.ops);
}
