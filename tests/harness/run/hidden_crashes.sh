#!/usr/bin/env bash
# Hunts and suites list each excused crash, and a crash during the start is a failure if other seeds start.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

can "crashes of third-party programs" 'local|programs' || finish
cat >store.lua <<'END'
return { doc = "a test", open = function() return {} end, operations = { read = function() return ok(nil) end },
  ready = function() return os.clock() > 0.5 end,
  node = function(cluster) return { argv = { "sh", cluster.here .. "/node.sh" } } end }
END
node() { printf '%s\nexec sleep 1000\n' "$1" >node.sh; } # COMMANDS
scenario() {                                             # FIELDS
    echo "return { nodes = 1, time = 3, min_ops = 1, $1
      workload = register { keys = 1, clients = 1, rate = 5, mix = { read = 1 } } }" >s.lua
}
panic() { printf 'echo "panic: %s"; exit 2' "$1"; }

scenario 'nemesis = function(c) sleep(1) c:during(clock.skew(1), 0.2) end,'
node "[ -e old ] || { : >old; sleep 2; $(panic 'the clock is wrong'); }"
for command in hunt test; do
    run $command s.lua --target ./store.lua --seeds 1..3 --out $command --json
    expect_json "$command counts an excused crash, and names it" 0 'note("check/excused-crash") |
        .runs == 3 and .weight == "limit" and (.text | contains("the clock is wrong"))'
    run show "$(jq -r '.notes[] | select(.id == "check/excused-crash").run' out.txt)" --out $command
    expect_said "$command stores a run with it" 0 'the clock is wrong'
done

scenario ''
node "[ \$((\$(od -An -N1 -tu1 /dev/urandom) % 4)) != 0 ] || { $(panic 'two leaders'); }"
run test s.lua --target ./store.lua --seeds 1..12 --json
expect_json "a crash in some starts fails a suite, which names the cause" 1 '.scenarios[0] |
    .valid > 0 and .broken == 0 and .failures[0].cause_id == "exits/crash: panic two leaders"'
seed=$(jq '.scenarios[0].failures[0].seed' out.txt)
run run s.lua --target ./store.lua --seed "$seed"
expect_said "and its run" 1 '^why +exits: .*two leaders' '^the run stopped at the violation'
expect "which is the only one that is stored" [ "$("$harrow" runs --json | jq '.runs? // . | length')" = 1 ]
run hunt s.lua --target ./store.lua --seeds 1..12 --no-shrink
expect_said "and a hunt" 1 "^seed $seed$"

sed 's|doc =|known = { old = "exits/crash: panic two leaders" }, doc =|' store.lua >known.lua
run hunt s.lua --target ./known.lua --seeds 1..12 --json
expect_json "a known one does not" 0 '.seeds_failed == 0 and .known.old.count > 0'

sed 's|doc =|known = { copied = "exits/crash: panic two leaders (Crash)" }, doc =|' store.lua >copied.lua
run hunt s.lua --target ./copied.lua --seeds 1..12 --json
expect_json "nor one that has its title" 0 '.seeds_failed == 0 and .known.copied.count > 0'

node "[ \$((\$(od -An -N1 -tu1 /dev/urandom) % 4)) != 0 ] || exit 1"
run test s.lua --target ./store.lua --seeds 1..12
expect_said "an exit in some starts fails a suite, too" 1 'cause: exits/crash'

node "$(panic 'no such option')"
run run s.lua --target ./store.lua --seed 1
expect_said "a crash in each start is an error of the set-up" 254 'the cluster did not start: .*no such option'

node ''
sed 's/doc =/failover = 3000, status = function() return stat() end, doc =/' store.lua >mistakes.lua
run test s.lua --target ./mistakes.lua --seeds 1 --set time=9 --junit mistakes.xml
expect_says "JUnit has a limit in the wrong unit" "$(<mistakes.xml)" 'failover is 3000 seconds'
expect_says "and an error of status" "$(<mistakes.xml)" 'undeclared global .*stat'
finish
