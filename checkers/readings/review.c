/* Checks the other readings of a file, and withholds a verdict that depends on the reading (readings.h). A file can
 * leave several things open at once, so the search first changes the answer to one question, then to two, and so on. */
#include "checkers/explanations/explanations.h"
#include "checkers/readings/internal.h"

#define ATTEMPTS_MAX 400u
#define ADVICE_NS (5 * NS_PER_S) /* for all readings, if there is no verdict anyway */
#define ADVICE_CHECK_MS 200u

void remedy_add(struct remedies *r, const char *condition, const char *rules, enum verdict verdict) {
    if (r->count < REMEDIES_MAX) r->all[r->count++] = (struct remedy){xstrdup(condition), xstrdup(rules), verdict};
}

void remedies_free(struct remedies *r) {
    for (uint32_t i = 0; i < r->count; i++) {
        free(r->all[i].condition);
        free(r->all[i].rules);
    }
    r->count = 0;
}

const struct history *inquiry_records(struct inquiry *q) {
    if (q->records || *q->unreadable.text) return q->records;
    q->records = q->judge->load(q->judge->context, &q->h->origin->fields, true, &q->unreadable);
    if (q->records && (q->records->count != q->h->count || !q->records->origin)) {
        q->judge->drop(q->judge->context);
        q->records = nullptr;
        error_set(&q->unreadable, "it gives other operations the second time");
    }
    return q->records;
}

static void note_written(const struct history *h, struct value v, struct map64 *written) {
    if (value_is_scalar(v)) map64_put(written, value_hash(v), nullptr);
    for (uint32_t i = 0; i < list_size(v); i++) note_written(h, h->pool[v.first + i], written);
}

void collect_written(const struct history *h, struct map64 *written) {
    for (uint32_t op = 0; op < h->count; op++) {
        struct value v = h->argument[op];
        if (h->f[op] != OP_READ) note_written(h, h->f[op] == OP_CAS && is_pair(v) ? h->pool[v.first + 1] : v, written);
    }
}

static bool was_written(const struct history *h, struct value v, const struct map64 *written) {
    for (uint32_t i = 0; i < list_size(v); i++)
        if (!was_written(h, h->pool[v.first + i], written)) return false;
    return !value_is_scalar(v) || map64_get(written, value_hash(v));
}

/* A cas that found such a value becomes a write, and any other operation that saw one counts as unknown. */
static void forgive_unwritten(struct history *h) {
    struct map64 written = {};
    collect_written(h, &written);
    for (uint32_t op = 0; op < h->count; op++) {
        struct value v = h->argument[op];
        if (h->f[op] == OP_CAS && is_pair(v) && !was_written(h, h->pool[v.first], &written)) {
            h->f[op] = OP_WRITE;
            h->argument[op] = h->pool[v.first + 1];
        } else if (h->status[op] == OP_OK && operation_answers(h->f[op]) && !was_written(h, h->result[op], &written)) {
            h->status[op] = OP_INFO;
            h->result[op] = VALUE_OF_NIL;
        }
    }
    map64_free(&written);
}

struct search {
    struct inquiry *q;
    uint8_t chosen[QUESTIONS_MAX]; /* for each question, 0 for the first reading, or else 1 + another one */
    bool for_remarks;              /* it also tries the questions that leave the verdict */
    bool has_no_verdict;           /* some question is DOUBT_ALWAYS, so the search only looks for advice */
    uint32_t attempts;
    bool was_cut;
    struct remedies found;
    uint32_t involved;        /* mask of the questions of the first remedy */
    struct remedies agreeing; /* readings that the user may mean, although they change nothing */
};

/* Imports and checks the chosen reading. Returns false if it does not fit the file. */
static bool try_reading(struct search *s, const char *rules, bool forgives, enum verdict *verdict) {
    const struct file_judge *judge = s->q->judge;
    struct field_map *fields = xmalloc(sizeof *fields);
    struct error ignored;
    bool fits = true;
    *fields = s->q->h->origin->fields;
    for (const char *at = rules; *at && fits; at = strchr(at, '\n') + 1)
        fits = field_map_add(fields, show("%.*s", (int)strcspn(at, "\n"), at).text, &ignored) == 0;
    struct history *h = fits ? judge->load(judge->context, fields, false, &ignored) : nullptr;
    free(fields);
    if (!h) return false;

    if (forgives) forgive_unwritten(h);
    uint64_t left_ms = budget_left_as_options(&s->q->budget, nullptr).deadline_ms;
    fits = judge->check(judge->context, s->has_no_verdict ? ADVICE_CHECK_MS : left_ms, verdict);
    judge->drop(judge->context);
    return fits;
}

