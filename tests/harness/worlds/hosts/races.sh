#!/usr/bin/env bash
# Preemption finds a race in a small server, and the watchdog ends runs in which simulated time stands still. With the
# argument check-all, the server in Go is tested, too.
# Tier: ci
# Tier: nightly includes-lower check-all
# shellcheck disable=SC2016 # the nodes expand these
# shellcheck source=tests/program.bash
servers=$(cd "$(dirname "${BASH_SOURCE[0]}")/servers" && pwd)
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

can "races in simulated time" 'local|programs' || finish
cp "$servers/cas.lua" .

races() { # the target's settings, seed, options...
    run run races --target "./cas.lua:$1" --set nodes=1 --seed "$2" --json --quiet --no-report "${@:3}"
}

check_race_is_found() { # program, most seeds, options...
    local seed hash
    for seed in $(seq "$2"); do
        races "program=$1:bug=yes" "$seed" "${@:3}"
        if [[ $out == *'no debug registers'* ]]; then
            skip "a race in $1: this machine has no debug registers"
            return
        fi
        [ "$status" -eq 0 ] || break
    done
    expect_says "$1: the race is found within $2 seeds" "$status ${out//$'\n'/}" \
        '^1 .*"linearizable", *"verdict": "invalid"'
    hash=$(field trace_hash <<<"$out")
    run replay last
    expect_says "$1: seed $seed repeats" "$out" "$hash.*the same as in the stored run"
    races "program=$1:bug=no" "$seed" "${@:3}"
    expect_status "$1: the correct server is valid, and the fault took effect" 0
    races "program=$1:bug=yes" "$seed" --without preempt "${@:3}"
    expect_says "$1: without preemption, the race does not show" "${out//$'\n'/}" \
        '"linearizable", *"verdict": "valid"'
}

# target NAME FIELDS ARGUMENTS: a node that runs a program and is asked nothing.
target() {
    cat >"$1.lua" <<END
return { doc = "a test", $2 node = function() return { argv = { $3 } } end, ready = function() return true end,
  open = function() return {} end,
  operations = { add = function(_, _, amount) return ok(amount) end, read = function() return fail("no") end } }
END
}

check_settings_and_refusals() {
    target processors '' '"sh", "-c", "echo processors: $(nproc); sleep 1000"'
    run run short.lua --target ./processors.lua --set processors=5 --out five --no-report
    expect_says "a node sees as many processors as the run says" "$(cat five/*/n1/log)" '^processors: 5$'
    expect_refused "a bundled protocol cannot be preempted" 'the simulator lacks: add :process=true' run races
    sed 's/mix = mix/mix = { read = 1 }/' "$tree/scenarios/races.lua" >reads.lua # this target has no other operation
    expect_refused "nor can a node in real time" 'the local world lacks: use --world sim' \
        run reads.lua --world local --target ./processors.lua --set nodes=1
    mkdir suite
    cp short.lua "$servers/../../../../../scenarios/races.lua" suite
    run test suite --seeds 1
    expect_says "a suite says that it leaves the scenario out there" "$status $err" '^0 .*left out suite/races.lua'
    out=$(for seed in {1..10}; do "$harrow" draw --target ./cas.lua --seed "$seed" --set faults=preempt; done)
    expect_says "hunts draw preemption and processors" "${out//$'\n'/}" 'processors = [24].*process\.preempt'
    target endless 'compute_limit = 0,' '"true"'
    expect_refused "a limit of 0 is refused" "compute_limit = 0 is out of range" \
        run short.lua --target ./endless.lua
}

check_standstills() {
    local counts='"sh", "-c", "sleep 1; i=0; while :; do i=$((i + 1)); done"' child
    target counts 'compute_limit = 0.3,' "$counts"
    run run short.lua --target ./counts.lua --no-report
    expect_says "endless computing ends the run as unknown" "$status ${out//$'\n'/}" \
        '^2 .*stood still: sh on n1 .*thread [0-9]+ \(sh\) kept computing .*after [a-z_0-9]+, .*compute_limit is 0.3 s'

    # A truncation waits for the holder of a lease, which is stopped.
    target sleeps 'compute_limit = 1,' '"/usr/bin/python3", "-Sc", [[
import fcntl, os, signal
signal.signal(signal.SIGIO, signal.SIG_IGN)
fcntl.fcntl(os.open("leased", os.O_CREAT), fcntl.F_SETLEASE, fcntl.F_RDLCK)
os.truncate("leased", 0)]]'
    run run short.lua --target ./sleeps.lua --no-report
    expect_says "so does a thread that sleeps in Linux" "$status ${out//$'\n'/}" \
        '^2 .*stood still: python3 on n1 .*thread [0-9]+ \(python3\) slept in truncate'

    target counts 'compute_limit = 86400,' "${counts/sleep 1/touch \'$PWD/begun\'}"
    "$harrow" run short.lua --target ./counts.lua --out stopped --no-report >out.txt 2>&1 </dev/null &
    child=$! status=0
    await test -e begun || not_ok "the node begins to compute"
    kill "$child"
    wait "$child" || status=$?
    expect_says "one SIGTERM ends a run whose node computes" "$status $(tr -d '\n' <out.txt)" '^2 .*interrupted'
}

echo 'return { nodes = 1, time = 2, settle = 1, min_ops = 1,
  workload = counter { clients = 1, rate = 10, mix = { read = 0, add = 1 } } }' >short.lua
cc -O2 -pthread -o cas "$servers/cas.c"
check_race_is_found cas 10 --time 1
check_settings_and_refusals
check_standstills
if [ "${1:-}" != check-all ]; then
    finish
elif command -v go >/dev/null; then
    GOCACHE=$PWD/cache CGO_ENABLED=0 go build -o cas-go "$servers/cas.go"
    check_race_is_found cas-go 10
else
    skip "a race in Go: it is not installed"
fi
finish
