/* Finds out which steps the `txn` of a target has, if its file does not declare them. step_trial.lua sends them.
 *
 * The trial runs when a scenario or a suite first asks for a step, and its result lasts until the process ends. Every
 * command loads its scenarios before it starts workers, so these inherit the result. The trial has a fixed seed, so in
 * simulated time all commands get the same result.
 *
 * A step is lacking only if the target has refused it. A step that got no answer stays in use, since a system that
 * hangs on it has a bug that a hunt should find. */
#include "harness/run/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/embedded.h"
#include "base/file.h"
#include "harness/kernel/kernel.h"
#include "harness/worlds/hosts/local/namespaces.h"

#define SCENARIO "harness/run/step_trial.lua"
#define REFUSAL_NS (2 * NS_PER_S) /* half of its timeout; a later failure is that of a client that has given up */

/* Returns the bit of the step that the operation tries, or 0. */
static uint32_t step_of(const struct history *h, uint32_t op) {
    bool is_request = op < h->count && !h->final_phase[op] && !h->extra[op] && h->key[op] != NO_STRING;
    return is_request ? step_named(history_text(h, h->key[op])) : 0;
}

/* "wrong step" is a refusal in any case. Any other failure is one only while the cluster is known to work: it has
 * served, no node has exited, and no request has timed out. For example, `attach` fails for lack of a lease if `grant`
 * got no answer. */
static void judge_steps(const struct runner *r, struct step_trial *out) {
    const struct history *h = r->history;
    bool has_served = false, is_in_doubt = r->seen.exits_count > 0;
    for (uint32_t op = 0; op < h->count; op++) {
        uint32_t step = step_of(h, op);
        bool is_ok = h->status[op] == OP_OK;
        bool is_prompt = h->status[op] != OP_PENDING && h->complete_ns[op] - h->invoke_ns[op] < REFUSAL_NS;
        has_served |= is_ok;
        is_in_doubt |= step && !is_ok && !is_prompt;
        if (!step || step_of(h, op + 1) == step) continue;

        bool is_wrong = h->error_kind[op] == ERROR_WRONG_STEP || h->error_kind[op] == ERROR_NO_SUCH_STEP;
        if (is_ok) {
            out->working |= step;
        } else if (is_wrong || (has_served && !is_in_doubt)) {
            if (!out->refused)
                error_set(&out->first_refusal, "\"%s\": %.200s", history_text(h, h->key[op]),
                          history_text(h, h->error[op]));
            out->refused |= step;
        }
    }
}

/* The local world needs a run database. */
static int run_trial(const struct run_options *given, const char *folder, struct step_trial *out, struct error *e) {
    const struct embedded_file *file = embedded_find(SCENARIO);
    struct attempt a = {{.scenario_name = SCENARIO,
                         .scenario_text = bytes_of(file->text, file->size),
                         .target = given->target,
                         .world = given->world,
                         .mutant = "",
                         .seed = 1,
                         .steps.is_known = true,
                         .ends_by_itself = true},
                        GOAL_HISTORY};
    for (const struct script_set *set = given->sets; set < given->sets + given->sets_count; set++) {
        if (strcmp(set->key, "nodes") != 0) continue;
        a.options.sets = set;
        a.options.sets_count = 1;
    }
    if (targets_load_images(e) || (!folder && kernel_check_cpu(e)) || namespaces_enter(e)) return -1;
    if (folder && !(a.options.rundb = rundb_open(folder, false, e))) return -1;

    struct runner *r = runner_new();
    struct run_result result;
    int status = runner_attempt(r, &a, &result, e).status;
    if (status == 0) judge_steps(r, out);
    run_result_free(&result);
    runner_free(r);
    return status;
}

