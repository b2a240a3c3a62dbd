/* harrow tradeoffs: runs the comparisons of questions.c on the bundled protocols, and prints and writes the answers. */
#include "harness/search/compare/internal.h"

#include <stdlib.h>

#include "harness/search/compare/questions.h"
#include "targets/node/catalogue.h"

enum { COMPARISONS_MAX = 32, DEFAULT_SEEDS = 4 }; /* fewer seeds cannot tell a difference from noise */

struct study {
    struct cli *c;
    struct buffer protocols, with_session_reads; /* two lists for --targets */
    uint32_t protocols_count, count;
    struct compare *compares[COMPARISONS_MAX];
    struct compare_input {
        const struct evidence *evidence; /* the first that needs this comparison */
        struct cli c;
        struct source source;
    } inputs[COMPARISONS_MAX];
    struct answer *answers;
};

static void add_protocol(struct study *s, const struct protocol *p, struct buffer *variants) {
    buffer_printf(&s->protocols, "%s%s", s->protocols_count++ ? "," : "", p->name);
    for (const struct protocol_setting *row = p->settings; row < p->settings + PROTOCOL_SETTINGS_MAX; row++)
        for (const struct protocol_value *v = row->values; v < row->values + PROTOCOL_VALUES_MAX; v++)
            if (v->session_reads) buffer_printf(variants, ",%s:%s=%s", p->name, row->name, v->name);
}

static int list_protocols(struct study *s, struct error *e) {
    const char *given = s->c->given[OPTION_TARGETS];
    char *copy = given ? xstrdup(given) : NULL, *rest = copy;
    struct buffer variants = {0};
    int failed = 0;
    for (size_t i = 0; !given && protocol_at(i); i++) add_protocol(s, protocol_at(i), &variants);
    for (const char *name; !failed && (name = strsep(&rest, ","));) {
        if (protocol_find(name) && !strchr(name, ':'))
            add_protocol(s, protocol_find(name), &variants);
        else
            failed = error_set(e, "\"%s\" is not the name of a bundled protocol; use harrow compare for other targets",
                               name);
    }
    if (!failed)
        buffer_printf(&s->with_session_reads, "%s%s", (char *)s->protocols.data,
                      variants.size ? (char *)variants.data : "");
    buffer_free(&variants);
    free(copy);
    return failed;
}

static bool same_runs(const struct evidence *a, const struct evidence *b) {
    for (size_t i = 0; i < EVIDENCE_SETS_MAX && (a->sets[i][0] || b->sets[i][0]); i++)
        for (size_t part = 0; part < 2; part++)
            if (!a->sets[i][part] || !b->sets[i][part] || strcmp(a->sets[i][part], b->sets[i][part]) != 0) return false;
    return strcmp(a->scenario, b->scenario) == 0;
}

/* Finds or prepares the comparison that yields this evidence. Returns NULL after an error. */
static struct compare *compare_for(struct study *s, const struct evidence *v, const char *targets, struct error *e) {
    for (uint32_t i = 0; i < s->count; i++)
        if (same_runs(s->inputs[i].evidence, v) && s->inputs[i].c.given[OPTION_TARGETS] == targets)
            return s->compares[i];
    assert(s->count < COMPARISONS_MAX);
    struct compare_input *in = &s->inputs[s->count];
    struct compare *k = s->compares[s->count++] = xcalloc(1, sizeof *k);
    in->evidence = v;
    in->c = *s->c;
    in->c.given[OPTION_TARGETS] = targets;
    if (!in->c.given[OPTION_SEEDS]) in->c.seeds = (struct seed_range){1, DEFAULT_SEEDS};
    in->c.given[OPTION_SEEDS] = "";
    for (size_t i = 0; i < EVIDENCE_SETS_MAX && v->sets[i][0]; i++)
        in->c.sets[in->c.sets_count++] = (struct script_set){v->sets[i][0], v->sets[i][1]};
    return cli_source_load(&in->source, v->scenario, e) || compare_prepare(k, &in->c, &in->source, e) ? NULL : k;
}

