/* Tests that a folder arrives whole, and that no piece changes anything outside the receiver's folder. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "harness/worlds/hosts/remote/remote_internal.h"

enum { FOLDER, FILE_BEGINS, DATA, LINK };
static char root[] = "/tmp/harrow-tree-XXXXXX";
static size_t sent_bytes;

static int set_up(void **state) {
    memcpy(root + sizeof root - 7, "XXXXXX", 6);
    return !mkdtemp(root) || chdir(root) || mkdir("from", 0755) || mkdir("to", 0755) || mkdir("outside", 0755);
}

static int tear_down(void **state) {
    return chdir("/") || folder_remove(root);
}

static void put(const char *path, const char *text, off_t offset) {
    int fd = open(path, O_WRONLY | O_CREAT, 0640);
    assert_int_equal(pwrite(fd, text, strlen(text), offset), strlen(text));
    close(fd);
}

static uint64_t checksum_of(const char *folder) {
    uint64_t checksum;
    assert_int_equal(folder_copy(folder, nullptr, &checksum), 0);
    return checksum;
}

static void pass_on(void *writer, struct bytes piece) {
    sent_bytes += piece.size;
    assert_int_equal(tree_write(writer, piece, nullptr), 0);
}

static void a_folder_arrives_whole_and_zeros_are_not_sent(void **state) {
    assert_int_equal(mkdir("from/a b", 0700) || symlink("../nowhere", "from/a b/link"), 0);
    put("from/a b/sparse", "end", 4 << 20);
    put("from/empty", "", 0);
    put("from/zeros", "start", 0);
    assert_int_equal(truncate("from/zeros", 100000), 0);
    assert_int_equal(tree_read("from", "*", pass_on, &(struct tree_writer){"to", "*", .links = true}, nullptr), 0);
    assert_int_equal(checksum_of("to"), checksum_of("from"));
    assert_in_range(sent_bytes, 1, 100000);
    assert_int_equal(tree_read("absent", "*", pass_on, nullptr, nullptr), -1);
}

static void a_file_that_exists_is_replaced_only_on_request(void **state) {
    put("from/config", "new", 0);
    put("from/other", "other", 0);
    put("to/config", "the old one", 0);
    uint64_t before = checksum_of("to");
    assert_int_equal(tree_read("from", "c*", pass_on, &(struct tree_writer){"to", "*"}, nullptr), 0);
    assert_int_equal(checksum_of("to"), before);
    assert_int_equal(tree_read("from", "*", pass_on, &(struct tree_writer){"to", "*", .replace = true}, nullptr), 0);
    assert_int_equal(checksum_of("to"), checksum_of("from"));
}

static int write_piece(struct tree_writer *to, uint8_t kind, const char *path, const char *data) {
    uint8_t bytes[256];
    struct writer w = {bytes, 0, sizeof bytes};
    write_u8(&w, kind);
    write_u32(&w, 04755);
    write_u64(&w, 0);
    write_bytes(&w, bytes_str(path));
    write_bytes(&w, bytes_str(data));
    return tree_write(to, bytes_of(bytes, w.size), nullptr);
}

static void no_piece_reaches_outside_the_folder(void **state) {
    struct tree_writer w = {"to", "*", .replace = true, .links = true};
    char *absolute = xformat("%s/outside/new", root);
    const char *paths[] = {
        "../outside/new", "../outside/file", "a/../../outside/new", "exit/new", "exit/file", "..", "", absolute};
    put("outside/file", "untouched", 0);
    uint64_t before = checksum_of("outside");
    assert_int_equal(write_piece(&w, FOLDER, "a", "") || write_piece(&w, LINK, "exit", "../outside"), 0);
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++)
        for (int kind = FOLDER; kind <= LINK; kind++)
            assert_int_equal(write_piece(&w, (uint8_t)kind, paths[i], "text"), -1);
    assert_int_equal(write_piece(&w, LINK, "alias", "../outside/file"), 0);
    assert_int_equal(write_piece(&w, DATA, "alias", "text"), -1);
    assert_int_equal(write_piece(&w, FILE_BEGINS, "alias", ""), 0); /* replaces the link itself */
    assert_int_equal(checksum_of("outside"), before);
    struct stat st;
    assert_int_equal(lstat("to/alias", &st), 0);
    assert_int_equal(st.st_mode, S_IFREG | 0755);
    free(absolute);
}

static void only_what_was_asked_for_is_accepted(void **state) {
    struct tree_writer w = {"to", "n1.pcap"};
    assert_int_equal(write_piece(&w, FILE_BEGINS, "result.json", ""), -1);
    assert_int_equal(write_piece(&w, LINK, "n1.pcap", "../outside"), -1);
    assert_int_equal(tree_write(&w, bytes_str("cut"), nullptr), -1);
    assert_int_equal(write_piece(&w, FILE_BEGINS, "n1.pcap", ""), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_folder_arrives_whole_and_zeros_are_not_sent, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_file_that_exists_is_replaced_only_on_request, set_up, tear_down),
        cmocka_unit_test_setup_teardown(no_piece_reaches_outside_the_folder, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_what_was_asked_for_is_accepted, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
