#!/usr/bin/env bash
# The example of a current system does what its README says. That has three commands: the build, a hunt, and a hunt with
# a weak setting. The arguments are the example and the tool that builds it. The build downloads its packages.
# Tier: weekly dragonboat go
# Tier: weekly openraft cargo
# Tier: weekly ratis mvn
# Tier: weekly kafka mvn
# Tier: weekly mongodb micromamba
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"
name=$1 tool=$2

can "the example $name" programs || finish
command -v "$tool" >/dev/null || { skip "the example $name: $tool is not installed" && finish; }

# A copy of the example needs only harrow in the PATH, and nothing else from the source tree.
mkdir bin
ln -s "$harrow" bin/harrow
cp -r "$tree/docs/examples/$name" .
export PATH=$PWD/bin:$PATH
cd "$name"
mapfile -t commands < <(sed -n 's/^    //p' README.md)
expect_same "the README has three commands" 3 "${#commands[@]}"

capture bash -c "${commands[0]}"
expect_status "it builds" 0
[ "$status" -eq 0 ] || finish
case $tool in
go) expect_none "gofmt and go vet accept it" "$(gofmt -l . && CGO_ENABLED=0 go vet 2>&1)" ;;
cargo) expect "rustfmt and clippy accept it" sh -c 'cargo fmt --check && cargo clippy -q --locked -- -D warnings' ;;
esac

run target check "$name.lua" --world sim
expect_status "its target file passes the check" 0
short=(anything --target "./$name.lua" --seed 2 --set nodes=3 --set time=8 --set rate=20 --no-report)
# Generated faults can trigger the bugs of Ratis. No seed is safe, because a JVM's run depends on its AOT cache.
# The fault must outlast an election on a busy machine, or the run has no evidence of service during it.
if [ "$name" = ratis ]; then
    cat >kill.lua <<'EOF'
return {
  nodes = 3, time = 14, min_ops = 50,
  workload = register { keys = 8, clients = 10, rate = 20 },
  nemesis = function(cluster)
    sleep(2)
    cluster:during(process.kill("leader"), 10)
  end,
  checks = { linearizable(), new_leader {}, majority_serves {} },
}
EOF
    short=(kill.lua --target ./ratis.lua --seed 2 --no-report)
fi
run run "${short[@]}"
expect_status "a simulated run is valid" 0
run replay last
expect_said "and replays" 0 'the same as in the stored run'
if can "the example $name in real time" local; then
    run run "${short[@]}" --world local
    expect_valid "a run in real time is valid"
fi
if [ "$name" = ratis ]; then
    # Runs a scenario whose nemesis ends with these statements, and expects a valid run in which a node exits.
    expect_exit() { # what, pattern of the exit, statements
        cat >exit.lua <<EOF
return {
  nodes = 3, spares = 1, time = 6, settle = 8, min_ops = 1, disk_faults = true,
  workload = register { keys = 1, clients = 3, rate = 10 },
  nemesis = function(cluster)
    local leader = cluster:await_leader()
    sleep(0.5)
    $3
  end,
}
EOF
        run run exit.lua --target ./ratis.lua --seed 1 --no-report --out exits
        expect_status "$1 is valid" 0
        expect_says "and the node exits" "$(sqlite3 exits/harrow.db .dump | grep -o 'exited by itself[^;]*')" "$2"
        rm -r exits
    }
    expect_exit "a read error during a snapshot" 'Ratis has closed the server' '
        local errors = cluster:start(disk.read_error(leader, { read = 1, file = "snapshot.*[0-9]" }))
        cluster:upkeep("snapshot", leader)
        sleep(0.5)
        cluster:stop(errors)'
    expect_exit "a failed write to the log" 'Input/output error' '
        cluster:during(disk.error(leader, { write = 1, sync = 0, file = "log_inprogress_*" }), 0.5)'
    expect_exit "the removal of a follower" 'status 0' '
        cluster:remove(cluster:pick("follower")[1], { keep_running = true })'
    expect_exit "the removal of the leader" 'status 0' 'cluster:remove(leader, { keep_running = true })'
