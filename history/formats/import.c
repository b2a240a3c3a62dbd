/* Histories of any format (import.h): looks at how a file begins, and hands it to the reader of that format. */
#include "history/formats/import.h"

#include "history/formats/import_internal.h"

static const char *const names[FORMATS] = {
    [FORMAT_GUESS] = "guess",
    [FORMAT_JSONL] = "jsonl",
    [FORMAT_EDN] = "edn",
    [FORMAT_JEPSEN_TXT] = "jepsen-txt",
    [FORMAT_PORCUPINE_ETCD] = "porcupine-etcd",
    [FORMAT_PORCUPINE_KV] = "porcupine-kv",
    [FORMAT_ETCD_REPORT] = "etcd-report",
};

const char *history_format_name(enum history_format format) {
    assert(format < FORMATS);
    return names[format];
}

bool history_format_find(const char *name, enum history_format *format) {
    for (enum history_format i = FORMAT_GUESS + 1; i < FORMATS; i++) {
        if (strcmp(names[i], name) != 0) continue;
        *format = i;
        return true;
    }
    return false;
}

static bool contains(struct bytes text, const char *part) {
    return memmem(text.data, text.size, part, strlen(part)) != nullptr;
}

static const uint8_t *behind_blanks(const uint8_t *at, const uint8_t *end) {
    while (at < end && (*at == ' ' || *at == '\t')) at++;
    return at;
}

/* 3 :invoke :write 4, with any blanks between; also behind "jepsen.util:", and in brackets. */
bool text_is_event(struct bytes line) {
    static const char *const types[] = {":invoke", ":ok", ":fail", ":info"};
    const uint8_t *end = line.data + line.size, *at = behind_blanks(line.data, end);
    if (at < end && *at == '[') at = behind_blanks(at + 1, end);
    if (at < end && *at != 0 && strchr("{[(", *at)) return false;
    while (at < end && !memchr(" \t", *at, 2)) at++;
    at = behind_blanks(at, end);
    for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
        size_t size = strlen(types[i]);
        if ((size_t)(end - at) > size && memcmp(at, types[i], size) == 0 && at[size] <= ' ') return true;
    }
    return false;
}

static const uint8_t *behind_comments(const uint8_t *at, const uint8_t *end) {
    for (;;) {
        while (at < end && memchr(" \t\r\n,", *at, 5)) at++;
        if (!text_begins_comment(at, end)) return at;
        at = memchr(at, '\n', (size_t)(end - at));
        if (!at) return end;
    }
}

/* Porcupine's logs of a key-value store have only strings as values, and harrow does not write them. Others that put
 * and get, such as histories of watches, are plain EDN, and their operations keep their names. */
static bool is_store_log(struct bytes begin) {
    static const char value[] = ":value ";
    const uint8_t *at = begin.data, *end = begin.data + begin.size;
    if (!contains(begin, ":f :get,") && !contains(begin, ":f :put,")) return false;
    if (!contains(begin, ":key \"") || contains(begin, ";; harrow:")) return false;
    while ((at = memmem(at, (size_t)(end - at), value, sizeof value - 1)) != nullptr) {
        at += sizeof value - 1;
        if (at < end && *at != '"' && *at != 'n') return false; /* nil */
    }
    return true;
}

/* JSON begins with an object whose names are strings, EDN with a tag, or a map whose keys are keywords; a bracket may
 * begin either. */
static enum history_format guess(struct bytes begin) {
    const uint8_t *end = begin.data + begin.size, *at = behind_comments(begin.data, end);
    const uint8_t *newline = at < end ? memchr(at, '\n', (size_t)(end - at)) : nullptr;
    if (text_is_event(bytes_of(at, (size_t)((newline ? newline : end) - at)))) return FORMAT_JEPSEN_TXT;
    bool log = at < end && !strchr("{[(#:", *at) && contains(begin, "jepsen");
    if (log && (contains(begin, "jepsen.util - ") || contains(begin, "jepsen.core - "))) return FORMAT_PORCUPINE_ETCD;
    if (log && contains(begin, "INFO")) return FORMAT_JEPSEN_TXT;
    if (at == end && begin.size && memchr(begin.data, ';', begin.size)) return FORMAT_EDN;
    while (at < end && strchr("[({", *at) && *at != 0) at = behind_comments(at + 1, end);
    if (at == end || *at == 0 || !strchr(":#", *at)) return FORMAT_JSONL;
    return is_store_log(begin) ? FORMAT_PORCUPINE_KV : FORMAT_EDN;
}

static bool is_from_etcd_report(struct bytes begin) {
    bool fields =
        (contains(begin, "\"ClientId\":") && contains(begin, "\"Input\":")) || contains(begin, "\"Request\": {");
    return fields && !contains(begin, "invoke") && !contains(begin, "\"process\"");
}

