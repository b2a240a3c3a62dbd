/* Runs scrape.lua for each node at a fixed interval, and collects its values. A scraper has its own thread and Lua
 * state, so a slow endpoint delays neither the other nodes nor the polls of status(), on which verdicts depend. */
#include "targets/runtime/observation/scrapers.h"

#include <math.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/cluster/members.h"
#include "base/cluster/node_names.h"
#include "base/embedded.h"
#include "base/thread.h"
#include "targets/runtime/internal.h"

#define POINTS_MAX 2000000u        /* of a run; they take 64 MB */
#define NOTES_MAX 4u               /* about failures, unknown series, and the two limits */
#define SCRAPE_KEY "harrow.scrape" /* in the registry: the result of scrape.lua */

struct scraper {
    struct scrapers *all;
    uint8_t node;
    pthread_t thread;
    bool has_thread;
    struct state state;

    /* These are under the lock. */
    uint64_t present;     /* mask of the series that had a value in the latest scrape */
    bool has_answered;    /* with metrics, at any time */
    struct error failure; /* of the first scrape that failed */
    struct error flaw;    /* the first selected line that could not be read */
};

struct scrapers {
    const struct third_party_target *target;
    const struct third_party_cluster *cluster;
    const struct metrics_request *request;
    uint64_t start_ns;
    int cancel_fd;
    struct scraper of_node[NODES_MAX];
    char *notes[NOTES_MAX + 1];

    pthread_mutex_t lock; /* protects the members below */
    char *series[METRIC_SERIES_MAX];
    uint64_t matched; /* mask of the selectors that have matched a series */
    struct metric_points fresh;
    size_t points_count; /* of the whole run */
    bool lacks_series, lacks_points;
};

struct scrape { /* the result of scrape.lua, in the state's scratch memory */
    struct scraped_value {
        const char *series;
        double value;
    } *values;
    size_t values_count;
    uint64_t matched;
    struct error flaw;
    bool has_endpoint;
};

struct scrape_call {
    const struct scraper *scraper;
    struct scrape result;
};

static int node_at(lua_State *L) {
    uint8_t node = state_node_at(state_of(L), bytes_str(luaL_checkstring(L, 1)));
    if (node == NODE_NONE) return 0;
    lua_pushinteger(L, node);
    return 1;
}

static void push_scrape_function(lua_State *L, const struct metrics_request *request) {
    if (lua_getfield(L, LUA_REGISTRYINDEX, SCRAPE_KEY) == LUA_TFUNCTION) return;
    const char *text = embedded_find("targets/runtime/observation/scrape.lua")->text;
    if (luaL_loadbufferx(L, text, strlen(text), "@metrics", "t") != LUA_OK) lua_error(L);
    luaL_checkstack(L, (int)request->count, nullptr);
    for (uint32_t i = 0; i < request->count; i++) lua_pushstring(L, request->selectors[i]);
    lua_call(L, (int)request->count, 1);
    lua_pushvalue(L, -1);
    lua_setfield(L, LUA_REGISTRYINDEX, SCRAPE_KEY);
}

static int call_scrape(lua_State *L) {
    static const struct schema_field value = {.type = SCHEMA_NUMBER, SCHEMA_AT(struct scraped_value, value)};
    static const struct schema_field values = {
        .type = SCHEMA_MAP, SCHEMA_COUNTED_ITEMS(struct scrape, values), .item = &value};
    struct scrape_call *call = lua_touserdata(L, 1);
    push_scrape_function(L, call->scraper->all->request);
    state_call(L, "metrics", call->scraper->node, 2);
    if (!lua_toboolean(L, -2)) return 0;

    lua_pushcfunction(L, node_at);
    lua_call(L, 3, 3);
    struct schema_reader reader = result_reader(L, "metrics");
    struct scrape result = {.matched = (uint64_t)lua_tointeger(L, -3), .has_endpoint = true};
    if (lua_isstring(L, -2)) result.flaw = message_text(bytes_str(lua_tostring(L, -2)));
    schema_read_value(&reader, &values, &result);
    call->result = result;
    return 0;
}

/* Returns the number of the series, or METRIC_SERIES_MAX if there is no room for a new one. */
static uint32_t intern_series(struct scrapers *all, const char *name) {
    for (uint32_t i = 0; i < METRIC_SERIES_MAX; i++) {
        if (!all->series[i]) all->series[i] = xstrdup(name);
        if (strcmp(all->series[i], name) == 0) return i;
    }
    all->lacks_series = true;
    return METRIC_SERIES_MAX;
}

static void append_point(struct metric_points *points, struct metric_point p) {
    ARRAY_ROOM(points->list, points->count, points->capacity);
    points->list[points->count++] = p;
}

static void add_point(struct scrapers *all, struct metric_point p) {
    all->lacks_points = ++all->points_count > POINTS_MAX;
    if (!all->lacks_points) append_point(&all->fresh, p);
}

