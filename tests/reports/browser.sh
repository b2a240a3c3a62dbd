#!/usr/bin/env bash
# The pages of runs in Chromium, which runs in a network namespace of its own and so can call nobody.
#     browser.sh [check-all]
# Tier: check
# Tier: nightly includes-lower check-all
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=tests/program.bash
. "$here/../program.bash"
can "the pages of a program's runs" 'local|programs' || finish

# Each text tries to end the element, attribute, script or comment that holds it.
markup="</script><script>window.hacked=1</script><img src=x onerror=window.hacked=1>\"'<!--<script>"
{
    cat <<END
cat <<'LINE'
$markup
LINE
END
    printf '%s\n' 'printf "not UTF-8: \377\n"' 'sleep 1.25' 'echo "1999-01-01 00:00:00 warning: the leader is late"' \
        'printf "in two "' 'sleep 0.25' 'echo pieces' 'exec sleep 1000'
} >node.sh
cat >store.lua <<END
local value, reads = nil, 0
return { doc = "a store with one wrong read",
  node = function(cluster) return { argv = { "sh", cluster.here .. "/node.sh" } } end,
  ready = function() return true end,
  open = function() return {} end,
  operations = {
    read = function() reads = reads + 1 return ok(reads == 30 and [[$markup]] or value) end,
    write = function(_, _, v) value = v return ok(v) end,
  },
}
END
cat >hostile.lua <<END
local markup = [[$markup]]
return { doc = markup, nodes = 3, time = 4, min_ops = 1, checks = { linearizable() },
  clients = 1,
  workload = gen.stagger(0.03, gen.cycle { { f = "write", key = markup, value = 1 }, { f = "read", key = markup } }),
  nemesis = function(cluster)
    print(markup)
    sleep(0.5)
    cluster:inject { kind = "link", name = markup, links = { [2] = { 1 }, [3] = { 1 } }, delay = 0.3 }
    sleep(9)
  end,
}
END
run run hostile.lua --target ./store.lua --seed 1 --out hostile
expect "the store's wrong read is found" [ "$status" = 1 ]
lines=$(cat hostile/*/logs.txt)
time_of() { LC_ALL=C awk -v text="$1" '$2 == "n1" && index($0, text) {print $1}' <<<"$lines"; }
expect_says "a line from before the run is marked" "$lines" '^ +start n[123] </script>'
expect_says "a line has harrow's time, not its own" "$lines" '^ +1\.[0-9]{6} n1 1999-01-01'
expect_says "a line in pieces has the time of its end" \
    "$(awk "BEGIN {print $(time_of 'in two pieces') - $(time_of 1999)}")" '^0\.2(5|49)'
opening() {
    sed 's/<ol class="events/\n&/; s/<\/ol>/&\n/' "${1:-hostile}"/*/report.html |
        sed -n '/<ol class="events/,/<\/ol>/{s/<[^>]*>//g;p}'
}
first=$(opening)
expect_says "the opening has a fault's links and strength" "$first" 'from n2 n3 to n1 \(delay 0.3 s\)'
expect_says "and a log line" "$first" 'n[123]1999.*the leader is late'
expect_says "and the wrong read with its node" "$first" '#[0-9]+ [a-z0-9. ]+: read &lt;/script.*&quot; to n[123] ok'
rm hostile/*/report.html
run report last --out hostile
expect "the stored run gives the same opening" [ "$(opening)" = "$first" ]
printf '%s\n' '' nan '1.0 n99 a' '1.0 n1' '-1 n1 a' '1e300 n1 a' >>"$(echo hostile/*/logs.txt)"
run report last --out hostile
expect "damaged lines are left out" [ "$status $(opening)" = "0 $first" ]

echo 'return { nodes = 3, time = 6, workload = register {}, checks = { check("no", function() return false, "no" end) },
  nemesis = function(c) sleep(2) c:during(partition.isolate("leader"), 2) c:during(process.kill(1), 0.5) end
}' >roles.lua
run run roles.lua --seed 1 --out roles
expect_says "the opening has a cut in both directions" "$(opening roles)" 'n[123] cut off until'
expect_says "the next leader" "$(opening roles)" '^[23]\.[0-9]{3} sn[123]is leader in term'
expect_says "and a restart" "$(opening roles)" '^4\.5[0-9]{2} sn1starts again'