fi

# Prints the stored failures that lack what a reported bug of Kafka needs. A duplicate must come from the idempotent
# producer, and be in flight when an earlier message fails. A node that is not ready needs a wrong clock.
unexplained_failures() {
    sqlite3 store/harrow.db "SELECT run, detail FROM v_checks c WHERE verdict = 'invalid' AND NOT (
        name = 'recovers' AND EXISTS (SELECT 1 FROM v_faults WHERE run_id = c.run_id AND parameters LIKE '%offset%')
        OR name = 'log' AND EXISTS (SELECT 1 FROM v_ops twice JOIN v_ops lost USING (run_id, f)
            WHERE run_id = c.run_id AND f = 'send' AND lost.status <> 'ok'
            AND lost.op < twice.op AND twice.start_s < lost.end_s
            AND c.detail LIKE 'duplicate: ' || json_extract(twice.argument, '\$[0][2]') || ' of %'))" 2>&1
}

# Succeeds if the failed run has what a reported bug of Ratis needs: a fault, or a line in a node's log.
# shellcheck disable=SC2317 # called through expect
is_bug_of_ratis() {
    local failed faults
    failed=$(sqlite3 store/harrow.db "SELECT run FROM v_checks WHERE verdict = 'invalid' LIMIT 1")
    faults=$(sqlite3 store/harrow.db "SELECT name FROM v_faults WHERE run = '$failed'")
    case $(grep -m 1 'cause: ' <<<"$out") in
    *stale-read*) [ -n "$faults" ] ;;
    *term-regression* | *double-vote* | *two-leaders* | *divergent-hashes*) [[ $faults == *"power loss"* ]] ;;
    *lost-write* | *node-stuck* | *node-not-ready*) [[ $faults == *"power loss"* ]] ;;
    *no-leader*) grep -q 'Failed requestVote.*current state is STARTING' "store/$failed"/*/log ;;
    *failed-restart*) [[ $faults == *"power loss"* || $faults == *"disk full"* ]] ;;
    *logged-failure*'Difference between entry index'*) true ;;
    *AssertionError*) grep -qF 'lastWrittenIndex ==' "store/$failed"/*/log ;;
    *) false ;;
    esac
}

capture bash -c "${commands[1]}"
sed 's/^/# /' out.txt
if [ "$name" = ratis ]; then
    expect_status "a hunt fails" 1
    expect "and the run has what a bug of Ratis needs" is_bug_of_ratis
elif [[ $name == kafka && $status -eq 1 ]]; then # its bugs are rare, and their seeds depend on the class archive
    expect_said "a hunt finds only a bug of Kafka" 1 'duplicate-message|node-not-ready'
    expect_none "and the run has what that bug needs" "$(unexplained_failures)"
else
    expect_status "a hunt finds nothing with safe settings" 0
fi
for scenario in "$tree/docs/bugs/$name"-*/scenario.lua; do
    [ -f "$scenario" ] || continue
    cause=$(sed -z 's/"\n *\.\. "//g' "$scenario" | sed -n 's/.*\bcause = "\([^"]*\)".*/\1/p') # it may span lines
    settings=$(sed -n '1s/.*\.lua\(:[^ ]*\).*/\1/p' "$scenario")
    for seed in {1..12}; do # one bug can have several causes, and a hunt ends at the first
        run hunt "$scenario" --target "./$name.lua$settings" --seeds "$seed..$seed" --no-shrink --no-report --json
        [[ $out != *"\"$cause\""* ]] || break
    done
    expect "the regression test of $(basename "${scenario%/*}") fails with its cause" grep -qF "\"$cause\"" <<<"$out"
done
capture bash -c "${commands[2]}"
sed 's/^/# /' out.txt
expect_status "and catches the weak setting" 1
finish