static struct bytes beginning(const struct text *t) {
    size_t size = (size_t)(t->end - t->at);
    return bytes_of(t->at, size < TEXT_LOOK_BYTES ? size : TEXT_LOOK_BYTES);
}

/* Skips lines of prose before the first event, such as a title. Nothing is skipped in a log, or if a line may be a
 * damaged event. */
void text_skip_title(struct text *t) {
    const uint8_t *end = t->at + beginning(t).size;
    static const char *const not_prose[] = {"{", "}", "\":", "\t:", " :", "INFO", "WARN", "DEBUG"};
    for (const uint8_t *title_end = t->at;;) {
        const uint8_t *at = behind_comments(title_end, end), *newline = memchr(at, '\n', (size_t)(end - at));
        struct bytes line = bytes_of(at, (size_t)((newline ? newline : end) - at));
        if (at < end && (memchr("{[(#", *at, 4) || text_is_event(line))) {
            t->title_lines += text_newlines(t->at, title_end);
            t->at = title_end;
            return;
        }
        for (size_t i = 0; i < sizeof not_prose / sizeof *not_prose; i++)
            if (contains(line, not_prose[i])) return;
        if (!newline) return;
        title_end = newline + 1;
    }
}

/* Whether the map does more than say what the values mean. */
static bool names_fields(const struct field_map *m) {
    for (const struct field_rule *rule = m->rules; rule < m->rules + m->count; rule++) {
        bool is_meaning = rule->role == RULE_TOTAL && strcmp(rule->source, "value") == 0;
        if ((field_rule_is_path(rule) && !is_meaning) || *rule->operation || rule->role >= RULE_INVOKE) return true;
    }
    return false;
}

int import_text(struct text *t, const struct import_options *o, struct history *h, struct import_result *result,
                struct error *e) {
    enum history_format format = o->format;
    struct import_result unused;
    if (!result) result = &unused;
    *result = (struct import_result){.format = format};
    if (text_start(t, e)) return -1;
    while (t->source && t->whole && text_is_blank(bytes_of(t->at, (size_t)(t->end - t->at)))) {
        int more = text_next_file(t, 0, e);
        if (more <= 0) return more ? -1 : error_set(e, "%s is empty", t->name);
    }
    bool is_mapped = o->fields && (o->fields->count || o->visit);
    bool is_of_porcupine = format == FORMAT_GUESS && !is_mapped && is_from_etcd_report(beginning(t));
    if (is_of_porcupine && !contains(beginning(t), "\"Type\":"))
        return error_set(e,
                         "%s: these are operations of porcupine, and only their own model knows what Input and Output "
                         "mean. Name their fields, and add --field process=ClientId --field ok=null --field start=Call "
                         "--field end=Return",
                         t->name);
    if (format == FORMAT_ETCD_REPORT || is_of_porcupine)
        return error_set(e, "%s: a report of etcd's robustness tests is a directory; name the one that holds client-1",
                         t->name);
    text_skip_title(t);
    if (format == FORMAT_GUESS) result->format = guess(beginning(t));
    const uint8_t *first = behind_comments(t->at, t->end);
    bool is_unknown =
        format == FORMAT_GUESS && result->format == FORMAT_JSONL && first < t->end && !memchr("{[/`~", *first, 5);
    const char *slash = strrchr(t->name, '/');
    if (is_unknown && strcasestr(slash ? slash : t->name, ".csv")) /* also x.csv.gz */
        return error_set(e, "%s: harrow reads no CSV; convert it to JSON lines, as `mlr --icsv --ojsonl cat FILE` does",
                         t->name);
    if (is_unknown)
        return error_set(e, "%s:%llu: this line is not an event in JSON, in EDN or as in Jepsen's history.txt", t->name,
                         (unsigned long long)(t->title_lines + text_newlines(t->at, first) + 1));
    if (is_mapped && names_fields(o->fields) &&
        (result->format == FORMAT_JEPSEN_TXT || result->format == FORMAT_PORCUPINE_ETCD))
        return error_set(e, "%s: --field applies only to JSON and EDN, since the columns of this file have no names",
                         t->name);
    return result->format == FORMAT_JSONL ? jsonl_read(t, o, h, result, e) : edn_read(t, o, h, result, e);
}

int history_import(struct bytes text, const char *name, enum history_format format, struct history *h,
                   struct import_result *result, struct error *e) {
    struct text t = text_in_memory(text, name);
    int rc = import_text(&t, &(struct import_options){format}, h, result, e);
    text_free(&t);
    return rc;
}

int history_import_file(const char *path, enum history_format format, struct history *h, struct import_result *result,
                        struct error *e) {
    struct history_file *f = history_file_at(path);
    int rc = history_file_import(f, &(struct import_options){format}, h, result, e);
    history_file_free(f);
    return rc;
}
