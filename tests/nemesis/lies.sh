#!/usr/bin/env bash
# process.lie changes what one node sends, as its rule says. It proves its effect, replays, and shows on the page.
#
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

with_lie() { # arguments of process.lie, options of the run
    echo "return { nodes = 4, time = 2, min_ops = 10, workload = register { clients = 3, rate = 50, keys = 2 },
      nemesis = function(cluster) sleep(0.5) cluster:during(process.lie($1), 1) end }" >s.lua
    run run s.lua --target pbft --seed 1 "${@:2}"
}

tells() { # arguments of process.lie, patterns for the trace
    with_lie "$1" --no-report
    expect_status "PBFT survives $1" 0
    run replay last
    expect_said "the replay is the same run" 0 'the same as in the stored run'
    cp "$(awk '$1 == "trace" { print $2 }' out.txt)" trace.txt
    for pattern in "${@:2}"; do expect "its trace has $pattern" grep -Eq "$pattern" trace.txt; done
}
tells '1, { message = "pre-prepare", field = "sequence", how = "plus_one", to = { 2 } }' \
    'n1 lies to n2: sends "pre-prepare view=1 sequence=[0-9]+ .*" \(sequence is [0-9]+, not [0-9]+\) instead of "pre-'
expect_none "the other nodes get the truth" "$(grep 'lies to n[34]' trace.txt)"
tells '2, { field = "view", how = "huge" }' 'n1 gets from n2: prepare view=1099511627776'
tells '2, { field = "status.suspects", how = "minus_one" }' 'gets from n2: status .* suspects'
tells '2, { field = "sequence", how = "zero" }' '\(sequence is 0, not'
tells '2, { message = "commit", field = "digest", how = "earlier" }' '\(digest is [0-9]+, not'
tells '2, { message = "commit", how = "earlier" }' '\(sequence is [0-9]+, not [0-9]+; digest is'
tells '1, { how = "empty", to = { 4 } }' 'n4 gets from n1: pre-prepare .* requests=0'
expect_none "a lie that would be malformed is not told" "$(grep undecodable trace.txt)"
tells '2, { message = "answer", how = "changed" }' 'n2 lies to client .*the payload differs from byte'
tells '2, { message = "prepare", how = "repeated", copies = 5 }' 'n2 lies to n1: repeats "prepare'
expect "each copy arrives" [ "$(grep -c 'n1 gets from n2: prepare view=1 sequence=40 ' trace.txt)" = 5 ]
tells '1, { how = "withheld", client = 2 }' 'lies to n2: .*the payload has 0'
tells '2, { how = "withheld", client = 2 }' 'n2 lies to client [^:]*: withholds "answer'
expect "the other clients get their answers" [ "$(grep -o 'lies to client [^:]*' trace.txt | sort -u | wc -l)" = 1 ]
tells '' 'lies to'

with_lie '1, { message = "prepare", field = "digest", how = "zero" }' --no-report
expect_said "a rule for a message that is never sent has no effect" 2 'faults +unknown .*lie \(zero digest in prepare\)'
with_lie '{ 2, 3 }, { message = "commit", how = "withheld" }' --no-report
expect_says "two liars of four exceed the fault model" "$out" '2 of 4 nodes lied, and pbft tolerates 1'
with_lie '1, { message = "pre-prepare", field = "sequence", how = "plus_one", to = { 2 } }'
expect "the page has the lie beside the true message" \
    grep -Eq 'lies to n2: sends .*pre-prepare.*sequence is [0-9]+, not [0-9]+.* instead of .*pre-prepare' \
    store/*/report.html

refuses() { # options of process.lie, pattern
    with_lie "1, { $1 }" --no-report
    expect_says "$1 is refused" "$status $err" "^254 .*s.lua:2: .*$2"
}
refuses 'how = "wrong"' 'how must be one of plus_one'
refuses 'how = "zero"' 'needs the field of a number'
refuses 'how = "zero", field = "term"' 'no field "term".*"view"'
refuses 'message = "vote"' 'pbft has no message "vote"; it has .*"prepare"'
refuses 'message = "prepare", how = "empty"' 'no field "payload"'
refuses 'how = "withheld", client = 9' 'a number from 1 to'

run hunt --target pbft --set liars=1 --set nodes=2 --seeds 1..2 -j 1 --no-shrink --no-report
expect "a liar fits into a cluster of one or two nodes" [ "$status" != 254 ]
cat >storm.lua <<'END'
return { nodes = 3, time = 5, min_ops = 1, workload = register { rate = 100, keys = 100 },
  cluster = { snapshot_entries = 4, message_bytes = 512 },
  nemesis = function(cluster)
    sleep(1)
    cluster:start(process.lie("leader", { message = "checkpoint", how = "empty", copies = 2 }))
    cluster:during(partition.one("follower"), 1)
  end }
END
run run storm.lua --target vr --seed 1 --no-report
expect_says "a storm of messages ends" "$out" 'caught in a storm'

# The other protocols tolerate no liar, but harrow must say so, and not crash.
for target in raft multipaxos paxos epaxos vr zab chain; do
    run hunt --target "$target" --set liars=1 --set quorum=false --seeds 1..100 -j 1 --no-shrink --no-report
    expect_status "a liar breaks $target" 1
    expect_none "and harrow does not crash" "$(grep -i 'harrow crashed' out.txt err.txt)"
done
finish
