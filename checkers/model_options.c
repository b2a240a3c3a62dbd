/* Reads and checks the options of a model. They stay in the text that the user wrote, so nothing is allocated. */
#include "checkers/explanations/explanations.h"
#include "checkers/transactions/transactions.h"

const struct model_option initial_option = {
    .name = "initial", .doc = "the value of a register before its first write", .fallback = "null"};
const struct model_option consistency_option = {
    .name = "consistency", .doc = "the consistency model", .fallback = "strict-serializable"};

const struct model_option *checker_option(const struct checker *c, size_t i) {
    for (size_t k = 0; k < MODEL_OPTIONS_MAX && c->options[k]; k++)
        if (i-- == 0) return c->options[k];
    if (c->takes_initial && i-- == 0) return &initial_option;
    if (c->takes_consistency && i-- == 0) return &consistency_option;
    return c->measures_time && i == 0 ? &time_unit_option : nullptr;
}

/* Returns the size of a value. It ends at a colon, unless that is inside a string or an object of JSON. */
static size_t value_size(const char *text) {
    size_t size = 0;
    int depth = 0;
    for (bool quoted = false; text[size] && (text[size] != ':' || quoted || depth > 0); size++) {
        if (text[size] == '"') quoted = !quoted;
        if (!quoted) depth += (text[size] == '{') - (text[size] == '}');
        if (text[size] == '\\' && text[size + 1]) size++;
    }
    return size;
}

/* Returns the text after the first ":name=" in the settings, or NULL. */
static const char *find_setting(const struct check_options *o, const char *name) {
    size_t size = strlen(name);
    for (const char *at = o ? o->settings : nullptr; at && *at; at += 1 + value_size(at + 1))
        if (strncmp(at + 1, name, size) == 0 && at[size + 1] == '=') return at + size + 2;
    return nullptr;
}

static bool parse_value(const struct model_option *option, const char *text, uint32_t *value) {
    size_t size = value_size(text);
    if (!option->words) {
        unsigned long long number = strtoull(text, nullptr, 10);
        *value = (uint32_t)number;
        return size && strspn(text, "0123456789") == size && number >= option->min && number <= option->max;
    }
    *value = word_index(option->words, show("%.*s", (int)size, text).text);
    return *value != NONE;
}

bool option_given(const struct check_options *o, const struct model_option *option) {
    return find_setting(o, option->name) != nullptr;
}

uint32_t option_value(const struct check_options *o, const struct model_option *option) {
    const char *given = find_setting(o, option->name), *text = given ? given : option->fallback;
    uint32_t value;
    return text && parse_value(option, text, &value) ? value : 0;
}

void option_print_values(const struct model_option *option, struct buffer *out) {
    if (option == &initial_option)
        buffer_printf(out, "a value in JSON");
    else if (option == &consistency_option)
        buffer_printf(out, "a consistency model that `harrow models` lists");
    else if (!option->words)
        buffer_printf(out, "a number from %u to %u", option->min, option->max);
    for (const char *at = option->words; at && *at; at++)
        buffer_printf(out, "%.*s", *at != ' ' ? 1 : 4, *at != ' ' ? at : strchr(at + 1, ' ') ? ", " : " or ");
}

static int refuse_option(const struct checker *c, struct bytes name, struct error *e) {
    struct buffer names = {};
    for (size_t i = 0; checker_option(c, i); i++)
        buffer_printf(&names, "%s%s", i ? ", " : "its options are ", checker_option(c, i)->name);
    error_set(e, "%s has no option \"%.*s\"; %s", c->name, name.size < 100 ? (int)name.size : 100,
              (const char *)name.data, names.size ? buffer_text(&names) : "it takes none");
    buffer_free(&names);
    return -1;
}

static bool take_setting(const struct model_option *option, const char *text, struct history *h,
                         struct check_options *o) {
    struct bytes value = bytes_of(text, value_size(text));
    if (option == &initial_option) return history_value_parse(h, value, &o->initial, &(struct error){""}) == 0;
    if (option != &consistency_option) return parse_value(option, text, &(uint32_t){});
    o->consistency = history_text(h, history_intern_bytes(h, value));
    return consistency_known(o->consistency);
}

int model_options_parse(const struct checker *c, const char *model, struct history *h, struct check_options *o,
                        struct error *e) {
    o->settings = strchr(model, ':');
    for (const char *at = o->settings; at && *at; at += 1 + value_size(at + 1)) {
        struct bytes name = bytes_of(at + 1, strcspn(at + 1, "=:"));
        const struct model_option *option;
        for (size_t i = 0; (option = checker_option(c, i)) && !bytes_equal(name, bytes_str(option->name));) i++;
        if (!option) return refuse_option(c, name, e);
        const char *text = at[name.size + 1] == '=' ? at + name.size + 2 : "";
        bool set =
            option == &initial_option ? o->initial.kind != VALUE_NIL : option == &consistency_option && o->consistency;
        if (set || (*text && text != find_setting(o, option->name)))
            return error_set(e, "%s: the option %s is given twice", c->name, option->name);
        if (take_setting(option, text, h, o)) continue;
        struct buffer values = {};
        option_print_values(option, &values);
        error_set(e, "%s: %s cannot be \"%.*s\"; it takes %s", c->name, option->name,
                  value_size(text) < 100 ? (int)value_size(text) : 100, text, buffer_text(&values));
        buffer_free(&values);
        return -1;
    }
    return 0;
}

void result_name_options(const struct checker *c, const struct history *h, const struct check_options *o,
                         struct check_result *out) {
    struct buffer named = {};
    const struct model_option *option;
    for (size_t i = 0; (option = checker_option(c, i)) != nullptr; i++) {
        const char *text = find_setting(o, option->name);
        if (!text && option->always_named) text = option->fallback;
        if (option == &initial_option) text = o && o->initial.kind != VALUE_NIL ? "" : nullptr;
        if (!text || option == &consistency_option) continue; /* the check names the consistency model */
        buffer_printf(&named, "%s%s=%.*s", named.size ? ", " : "", option->name, (int)value_size(text), text);
        if (o && option == &initial_option) print_value(h, o->initial, &named);
    }
    if (named.size) {
        const char *caveats = out->caveats ? strstr(out->detail, out->caveats) : nullptr; /* they stay at the end */
        size_t size = caveats && caveats - out->detail >= 2 ? (size_t)(caveats - out->detail) - 2 : strlen(out->detail);
        result_set(out, out->verdict, "%.*s (with %s)", (int)size, out->detail, buffer_text(&named));
    }
    buffer_free(&named);
}
