/* The questions that one asks when choosing a protocol, each answered by a few figures from comparisons (compare.h). */
#pragma once

#include "reports/compare.h"

enum { EVIDENCE_MAX = 4, EVIDENCE_SETS_MAX = 4 };

struct evidence {               /* one figure of one comparison */
    const char *label, *metric; /* `metric` is as in struct compare_row; a latency is that of all operations */
    const char *scenario;       /* a shipped one */
    const char *sets[EVIDENCE_SETS_MAX][2]; /* as for --set: name and value */
    const char *change; /* if set, the answer also gives the ratio to the evidence before, after these words */
};
struct question {
    const char *topic, *text, *method;
    bool with_session_reads; /* also measures the protocols' settings for sequential reads */
    struct evidence evidence[EVIDENCE_MAX];
};

struct answer {
    const struct question *question;
    /* One for each evidence, and NULL after the last. The protocols come first among the targets. Any further targets
     * promise less, so they are shown but not ranked. */
    const struct comparison *comparisons[EVIDENCE_MAX + 1];
};
struct tradeoffs { /* all borrowed */
    const struct answer *answers;
    uint32_t answers_count, protocols_count;
    const char *command;
};

void tradeoffs_print(const struct tradeoffs *t, struct buffer *out);
void tradeoffs_print_answer(const struct tradeoffs *t, const struct answer *a, struct buffer *out); /* the sentences */
int tradeoffs_write_page(const struct tradeoffs *t, const char *folder, struct error *e); /* FOLDER/tradeoffs.html */