header() { sed -n '/<header/,/<\/header>/s/<[^>]*>/ /gp' "$1"/*/report.html | tr -s ' \n' ' '; }
planted=$here/../targets/protocols/planted
run run "$planted/chain/old-lease-ignored.lua" --target chain --seed 3 --mutant chain/old-lease-ignored --out stopped
expect_says "faults that end because the run stops are active at the failure" "$(header stopped)" \
    'faults at that time delay from n1 to n2; n2 cannot send to n3; n3 cannot send to n2'
run run "$planted/raft/transfer-never-ends.lua" --seed 1 --mutant raft/transfer-never-ends --out stuck
expect_says "a failed recovery has the times of its wait" "$(header stuck)" \
    '13\.6 s after the workload ended\); .* when 0\.9[0-9]* s to 16\.6.* node n2 .*in that period n1 cut off'
expect_says "and the transfer that had no effect" "$(opening stuck)" 'transfer its leadership to n1'
run run failover-reads --seed 6 --mutant raft/vote-without-log-check --no-invariants --out down
expect "a node that stops itself has its reason" \
    grep -qE 'on (n[145] at [0-9.]+ s(, )?){3,}: </b>a committed entry would' down/*/report.html

echo 'local function broken(name) return check(name, function() return false, "no", { 1 } end) end
return { time = 2, workload = register {}, checks = { broken "first", broken "second" } }' >own.lua
run run own.lua --seed 1 --out own
expect "the terminal shows the operations of each failed check" [ "$(grep -c 'time s .*client' <<<"$out")" = 2 ]
expect "no heading says that a broken check holds" \
    grep -q 'Failed check: second<' own/*/report.html

[ "${1:-}" = check-all ] || finish
sed 's/^sleep 1.25/while sleep 0.1; do echo tick; done/' -i node.sh
run run hostile.lua --target ./store.lua --world local --out local
expect_says "lines have times in real time, too" "$(cat local/*/logs.txt)" '^ +[1-9][0-9]*\.[0-9]{6} n2 tick$'

if ! command -v chromedriver >/dev/null || ! /usr/bin/python3 -c 'import selenium' 2>/dev/null; then
    skip "pages in a browser: chromium-driver or python3-selenium is not installed"
    finish
fi
echo 'return { nodes = 3, time = 21, workload = register { keys = 50, clients = 50, rate = 5000 },
  nemesis = every { fault = process.kill("leader"), min = 8, max = 9, duration = 1 } }' >large.lua
run run large.lua --seed 1 --out large
operations=$(grep -c '"invoke"' large/*/history.jsonl)
size=$(stat -c %s large/*/report.html)
expect "the large run has 100,000 operations or more ($operations)" [ "$operations" -ge 100000 ]
expect "its page has at most 10 MB ($size bytes)" [ "$size" -le 10000000 ]

run report --latency last --out roles
run compare leader-kill --seeds 1..2 --time 9 --out wide
run compare region-loss --targets raft,epaxos --seeds 1..2 --time 30 --out regions
run run region-loss --seed 1 --time 30 --out regions
run report --latency last --out regions
run hunt own.lua --seeds 1..12 --keep-going --no-shrink --out tables
run test own.lua roles.lua --out tables
run tradeoffs --targets raft,multipaxos,epaxos --seeds 1 --out wide

# shellcheck disable=SC2016
HOME=$PWD unshare --map-root-user --net sh -c 'ip link set lo up && exec /usr/bin/python3 "$@"' sh \
    "$here/browser.py" "$markup" "$PWD"/hostile/*/report.html "$PWD"/large/*/report.html \
    "$PWD"/{roles,regions}/*/latency/latency.html "$PWD"/{wide,regions,tables}/*.html ||
    not_ok "the pages work in a browser"
finish
