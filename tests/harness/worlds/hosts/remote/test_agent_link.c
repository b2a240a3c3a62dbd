/* Tests the connection to an agent, and that an agent ends with it. */
/* Tier: check real-time no-valgrind */
#include "harness/worlds/hosts/remote/connect.h"

#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "harness/worlds/hosts/local/namespaces.h"
#include "tests/support.h"

#define PATIENCE_MS 60000
#define PATIENCE_NS (PATIENCE_MS * NS_PER_MS)

static const uint8_t chunk[LINK_CHUNK_BYTES];
static const struct bytes nothing;

static void make_pair(int pair[2]) {
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
}

static void await_input(int fd) {
    assert_int_equal(poll(&(struct pollfd){fd, POLLIN}, 1, PATIENCE_MS), 1);
}

static void last_messages_and_errors_outlive_the_peer(void **state) {
    int pair[2], errors = memfd_create("errors", 0);
    make_pair(pair);
    struct link *a = link_new(pair[0], pair[0], errors), *b = link_new(pair[1], pair[1], -1);
    dprintf(errors, "one\r\n\ntwo\n");
    link_send(b, LINK_CONTROL, 7, json_pack("[s]", "text"), bytes_str("bytes"));
    link_free(b);
    struct link_message m;
    assert_true(link_wait(a, &m, PATIENCE_NS));
    assert_int_equal(m.type, 7);
    assert_string_equal(json_string_value(json_array_get(m.json, 0)), "text");
    assert_true(bytes_equal(m.data, bytes_str("bytes")));
    assert_false(link_wait(a, &m, PATIENCE_NS));
    assert_string_equal(link_lost(a), "the connection closed: one; two");
    link_free(a);
}

static void control_overtakes_bulk_data_which_stays_in_order(void **state) {
    enum { CHUNKS = 100, CONTROL = 255 };
    int pair[2];
    make_pair(pair);
    struct link *a = link_new(pair[0], pair[0], -1), *b = link_new(pair[1], pair[1], -1);
    for (uint8_t i = 0; i < CHUNKS; i++) link_send(a, LINK_BULK, i, nullptr, bytes_of(chunk, sizeof chunk));
    link_send(a, LINK_CONTROL, CONTROL, nullptr, nothing);
    assert_false(link_has_room(a));
    for (int next = 0; next < CHUNKS;) {
        struct link_message m;
        assert_true(link_wait(b, &m, PATIENCE_NS));
        assert_true(m.type == CONTROL ? next <= 8 : m.type == next++ && m.data.size == sizeof chunk);
    }
    await_input(link_fd(a));
    assert_true(link_has_room(a));
    link_free(a);
    link_free(b);
}

static void count_frame(void *count, struct bytes piece) {
    if (piece.size == 1 + sizeof chunk && piece.data[0] == 'h')
        __atomic_add_fetch((uint64_t *)count, 1, __ATOMIC_SEQ_CST);
}

static void frames_for_a_slow_peer_are_dropped_and_counted(void **state) {
    int pair[2];
    uint64_t arrived = 0, sent = 0;
    make_pair(pair);
    struct link *a = link_new(pair[0], pair[0], -1);
    while (link_send_frame(a, bytes_str("h"), bytes_of(chunk, sizeof chunk))) sent++;
    assert_int_equal(link_status(a).frames_sent, sent);
    assert_int_equal(link_status(a).frames_dropped, 1);
    while (link_take_delay_ns(a) < 20 * NS_PER_MS) poll(nullptr, 0, 5);

    struct link *b = link_new(pair[1], pair[1], -1);
    while (!link_status(a).round_trip_ns) poll(nullptr, 0, 1);
    struct link_status s = link_status(a);
    assert_true((uint64_t)llabs(s.offset_ns) <= s.round_trip_ns); /* both have the same clock */
    struct link_message m;
    link_send(a, LINK_BULK, 0, nullptr, nothing); /* follows all frames */
    assert_true(link_wait(b, &m, PATIENCE_NS));
    link_on_frame(b, count_frame, &arrived);
    assert_true(link_send_frame(a, bytes_str("h"), bytes_of(chunk, sizeof chunk)));
    link_free(a);
    link_free(b);
    assert_int_equal(arrived, 1);
}

static void stray_text_ends_the_connection(void **state) {
    int pair[2];
    make_pair(pair);
    struct link *a = link_new(pair[0], pair[0], -1);
    dprintf(pair[1], "You have new mail.\n");
    assert_false(link_wait(a, &(struct link_message){}, PATIENCE_NS));
    assert_non_null(strstr(link_lost(a), "another program wrote"));
    link_free(a);
    close(pair[1]);
}

/* An agent that is stuck, with a node that has left its session. It prints its folder. */
static _Noreturn void be_stuck_agent(const char *home, int stream, int errors) {
    const char *folder;
    dup2(stream, STDIN_FILENO);
    dup2(stream, STDOUT_FILENO);
    dup2(errors, STDERR_FILENO);
    if (chdir(home) || !agent_begin(&folder, nullptr)) _exit(1);
    if (syscall(SYS_clone, SIGCHLD, 0, 0, 0, 0) == 0 && setsid() > 0) dprintf(errors, "%s\n", folder);
    for (;;) pause();
}

static void agent_ends_its_nodes_and_removes_its_folder(void **state) {
    if (namespaces_unavailable()) skip_because(namespaces_unavailable());
    enum { CLOSED, KILLED, SILENT, ENDINGS };
    char home[] = "/tmp/harrow-agent-XXXXXX", text[512], why[512];
    assert_non_null(mkdtemp(home));
    for (int ending = 0; ending < ENDINGS; ending++) {
        int pair[2], errors[2];
        make_pair(pair);
        assert_int_equal(pipe(errors), 0);
        pid_t agent = fork();
        if (agent == 0) close(pair[0]);
        if (agent == 0) be_stuck_agent(home, pair[1], errors[1]);
        close(pair[1]);
        close(errors[1]);
        read_line(errors[0], text, sizeof text);
        assert_int_equal(access(text, W_OK), 0);
        if (ending == CLOSED) shutdown(pair[0], SHUT_WR);
        if (ending == KILLED) kill(agent, SIGKILL);
        if (ending != KILLED) read_line(errors[0], why, sizeof why);
        if (ending != KILLED) assert_non_null(strstr(why, ending == CLOSED ? "closed" : "no answer"));
        await_input(errors[0]);
        assert_int_equal(read(errors[0], why, sizeof why), 0); /* all its processes held this pipe */
        assert_int_equal(access(text, F_OK), -1);
        waitpid(agent, nullptr, 0);
        close(pair[0]);
        close(errors[0]);
    }
    assert_int_equal(rmdir(home), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(last_messages_and_errors_outlive_the_peer),
        cmocka_unit_test(control_overtakes_bulk_data_which_stays_in_order),
        cmocka_unit_test(frames_for_a_slow_peer_are_dropped_and_counted),
        cmocka_unit_test(stray_text_ends_the_connection),
        cmocka_unit_test(agent_ends_its_nodes_and_removes_its_folder),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
