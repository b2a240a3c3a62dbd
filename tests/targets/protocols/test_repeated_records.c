/* An observer sees some records and messages twice: a restart reads the log again, a snapshot copies live records, and
 * replicas repeat messages. It must tell those from new ones. The tests play n1, and show the observer what it does. */
/* Tier: check */
#include "targets/protocols/epaxos/epaxos.h"
#include "targets/protocols/invariants.h"
#include "targets/protocols/multipaxos/multipaxos.h"
#include "targets/protocols/pbft/pbft.h"
#include "targets/protocols/slots.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { N1, N2, N3, N4, NODES };
enum { RECORDS_MAX = 4, BYTES_MAX = 256 };

static struct observer o;
static struct entry records[RECORDS_MAX]; /* the log of n1 */
static size_t records_count;

static void begin(const struct protocol *p) {
    o = (struct observer){p, p->invariants->create(), NODES, .founders = (uint16_t)mask_of_first(NODES)};
    p->invariants->reset(&o);
    records_count = 0;
}

static int end(void **state) {
    o.protocol->invariants->destroy(o.state);
    return 0;
}

static void show(struct effect e) {
    o.protocol->invariants->effect(&o, N1, &e);
}

static void append(uint64_t term, struct bytes payload) {
    static uint8_t payloads[RECORDS_MAX][BYTES_MAX];
    payload.data = memcpy(payloads[records_count], payload.data, payload.size);
    uint64_t index = ++records_count;
    records[index - 1] = (struct entry){index, term, ENTRY_RECORD, payload};
    show((struct effect){EFFECT_APPEND, .entry_kind = ENTRY_RECORD, .written = index, .index = index, .term = term,
                         .bytes = payload});
    o.protocol->invariants->durable(&o, N1, index);
}

static void restart(void) {
    o.protocol->invariants->boot(&o, N1, &(struct durable){.entries = records, .entries_count = records_count});
}

static void epaxos_promise(uint32_t ballot) {
    uint8_t out[BYTES_MAX];
    struct epaxos_record r = {{N2, 1}, .promised = ballot};
    append(1, bytes_of(out, epaxos_record_encode(&r, NODES, out, sizeof out)));
}

static void epaxos_answer_prepare(uint32_t ballot) {
    uint8_t out[BYTES_MAX];
    struct epaxos_message m = {EPAXOS_PREPARE_REPLY, .id = {N2, 1}, .ballot = ballot};
    show((struct effect){EFFECT_SEND, m.kind,
                         .bytes = bytes_of(out, epaxos_message_encode(&m, NODES, out, sizeof out))});
}

static void epaxos_a_restart_does_not_revive_a_replaced_promise(void **state) {
    enum { BALLOT = 16 + N3, LATER_BALLOT = 32 + N4 };
    begin(&epaxos_protocol);
    epaxos_promise(BALLOT);
    epaxos_promise(LATER_BALLOT);
    restart();
    epaxos_answer_prepare(LATER_BALLOT);
    assert_string_equal(o.broken, "");
    epaxos_answer_prepare(BALLOT);
    assert_string_equal(o.broken, "answers match the records");
}

static void paxos_accept(uint64_t ballot, uint8_t value) {
    uint8_t out[BYTES_MAX];
    struct writer w = {.data = out, .capacity = sizeof out};
    write_u64(&w, 1);
    write_u8(&w, RECORD_ACCEPTED);
    write_u8(&w, ENTRY_COMMAND);
    write_u8(&w, value);
    append(ballot, bytes_of(out, w.size));
}

static void paxos_another_value_is_not_a_copy_of_a_record(void **state) {
    enum { BALLOT = 16 + N2 };
    begin(&multipaxos_protocol);
    show((struct effect){EFFECT_META, .term = BALLOT});
    paxos_accept(BALLOT, 'a');
    paxos_accept(BALLOT, 'a');
    assert_string_equal(o.broken, "");
    paxos_accept(BALLOT, 'b');
    assert_string_equal(o.broken, "one value a ballot");
}

static void pbft_report(uint64_t claims) {
    static struct pbft_report report = {.view = 2, .claims = {{.sequence = 1, .digest = 1, .pre_prepared = 1}}};
    uint8_t out[BYTES_MAX];
    report.count = claims;
    struct pbft_message m = {PBFT_VIEW_CHANGE, N1, .view = report.view, .data = pbft_report_bytes(&report)};
    show((struct effect){EFFECT_SEND, m.kind, .bytes = bytes_of(out, pbft_message_encode(&m, out, sizeof out))});
}

static void pbft_the_report_after_a_restart_is_not_a_copy(void **state) {
    begin(&pbft_protocol);
    pbft_report(0);
    restart();
    pbft_report(0);
    assert_string_equal(o.broken, "");
    restart();
    pbft_report(1);
    assert_string_equal(o.broken, "reports are true");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(epaxos_a_restart_does_not_revive_a_replaced_promise, end),
        cmocka_unit_test_teardown(paxos_another_value_is_not_a_copy_of_a_record, end),
        cmocka_unit_test_teardown(pbft_the_report_after_a_restart_is_not_a_copy, end),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
