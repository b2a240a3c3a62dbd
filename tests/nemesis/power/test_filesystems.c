/*
 * Compares the model of nemesis/filesystem with ext4, XFS and btrfs. A case is a line "TYPE | STEPS | OUTCOME": the
 * steps (see steps.h) ran on the real file system, and a power loss left that outcome.
 *
 *     test_filesystems           checks the fixed cases in cases.txt
 *     test_filesystems drawn     draws 1,000 sequences for each file system, and runs them there; this needs root
 *     test_filesystems record    prints cases.txt with the outcomes of this machine
 *
 * The model must produce each real outcome, and not only with a negligible probability.
 *
 * It must not lose more than the real file system either. What survives by chance only adds to what is certain, in the
 * ways that model.c lists with their sources. So it is enough to compare the outcome without chance. That must be the
 * real one in every fixed case that lacks the mark "by chance", and in nearly all drawn ones. `harrow help disk-limits`
 * has the reasons for the rest.
 */
/* Tier: check real-time no-valgrind */
/* Tier: nightly real-time no-valgrind drawn */
#include "tests/nemesis/mounted.h"
#include "tests/nemesis/power/images.h"
#include "tests/nemesis/power/steps.h"

constexpr char CASES_PATH[] = "tests/nemesis/power/cases.txt";
constexpr char CHANCE_MARK[] = " | by chance";
constexpr uint32_t SEQUENCES = 1000;
constexpr unsigned CERTAIN_PERCENT_MIN = 95;
/* An outcome that takes more tries has a negligible probability. Hidden steps are coincidences, so they get more. */
constexpr unsigned TRIES_MAX = 2000;
constexpr unsigned TRIES_WITH_HIDDEN_STEPS_MAX = 10000;
constexpr unsigned WORKERS = 32; /* they mostly wait */
static const struct disk_crash default_chances = {300000, 200000};

struct test_case {
    char type[8], steps[400], outcome[400];
    bool needs_chance;
};

struct cases { /* in memory that the workers share */
    size_t count;
    _Atomic size_t next;
    struct error error;
    struct test_case items[SEQUENCES];
};

/* The steps take either no time or some, which decides whether a commit overtakes a writeback. */
static _Atomic uint64_t model_now_ns, model_pace_ns;

static uint64_t read_clock(const void *) {
    return model_now_ns += model_pace_ns;
}

static void advance_clock(void *, unsigned seconds) {
    model_now_ns += seconds * NS_PER_S;
}

static void sync_disk(void *place) {
    struct filesystem *f = ((struct place *)place)->f;
    struct disk_sync s = filesystem_begin_sync(f);
    assert_int_equal(filesystem_end_sync(f, &s), 0);
}

static bool model_gives(struct place *p, const struct test_case *c, struct disk_crash chances, uint64_t pace_ns) {
    const struct stage stage = {p->top, false, advance_clock, sync_disk, nullptr, p};
    model_pace_ns = pace_ns;
    assert_int_equal(folder_empty(p->top), 0);
    steps_prepare(&stage);
    if (!steps_run(&stage, c->steps)) fail_msg("a step fails: %s", c->steps);
    power_loss(p, chances);
    char *outcome = steps_outcome(p->back);
    bool is_same = strcmp(outcome, c->outcome) == 0;
    free(outcome);
    return is_same;
}

static bool is_certain(struct place *p, const struct test_case *c) {
    return model_gives(p, c, all_lost, 6 * NS_PER_MS) || model_gives(p, c, all_lost, 0);
}

static bool is_possible(struct place *p, const struct test_case *c) {
    unsigned tries = steps_have_hidden_ones(c->steps) ? TRIES_WITH_HIDDEN_STEPS_MAX : TRIES_MAX;
    while (tries > 0 && !model_gives(p, c, default_chances, 0)) tries--;
    return tries > 0;
}

static void mount_model(struct place *p, enum filesystem_type type) {
    setup(p);
    filesystem_configure(p->f, (struct filesystem_settings){.type = type});
    filesystem_set_clock(p->f, read_clock, nullptr);
}

static void print_case(const char *before, const struct test_case *c) {
    printf("%s%s | %s | %s%s\n", before, c->type, c->steps, c->outcome, c->needs_chance ? CHANCE_MARK : "");
}

