/* Counts interrupts, and writes results as JSON. */
#include "harness/run/command.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/json.h"
#include "base/version.h"
#include "reports/reports.h"

#define JSON_FORMAT (JSON_INDENT(2) | JSON_REAL_PRECISION(9))

volatile sig_atomic_t interrupt_count, interrupt_at_once;

int verdict_status(enum verdict v) {
    return v == VERDICT_VALID ? EXIT_VALID : v == VERDICT_INVALID ? EXIT_INVALID : EXIT_UNKNOWN;
}

/* Signals less than a second apart count as one: `timeout` and service managers signal both a process and its group,
 * and the parents outside the namespaces forward signals, too. Any thread may run this handler. */
static void on_interrupt(int signal_number) {
    static _Atomic uint64_t counted_ns;
    uint64_t before_ns = atomic_load(&counted_ns), now_ns = monotonic_ns();
    if (interrupt_count && now_ns - before_ns < NS_PER_S) return;
    if (!atomic_compare_exchange_strong(&counted_ns, &before_ns, now_ns)) return;
    interrupt_count = interrupt_count + 1;
    interrupt_at_once = 2;
    if (interrupt_count <= 2) return;
    signal(signal_number, SIG_DFL);
    raise(signal_number);
}

void catch_interrupts(void) {
    struct sigaction action = {.sa_handler = on_interrupt, .sa_flags = SA_RESTART};
    sigaction(SIGINT, &action, nullptr);
    sigaction(SIGTERM, &action, nullptr);
}

json_t *result_text(const char *text) {
    return text ? json_string_nocheck(text) : json_null();
}

static void prepare_to_print(json_t *value) {
    const char *key, *text = json_string_value(value);
    json_t *member;
    json_object_del(value, UNPRINTED);
    json_object_foreach(value, key, member) prepare_to_print(member);
    for (size_t i = 0; i < json_array_size(value); i++) prepare_to_print(json_array_get(value, i));
    if (!text || strlen(text) != json_string_length(value)) return;
    json_t *valid = json_text(text);
    json_string_set(value, json_string_value(valid));
    json_decref(valid);
}

void result_print_json(json_t *root) {
    prepare_to_print(root);
    if (json_is_object(root) && !json_object_get(root, "version"))
        json_object_set_new(root, "version", json_string(HARROW_VERSION));
    json_dumpf(root, stdout, JSON_FORMAT);
    putchar('\n');
}

int result_write_json(const char *path, json_t *root, struct error *e) {
    struct buffer file = {};
    prepare_to_print(root);
    json_object_set_new(root, "version", json_string(HARROW_VERSION));
    char *text = json_dumps(root, JSON_FORMAT);
    buffer_printf(&file, "%s\n", text);
    int failed = file_replace(path, &file, e);
    buffer_free(&file);
    free(text);
    return failed;
}

int result_check_writable(const char *path, struct error *e) {
    struct stat info;
    bool exists = lstat(path, &info) == 0;
    FILE *out = fopen(path, "a");
    if (!out) return error_set(e, "cannot write %s: %s; choose a file in an existing directory", path, strerror(errno));
    fclose(out);
    if (!exists) unlink(path);
    return 0;
}

int result_close(FILE *file, const char *path, bool complete, struct error *e) {
    struct stat info;
    errno = EIO; /* if only an earlier write has failed */
    int failed = file_close(file) ? error_set(e, "cannot write %s: %s", path, strerror(errno)) : 0;
    if ((failed || !complete) && lstat(path, &info) == 0 && S_ISREG(info.st_mode)) unlink(path);
    return failed;
}
