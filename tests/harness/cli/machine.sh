#!/usr/bin/env bash
# When the machine fails: disks that are full or cannot be written, damaged stores, too little memory, signals. A
# verdict and a failing seed reach the terminal and --json all the same. HARROW names the program.
# Tier: ci real-time
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

cat >short.lua <<'LUA'
return {
  nodes = 3,
  time = 300,
  min_ops = 10,
  workload = register { keys = 50, clients = 4, rate = 100 },
  checks = { linearizable() },
}
LUA
broken=(packet-storm --mutant raft/count-duplicate-votes)

in_namespace=(unshare --mount)
[ "$(id -u)" -eq 0 ] || in_namespace+=(--map-root-user)

# on_small_disk SIZE ARGUMENTS...: runs harrow in small/, a file system of that size in a namespace of its own. SIZE may
# be followed by ",ro": then nothing can be written there, and there is a store with one run.
mkdir small
on_small_disk() {
    local size=$1
    shift
    status=0
    # shellcheck disable=SC2016
    "${in_namespace[@]}" sh -ec '
        mount -t tmpfs -o size="${1%,ro}" none small
        cd small
        if [ "$1" != "${1%,ro}" ]; then
            "$2" run calm --seed 1 --no-report >/dev/null
            mount -o remount,bind,ro .
        fi
        shift
        exec "$@"' sh "$size" "$harrow" "$@" >out.txt 2>err.txt </dev/null || status=$?
    out=$(cat out.txt) err=$(cat err.txt)
}
has_small_disks=false
if "${in_namespace[@]}" mount -t tmpfs none small 2>/dev/null; then has_small_disks=true; fi

if $has_small_disks; then
    on_small_disk 16k run calm
    expect_status "a disk without room for a store is a failure of the machine: status 255" 255
    expect_says "and what to do about it" "$err" 'no space left for store/harrow.db; free some space'
    for command in 'test calm' 'hunt calm --seeds 1..1' 'compare calm --targets raft --world local'; do
        read -ra words <<<"$command"
        on_small_disk 16k "${words[@]}" --out results
        expect_said "and also for harrow ${words[0]}" 255 'the disk of results is full'
    done
    on_small_disk 1g,nr_inodes=1 test calm --out results
    expect_status "and so is a disk without room for a directory" 255
    on_small_disk 1m run ../short.lua --seed 7
    expect_status "a run whose last write finds the disk full is unknown: status 2" 2
    expect_says "and the reason names the store and what to do" "$out" '^why +stored: .*no space left for store'
    on_small_disk 400k run "${broken[@]}" --seed 3 --json
    expect_status "an invalid run stays invalid on a full disk: status 1" 1
    expect "its result in JSON is whole" is_json <out.txt
    expect_says "and names the verdict" "$out" '"verdict": "invalid"'
    expect_says "the command that replays it is printed" "$err" '^replay +harrow run .*--seed 3'
    on_small_disk 400k hunt "${broken[@]}" --seeds 3..100 --json --no-shrink
    expect_status "a hunt that cannot store its failure still reports it: status 1" 1
    expect_says "and names the seed" "$out" '"first_failure_seed": 3'

    cat >logs.lua <<'LUA'
return {
  doc = "ends when it cannot write its log",
  node = function()
    return { argv = { "sh", "-c", "while printf '%40000s\\n' x; do sleep 0.1; done; exit 3" } }
  end,
  ready = function() return true end,
  open = function() return {} end,
  operations = { read = function() return ok(nil) end },
}
LUA
    echo 'return { nodes = 1, time = 4, min_ops = 1, settle = 3, workload = register { mix = { read = 1 } } }' \
        >reads.lua
    if can "a full disk under a system in simulated time" programs; then
        on_small_disk 600k run ../reads.lua --target ../logs.lua --seed 1 --no-report
        expect_status "a full disk of the machine is not blamed on a system in simulated time: status 2" 2
        expect_says "the reason names it" "$out" '^why +machine: .*No space left on device'
    fi

    # shellcheck disable=SC2016
    "${in_namespace[@]}" sh -c '
        mount -t tmpfs -o size=8m none small && cd small || exit
        for seed in 1 2 3; do "$1" run calm --seed $seed --time 10 >/dev/null; done
        cat /dev/zero >other 2>/dev/null
        "$1" runs >../listed.txt
        "$1" runs prune --keep 1 --yes >&2 && "$1" runs && ls store' sh "$harrow" >out.txt 2>err.txt || true
    out=$(cat out.txt) err=$(cat err.txt)
    expect "runs are listed on a full disk" [ "$(grep -c ^calm- listed.txt)" -eq 3 ]
    expect "and pruned: one run and its folder are left" [ "$(grep -c ^calm- out.txt)" -eq 2 ]

    on_small_disk 9m,ro run calm --seed 1
    expect_status "a store that cannot be written is the user's mistake: status 254" 254
    on_small_disk 9m,ro hunt calm --seeds 1..3 --out store
    expect_status "a hunt says before it starts that its --out cannot be written" 254
    on_small_disk 9m,ro hunt "${broken[@]}" --seeds 3..100 --no-shrink
    expect_status "without --out it needs no store to find something: status 1" 1
    # Another worker may find the bug with a later seed before seed 3 has ended.
    expect_says "names the seed first" "$(sed -n 6,8p <<<"$out")" '^ +(first )?seed 3: invariants'
    expect_says "then how to replay it" "$out" '^replay +harrow run .*--seed 3'
    expect_says "and that it is not stored" "$err" 'cannot store the failing run: .*store'
    on_small_disk 9m,ro replay last
    expect_status "a run can be replayed where no trace can be written: status 0" 0
    expect_says "and harrow says so" "$err" 'cannot write the trace store'
    on_small_disk 9m,ro report last
    expect_status "a report that cannot be written: status 254" 254
    on_small_disk 9m,ro test ../short.lua --seeds 1..3 --junit results.xml
    expect_status "a suite says before it starts that --junit cannot be written: status 254" 254