static struct cases *cases_new(void) {
    struct cases *all = mmap(nullptr, sizeof *all, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    assert_true(all != MAP_FAILED);
    return all;
}

static struct cases *read_cases(enum filesystem_type type) {
    struct cases *all = cases_new();
    struct buffer text = {};
    assert_int_equal(file_read(CASES_PATH, SIZE_MAX, &text), 0);
    char *rest = buffer_text(&text);
    for (char *line; (line = strsep(&rest, "\n"));) {
        if (strncmp(line, filesystem_names[type], strlen(filesystem_names[type])) != 0) continue;
        assert_true(all->count < SEQUENCES);
        struct test_case *c = &all->items[all->count++];
        char *mark = strstr(line, CHANCE_MARK);
        if ((c->needs_chance = mark)) *mark = 0;
        assert_int_equal(sscanf(line, "%7s | %399[^|]| %399[^\n]", c->type, c->steps, c->outcome), 3);
        c->steps[strlen(c->steps) - 1] = 0; /* the space before the bar */
    }
    buffer_free(&text);
    return all;
}

static void run_worker(struct cases *all, const char *folder) {
    struct error e = {};
    bool failed = mkdir(folder, 0755) || image_format(folder, all->items[0].type, &e);
    for (size_t i; !failed && (i = all->next++) < all->count;) {
        struct test_case *c = &all->items[i];
        char *outcome = image_try(folder, c->type, c->steps, &e);
        if (!(failed = !outcome)) snprintf(c->outcome, sizeof c->outcome, "%s", outcome);
        free(outcome);
    }
    if (failed) all->error = e;
    _exit(0);
}

/* Fills in the outcomes. Skips the test if this machine cannot mount such an image. */
static void run_really(struct cases *all) {
    char top[] = "/tmp/harrow-test-XXXXXX";
    assert_non_null(mkdtemp(top));
    assert_int_equal(mount("tmpfs", top, "tmpfs", 0, nullptr), 0);
    for (unsigned i = 0; i < WORKERS; i++)
        if (fork() == 0) run_worker(all, xformat("%s/%u", top, i));
    for (int status; wait(&status) > 0;) assert_int_equal(status, 0);
    assert_false(umount(top) || rmdir(top));
    if (*all->error.text && all->next == 0) skip_because(all->error.text);
    assert_string_equal(all->error.text, "");
}

static bool is_root;

static void the_model_agrees_with_the_fixed_cases(void **state) {
    enum filesystem_type type = *(enum filesystem_type *)*state;
    struct place p;
    mount_model(&p, type);
    struct cases *all = read_cases(type);
    unsigned wrong = 0;
    for (const struct test_case *c = all->items; c < all->items + all->count; c++) {
        if (c->needs_chance ? !is_certain(&p, c) && is_possible(&p, c) : is_certain(&p, c)) continue;
        print_case("the model does not agree: ", c);
        wrong++;
    }
    teardown(&p);
    assert_true(all->count > 0);
    assert_int_equal(wrong, 0);
}

static struct cases *draw_cases(enum filesystem_type type) {
    struct cases *all = cases_new();
    char scratch[] = "/dev/shm/harrow-test-XXXXXX";
    assert_non_null(mkdtemp(scratch));
    for (; all->count < SEQUENCES; all->count++) {
        struct test_case *c = &all->items[all->count];
        char *steps = steps_draw(first_seed() + all->count, scratch);
        snprintf(c->type, sizeof c->type, "%s", filesystem_names[type]);
        snprintf(c->steps, sizeof c->steps, "%s", steps);
        free(steps);
    }
    rmdir(scratch);
    return all;
}

static void the_model_agrees_with_the_real_file_system(void **state) {
    enum filesystem_type type = *(enum filesystem_type *)*state;
    if (!is_root || unavailable) skip_because(unavailable ? unavailable : "mounting an image needs root");
    struct cases *all = draw_cases(type);
    run_really(all);

    struct place p;
    mount_model(&p, type);
    unsigned wrong = 0, plain = 0, certain = 0;
    for (struct test_case *c = all->items; c < all->items + all->count; c++) {
        bool is_plain = !steps_have_hidden_ones(c->steps);
        c->needs_chance = !is_certain(&p, c);
        bool agrees = !c->needs_chance || is_possible(&p, c);
        if (!agrees || (is_plain && c->needs_chance)) print_case(agrees ? "" : "the model does not agree: ", c);
        wrong += !agrees;
        plain += is_plain;
        certain += is_plain && !c->needs_chance;
    }
    teardown(&p);
    printf("%s: %zu of %zu sequences agree; %u of the %u without hidden steps need no chance\n", filesystem_names[type],
           all->count - wrong, all->count, certain, plain);
    assert_int_equal(wrong, 0);
    assert_true(100 * certain >= CERTAIN_PERCENT_MIN * plain);
}

static void record_cases(void **state) {
    enum filesystem_type type = *(enum filesystem_type *)*state;
    struct cases *all = read_cases(type);
    run_really(all);
    struct place p;
    mount_model(&p, type);
    for (struct test_case *c = all->items; c < all->items + all->count; c++) {
        c->needs_chance = !is_certain(&p, c);
        print_case("", c);
    }
    teardown(&p);
}

int main(int argc, char **argv) {
    const char *mode = argc > 1 ? argv[1] : "";
    CMUnitTestFunction test = strcmp(mode, "drawn") == 0    ? the_model_agrees_with_the_real_file_system
                              : strcmp(mode, "record") == 0 ? record_cases
                                                            : the_model_agrees_with_the_fixed_cases;
    enum filesystem_type types[] = {FILESYSTEM_EXT4, FILESYSTEM_XFS, FILESYSTEM_BTRFS};
    const struct CMUnitTest tests[] = {{"the_model_agrees_with_ext4", test, .initial_state = &types[0]},
                                       {"the_model_agrees_with_xfs", test, .initial_state = &types[1]},
                                       {"the_model_agrees_with_btrfs", test, .initial_state = &types[2]}};
    is_root = geteuid() == 0;
    unavailable = filesystem_unavailable();
    if (!unavailable && !enter_namespace()) unavailable = "no mount namespace can be made";
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