static void try_chosen(struct search *s) {
    const struct inquiry *q = s->q;
    struct buffer condition = {}, rules = {};
    enum doubt weakest = DOUBT_ALWAYS;
    uint32_t involved = 0;
    bool forgives = false;
    for (uint32_t i = 0; i < q->count; i++) {
        if (!s->chosen[i]) continue;
        const struct reading *r = &q->questions[i].others[s->chosen[i] - 1];
        buffer_printf(&condition, "%s%s", involved ? ", and " : "", r->condition);
        buffer_printf(&rules, "%s", r->rules);
        forgives |= r->forgives_unwritten;
        involved |= 1u << i;
        if (q->questions[i].doubt < weakest) weakest = q->questions[i].doubt;
    }

    enum verdict v;
    s->attempts++;
    if (try_reading(s, buffer_text(&rules), forgives, &v)) {
        s->was_cut |= v == VERDICT_UNKNOWN && budget_spent_now(&s->q->budget);
        bool counts = q->verdict != VERDICT_VALID || weakest >= DOUBT_IF_REVERSED;
        bool differs = s->has_no_verdict               ? true
                       : q->verdict == VERDICT_UNKNOWN ? v == VERDICT_VALID
                       : v == VERDICT_UNKNOWN          ? weakest >= DOUBT_IF_DIFFERENT
                                                       : v != q->verdict && counts;
        if (differs && !s->found.count) s->involved = involved;
        if (differs) remedy_add(&s->found, buffer_text(&condition), buffer_text(&rules), v);
        if (!differs && weakest == DOUBT_IF_DIFFERENT)
            remedy_add(&s->agreeing, buffer_text(&condition), buffer_text(&rules), v);
    }
    buffer_free(&condition);
    buffer_free(&rules);
}

/* Tries all readings that change the answer to `changes` of the questions from `from` on. Without a verdict, only the
 * questions that caused this are tried, and each starts with its likeliest other answer. */
static void search_from(struct search *s, uint32_t from, uint32_t changes) {
    struct inquiry *q = s->q;
    if (from == q->count) {
        bool is_new = false; /* neither the first reading, nor one that the search for doubts has tried */
        for (uint32_t i = 0; i < q->count; i++)
            is_new |= s->chosen[i] && (!s->for_remarks || q->questions[i].doubt == DOUBT_NEVER);
        if (changes || !is_new) return;
        s->was_cut |= s->found.count == REMEDIES_MAX || s->attempts == ATTEMPTS_MAX || budget_spent_now(&q->budget);
        if (!s->was_cut) try_chosen(s);
        return;
    }
    const struct question *question = &q->questions[from];
    bool is_forced = question->doubt == DOUBT_ALWAYS && question->others_count;
    bool is_tried = s->has_no_verdict ? is_forced : s->for_remarks || question->doubt != DOUBT_NEVER;
    s->chosen[from] = is_forced;
    search_from(s, from + 1, changes);
    for (uint32_t i = is_forced; i < question->others_count && is_tried && changes && !s->was_cut; i++) {
        s->chosen[from] = (uint8_t)(i + 1);
        search_from(s, from + 1, changes - 1);
    }
    s->chosen[from] = 0;
}

static void search_all(struct search *s) {
    for (uint32_t changes = 0; changes <= s->q->count && (!s->found.count || s->has_no_verdict) && !s->was_cut;
         changes++)
        search_from(s, 0, changes);
}

struct phrase show_options(const char *rules) {
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./=:,+@%";
    struct buffer text = {};
    for (const char *at = rules; *at; at++) {
        const char *quote = at[strspn(at, plain)] == '\n' ? "" : "'";
        buffer_printf(&text, "%s--field %s", at == rules ? "" : " ", quote);
        for (; *at != '\n'; at++) buffer_append(&text, *at == '\'' ? "'\\''" : at, *at == '\'' ? 4 : 1);
        buffer_printf(&text, "%s", quote);
    }
    struct phrase options = show("%s", buffer_text(&text));
    buffer_free(&text);
    return options;
}

static struct phrase show_condition(const struct remedy *r) {
    return *r->rules ? show("%s (%s)", r->condition, show_options(r->rules).text) : show("%s", r->condition);
}

static struct phrase show_remedy(const struct remedy *r) {
    return show("%s if %s", r->verdict == VERDICT_UNKNOWN ? "undecided" : verdict_name(r->verdict),
                show_condition(r).text);
}

/* Joins the texts of the questions, and adds the remedy that confirms their first readings. */
static char *describe_questions(const struct inquiry *q, uint32_t involved, struct remedies *remedies) {
    struct buffer text = {}, condition = {}, rules = {};
    bool can_confirm = q->verdict != VERDICT_UNKNOWN;
    for (uint32_t i = 0; i < q->count; i++) {
        const struct question *question = &q->questions[i];
        if (!(involved >> i & 1)) continue;
        buffer_printf(&text, "%s%s", text.size ? ", and " : "", question->text);
        can_confirm &= question->first.rules != nullptr;
        if (!can_confirm) continue;
        buffer_printf(&condition, "%s%s", condition.size ? ", and " : "", question->first.condition);
        if (!strstr(buffer_text(&rules), question->first.rules)) buffer_printf(&rules, "%s", question->first.rules);
    }
    if (can_confirm && remedies->count == REMEDIES_MAX) {
        free(remedies->all[--remedies->count].condition);
        free(remedies->all[remedies->count].rules);
    }
    if (can_confirm) remedy_add(remedies, buffer_text(&condition), buffer_text(&rules), q->verdict);
    buffer_free(&condition);
    buffer_free(&rules);
    return buffer_text(&text);
}

