/* harrow bench: selects a benchmark by its name. */
#include "harness/cli/bench/bench.h"

void bench_print_figures(const struct cli *c, const char *name, json_t *figures) {
    char machine[256];
    cli_machine(machine, sizeof machine);
    cli_print_json(c, json_pack("{s:s, s:o, s:s, s:o}", "name", name, "machine", json_text(machine), "version",
                                HARROW_VERSION, "figures", figures));
}

int command_bench(struct cli *c) {
    catch_interrupts();
    const char *name = c->arguments_count ? c->arguments[0] : "sim";
    static const struct {
        const char *name;
        command_function *run;
    } benchmarks[] = {{"sim", bench_sim},          {"check", bench_check},   {"hunt", bench_hunt},
                      {"local", bench_local},      {"switch", bench_switch}, {"third-party", bench_third_party},
                      {"real", bench_third_party}, {"costs", bench_costs}};
    for (size_t i = 0; i < sizeof benchmarks / sizeof *benchmarks; i++)
        if (strcmp(name, benchmarks[i].name) == 0) return benchmarks[i].run(c);
    return cli_usage(c, "there is no benchmark \"%s\"; choose sim, check, hunt, local, third-party, switch or costs",
                     name);
}
