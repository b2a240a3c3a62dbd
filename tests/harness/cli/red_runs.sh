#!/usr/bin/env bash
# A failure has its title first, is told in whole sentences, and fits the terminal.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
unset CI

headings() { grep -ho '<title>.*</title>\|<h1>.*</h1>' "$@" | sed 's/<[^>]*>//g' | tr '\n' ' '; }

cat >first.lua <<'END'
return { nodes = 5, time = 30, client = { try_timeout = 0.1 },
  workload = register { keys = 4, clients = 100, rate = 50 },
  nemesis = function(cluster)
    for _ = 1, 4 do
      sleep(3)
      cluster:during(partition.isolate("leader"), 3)
    end
  end,
  checks = { linearizable(), available { within = 2 }, majority_serves { within = 1.5 } } }
END
outage=(first.lua --mutant raft/no-writes-after-failover)
run run "${outage[@]}" --seed 1 --out outage
expect_said "an outage has its time, its fault and the nodes' answer" 1 \
    '^why  *Outage: available: no write was served from 2\.9.* s to [0-9.]+ s; the limit is 2 s\.$' \
    '^ +It began with .* cut off.*, and the cluster never recovered\.$' \
    '^ +Meanwhile, [0-9]+ requests ended with “the store is busy”\.$' '^  majority_serves +invalid +the same outage$'
expect_none "no sentence is cut, and no client is blamed" "$(grep -E '\.\.\.|a wait of|worthless' out.txt || true)"
run run "${outage[@]}" --seed 1 --no-report --json
expect_says "the JSON has the check's own reason" "$(field why <out.txt)" '^available: the cluster .* a wait of'

stale=(stale-reads --time 10 --mutant raft/leader-reads-locally --no-invariants)
run run "${stale[@]}" --seed 1 --out stale
expect_said "a stale read has its node, its time and its fault" 1 '^why  *Stale read on n3: linearizable: key' \
    '^ +6\.489 s +client 3\.2 +read k0 → 952 +n3 +ok$' '^ +fault "n3 cannot send to n1 n2 n4 n5" \(6\.089 s to '
expect_says "so do the titles of its page" "$(headings stale/*/report.html)" '^Stale read on n3 .*invalid Stale read on'
run show last --out stale
expect_says "show has the evidence before the latencies" "$(sed '/^operation  /q' out.txt)" 'have no valid order'
run check last --out stale --html check.html
expect_said "check has the title" 1 '^why  *Stale read: linearizable: '
expect_says "also on its page" "$(headings check.html)" '^Stale read.* invalid Stale read'
run run first.lua --seed 1 --mutant raft/leader-reads-locally --no-report
expect_said "an invariant has its time" 1 '^why  *Invariant violated: ' '^ +It happened at 0\.[0-9]+ s, before any'

run test "${stale[@]}" --seeds 1 --out suite --junit suite.xml
expect_said "a suite has the title, and suggests explain" 1 '^    linearizable +1 failed +Stale read' \
    '^ +seed 1: linearizable: ' '^ +harrow explain suite/'
expect "JUnit's message begins with the title" grep -q '<failure [^>]*message="Stale read, seed 1: ' suite.xml
run hunt "${stale[@]}" --seeds 1..1 --no-shrink --shard 1/1 --out shards
run merge shards --no-shrink --out merged --junit hunt.xml
expect_said "a hunt tells its failure like a run" 1 '^why  *Stale read on n3: ' '^ +The fault ".* touched a request'
expect "its test cases have titles" grep -q 'name="Stale read (linearizable/stale-read)"' hunt.xml
expect_says "and so has its page" "$(headings merged/hunt.html)" '^Stale read .*invalid Stale read: 1 of 1 seed'

cat >crash.c <<'END'
#include <unistd.h>
__attribute__((noinline)) static void append_entry(volatile int *log) { *log = 1; }
int main(void) { sleep(1); append_entry(0); }
END
cat >crash.lua <<'END'
return { doc = "a test", node = function(cluster) return { argv = { cluster.here .. "/crash" } } end,
  ready = function() return true end, open = function() return {} end,
  operations = { read = function() return ok(nil) end } }
END
echo 'return { nodes = 1, time = 1.5, min_ops = 1, workload = register { mix = { read = 1 } } }' >reads.lua
if can "the stack of a crash" programs; then
    cc -g -o crash crash.c
    run run reads.lua --target ./crash.lua --seed 1 --no-report
    run show last
    expect_said "show has the stack of a crash" 0 '^why  *Crash on n1: ' '^ +at crash.c:2 in append_entry'
fi

run run first.lua --seed 1 --no-report
expect_said "expected failures say so" 0 '^    failed: [0-9]+ compare-and-sets found another value, as expected'

on_terminal() { # COLUMNS ARGUMENTS...
    capture script -qec "stty cols $1 rows 50; $(printf '%q ' "$harrow" "${@:2}")" /dev/null
    out=$(sed 's/\r$//; s/.*\r//; s/\x1b\[[0-9;]*[Km]//g' out.txt)
}
expect_fit() { # COLUMNS ARGUMENTS...
    on_terminal "$@"
    expect_none "$2 fits $1 columns, apart from commands" \
        "$(grep -vE '^(replay|next)? +harrow ' <<<"$out" | grep -E ".{$(($1 + 1))}" || true)"
}
for columns in 80 100; do
    expect_fit $columns run "${outage[@]}" --seed 1 --no-report
    expect_says "its command stays on one line" "$out" '^replay .* --mutant raft/no-writes-after-failover$'
    expect_fit $columns show last --out outage
    expect_fit $columns check last --out stale
    expect_fit $columns test "${outage[@]}" --seeds 1
    expect_says "its command stays on one line" "$out" '^ +harrow run .* --mutant raft/no-writes-after-failover$'
    expect_fit $columns hunt "${outage[@]}" --seeds 1..1 --no-shrink --no-report
done
expect_fit 200 show last --out outage
expect_says "a wide terminal is used" "$out" '─{180}'
finish
