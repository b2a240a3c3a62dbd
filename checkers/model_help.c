/* Tells users what a check expects: for `harrow models NAME`, and when a name or a history is refused. */
#include "checkers/explanations/explanations.h"
#include "checkers/synonyms.h"

static const struct {
    const char *checks, *operations;
} examples[] = {
#include "checkers/examples.def"
};

struct example_op {
    char process[4], f[32], key[8], argument[96], result[96];
};

/* Reads operation i of the check's example. Returns false past the last one. */
static bool example_op(const struct checker *c, size_t i, struct example_op *op) {
    const char *at = "";
    for (size_t k = 0; k < sizeof examples / sizeof *examples; k++)
        if (is_word_of(examples[k].checks, c->name)) at = examples[k].operations;
    for (; i && *at; i--) at = strchr(at, ';') + 1;
    if (sscanf(at, "%3s %31s %7s %95s %95[^;]", op->process, op->f, op->key, op->argument, op->result) != 5)
        return false;
    for (char *quote; (quote = strchr(op->argument, '\'')) || (quote = strchr(op->result, '\''));) *quote = '"';
    return true;
}

void checker_print_example(const struct checker *c, struct buffer *out) {
    struct example_op op;
    for (size_t event = 0; example_op(c, event / 2, &op); event++) {
        bool ends = event % 2, fails = ends && strcmp(op.result, "fail") == 0;
        buffer_printf(out, "{\"process\":%c,\"type\":\"%s\",\"f\":\"%s\"", *op.process,
                      fails  ? "fail"
                      : ends ? "ok"
                             : "invoke",
                      op.f);
        if (*op.key != '-') buffer_printf(out, ",\"key\":\"%s\"", op.key);
        buffer_printf(out, ",\"value\":%s", ends && !fails ? op.result : op.argument);
        if (op.process[1] == '!') buffer_printf(out, ",\"final\":true");
        if (c->measures_time) buffer_printf(out, ",\"time\":%zu.%d", event / 2, ends);
        buffer_printf(out, "}\n");
    }
}

void checker_describe(const struct checker *c, struct buffer *out) {
    buffer_printf(out, "%s: %s\nOperations: %s\n", c->name, c->doc, c->functions);
    if (c->also) buffer_printf(out, "Other names: %s\n", c->also);
    const struct model_option *option;
    for (size_t i = 0; (option = checker_option(c, i)) != nullptr; i++) {
        if (i == 0) buffer_printf(out, "\nOptions (--model %s:OPTION=VALUE:...):\n", c->name);
        buffer_printf(out, "  %-14s %s\n  %14s ", option->name, option->doc, "");
        option_print_values(option, out);
        buffer_printf(out, "; default: %s\n", option->fallback ? option->fallback : "not set");
    }
    buffer_printf(out, "\nA valid history:\n");
    checker_print_example(c, out);
}

int refuse_check_name(const char *model, struct error *e) {
    size_t count;
    const struct checker *all = checkers_all(&count);
    const char *names[CHECKERS_MAX];
    char name[100];
    snprintf(name, sizeof name, "%.*s", (int)strcspn(model, ":"), model);
    for (size_t i = 0; i < count; i++) names[i] = all[i].name;
    const char *nearest = nearest_name(name, names, count);
    if (nearest)
        return error_set(e, "there is no check \"%s\"; did you mean %s? `harrow models` lists them", name, nearest);
    return error_set(e, "there is no check \"%s\"; `harrow models` lists them", name);
}

/* Returns the check that knows most of the functions, or NULL. A function counts more if few checks know it. */
static const struct checker *nearest_checker(const struct history *h, const uint16_t *functions, size_t functions_count,
                                             bool consistency) {
    size_t count;
    const struct checker *all = checkers_all(&count), *nearest = nullptr;
    double scores[CHECKERS_MAX] = {}, best = 0;
    for (size_t k = 0; k < functions_count; k++) {
        const char *name = history_function_name(h, functions[k]);
        unsigned knowers = 0;
        for (size_t i = 0; i < count; i++) knowers += is_word_of(all[i].functions, name);
        for (size_t i = 0; i < count; i++)
            if (is_word_of(all[i].functions, name)) scores[i] += 1 + 1.0 / knowers;
    }
    for (size_t i = 0; i < count; i++) {
        if (scores[i] == 0 || (consistency && !all[i].takes_consistency)) continue;
        if (!all[i].fits || all[i].fits(h)) scores[i] += all[i].by_name_only ? 0.001 : 0.002; /* breaks ties */
        if (scores[i] <= best) continue;
        best = scores[i];
        nearest = &all[i];
    }
    return nearest;
}

#define NAMES_SHOWN_MAX 4u

int refuse_history(const struct history *h, bool consistency, struct error *e) {
    uint16_t functions[OP_CUSTOM + sizeof h->custom / sizeof *h->custom];
    bool seen[sizeof functions / sizeof *functions] = {false};
    size_t count = 0, lacking = 0;
    for (uint32_t op = 0; op < h->count; op++) {
        if (!seen[h->f[op]]) functions[count++] = h->f[op];
        seen[h->f[op]] = true;
    }
    const struct checker *c = nearest_checker(h, functions, count, consistency);
    struct buffer text = {};
    bool strange = false; /* an operation has no usual meaning, so those that have one are not the problem */
    for (size_t k = 0; c && k < count; k++)
        strange |= !knows_by_usual_name(h, seen, c, history_function_name(h, functions[k]));
    for (size_t k = 0; k < count && lacking <= NAMES_SHOWN_MAX; k++) {
        const char *name = history_function_name(h, functions[k]);
        if (strange ? knows_by_usual_name(h, seen, c, name) : c && is_word_of(c->functions, name)) continue;
        buffer_printf(&text, "%s%.30s", lacking ? ", " : "", lacking < NAMES_SHOWN_MAX ? name : "...");
        lacking++;
    }
    struct example_op op, before = {};
    for (size_t i = 0; c && !lacking && example_op(c, i, &op); i++, before = op)
        if (strcmp(op.f, before.f) != 0)
            buffer_printf(&text, "%s%s %s -> %s", i ? ", " : "", op.f, op.argument, op.result);
    const char *kind = consistency ? " with consistency models" : "";
    if (!c) {
        error_set(e,
                  "no check%s supports the operations %s; `harrow models` lists the operations of each model, "
                  "--rename OLD=NEW renames yours, and --model FILE.lua takes your own model",
                  kind, buffer_text(&text));
    } else if (lacking) {
        error_set(
            e,
            "no check%s supports all operations of this history; the nearest is %s, which lacks %s (it knows: %s); "
            "use --rename OLD=NEW or --ignore NAME",
            kind, c->name, buffer_text(&text), c->functions);
    } else {
        error_set(e,
                  "the values of this history fit no check%s; the nearest is %s, which expects values such as %s "
                  "(see `harrow models %s`); --map FILE.lua can change yours",
                  kind, c->name, buffer_text(&text), c->name);
    }
    buffer_free(&text);
    return -1;
}
