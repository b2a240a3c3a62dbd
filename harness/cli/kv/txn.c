/* harrow kv txn: reads a transaction in the format of etcdctl. Empty lines separate three groups: the comparisons, the
 * operations to run if all comparisons hold, and the operations to run otherwise. */
#include "harness/cli/kv/kv_internal.h"

#include <ctype.h>
#include <stdlib.h>

enum { INPUT_BYTES_MAX = 4 << 20, WORDS_MAX = 4 };

struct word {
    struct bytes text;
    bool quoted;
};

static const struct {
    const char *name;
    enum kv_compared what;
} compared[] = {
    {"value", KV_OF_VALUE}, {"val", KV_OF_VALUE},      {"version", KV_OF_VERSION},
    {"ver", KV_OF_VERSION}, {"create", KV_OF_CREATED}, {"c", KV_OF_CREATED},
    {"mod", KV_OF_CHANGED}, {"m", KV_OF_CHANGED},      {"lease", KV_OF_LEASE},
};
enum { COMPARE_TARGETS = sizeof compared / sizeof *compared };
static const char *const signs[] = {[KV_EQUAL] = "=", [KV_UNEQUAL] = "!=", [KV_LESS] = "<", [KV_GREATER] = ">"};

/* Decodes the escape after a backslash, and advances *at. Returns -1 for an invalid escape. */
static int decode_escape(const char **at) {
    static const char letters[] = "nrt\"\\", decoded[] = "\n\r\t\"\\";
    const char *letter = **at ? strchr(letters, **at) : nullptr;
    if (!letter && !(**at == 'x' && isxdigit((*at)[1]) && isxdigit((*at)[2]))) return -1;
    *at += letter ? 1 : 3;
    return letter ? decoded[letter - letters] : (int)strtol((char[]){(*at)[-2], (*at)[-1], 0}, nullptr, 16);
}

/* Reads a quoted word, or a word that ends at a blank or at a character of `ends`. Decodes the word in place, because
 * decoding never makes it longer. */
static int read_word(char **line, const char *ends, struct word *out, struct error *e) {
    char *begin = *line + strspn(*line, " \t"), *to = begin;
    const char *at = begin;
    char quote = *at == '"' || *at == '\'' ? *at++ : 0;
    while (quote ? *at != quote : *at && !strchr(ends, *at) && !strchr(" \t", *at)) {
        int byte = (unsigned char)*at++;
        if (!byte) return error_set(e, "expected a closing %c", quote);
        if (quote == '"' && byte == '\\') byte = decode_escape(&at);
        if (byte < 0) return error_set(e, "expected \\\\, \\\", \\n, \\r, \\t or \\x and two digits after a backslash");
        *to++ = (char)byte;
    }
    *out = (struct word){bytes_of(begin, (size_t)(to - begin)), quote != 0};
    *line = (char *)at + (quote != 0);
    *line += strspn(*line, " \t");
    return 0;
}

static bool skip_char(char **line, char wanted) {
    if (**line != wanted) return false;
    (*line)++;
    return true;
}

/* Splits TARGET(KEY) SIGN VALUE into its four words. */
static int split_comparison(char *line, struct word words[4], struct error *e) {
    static const char form[] = "expected a comparison such as value(\"KEY\") = \"VALUE\" or version(\"KEY\") > \"0\"";
    if (read_word(&line, "(", &words[0], e)) return -1;
    if (!skip_char(&line, '(')) return error_set(e, form);
    if (read_word(&line, ")", &words[1], e)) return -1;
    if (!skip_char(&line, ')')) return error_set(e, form);
    line += strspn(line, " \t");
    words[2].text = bytes_of(line, strspn(line, "=!<>"));
    line += words[2].text.size;
    if (read_word(&line, "", &words[3], e)) return -1;
    return *line || !(words[3].text.size || words[3].quoted) ? error_set(e, form) : 0;
}

/* Sets the value to compare with. A quoted value is text, as `put` writes it; an unquoted number is a counter. */
static int set_expected_value(struct kv_op *op, enum kv_compared what, enum kv_comparison how,
                              const struct word *operand, struct error *e) {
    bool ordered = how == KV_LESS || how == KV_GREATER;
    if (what == KV_OF_VALUE && operand->quoted) {
        op->expected = (struct kv_value){.kind = KV_BYTES, .bytes = operand->text};
        return ordered ? error_set(e, "< and > compare only counters: expected a number without quotes") : 0;
    }
    op->expected.kind = KV_COUNTER;
    if (kv_parse_integer(operand->text, &op->expected.counter))
        return error_set(e, what == KV_OF_VALUE ? "expected a value in quotes, or a counter without quotes"
                                                : "expected a number to compare with");
    if (what == KV_OF_LEASE && op->expected.counter != 0)
        return error_set(e, "expected \"0\": a lease can only be compared with 0, which means no lease");
    return 0;
}

