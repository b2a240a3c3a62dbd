/* harrow kv bench: measures a running cluster. */
#include "harness/cli/kv/kv_internal.h"

static void print_load(const struct kv_options *c, const struct kv_load_options *o, const struct kv_load_result *r) {
    double seconds = (double)r->elapsed_ns / 1e9, rate = (double)r->ok / seconds;
    double client_us = r->ok ? (double)r->processor_ns / 1e3 / (double)r->ok : 0;
    if (c->json) {
        kv_print_json(c,
                      json_pack("{s:I, s:f, s:I, s:f, s:I, s:I, s:f, s:f, s:f, s:f, s:f, s:f}", "clients",
                                (json_int_t)o->clients, "seconds", seconds, "ok", (json_int_t)r->ok, "ops_per_second",
                                rate, "refused", (json_int_t)r->refused, "lost", (json_int_t)r->lost, "p50_ms",
                                (double)r->p50_ns / 1e6, "p90_ms", (double)r->p90_ns / 1e6, "p99_ms",
                                (double)r->p99_ns / 1e6, "p999_ms", (double)r->p999_ns / 1e6, "max_ms",
                                (double)r->max_ns / 1e6, "client_us_per_op", client_us));
        return;
    }
    printf("%u client%s, %.1f s: %lu operations, %.0f per second", o->clients, plural(o->clients), seconds, r->ok,
           rate);
    printf("; %lu refused, %lu without an answer\n", r->refused, r->lost);
    printf("latency p50 %.3f ms, p90 %.3f ms, p99 %.3f ms, p99.9 %.3f ms, max %.3f ms\n", (double)r->p50_ns / 1e6,
           (double)r->p90_ns / 1e6, (double)r->p99_ns / 1e6, (double)r->p999_ns / 1e6, (double)r->max_ns / 1e6);
    printf("the clients used %.2f us of CPU time per operation\n", client_us);
}

int kv_bench(const struct kv_options *c, struct kv_cluster *k) {
    struct kv_load_options o = c->load;
    o.nodes = k->routes.given;
    o.nodes_count = k->routes.given_count;
    const char *mix = c->mix;
    if (strcmp(mix, "put") != 0 && strcmp(mix, "get") != 0 && strcmp(mix, "mixed") != 0)
        return kv_usage("--mix cannot be \"%s\"; use put, get or mixed", mix);
    o.mix = strcmp(mix, "put") == 0 ? KV_LOAD_PUT : strcmp(mix, "get") == 0 ? KV_LOAD_GET : KV_LOAD_MIXED;
    catch_interrupts();
    struct kv_load_result r;
    struct error e = {{0}};
    if (kv_load_run(&o, &r, &e)) {
        fprintf(stderr, "harrow kv: %s\n", e.text);
        return EXIT_UNKNOWN;
    }
    print_load(c, &o, &r);
    return r.ok ? EXIT_VALID : EXIT_UNKNOWN;
}
