/* Writes and reads the file of all nodes' log lines. */
#include "history/logs.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/cluster/cluster.h"
#include "base/cluster/node_names.h"

#define OVERTAKEN_LINES_MAX 4096 /* keeps the time for sorting linear */
#define LOADED_BYTES_MAX (256u << 20)
#define RANDOM_ID_BYTES_MIN 8u

void log_line_write(FILE *out, const struct log_line *line) {
    if (line->time_ns)
        fprintf(out, "%5lu.%06lu", line->time_ns / NS_PER_S, line->time_ns % NS_PER_S / NS_PER_US);
    else
        fprintf(out, "%12s", "start");
    fprintf(out, " %s%s%s %s\n", node_name(line->node).text, *line->program ? "/" : "", line->program, line->text);
}

void logs_add(void *ctx, const struct log_line *line) {
    struct logs *logs = ctx;
    ARRAY_ROOM(logs->lines, logs->count, logs->capacity);
    logs->lines[logs->count++] =
        (struct log_line){line->time_ns, line->node, arena_copy(&logs->arena, line->program, strlen(line->program) + 1),
                          arena_copy(&logs->arena, line->text, strlen(line->text) + 1)};
}

/* The fields of `line` point into `text`, which is changed. */
static bool parse_line(char *text, struct log_line *line) {
    char *at = text + strspn(text, " ");
    double seconds = 0;
    if (strncmp(at, "start", 5) == 0)
        at += 5;
    else
        seconds = strtod(at, &at);
    if (!(seconds >= 0 && seconds < 1e9) || *at++ != ' ') return false;
    size_t name_size = strcspn(at, "/ ");
    uint8_t node = node_named(bytes_of(at, name_size));
    at += name_size;
    char *blank = strchr(at, ' ');
    if (node == NODE_NONE || !blank) return false;
    *blank = 0;
    blank[1 + strcspn(blank + 1, "\n")] = 0;
    *line = (struct log_line){(uint64_t)(seconds * 1e6 + 0.5) * NS_PER_US, node, at + (*at == '/'), blank + 1};
    return true;
}

/* Adds the samples from *next on that are not later than until_ns. */
static void add_samples(struct logs *logs, const struct history *h, uint32_t *next, uint64_t until_ns) {
    for (; h && *next < h->samples_count; ++*next) {
        const struct sample *s = &h->samples[*next];
        if (s->kind != SAMPLE_LOG) continue;
        if (s->time_ns > until_ns) return;
        logs_add(logs, &(struct log_line){s->time_ns, s->node, LOG_OF_HARROW, history_text(h, s->text)});
    }
}

/* Lines from other hosts arrive a little after their time, so the file is only nearly in order. */
static void order_last_line(struct logs *logs) {
    struct log_line *end = logs->lines + logs->count, *at = end - 1, last = *at;
    for (; at > logs->lines && end - at < OVERTAKEN_LINES_MAX && at[-1].time_ns > last.time_ns; at--) at[0] = at[-1];
    *at = last;
}

void logs_load(struct logs *logs, const char *folder, const struct history *h) {
    char *path = folder ? xformat("%s/" LOGS_FILE, folder) : nullptr, *text = nullptr;
    FILE *in = path ? fopen(path, "re") : nullptr;
    size_t capacity = 0, loaded_bytes = 0;
    uint32_t sample = 0;
    struct log_line line;
    logs->has_file = in != nullptr;
    for (ssize_t size; in && (size = getline(&text, &capacity, in)) > 0;) {
        loaded_bytes += (size_t)size + sizeof line;
        if (loaded_bytes > LOADED_BYTES_MAX || !parse_line(text, &line)) {
            logs->left_out++;
            continue;
        }
        add_samples(logs, h, &sample, line.time_ns);
        logs_add(logs, &line);
        order_last_line(logs);
    }
    add_samples(logs, h, &sample, UINT64_MAX);
    if (in) fclose(in);
    free(text);
    free(path);
}

void logs_free(struct logs *logs) {
    free(logs->lines);
    arena_free(&logs->arena);
    *logs = (struct logs){};
}

static bool is_in_word(char c) {
    return isalnum((unsigned char)c) || (unsigned char)c > 127; /* as in "250µs" */
}

/* A number or an id has a digit, or has as many capitals as a random string, unlike "MsgReadIndexResp". */
static bool is_variable(const char *word, size_t size) {
    size_t capitals = 0;
    for (size_t i = 0; i < size; i++) {
        if (isdigit((unsigned char)word[i])) return true;
        capitals += isupper((unsigned char)word[i]) != 0;
    }
    return size >= RANDOM_ID_BYTES_MIN && 3 * capitals > size && capitals < size;
}

/* Returns the next word that is neither a number nor an id, and moves *at behind it. It is empty at the end. */
static struct bytes next_constant_word(const char **at) {
    while (**at) {
        const char *word = *at;
        size_t size = 0;
        while (is_in_word(word[size])) size++;
        *at += size ? size : 1;
        if (size && !is_variable(word, size)) return bytes_of(word, size);
    }
    return (struct bytes){};
}

void log_kind(const char *text, struct buffer *out) {
    for (struct bytes word; (word = next_constant_word(&text)).size;)
        buffer_printf(out, "%s%.*s", out->size ? " " : "", (int)word.size, (const char *)word.data);
}

uint64_t log_pattern(const struct log_line *line) {
    uint64_t hash = hash_bytes(bytes_str(line->program), 0);
    const char *at = line->text;
    for (struct bytes word; (word = next_constant_word(&at)).size;) hash = hash_bytes(word, hash);
    return hash >> 1 | 1; /* a key that any map can hold */
}
