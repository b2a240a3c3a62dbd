/* harrow bench: selects a benchmark by its name. */
#include "harness/cli/bench/bench.h"

void bench_print_figures(const struct cli *c, const char *name, json_t *figures) {
    char machine[256];
    cli_machine(machine, sizeof machine);
    cli_print_json(c, json_pack("{s:s, s:o, s:s, s:o}", "name", name, "machine", json_text(machine), "version",
                                HARROW_VERSION, "figures", figures));
}

const char *bench_target_name(const struct cli *c) {
    const char *spec = c->given[OPTION_TARGET];
    return text_printf("%.*s", (int)third_party_name_size(spec), spec);
}

int command_bench(struct cli *c) {
    catch_interrupts();
    const char *name = c->arguments_count ? c->arguments[0] : "sim";
    static const struct {
        const char *name;
        command_function *run;
        bool takes_target, takes_sets;
    } benchmarks[] = {{"sim", bench_sim, true, true},
                      {"check", bench_check},
                      {"hunt", bench_hunt, true, true},
                      {"local", bench_local, false, true},
                      {"switch", bench_switch},
                      {"third-party", bench_third_party, true, true},
                      {"real", bench_third_party, true, true},
                      {"frozen", bench_frozen, true, true},
                      {"costs", bench_costs, true, true}};
    for (size_t i = 0; i < sizeof benchmarks / sizeof *benchmarks; i++) {
        if (strcmp(name, benchmarks[i].name) != 0) continue;
        if (c->given[OPTION_TARGET] && !benchmarks[i].takes_target)
            fprintf(stderr, "harrow bench: the %s benchmark ignores --target\n", name);
        if (c->sets_count && !benchmarks[i].takes_sets)
            fprintf(stderr, "harrow bench: the %s benchmark ignores --set\n", name);
        return benchmarks[i].run(c);
    }
    return cli_usage(
        c, "there is no benchmark \"%s\"; choose sim, check, hunt, local, third-party, frozen, switch or costs", name);
}