static void withhold(struct check_result *out, const char *why) {
    struct buffer text = {};
    if (out->explanation && out->verdict == VERDICT_INVALID) {
        buffer_printf(&text, "As harrow has read the file:\n%s", out->explanation);
        result_explain(out, &text);
        if (out->table_line) out->table_line++;
    }
    result_set(out, VERDICT_UNKNOWN, "%s", why);
    out->reason = "the file can be read in several ways";
    out->not_exercised = false;
}

static uint32_t questions_of(const struct inquiry *q, enum doubt least) {
    uint32_t mask = 0;
    for (uint32_t i = 0; i < q->count; i++)
        if (q->questions[i].doubt >= least) mask |= 1u << i;
    return mask;
}

static void conclude(struct search *s, struct check_result *out, struct remedies *remedies) {
    struct inquiry *q = s->q;
    uint32_t involved = s->involved | questions_of(q, DOUBT_ALWAYS);
    const struct remedy *first = &s->found.all[0];
    struct phrase other = !s->found.count     ? show("name its field with --field value=NAME, or supply it with --map")
                          : s->has_no_verdict ? show("perhaps %s", show_condition(first).text)
                                              : show_remedy(first);
    remedies_free(remedies);
    remedies->has_open_question = true;
    for (const struct remedies *r = &s->agreeing; r; r = r == &s->agreeing ? &s->found : nullptr)
        for (uint32_t i = 0; i < r->count; i++)
            remedy_add(remedies, r->all[i].condition, r->all[i].rules, r->all[i].verdict);

    char *questions = describe_questions(q, involved, remedies);
    if (s->has_no_verdict)
        withhold(out, show("%s; %s", questions, other.text).text);
    else if (q->verdict == VERDICT_UNKNOWN)
        result_caveat(out, "%s; the history is %s", questions, other.text);
    else
        withhold(out, show("%s; the history is %s, but %s as harrow has read it", questions, other.text,
                           verdict_name(q->verdict))
                          .text);
    free(questions);
}

/* The search ended early and found nothing. A slow machine must not give a verdict that a faster one would withhold. */
static void report_untried(struct search *s, struct check_result *out) {
    struct inquiry *q = s->q;
    const char *why = *q->unreadable.text           ? q->unreadable.text
                      : s->attempts == ATTEMPTS_MAX ? "there are too many"
                                                    : "the time limit was reached";
    uint32_t open = questions_of(q, DOUBT_IF_REVERSED);
    for (uint32_t i = 0; i < q->count && q->verdict == VERDICT_INVALID; i++)
        if (q->questions[i].doubt == DOUBT_IF_CURED && q->questions[i].others_count) open |= 1u << i;
    if (q->verdict == VERDICT_UNKNOWN) return;
    if (open && s->attempts < ATTEMPTS_MAX)
        withhold(out, show("%s, and harrow could not check the other readings: %s",
                           q->questions[__builtin_ctz(open)].text, why)
                          .text);
    else
        result_caveat(out, "not all other readings of the file were checked: %s", why);
}

static void inquiry_free(struct inquiry *q) {
    for (struct question *question = q->questions; question < q->questions + q->count; question++) {
        free(question->text);
        free(question->first.condition);
        free(question->first.rules);
        for (uint32_t i = 0; i < question->others_count; i++) {
            free(question->others[i].condition);
            free(question->others[i].rules);
        }
    }
    free(q);
}

void review_readings(const struct file_judge *judge, const struct history *h, uint64_t deadline_ms,
                     struct check_result *out, struct remedies *remedies) {
    if (!h->origin || h->count == 0) return;
    struct inquiry *q = xmalloc(sizeof *q);
    *q = (struct inquiry){judge, h, out->verdict, budget_of(&(struct check_options){.deadline_ms = deadline_ms})};
    if (q->verdict == VERDICT_UNKNOWN && deadline_ms <= 1) { /* the check has used up the time */
        free(q);
        return;
    }
    ask_questions(q);
    if (q->count) inquiry_records(q); /* shows whether the file can be read again at all */
    if (q->records) judge->drop(judge->context);

    struct search s = {q, .has_no_verdict = questions_of(q, DOUBT_ALWAYS) != 0, .was_cut = *q->unreadable.text != 0};
    if (s.has_no_verdict) q->budget = budget_share(&q->budget, ADVICE_NS);
    search_all(&s);
    if (s.found.count || s.has_no_verdict) {
        conclude(&s, out, remedies);
    } else if (s.was_cut) {
        report_untried(&s, out);
    } else if (q->verdict == VERDICT_INVALID && h->count <= REMARK_OPS_MAX) {
        s.for_remarks = true;
        search_all(&s);
        if (s.found.count) result_caveat(out, "the history is %s", show_remedy(&s.found.all[0]).text);
    }
    if (keeps_order_unasked(h))
        result_caveat(
            out, "the events keep their order, although the time decreases in line %u (--field order=time sorts them)",
            h->origin->disorder_line);
    remark_on_failures(q, out);
    remedies_free(&s.found);
    remedies_free(&s.agreeing);
    inquiry_free(q);
}