else
    skip "full and read-only disks: unshare cannot mount a file system here"
fi
# A device that is always full: one of the test's own, or the machine's, which an ordinary user cannot remove.
full=full
mknod full c 1 7 2>/dev/null && sh -c ': >full' 2>/dev/null || full=/dev/full
echo '{"process":0,"type":"invoke","f":"read","key":"x","time":1}' >one.jsonl
if [ -w "$full" ]; then
    run test calm --seeds 1 --junit "$full" --json
    expect_status "results that the disk has no room for are no success: status 255" 255
    expect_says "and no internal error" "$err" "^harrow test: cannot write $full: No space left"
    expect_says "the verdict is there all the same" "$out" '"verdict": "valid"'
    run test "${broken[@]}" --seeds 3 --junit "$full"
    expect_status "nor do they hide an invalid run: status 1" 1
    run convert one.jsonl -o "$full"
    expect_status "nor is a history that was not written whole: status 255" 255
    expect "a device stays a device" [ -c "$full" ]
else
    skip "a full device: there is none here that can be written"
fi
if $has_small_disks; then
    seq 1 9000 | sed 's/.*/{"process":&,"type":"invoke","f":"write","key":"x","value":&,"time":&}/' >long.jsonl
    # shellcheck disable=SC2016
    "${in_namespace[@]}" sh -ec '
        mount -t tmpfs -o size=64k none small
        cp one.jsonl small/kept.jsonl
        "$1" convert long.jsonl -o small/kept.jsonl 2>err.txt && exit 1
        cmp one.jsonl small/kept.jsonl && [ "$(ls small)" = kept.jsonl ]' sh "$harrow" >out.txt 2>&1 &&
        status=0 || status=$?
    expect_status "a conversion that the disk has no room for leaves the old file, and nothing else" 0
fi
ln -s real.jsonl link.jsonl
run convert one.jsonl -o link.jsonl
expect "a link stays a link, and its file is written" [ -L link.jsonl -a -s real.jsonl ]

damage() { # PAGE: two pages of the store from there on
    head -c 8192 /dev/zero | tr '\0' x | dd of=store/harrow.db bs=4096 seek="$1" conv=notrunc status=none
}
run run short.lua --seed 1 --no-report
damage 3
run run "${broken[@]}" --seed 3
expect_status "an invalid run is reported though the run database is damaged: status 1" 1
expect_says "and the damage, too" "$out" '^  stored +unknown .* is damaged'
damage 0
run run calm --seed 1
expect_status "a store that cannot be opened is refused: status 254" 254
run runs
expect_status "also by a reading command" 254
rm -r store

awk 'BEGIN {
    for (n = 1; n <= 300000; n++) {
        form = "{\"process\":0,\"type\":\"%s\",\"f\":\"write\",\"key\":\"x\",\"value\":%d,\"time\":%d}\n"
        printf form form, "invoke", n, 2 * n, "ok", n, 2 * n + 1
    }
}' >large.jsonl
status=0
(ulimit -d 16000 && exec "$harrow" check large.jsonl) >out.txt 2>err.txt || status=$?
out=$(cat out.txt) err=$(cat err.txt)
expect_status "out of memory: status 255" 255
expect_says "and harrow says so" "$err" 'out of memory'

