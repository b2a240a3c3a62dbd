/* Parses --sweep NAME=VALUES. The values are a list of words, numbers and ranges: A..B, A..B:STEP or A..B:xFACTOR. */
#include "harness/search/compare/internal.h"

#include <math.h>
#include <stdlib.h>

#define STEPS_USUAL 10        /* at most, of a linear range without a step */
#define DECADES_FROM 20       /* the ratio of the ends from which a range goes 1, 2, 5, 10, ... */
#define NUMBER_MAX 1e12       /* whole numbers up to here are printed exactly */
#define NUMBER_FORMAT "%.13g" /* also rounds away the errors of adding steps such as 0.1 */

static bool parse_decimal(const char *text, double *out) {
    char *end;
    *out = strtod(text, &end);
    bool in_range = *out == 0 || (fabs(*out) <= NUMBER_MAX && fabs(*out) >= 1 / NUMBER_MAX);
    return *text && !*end && !text[strspn(text, "0123456789.eE+-")] && in_range;
}

/* Returns false if there is no room. A value that is there already is left out. */
static bool add_value(struct sweep_axis *a, struct arena *memory, const char *text) {
    double number;
    bool numeric = parse_decimal(text, &number);
    for (uint32_t i = 0; i < a->count; i++)
        if (strcmp(a->values[i], text) == 0 || (numeric && a->numbers[i] == number)) return true;
    if (a->count == SWEEP_VALUES_MAX) return false;
    a->numeric &= numeric;
    a->numbers[a->count] = numeric ? number : NAN;
    a->values[a->count++] = arena_copy(memory, text, strlen(text) + 1);
    return true;
}

/* Returns the smallest 1, 2 or 5 times a power of ten that is at least `least`. */
static double round_up(double least) {
    double decade = pow(10, floor(log10(least))), digit = least / decade * (1 - 1e-9);
    return decade * (digit <= 1 ? 1 : digit <= 2 ? 2 : digit <= 5 ? 5 : 10);
}

struct range {
    double from, to;
    double step, factor; /* at most one is not 0 */
    bool whole;          /* all values are whole numbers */
};

/* Returns the value at `index`, which follows `last`. */
static double next_value(const struct range *r, double last, uint32_t index) {
    if (r->step > 0) return r->from + index * r->step;
    if (r->factor > 0) {
        double exact = last * r->factor, unit = pow(10, floor(log10(exact - last)) - 1);
        return r->whole ? fmax(last + 1, round(exact)) : round(exact / unit) * unit;
    }
    if (r->from > 0 && r->to / r->from >= DECADES_FROM) return round_up(last * 1.01);
    double step = round_up((r->to - r->from) / STEPS_USUAL);
    if (r->whole) step = r->to - r->from <= NODES_MAX ? 1 : step;
    return (floor(last / step + 1e-6) + 1) * step;
}

static int parse_range(char *text, struct range *r, struct error *e) {
    char *step = text, *to = strstr(strsep(&step, ":"), "..");
    if (to) *to = 0;
    if (!to || !parse_decimal(text, &r->from) || !parse_decimal(to + 2, &r->to))
        return error_set(e, "a range needs two numbers without units, as in 100..5000 or 0.001..0.1");
    if (r->from >= r->to) return error_set(e, "a range must go up, as in 100..5000");
    if (step && *step == 'x' && (!parse_decimal(step + 1, &r->factor) || r->factor < 1.01 || r->from <= 0))
        return error_set(e, "a factor must be at least 1.01, and its range must start above 0, as in 1..64:x2");
    if (step && *step != 'x' && (!parse_decimal(step, &r->step) || r->step <= 0))
        return error_set(e, "a step must be a number above 0, as in 3..9:2, or a factor, as in 1..64:x2");
    bool is_share = r->from == 0 && r->to == 1;
    r->whole = !is_share && !strchr(text, '.') && !strchr(to + 2, '.') && r->from == floor(r->from);
    return 0;
}

/* A range with a step or factor stops before it passes its end. Any other range includes its end. */
static bool add_range(struct sweep_axis *a, struct arena *memory, const struct range *r) {
    double value = r->from, end = r->to + (r->to - r->from) * 1e-9;
    for (uint32_t index = 1; value <= end; index++) {
        char text[32];
        snprintf(text, sizeof text, NUMBER_FORMAT, fabs(value) < 1 / NUMBER_MAX ? 0 : value);
        if (index > SWEEP_VALUES_MAX || !add_value(a, memory, text)) return false;
        double next = next_value(r, value, index);
        value = r->step == 0 && r->factor == 0 && value < r->to && next > r->to ? r->to : next;
    }
    return true;
}

static void sort_values(struct sweep_axis *a) {
    struct sweep_axis given = *a;
    for (uint32_t i = 0; i < a->count; i++) {
        uint32_t rank = a->numeric ? 0 : i;
        for (uint32_t k = 0; a->numeric && k < a->count; k++) rank += given.numbers[k] < given.numbers[i];
        a->values[rank] = given.values[i];
        a->numbers[rank] = a->numeric ? given.numbers[i] : i;
    }
}

static int parse_values(char *rest, struct sweep_axis *a, struct arena *memory, struct error *e) {
    for (char *item; (item = strsep(&rest, ","));) {
        struct range r = {0};
        bool is_range = strstr(item, "..");
        if (!*item) return error_set(e, "a value is empty");
        if (is_range && parse_range(item, &r, e)) return -1;
        if (!(is_range ? add_range(a, memory, &r) : add_value(a, memory, item)))
            return error_set(e, "there are more than %u values; use a larger step", SWEEP_VALUES_MAX);
    }
    return a->count < 2 ? error_set(e, "a sweep needs at least two values; for one value, use --set") : 0;
}

int axis_parse(const char *text, struct sweep_axis *a, struct arena *memory, struct error *e) {
    char *values = arena_copy(memory, text, strlen(text) + 1);
    struct error cause;
    *a = (struct sweep_axis){.name = strsep(&values, "="), .numeric = true};
    if (!values || !*a->name)
        return error_set(e, "--sweep %s: write NAME=VALUES, as in rate=100..100000 or nodes=3,5,7", text);
    if (parse_values(values, a, memory, &cause)) return error_set(e, "--sweep %.200s: %.300s", text, cause.text);
    a->is_load = a->numeric && (strcmp(a->name, "rate") == 0 || strcmp(a->name, "clients") == 0);
    sort_values(a);
    return 0;
}
