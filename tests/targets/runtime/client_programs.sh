#!/usr/bin/env bash
# Client programs that use standard output, one for each client: plain_client.py, programs that crash or hang, and the
# messages for mistakes. HARROW names the program.
# Tier: nightly real-time
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"


run_anew() { # arguments of harrow run...
    rm -rf store
    run run "$@" --seed 1 --out store --no-report
}
can "client programs" 'local|programs' || finish

extract() { # file name: saves the block of code in the guide that has this name
    awk -v name="$1" '/^```/ {inside = $2 == name; next} inside' "$tree/docs/guides/your-own-system.md" >"$1"
}

extract store.py
cp "$tree/tests/targets/runtime/plain_client.py" client.py
cat >store.lua <<'END'
return {
  doc = "store, with a client program",
  shape = { leaders = "none", serves = "all" },
  node = function(cluster, node)
    return { argv = { "python3", cluster.here .. "/store.py", node.address, "log", "always" } }
  end,
  ready = function(cluster, node) return http.connect("http://" .. node.address .. ":8080"):get("/k/ready") == 404 end,
  leader = function(cluster) return 1 end,
  client = function(cluster) return { argv = { "python3", cluster.here .. "/client.py" } } end,
  operations = { "read", "write", "cas" },
}
END
cat >kill.lua <<'END'
return {
  nodes = 1, time = 4, min_ops = 5,
  workload = register { clients = 2, rate = 30 },
  nemesis = function(cluster) sleep(1.5) cluster:during(process.kill(1), 0.5) end,
  checks = { linearizable() },
}
END
echo 'return { nodes = 1, time = 3, settle = 3, client = { timeout = 0.5 },
  workload = register { clients = 1, rate = 5, mix = { write = 1 } }, checks = { linearizable() } }' >writes.lua

check_plain_client() {
    run_anew kill.lua --target ./store.lua --repeat 2
    expect_said "the client is valid in simulated time, loses its connection, and repeats" 0 \
        '^ +(failed|unknown): '
    run_anew kill.lua --target ./store.lua --world local --time 6
    expect_valid "the client is valid in real time"
}

# Writes a client in sh, which starts faster than Python. It runs beside a node that does nothing.
# shellcheck disable=SC2016
write_client() { # script
    printf '%s\n' 'ready() { echo "{\"type\": \"ready\"}"; }' \
        'next() { read -r line && id=${line#*\"id\":} && id=${id%%,*}; }' \
        'answer() { echo "{\"id\": $id, $1}"; }' "$1" >client.sh
}
run_client() { # script, more arguments of harrow run...
    write_client "$1"
    shift
    run_anew writes.lua --target ./idle.lua "$@"
}
cat >idle.lua <<'END'
return {
  doc = "a node that does nothing",
  node = function() return { argv = { "sleep", "1000" } } end,
  ready = function() return true end,
  client = function(cluster) return { argv = { "sh", cluster.here .. "/client.sh" }, env = { WORD = "given" } } end,
}
END

# shellcheck disable=SC2016
check_failures() {
    local world
    for world in sim local; do
        run_client 'ready; next; echo "$WORD $id" >&2; echo cause >&2; exit 3' --world $world
        expect_found "$world: a crash makes the operation unknown, with its cause" \
            'unknown outcome: .*exited with status 3: cause' "$(cat out.txt)"
        expect_found "$world: the program is started again, and has a log" '^given 2$' "$(cat store/*/client*.log)"
        run_client 'echo first >&2; seq 30000 >/dev/stderr; echo last >/dev/stderr; ready
            while next; do answer "\"type\": \"ok\""; done' --world $world --time 0.5
        expect_found "$world: >/dev/stderr appends to that log" '^first 30000 last' \
            "$(grep -Ex 'first|30000|last' store/*/client1.log | xargs)"
    done
    run_client 'ready; next; answer "\"type\": \"fail\""; next; echo "hangs in $id" >&2; sleep 1000'
    expect_found "a hang makes the operation unknown" 'unknown outcome: .*timeout' "$(cat out.txt)"
    expect_found "and the program is started again" '^hangs in 4$' "$(cat store/*/client*.log)"
}

# A start takes longer than an operation may, and the first program crashes in its third operation.
# That one gets no answer, so the limit is on the 95th percentile.
# shellcheck disable=SC2016
check_slow_start() {
    echo 'return { nodes = 1, time = 3, min_ops = 3, client = { timeout = 1 },
      workload = register { clients = 1, rate = 5, mix = { write = 1 } },
      checks = { latency { p95 = 0.9 } } }' >fast.lua
    write_client 'sleep 1.2; ready; while next && [ "$id" != 3 ]; do answer "\"type\": \"ok\""; done'
    run_anew fast.lua --target ./idle.lua --time 6
    expect_said "neither the start nor the restart of a program counts as latency" 0 'latency +valid'
    expect_found "and the program was restarted" 'unknown outcome: .*exited with status 0' "$(cat out.txt)"
    write_client 'sleep 1.2; ready; while next; do answer "\"type\": \"ok\""; done'
    run_anew fast.lua --target ./idle.lua --world local
    expect_found "in real time, the first operation finds the program ready" ' (ok|info)( |$)' \
        "$("$harrow" show last --ops all --out store | grep ' n1  write ' | sed -n 1p)"
}

# shellcheck disable=SC2016
check_mistakes() {
    run_client 'python3 -c "import sys; print(1); sys.stdin.read()"'
    expect_said "output that is never flushed" 2 'has not yet printed .*flush its standard output'
    run_client 'ready; while next; do printf "{}"; done'
    expect_said "answers that do not arrive" 2 'never answered; .*newline, and flush'
    run_client 'ready; next; echo connecting; next'
    expect_said "a print on standard output" 2 "idle.lua:5: .*printed 'connecting', .*to standard error"
    run_client 'echo started >&2; ready; next; echo connecting; next'
    expect_found "such a program is not started again and again" '^3$' "$(grep -c started store/*/client1.log)"
    run_client 'ready; next; echo "{type: ok}"; next'
    expect_said "broken JSON" 2 "printed '.type: ok.', which is broken JSON"
    run_client 'ready; while next; do answer "\"type\": \"ok\", \"result\": 1"; done'
    expect_said "a misnamed field" 2 'an answer has only'
    run_client 'ready; while next; do answer "\"type\": \"fail\""; answer "\"type\": \"ok\""; done'
    expect_said "a second answer" 2 'exactly one answer'
    run_client 'echo "No module named driver" >&2; exit 1'
    expect_said "a program that exits at once" 2 'exited with status 1: No module named driver'
    sed -i 's/^  ready/  operations = { read = function() end },\n&/' idle.lua
    run_client ''
    expect_said "functions as operations" 254 "'operations' is a list of names"
}

check_plain_client
check_failures
check_slow_start
check_mistakes
finish