cat >long.lua <<'LUA'
return { nodes = 3, time = 80000, min_ops = 10, workload = register { keys = 50, clients = 4, rate = 100 } }
LUA
# shellcheck disable=SC2317
is_ready() { # PID: a run is on its way, or will be, and signals are awaited
    [ "$(readlink "/proc/$1/exe")" -ef "$harrow" ] || return 1
    (($(sed -n 's/^SigCgt:\t*/0x/p' "/proc/$1/status") & 1 << 14)) || "$harrow" runs | grep ' running ' >/dev/null
}
# interrupted ARGUMENTS...: stops harrow as `timeout` does, with a signal to the process and one to its group.
interrupted() {
    setsid "$harrow" "$@" >out.txt 2>err.txt </dev/null &
    local pid=$!
    await is_ready $pid || true
    kill -TERM $pid
    sleep 0.1
    kill -TERM -- -$pid 2>/dev/null || true
    status=0
    wait $pid || status=$?
    out=$(cat out.txt) err=$(cat err.txt)
}
interrupted run long.lua --seed 1
expect_status "a run that \`timeout\` ends is unknown: status 2" 2
expect_says "it stopped cleanly" "$out" '^  recovers +valid'
expect_says "and says why it is unknown" "$out" '^why +complete: interrupted at'

# shellcheck disable=SC2317
is_running() { "$harrow" runs --out "$1" | grep ' running ' >/dev/null; }
"$harrow" run long.lua --seed 1 --out lost >out.txt 2>err.txt &
pid=$!
await is_running lost || true
rm -r lost
kill -TERM $pid
status=0
wait $pid || status=$?
out=$(cat out.txt) err=$(cat err.txt)
expect_status "a run whose store was deleted ends with a verdict: status 2" 2
expect_says "and says that it is not stored" "$out" '^  stored +unknown .*deleted or moved'

interrupted test long.lua --seeds 1..9 --junit results.xml
expect_status "so is a suite" 2
expect_says "whose results are written" "$(cat results.xml)" 'name="long.lua"'
interrupted hunt long.lua --seeds 1..9 --json
expect_status "and a hunt" 2
expect_says "which says so" "$out" '"interrupted": true'
interrupted compare long.lua --targets raft,epaxos --seeds 1..9 --json
expect_status "and a comparison" 2
expect_says "which says so, too" "$out" '"interrupted": true'

# Nobody reads its result, so it cannot end by itself.
mkfifo pipe
exec 9<>pipe
head -c 65536 /dev/zero >&9
"$harrow" run calm --seed 1 --no-report --out piped --json >pipe 2>err.txt 9>&- &
pid=$!
# shellcheck disable=SC2317
is_done() { "$harrow" runs --out piped | grep ' valid ' >/dev/null; }
await is_done || true
for _ in 1 2; do
    kill -TERM $pid || true
    sleep 1.1
done
expect "two signals do not kill" kill -TERM $pid
status=0
wait $pid || status=$?
expect_status "the third does" 143
exec 9>&-

# Any leftover of a local run has the run's folder in its name.
# shellcheck disable=SC2317
nothing_left() { ! pgrep -f "$PWD/store" && ! grep -F "$PWD/store" /proc/self/mountinfo; }
if can "signals in the local world" local; then
    for command in run "test --junit results.xml --seeds 1..9" "hunt --seeds 1..9"; do
        rm -rf store
        # shellcheck disable=SC2086
        interrupted $command calm --world local
        expect_says "${command%% *} in the local world gives its verdict, too" "$out" '^verdict +(unknown|invalid)'
        expect "and leaves nothing behind" await nothing_left
    done
    cat >once.lua <<'LUA'
return {
  doc = "runs for a second, and then never again",
  stays_down = true,
  may_exit = true,
  node = function() return { argv = { "sleep", "1" } } end,
  ready = function() return true end,
  open = function() return {} end,
  operations = { read = function() return ok(nil) end },
}
LUA
    echo 'return { nodes = 1, time = 300, settle = 60, workload = register { mix = { read = 1 } } }' >reads.lua
    "$harrow" run reads.lua --world local --target "$PWD/once.lua" --out once >out.txt 2>err.txt &
    pid=$!
    await is_running once || true
    sleep 1.5
    kill -TERM $pid
    sleep 1.5
    kill -TERM $pid
    status=0
    wait $pid || status=$?
    out=$(cat out.txt) err=$(cat err.txt)
    expect_status "a second signal ends the wait for a cluster that does not recover: status 2" 2
    expect_says "with a verdict" "$out" '^why +complete: interrupted at'
    expect "and without a report" [ -z "$(find once -name report.html)" ]
fi

finish