static int prepare(struct study *s, struct error *e) {
    if (list_protocols(s, e)) return -1;
    for (uint32_t i = 0; i < questions_count; i++) {
        const struct question *q = s->answers[i].question = &questions[i];
        const char *targets = (char *)(q->with_session_reads ? s->with_session_reads : s->protocols).data;
        for (size_t n = 0; n < EVIDENCE_MAX && q->evidence[n].label; n++) {
            struct compare *k = compare_for(s, &q->evidence[n], targets, e);
            if (!k) return -1;
            s->answers[i].comparisons[n] = &k->comparison;
        }
    }
    return make_output_folder(s->c->given[OPTION_OUT], e);
}

static json_t *answer_json(const struct study *s, const struct tradeoffs *t, const struct answer *a) {
    const struct question *q = a->question;
    struct buffer sentences = {0};
    json_t *evidence = json_array();
    for (size_t n = 0; a->comparisons[n]; n++) {
        int number = 0;
        while (&s->compares[number]->comparison != a->comparisons[n]) number++;
        json_array_append_new(evidence, json_pack("{s:s, s:s, s:i}", "label", q->evidence[n].label, "metric",
                                                  q->evidence[n].metric, "comparison", number));
    }
    tradeoffs_print_answer(t, a, &sentences);
    json_t *o = json_pack("{s:s, s:s, s:s, s:s%, s:o}", "topic", q->topic, "question", q->text, "method", q->method,
                          "answer", sentences.size ? (char *)sentences.data : "", sentences.size, "evidence", evidence);
    buffer_free(&sentences);
    return o;
}

static json_t *study_json(const struct study *s, const struct tradeoffs *t) {
    json_t *answers = json_array(), *comparisons = json_array();
    for (uint32_t i = 0; i < t->answers_count; i++) json_array_append_new(answers, answer_json(s, t, &t->answers[i]));
    for (uint32_t i = 0; i < s->count; i++) json_array_append_new(comparisons, compare_json(s->compares[i]));
    return json_pack("{s:s, s:o, s:o}", "again", t->command, "questions", answers, "comparisons", comparisons);
}

static int print_results(const struct study *s) {
    const char *folder = s->c->given[OPTION_OUT];
    struct seed_range seeds = s->compares[0]->seeds;
    char *command =
        xformat("harrow tradeoffs --targets %s --seeds %lu..%lu", (char *)s->protocols.data, seeds.first, seeds.last);
    char *json_path = xformat("%s/tradeoffs.json", folder);
    struct tradeoffs t = {s->answers, questions_count, s->protocols_count, command};
    struct buffer text = {0};
    struct error e = {{0}};
    FILE *out = cli_out(s->c);
    json_t *root = study_json(s, &t);
    int status = compares_status(s->compares, s->count);
    tradeoffs_print(&t, &text);
    if (!s->c->json && !s->c->quiet) printf("%s\n", (char *)text.data);
    compares_print_not_valid(s->compares, s->count, out);
    if (result_write_json(json_path, root, &e) || tradeoffs_write_page(&t, folder, &e))
        status = cli_write_failed(status, s->c, &e);
    else
        fprintf(out, "page     %s/tradeoffs.html\n", folder);
    cli_print_json(s->c, root);
    buffer_free(&text);
    free(json_path);
    free(command);
    return status;
}

int command_tradeoffs(struct cli *c) {
    struct study *s = xcalloc(1, sizeof *s);
    struct error e = {{0}};
    int status;
    c->given[OPTION_OUT] = cli_text(c, OPTION_OUT, "store");
    s->c = c;
    s->answers = xcalloc(questions_count, sizeof *s->answers);
    if (prepare(s, &e)) {
        status = cli_fail(EXIT_USAGE, c, &e);
    } else if (compares_run(s->compares, s->count, &e)) {
        status = cli_fail(EXIT_INTERNAL, c, &e);
    } else if (interrupt_count) {
        error_set(&e, "interrupted; no page was written");
        status = cli_fail(EXIT_UNKNOWN, c, &e);
    } else {
        status = print_results(s);
    }
    for (uint32_t i = 0; i < s->count; i++) {
        compare_free(s->compares[i]);
        cli_source_free(&s->inputs[i].source);
    }
    buffer_free(&s->protocols);
    buffer_free(&s->with_session_reads);
    free(s->answers);
    free(s);
    return status;
}