static int add_comparison(struct kv_command *to, char *line, struct error *e) {
    struct word words[4] = {};
    size_t what = 0, how = 0;
    if (split_comparison(line, words, e)) return -1;
    while (what < COMPARE_TARGETS && !bytes_equal(words[0].text, bytes_str(compared[what].name))) what++;
    if (what == COMPARE_TARGETS) return error_set(e, "expected value, version, create, mod or lease before the key");
    while (how <= KV_GREATER && !bytes_equal(words[2].text, bytes_str(signs[how]))) how++;
    if (how > KV_GREATER) return error_set(e, "expected =, !=, < or > after the key");
    if (words[1].text.size == 0 || words[1].text.size > KV_KEY_BYTES_MAX)
        return error_set(e, "expected a key of 1 to %d bytes", KV_KEY_BYTES_MAX);
    struct kv_op op = {.f = KV_COMPARE, .key = words[1].text};
    op.value = (struct kv_value){.kind = KV_COUNTER, .counter = KV_COMPARED(compared[what].what, (int64_t)how)};
    if (set_expected_value(&op, compared[what].what, (enum kv_comparison)how, &words[3], e)) return -1;
    return kv_add_op(to, op, e) ? 0 : -1;
}

static int add_operation(struct kv_command *to, char *line, struct error *e) {
    struct word word;
    struct bytes words[WORDS_MAX];
    size_t count = 0;
    while (*line) {
        if (count == WORDS_MAX) return error_set(e, "too many words; expected an operation such as put KEY VALUE");
        if (read_word(&line, "", &word, e)) return -1;
        words[count++] = word.text;
    }
    if (bytes_equal(words[0], bytes_str("cas")))
        return error_set(e, "expected put, get or del; write a comparison instead of cas");
    return kv_parse_op(to, words[0], words + 1, count - 1, e);
}

static int add_line(struct kv_command *to, uint32_t group, char *line, struct error *e) {
    if (group == 0) return add_comparison(to, line, e);
    if (group < 3) return add_operation(to, line, e);
    return error_set(e, "expected nothing after the third group of lines");
}

/* Parses the text into a command, and sets *else_index to the position of KV_ELSE in the command. */
static int parse_transaction(struct kv_command *to, char *text, uint8_t *else_index, struct error *e) {
    struct error why;
    uint32_t group = 0;
    for (size_t number = 1; text || group < 2; number++) {
        char *line = text ? strsep(&text, "\n") : "";
        size_t size = strlen(line);
        if (size && line[size - 1] == '\r') line[size - 1] = 0;
        bool empty = line[strspn(line, " \t")] == 0;
        if (empty && ++group == 2) *else_index = to->ops_count;
        if (empty ? group == 2 && !kv_add_op(to, (struct kv_op){.f = KV_ELSE}, &why) : add_line(to, group, line, &why))
            return error_set(e, "line %zu: %.400s", number, why.text);
    }
    return to->ops_count > 1 ? 0 : error_set(e, "standard input has no comparisons and no operations");
}

static int read_input(struct buffer *in, struct error *e) {
    size_t got;
    do {
        buffer_reserve(in, 1 << 16);
        got = fread(in->data + in->size, 1, 1 << 16, stdin);
        in->size += got;
        if (in->size > INPUT_BYTES_MAX) return error_set(e, "standard input is too large: more than 4 MiB");
    } while (got);
    buffer_append(in, "", 1);
    if (strlen((const char *)in->data) + 1 == in->size) return 0;
    return error_set(e, "standard input has a null byte; write it as \"\\x00\"");
}

static void print_answer(const struct kv_op *op, const struct kv_value *v) {
    putchar('\n');
    if (op->f == OP_WRITE) puts("OK");
    if (op->f == OP_READ && v->kind != KV_ABSENT) kv_print_bytes(op->key);
    if (v->kind != KV_ABSENT) kv_print_value(v);
}

static json_t *answer_json(const struct kv_op *op, const struct kv_value *v) {
    json_t *root = json_pack("{s:s}", "operation", known_operations[op->f].command);
    kv_json_set_bytes(root, "key", op->key);
    kv_json_set_value(root, v);
    return root;
}

static void print_outcome(const struct kv_options *c, const struct kv_command *command, uint8_t else_index,
                          const struct kv_result *r) {
    bool succeeded = r->values[else_index].kind == KV_ABSENT;
    json_t *answers = json_array();
    if (!c->json) puts(succeeded ? "SUCCESS" : "FAILURE");
    for (uint8_t i = succeeded ? 0 : else_index + 1; i < (succeeded ? else_index : command->ops_count); i++) {
        const struct kv_op *op = &command->ops[i];
        if (kv_is_primitive(op->f)) continue;
        if (c->json)
            json_array_append_new(answers, answer_json(op, &r->values[i]));
        else
            print_answer(op, &r->values[i]);
    }
    kv_print_json(c, json_pack("{s:s, s:I, s:b, s:o}", "status", "ok", "revision", (json_int_t)r->revision, "succeeded",
                               succeeded, "answers", answers));
}

int kv_txn(const struct kv_options *c, struct kv_cluster *k) {
    struct kv_command command = {};
    struct kv_result result;
    struct buffer input = {};
    struct error e;
    uint8_t else_index = 0;
    int status = read_input(&input, &e) || parse_transaction(&command, (char *)input.data, &else_index, &e)
                     ? kv_usage("%s", e.text)
                     : kv_perform(c, k, &command, &result);
    if (status == 0) print_outcome(c, &command, else_index, &result);
    buffer_free(&input);
    return status;
}
