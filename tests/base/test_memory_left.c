/* Finding the tightest limit on memory, from copies of the files in /proc and /sys. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/file.h"
#include "base/resources.h"

static char *root;

static void put(const char *name, const char *text) {
    char *path = xformat("%s/%s", root, name);
    assert_int_equal(folder_make_parents(path), 0);
    assert_int_equal(file_write(path, bytes_str(text)), 0);
    free(path);
}

static void expect(uint64_t bytes, const char *limit) {
    struct memory_left left = resources_memory_left(root);
    assert_int_equal(left.bytes, bytes);
    assert_non_null(strstr(left.limit, limit));
}

static int set_up(void **state) {
    root = xformat("%s/harrow-memory-XXXXXX", getenv("TMPDIR") ? getenv("TMPDIR") : "/tmp");
    return !mkdtemp(root);
}

static int tear_down(void **state) {
    folder_remove(root);
    free(root);
    return 0;
}

static void without_a_cgroup_the_machine_decides(void **state) {
    expect(UINT64_MAX, "");
    put("proc/meminfo", "MemTotal: 900 kB\nMemFree: 10 kB\nMemAvailable:    100 kB\n");
    expect(102400, "machine");
}

static void the_tightest_ancestor_decides_and_its_cache_is_free(void **state) {
    put("proc/meminfo", "MemAvailable: 100 kB\n");
    put("proc/self/cgroup", "0::/ci/job\n");
    put("sys/fs/cgroup/ci/job/memory.max", "max\n");
    put("sys/fs/cgroup/ci/job/memory.current", "500\n");
    expect(102400, "machine");
    put("sys/fs/cgroup/ci/memory.max", "9000\n");
    put("sys/fs/cgroup/ci/memory.current", "8000\n");
    put("sys/fs/cgroup/ci/memory.stat", "anon 4000\ninactive_file 300\nactive_file 20\n");
    expect(1320, "cgroup");
    put("sys/fs/cgroup/ci/job/memory.max", "400\n");
    expect(0, "cgroup");
}

static void a_container_of_version_1_sees_its_cgroup_at_the_top(void **state) {
    put("proc/self/cgroup", "5:cpu,cpuacct:/docker/a\n4:memory:/docker/a\n0::/\n");
    put("sys/fs/cgroup/memory/memory.limit_in_bytes", "9000\n");
    put("sys/fs/cgroup/memory/memory.usage_in_bytes", "8000\n");
    put("sys/fs/cgroup/memory/memory.stat", "inactive_file 1\ntotal_inactive_file 300\n");
    expect(1300, "cgroup");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(without_a_cgroup_the_machine_decides),
        TEST(the_tightest_ancestor_decides_and_its_cache_is_free),
        TEST(a_container_of_version_1_sees_its_cgroup_at_the_top),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
