#!/usr/bin/env bash
# What harrow shows of a node program: its messages in the trace, the page and the explanation; its moments, assertions
# and leader.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"
cp "$tree/tests/maelstrom/servers/observed.py" node.py
printf '%s\n' 'MARKUP = "</script><img src=x>\x1b[2J"' >observed_words.py

[ -x /usr/bin/python3 ] || { skip "the messages of node programs: python3 is not installed"; finish; }
can "the messages of node programs" 'local|programs' || finish

try() { # the nemesis, settings, options...
    echo "return { nodes = 2, time = 2, min_ops = 1, client = { pinned = true, timeout = 0.5 },
      cluster = { topology = 'total' }, workload = maelstrom.broadcast { clients = 2, rate = 10, converge = 0.1 },
      nemesis = $1 }" >s.lua
    run run s.lua --target "./node.py${2:-}" --seed 1 "${@:3}"
}

try 'timeline { { "link", at = 0.1, loss = 1, message = "tell", nth = 1, from = 1, to = 2 } }' "" --json
folder=$(dirname "$(field report <out.txt)") name=$(basename "$folder")
expect_status "a fault that is aimed at a type of message loses a value" 1
run replay "$name"
expect_says "a stored run replays" "$out" 'the same as in the stored run'
expect "the trace has the one lost message" [ "$(grep -c 'n1 LOST to n2: tell message=' "$folder/trace.txt")" = 1 ]
expect_says "the trace has an arrival" "$(cat "$folder/trace.txt")" 'n1 gets from n2: tell message=[0-9]+ note="</scr'
run explain "$name" --for 0.01 --verbose
expect_says "the explanation has the lost message" "$out" 'sends "tell message=[0-9]+ .*" to n2 \(lost\)'
expect_says "and the step in which the failure showed" "$out" '^=> .* n2 gets "read msg_id=[0-9]+" from a client'
expect_none "a message sends no command to the terminal" "$(grep $'\e' out.txt "$folder/trace.txt")"
page=$(cat "$folder/report.html")
expect_says "the timeline has the messages" "$page" '"messages","LOST to n2: tell message='
expect_says "the page has the steps" "$page" 'sends &quot;tell message=[0-9]+ note=&quot;&lt;/script&gt;&lt;img'
expect_none "a message stays text in the page" "$(grep -o '<img src=x' <<<"$page")"
echo 'MARKUP = ""' >observed_words.py
run replay "$name"
expect_says "a replay names a module that has changed" "$err" 'observed_words.py has changed'

at() { echo "every { min = 0, max = 0.001, times = 1, duration = 0.1, when = '$1', fault = process.kill('there') }"; }
replay_last() { run replay "$(basename "$(dirname "$(sed -n 's/^report *//p' out.txt)")")" --trace trace.txt; }
while IFS='|' read -r moment line; do
    try "$(at "$moment")"
    replay_last
    read -r time node _ < <(grep -Em 1 "^ *[0-9.]+  $line" trace.txt)
    expect_says "a fault follows \"$moment\"" "$(cat trace.txt)" "^ *$time  $node killed"
done <<'EOF'
it sends heartbeat|n2 sends n1: heartbeat
it gets heartbeat|n1 gets from n2: heartbeat
it logs stored|n[12] prints: stored
it answers a client|n[12] sends c[12]:
EOF
try "$(at 'it sings')"
expect_says "a wrong moment names the right ones" "$err" 'no moment "it sings"; write "it sends TYPE"'

try 'timeline { { "kill", at = 1.5, nodes = "leader" } }' :leader_sends=heartbeat:asserts=1
expect_says "a broken assertion is a failure" "$out" '^  assertions +invalid .*no value arrives'
expect_says "a panic in the log is a failure" "$out" '^  logs +invalid +panic: planted'
replay_last
expect_says "the leader is known by its messages" "$(cat trace.txt)" '^ *1.500000  n2 killed'
try 'function(c) c:await_leader() expect("no transfer", not c:transfer(1)) end' :leader_sends=heartbeat
expect_says "a node program cannot transfer its leadership" "$out" '^  expectations +valid'
finish
