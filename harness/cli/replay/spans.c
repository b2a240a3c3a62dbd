/* The observer of --perfetto and --otlp. */
#include "harness/cli/replay/replay_internal.h"

#include <errno.h>
#include <stdlib.h>
#include <time.h>

#include "harness/replay/spans/spans.h"

static bool is_url(const char *text) {
    return strncmp(text, "http://", 7) == 0 || strncmp(text, "https://", 8) == 0;
}

static int begin(struct replay *r, void **state, struct error *e) {
    const char *otlp = r->cli->given[OPTION_OTLP];
    if (otlp && strstr(otlp, "://") && !is_url(otlp))
        return error_set(e, "--otlp takes a file, or a URL that begins with http:// or https://, not %s", otlp);
    r->options->keeps_tries = true;
    *state = graph_new(0, UINT64_MAX);
    return 0;
}

static int export(const struct replay *r, const struct spans *s, uint32_t option, struct error *e) {
    const char *to = r->cli->given[option];
    if (!to) return 0;
    if (option == OPTION_OTLP && is_url(to)) {
        if (otlp_send(s, to, e)) return -1;
    } else {
        FILE *out = fopen(to, "we");
        if (!out) return error_set(e, "cannot write %s: %s", to, strerror(errno));
        (option == OPTION_OTLP ? otlp_write : perfetto_write)(s, out);
        bool failed = ferror(out);
        if (fclose(out) || failed) return error_set(e, "cannot write %s: %s", to, strerror(errno));
    }
    fprintf(cli_out(r->cli), "%-8s %s (%u span%s%s)\n", option == OPTION_OTLP ? "otlp" : "perfetto", to, s->count,
            plural(s->count), s->history->count && !s->history->tries_count ? "; the run has recorded no tries" : "");
    return 0;
}

static int end(struct replay *r, void *state, struct error *e) {
    const struct graph *g = state;
    struct tm start = {.tm_year = 70, .tm_mday = 1};
    strptime(r->info->started_at, "%Y-%m-%dT%H:%M:%S", &start);
    /* Clients of bundled protocols send no ids, so their ids can also tell apart the runs that share a seed. */
    uint64_t seed = r->info->seed ^ (g->steps_count ? r->info->trace_hash : 0);
    struct spans s = {r->history, r->info->run, r->info->target, seed, (uint64_t)timegm(&start) * NS_PER_S};
    int status = 0;
    if (r->history) {
        spans_collect(&s, g);
        status = export(r, &s, OPTION_PERFETTO, e) || export(r, &s, OPTION_OTLP, e) ? -1 : 0;
    }
    spans_free(&s);
    graph_free(state);
    return status;
}

const struct replay_observer spans_observer = {
    OPTION_BIT(OPTION_PERFETTO) | OPTION_BIT(OPTION_OTLP), true, begin, NULL, graph_on_note, end};
