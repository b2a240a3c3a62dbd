/* Counts interrupts, and writes results as JSON. */
#include "harness/run/command.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/version.h"
#include "reports/reports.h"

#define JSON_FORMAT (JSON_INDENT(2) | JSON_REAL_PRECISION(9))

volatile sig_atomic_t interrupt_count;

/* Signals less than a second apart count as one: `timeout` and service managers signal both a process and its group,
 * and the parents outside the namespaces forward signals, too. Any thread may run this handler. */
static void on_interrupt(int signal_number) {
    static _Atomic uint64_t counted_ns;
    uint64_t before_ns = atomic_load(&counted_ns), now_ns = monotonic_ns();
    if (interrupt_count && now_ns - before_ns < NS_PER_S) return;
    if (!atomic_compare_exchange_strong(&counted_ns, &before_ns, now_ns)) return;
    interrupt_count = interrupt_count + 1;
    if (interrupt_count <= 2) return;
    signal(signal_number, SIG_DFL);
    raise(signal_number);
}

void catch_interrupts(void) {
    struct sigaction action = {.sa_handler = on_interrupt, .sa_flags = SA_RESTART};
    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);
}

void result_print_json(json_t *root) {
    if (json_is_object(root) && !json_object_get(root, "version"))
        json_object_set_new(root, "version", json_string(HARROW_VERSION));
    json_dumpf(root, stdout, JSON_FORMAT);
    putchar('\n');
}

int result_write_json(const char *path, json_t *root, struct error *e) {
    struct buffer file = {0};
    json_object_set_new(root, "version", json_string(HARROW_VERSION));
    char *text = json_dumps(root, JSON_FORMAT);
    buffer_printf(&file, "%s\n", text);
    int failed = file_replace(path, &file, e);
    buffer_free(&file);
    free(text);
    return failed;
}
