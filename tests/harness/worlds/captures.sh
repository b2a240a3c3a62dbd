#!/usr/bin/env bash
# Captures and traces in simulated time: tshark reads the same packets, at the same times, as the trace shows.
# In real time, it decodes every message of a default capture.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

cat >s.lua <<'END'
return { nodes = 3, time = 2, settle = 1, min_ops = 1, workload = register { rate = 10 }, checks = { linearizable() },
  nemesis = function(cluster) cluster:during(network.delay { by = 0.05, jitter = 0 }, 1) end }
END
run run s.lua --seed 1 --no-report --pcap --out raft
expect "a run of a bundled protocol is captured" test -s "$(echo raft/*/n1.pcap)"
run replay last --out raft
expect_says "which does not change it" "$out" 'the same as in the stored run'
expect "the trace has operations" grep -qE 'operation 0 begins: [a-z]+ ' raft/*/trace.txt
expect "it names the fault of a message" grep -qE 'n. sends n.: .*\[fault: delay 0.05 s' raft/*/trace.txt
expect "and the delay of its arrival" grep -qE 'n. gets from n.: .*\(after 0.05' raft/*/trace.txt

if ! command -v tshark >/dev/null; then
    skip "captures: tshark is not installed"
    finish
fi
decoded=$(tshark -r raft/*/n1.pcap -X lua_script:"$(dirname "$harrow")/wireshark.lua" -Y harrow 2>/dev/null)
expect "the dissector decodes each message of n1" test "$(grep -c MESSAGE <<<"$decoded")" = \
    "$(grep -cE 'n1 (sends|gets from) n' raft/*/trace.txt)"
expect_none "and none is malformed" "$(grep -im 3 malformed <<<"$decoded" || true)"

# Many clients put several messages into one segment, and large values make messages longer than a segment.
if can "captures in real time" local; then
    echo 'return { nodes = 3, time = 0.5, min_ops = 1,
      workload = register { clients = 20, rate = 400, value_bytes = 8000 } }' >large.lua
    run run large.lua --world local --seed 1 --no-report --pcap --out local
    tshark -r local/*/n1.pcap -X lua_script:"$(dirname "$harrow")/wireshark.lua" -o tcp.reassemble_out_of_order:TRUE \
        -Y 'tcp.len > 0' -T fields -e tcp.stream -e tcp.srcport -e tcp.nxtseq -e harrow.size -e _ws.col.Info \
        >frames.txt 2>/dev/null
    expect "in real time, the default capture shows appends" grep -q APPEND_REQUEST frames.txt
    expect "several messages in one segment" grep -q , <(cut -f 4 frames.txt)
    expect "and messages that span segments" grep -qE '[2-9][0-9]{3}' <(cut -f 4 frames.txt)
    expect_none "the decoded messages add up to all bytes of each connection" "$(awk -F '\t' '
        { flow = $1 ":" $2; if ($3 - 1 > sent[flow]) sent[flow] = $3 - 1 }
        { for (i = split($4, sizes, ","); i > 0; i--) decoded[flow] += 16 + sizes[i] }
        END { for (flow in sent) if (decoded[flow] < sent[flow]) print flow, decoded[flow], sent[flow] }' frames.txt)"
fi

can "captures of etcd" 'etcd|programs|confine' || finish
run run s.lua --target etcd --seed 1 --no-report --out etcd
run replay last --pcap --out etcd
expect_says "a capture does not change a run of etcd" "$out" 'the same as in the stored run'
sent=$(awk '$1 != "start" && /client:[0-9]+ sends to .* POST \/v3\/kv\// { print $1 }' etcd/*/trace.txt)
tshark -r etcd/*/clients.pcap -Y 'http.request.uri contains "/v3/kv/" && frame.time_epoch >= 1767225600' \
    -T fields -e frame.time_epoch 2>/dev/null | sed 's/^17672256//' >captured.txt
expect "the trace shows the clients' HTTP requests" test "$(wc -l <<<"$sent")" -gt 10
expect_none "tshark shows each of them at its simulated time" \
    "$(paste - captured.txt <<<"$sent" | awk 'NF != 2 || ($1 - $2) ^ 2 > 1e-12')"
expect "a packet between nodes names its fault" grep -qE 'sends to n.:[0-9]+ \[fault: delay 0.05 s' etcd/*/trace.txt
expect "and arrives that much later" grep -qE 'gets from n.:[0-9]+ after 0.05' etcd/*/trace.txt
finish