/* The trial enters namespaces and changes mounts, which its caller must not do yet, or not at all. */
static void try_in_child(const struct run_options *o, const char *folder, struct step_trial *out) {
    int channel[2];
    fflush(nullptr);
    if (pipe2(channel, O_CLOEXEC)) {
        error_set(&out->failure, "cannot make a pipe: %s", strerror(errno));
        return;
    }
    pid_t child = fork();
    if (child == 0) {
        int nowhere = open("/dev/null", O_WRONLY | O_CLOEXEC); /* the real runs repeat what the file prints */
        dup2(nowhere, STDOUT_FILENO);
        dup2(nowhere, STDERR_FILENO);
        struct error e = {""};
        if (run_trial(o, folder, out, &e)) error_set(&out->failure, "%.*s", (int)strcspn(e.text, "\n"), e.text);
        _exit(write(channel[1], out, sizeof *out) != (ssize_t)sizeof *out);
    }
    if (child < 0) error_set(&out->failure, "cannot start a process: %s", strerror(errno));
    close(channel[1]);
    FILE *in = fdopen(channel[0], "r");
    if (child > 0 && !(in && fread(out, sizeof *out, 1, in)))
        error_set(&out->failure, "the trial ended without a result");
    if (in) fclose(in);
    if (child > 0) waitpid(child, nullptr, 0);
}

struct step_trial run_try_steps(const struct run_options *o) {
    const struct target *t = o->target;
    struct step_trial trial = {};
    char *folder = world_is_real_time(o->world) ? xformat("%s/harrow-steps-XXXXXX", temporary_folder()) : nullptr;
    if (target_missing(t)) {
        error_set(&trial.failure, "%s", target_missing(t));
    } else if (folder && !mkdtemp(folder)) {
        error_set(&trial.failure, "cannot make the directory %s: %s", folder, strerror(errno));
    } else {
        try_in_child(o, folder, &trial);
        if (folder) folder_remove(folder);
    }
    free(folder);
    trial.unanswered = t->steps & ~trial.working & ~trial.refused;
    return trial;
}

void step_trial_describe(const struct step_trial *trial, struct buffer *out) {
    if (*trial->failure.text) {
        buffer_printf(out,
                      "harrow could not try the steps of `txn` (%s), and assumes that all of them work; list them in "
                      "the field `steps` of the target file",
                      trial->failure.text);
        return;
    }
    buffer_printf(out, "harrow tried the steps of `txn`");
    if (trial->refused)
        buffer_printf(out, ", and leaves out those that failed (the first was %s)", trial->first_refusal.text);
    if (trial->unanswered) {
        buffer_printf(out, ". It could not tell whether these work, and assumes that they do: ");
        steps_print(trial->unanswered, out);
    }
    buffer_printf(out, ". To skip the trial, add this to the target file: steps = { ");
    steps_print(trial->working | trial->unanswered, out);
    buffer_printf(out, " }");
}

static struct tried_target {
    char *spec;
    uint32_t refused;
    struct buffer note;
    struct tried_target *next;
} *tried_targets;

static const struct tried_target *find_tried(const char *spec) {
    const struct tried_target *t = tried_targets;
    while (t && strcmp(t->spec, spec) != 0) t = t->next;
    return t;
}

uint32_t run_refused_steps(const struct run_options *o, bool may_try) {
    if (o->steps.is_known) return o->steps.refused;
    const struct tried_target *known = find_tried(o->target->spec);
    if (known) return known->refused;
    if (!may_try || !o->target->assumes_steps) return 0;

    fprintf(stderr, "harrow: trying which steps of `txn` work in %s\n", o->target->name);
    struct step_trial trial = run_try_steps(o);
    struct tried_target *t = xmalloc(sizeof *t);
    *t = (struct tried_target){xstrdup(o->target->spec), trial.refused, .next = tried_targets};
    tried_targets = t;
    step_trial_describe(&trial, &t->note);
    return t->refused;
}

const char *run_steps_note(const struct run_options *o) {
    const struct tried_target *t = find_tried(o->target->spec);
    return t ? (const char *)t->note.data : nullptr;
}