static void store_scrape(struct scraper *s, const struct scrape *result, const struct error *failure) {
    struct scrapers *all = s->all;
    uint64_t time_ns = third_party_now(all->cluster->io) - all->start_ns, present = 0;
    pthread_mutex_lock(&all->lock);
    for (size_t i = 0; i < result->values_count; i++) {
        uint32_t series = intern_series(all, result->values[i].series);
        if (series == METRIC_SERIES_MAX) continue;
        present |= UINT64_C(1) << series;
        add_point(all, (struct metric_point){all->series[series], time_ns, result->values[i].value, s->node});
    }
    for (uint64_t gone = s->present & ~present; gone; gone &= gone - 1)
        add_point(all, (struct metric_point){all->series[__builtin_ctzll(gone)], time_ns, NAN, s->node});

    s->present = present;
    s->has_answered |= result->has_endpoint;
    all->matched |= result->matched;
    if (!*s->failure.text) s->failure = *failure;
    if (!*s->flaw.text) s->flaw = result->flaw;
    pthread_mutex_unlock(&all->lock);
}

static void *scraper_main(void *ctx) {
    struct scraper *s = ctx;
    const struct scrapers *all = s->all;
    struct error e = {""};
    if (state_open(&s->state, all->target, all->cluster, all->cancel_fd, &e)) {
        store_scrape(s, &(struct scrape){}, &e);
        return nullptr;
    }

    uint64_t due_ns = all->start_ns;
    do {
        struct scrape_call call = {s};
        e.text[0] = 0;
        state_begin(&s->state, state_now(&s->state) + poll_timeout_ns(&s->state));
        (void)state_protect(&s->state, call_scrape, &call, &e);
        store_scrape(s, &call.result, &e);
        while (due_ns <= state_now(&s->state)) due_ns += all->request->interval_ns;
    } while (state_wait(&s->state, -1, 0, due_ns) != WAIT_CANCELLED);
    state_close(&s->state);
    return nullptr;
}

struct scrapers *scrapers_start(const struct third_party_target *t, const struct third_party_cluster *c,
                                const struct metrics_request *request, uint64_t start_ns) {
    assert(request->count <= METRIC_SERIES_MAX && request->interval_ns > 0);
    struct scrapers *all = xmalloc(sizeof *all);
    *all = (struct scrapers){t, c, request, start_ns, eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
    pthread_mutex_init(&all->lock, nullptr);
    for (uint8_t node = 0; node < third_party_places(c); node++) {
        struct scraper *s = &all->of_node[node];
        *s = (struct scraper){all, node};
        if (c->io)
            c->io->start(c->io->ctx, scraper_main, s);
        else if (all->cancel_fd >= 0 && thread_start(&s->thread, scraper_main, s) == 0)
            s->has_thread = true;
        else
            error_set(&s->failure, "cannot start a thread");
    }
    return all;
}

void scrapers_free(struct scrapers *all) {
    if (!all) return;
    for (uint32_t node = 0; node < NODES_MAX; node++) all->of_node[node].state.cancelled = true;
    if (all->cancel_fd >= 0) eventfd_write(all->cancel_fd, 1);
    for (struct scraper *s = all->of_node; s < all->of_node + NODES_MAX; s++) {
        if (s->has_thread) pthread_join(s->thread, nullptr);
        state_close(&s->state); /* a simulated scraper never resumes */
    }

    if (all->cancel_fd >= 0) close(all->cancel_fd);
    for (uint32_t i = 0; i < METRIC_SERIES_MAX; i++) free(all->series[i]);
    for (uint32_t i = 0; i < NOTES_MAX; i++) free(all->notes[i]);
    pthread_mutex_destroy(&all->lock);
    free(all->fresh.list);
    free(all);
}

void scrapers_take(struct scrapers *all, struct metric_points *out) {
    pthread_mutex_lock(&all->lock);
    for (size_t i = 0; i < all->fresh.count; i++) append_point(out, all->fresh.list[i]);
    all->fresh.count = 0;
    pthread_mutex_unlock(&all->lock);
}

/* Faults make scrapes fail, so a failure is worth a note only if the node has never answered. */
static char *describe_failures(const struct scrapers *all, uint32_t nodes) {
    struct buffer text = {};
    const char *first = nullptr;
    EACH_PLACE(node, nodes) {
        const struct scraper *s = &all->of_node[node];
        const char *why = s->has_answered ? s->flaw.text : s->failure.text;
        if (!*why) continue;
        buffer_printf(&text, "%s%s", first ? ", " : "harrow could not read the metrics of ", node_name(node).text);
        if (!first) first = why;
    }
    if (first) buffer_printf(&text, ": %s", first);
    return (char *)text.data;
}

static char *describe_unmatched(const struct scrapers *all) {
    struct buffer text = {};
    for (uint32_t i = 0; i < all->request->count; i++)
        if (!(all->matched >> i & 1))
            buffer_printf(&text, "%s%s", text.size ? ", " : "no node reported these series of `metrics`: ",
                          message_text(bytes_str(all->request->selectors[i])).text);
    return (char *)text.data;
}

const char *const *scrapers_notes(struct scrapers *all, uint32_t nodes) {
    char **note = all->notes;
    assert(!*note);
    pthread_mutex_lock(&all->lock);
    if ((*note = describe_failures(all, nodes))) note++;
    if ((*note = describe_unmatched(all))) note++;
    if (all->lacks_series)
        *note++ = xformat("harrow recorded only %u series of `metrics`; select fewer with labels", METRIC_SERIES_MAX);
    if (all->lacks_points)
        *note = xformat("harrow recorded only the first %u values of `metrics`; raise its `interval`", POINTS_MAX);
    pthread_mutex_unlock(&all->lock);
    return (const char *const *)all->notes;
}
