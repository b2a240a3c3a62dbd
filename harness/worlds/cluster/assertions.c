/* Reads the JSON lines that the Antithesis SDKs write. A line with the key "antithesis_assert" either declares an
 * assertion (`hit` is false) or reports that the program has evaluated it. harrow needs none of the other lines. */
#include "harness/worlds/cluster/inside.h"

#include <jansson.h>
#include <stdlib.h>

#include "base/json.h"

#define KEY "antithesis_assert"
#define DECODE_FLAGS (JSON_DECODE_INT_AS_REAL | JSON_ALLOW_NUL)
#define QUOTED_BYTES_MAX 200

/* Python writes NaN and Infinity, which are not JSON. They can occur only in the details, which it writes last. */
static json_t *parse_without_details(struct bytes line) {
    static const char details[] = ", \"details\": ";
    const uint8_t *end = memmem(line.data, line.size, details, strlen(details));
    char *text = xformat("%.*s}}", end ? (int)(end - line.data) : 0, line.data);
    json_t *json = json_loads(text, DECODE_FLAGS, NULL);
    free(text);
    return json;
}

static void add_broken(struct cluster *c, uint8_t node, const json_t *a, const char *how) {
    const json_t *place = json_object_get(a, "location"), *details = json_object_get(a, "details");
    struct buffer text = {0};
    buffer_printf(&text, "\"%.*s\" %s", QUOTED_BYTES_MAX, json_text_at(a, "message"), how);
    if (*json_text_at(place, "file"))
        buffer_printf(&text, " at %.*s:%.0f", QUOTED_BYTES_MAX, json_text_at(place, "file"),
                      json_number_at(place, "begin_line"));
    if (*json_text_at(place, "function"))
        buffer_printf(&text, " in %.*s", QUOTED_BYTES_MAX, json_text_at(place, "function"));
    struct node_failure f = {.kind = FAILURE_ASSERTION, .node = node, .summary_size = text.size};
    char *values =
        json_object_size(details) ? shorten_json_numbers(json_dumps(details, JSON_COMPACT | JSON_ENSURE_ASCII)) : NULL;
    if (values) buffer_printf(&text, "; details: %.*s", QUOTED_BYTES_MAX, values);
    inside_add_failure(c, f, (char *)text.data);
    free(values);
    buffer_free(&text);
}

/* Returns false if the assertion lacks a field that decides what it means. */
static bool on_assertion(struct cluster *c, uint8_t node, const json_t *a) {
    const json_t *condition = json_object_get(a, "condition"), *must_hit = json_object_get(a, "must_hit");
    const char *type = json_text_at(a, "assert_type");
    bool always = strcmp(type, "always") == 0, sometimes = strcmp(type, "sometimes") == 0;
    bool reachability = strcmp(type, "reachability") == 0, hit = json_true_at(a, "hit");
    if (!json_is_boolean(json_object_get(a, "hit"))) return false;
    if (reachability ? !json_is_boolean(must_hit) : !(always || sometimes) || (hit && !json_is_boolean(condition)))
        return false;
    /* The condition of "unreachable" differs between the SDKs, so it must not be used. */
    bool unreachable = reachability && json_is_false(must_hit), holds = reachability || json_is_true(condition);
    c->world.has_assertions |= hit;
    if (hit && unreachable) add_broken(c, node, a, "was reached");
    if (hit && always && !holds) add_broken(c, node, a, "is false");
    if (!always && !unreachable) history_moment(c->world.caller.history, json_text_at(a, "message"), hit && holds);
    return true;
}

void assertions_on_line(struct cluster *c, uint8_t node, struct bytes line) {
    if (!memmem(line.data, line.size, "\"" KEY "\"", strlen(KEY) + 2)) return;
    json_t *json = json_loadb((const char *)line.data, line.size, JSON_ALLOW_NUL, NULL);
    if (!json) json = json_loadb((const char *)line.data, line.size, DECODE_FLAGS, NULL); /* for a huge integer */
    if (!json) json = parse_without_details(line);
    const json_t *assertion = json_object_get(json, KEY);
    if (!json || (assertion && !on_assertion(c, node, assertion))) {
        char *text = xformat("harrow cannot read this assertion: %.*s",
                             line.size < QUOTED_BYTES_MAX ? (int)line.size : QUOTED_BYTES_MAX, line.data);
        inside_add_failure(c, (struct node_failure){.kind = FAILURE_WRONG_ASSERTION, .node = node}, text);
        free(text);
    }
    json_decref(json);
}
