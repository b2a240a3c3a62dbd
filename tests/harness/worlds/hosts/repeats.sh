#!/usr/bin/env bash
# What harrow says about programs that the simulated kernel does not fully control: the calls that it does not support,
# and the first event in which two runs of one seed differ. HARROW names the program.
# With the argument check-all, it interrupts more commands.
# Tier: ci
# Tier: nightly includes-lower check-all
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

part=${1:-check}

can "runs that differ" 'local|programs' || finish

call() { capture timeout -k 5 600 "$harrow" "$@" --out store; }

echo 'return { nodes = 1, time = 1, min_ops = 1, workload = register { clients = 1, rate = 5, mix = { read = 1 } },
  checks = { linearizable() } }' >short.lua

# The node counts its starts in a file of the machine, which leaks from one run into the next.
echo 0 >starts
cat >leaky.lua <<'END'
local leak
return {
  doc = "a test",
  settings = { leak = { "none", "output", "answers", "once" } },
  node = function(cluster)
    local script = [[read -r n <"$0"; echo before; echo "start number $n"; echo $((n + 1)) >"$0"; sleep 100]]
    if cluster.settings.leak == "none" then script = "perl -e 'syscall 425, 0, 0; syscall 1000'; sleep 100" end
    return { argv = { "sh", "-c", script, cluster.here .. "/starts" } }
  end,
  ready = function() return true end,
  open = function(cluster)
    leak = cluster.settings.leak
    return cluster.here .. "/starts"
  end,
  operations = {
    read = function(path)
      if leak == "none" or leak == "output" then return ok(nil) end
      local starts = math.tointeger(tonumber((select(2, process.run { "cat", path }))))
      return ok((leak == "answers" or starts == 1) and starts or nil)
    end,
  },
}
END

check_unsupported() {
    local listed='^    unsupported calls of perl: io_uring_setup, system call 1000$'
    call run short.lua --target ./leaky.lua --seed 1
    expect_said "a run lists all unsupported calls, and stays valid" 0 "$listed"
    expect_same "and has one note for them" "$(grep -c '^note' out.txt)" 1
    expect_found "the report lists them" '<td>io_uring_setup</td>' "$(cat store/short-*/*.html)"
    call show last
    expect_said "so does the stored run" 0 "$listed"
    call hunt short.lua --target ./leaky.lua --seeds 1..2
    expect_said "and a hunt" 0 "$listed"
    call test short.lua --target ./leaky.lua --seeds 1..2 --json
    expect_said "and a suite" 0 "$listed" '"what": *"io_uring_setup"'
}

check_repeat() {
    call run short.lua --target ./leaky.lua --seed 1 --repeat 3 --no-report --json
    expect_said "--repeat finds no difference without a leak" 0 '^repeats  3 traced runs .* and the same trace' \
        '"same_hash": *true' '"repeatable": *true' '"kind": *"unsupported"'
    call run short.lua --target ./leaky.lua:leak=output --seed 1 --repeat 3 --no-report
    expect_said "it shows a difference in the first output of a node, with context" 0 'but their traces differ' \
        '^    start .*n1 prints: before' '^  - .*n1 prints: start number 0' '^  \+ .*n1 prints: start number 1'
    call run short.lua --target ./leaky.lua:leak=answers --seed 1 --repeat 3 --no-report
    expect_said "it fails if the hashes differ" 255 '^repeats  NO: traced run 2' '^  - .*number 3' '^  \+ .*number 4'
    call replay last
    expect_said "a replay is compared with the trace of the stored run" 255 'between trace.txt .* and trace-2.txt'
    timeout -k 5 600 "$harrow" run short.lua --target ./leaky.lua --seed 2 --repeat 2 --no-report \
        --out store >other.txt &
    call run short.lua --target ./leaky.lua --seed 1 --repeat 2 --no-report
    wait $! || status=$?
    cat other.txt >>out.txt
    expect_said "two commands in one store each repeat their own run" 0 'and the same trace'
    expect_none "and do not mix their traces" "$(grep 'traces differ' out.txt)"
    call run short.lua --repeat 2 --world local
    expect_said "real time cannot be repeated" 254 'needs --world sim'
}

check_other_commands() {
    call run short.lua --target ./leaky.lua:leak=answers --seed 1 --no-report
    call replay last
    expect_said "without a trace, a replay compares histories and logs, and runs again" 255 \
        'between the stored history' 'between n1/log ' '^  \+ start number' '^repeats  NO' 'between trace.txt'
    sed 's/return { \(argv = .* }\) }$/return { programs = { { name = "counter", \1 } } }/' leaky.lua >named.lua
    call run short.lua --target ./named.lua:leak=answers --seed 1 --no-report
    call replay last
    expect_said "also the logs of named programs" 255 'between n1/counter.log .* and n1/counter.log-replay'
    call hunt short.lua --target ./leaky.lua:leak=answers --seeds 1 --no-report
    expect_said "a hunt shows where its failure differs" 1 'not reproducible' '^first difference'
    echo 0 >starts
    call hunt short.lua --target ./leaky.lua:leak=once --seeds 1 --no-report
    expect_said "also if the failure does not come again" 1 'not reproducible' '^first difference'
    expect_says "its last verdict fits its exit status" "$(grep '^verdict' <<<"$out" | tail -1)" '^verdict  invalid'
    echo 0 >starts
    call run short.lua --target ./leaky.lua:leak=once --seed 1 --no-report
    call shrink last
    expect_said "and so does shrink" 254 'does not fail again' '^first difference'
}

# Sends one SIGTERM to harrow when the node has started for the second time.
interrupt() { # starts so far, arguments of harrow...
    local pid
    echo "$1" >starts
    timeout -s KILL 120 "$harrow" "${@:2}" --out store >out.txt 2>&1 </dev/null &
    pid=$!
    await grep -qx 2 starts || true
    kill "$pid"
    status=0
    wait "$pid" || status=$?
    out=$(<out.txt) err=''
}

# The node computes without end in its second run, in which a command repeats the failure.
check_interrupt() {
    local target=./endless.lua:leak=answers
    # shellcheck disable=SC2016 # the variables are the node's
    sed 's/>"$0"; sleep 100/>"$0"; [ $n = 0 ] || perl -e "\\$i++ while 1"; sleep 100/
        s/doc = "a test",/& compute_limit = 1000,/' leaky.lua >endless.lua
    interrupt 0 hunt short.lua --target $target --seeds 1
    expect_said "one SIGTERM ends a hunt that repeats its failure" 1 '^seed 1'
    expect_none "which is not taken for a run that differs" "$(grep 'differ' out.txt)"
    echo 0 >starts
    call run short.lua --target $target --seed 1 --no-report
    interrupt 1 shrink last
    expect_said "one SIGTERM ends shrink" 2 'shrinking was interrupted'
    [ "$part" != check ] || return 0 # each of these computes for two seconds
    interrupt 1 explain last
    expect_said "and explain" 2 '^interrupted'
    interrupt 1 replay last
    expect_said "and replay" 2 'interrupted'
    interrupt 1 test short.lua --target $target --seeds 1
    expect_said "and test" 2 'interrupted'
    interrupt 1 compare short.lua --targets $target,raft --seeds 1 -j 1
    expect_said "and compare" 2 'interrupted|did not finish'
}

# The target drops a connection in each call, and allocates more or less garbage.
check_garbage() {
    cat >garbage.lua <<'END'
return {
  doc = "a test",
  settings = { garbage = 0 },
  node = function()
    return { argv = { "perl", "-MIO::Socket::INET", "-e",
      "$s = IO::Socket::INET->new(LocalPort => 7000, Listen => 9); push @all, $s->accept while 1" } }
  end,
  ready = function(_, node) return tcp.connect(node.address, 7000) ~= nil end,
  open = function(cluster) return cluster end,
  operations = {
    read = function(cluster)
      tcp.connect(cluster.nodes[1].address, 7000)
      for _ = 1, tonumber(cluster.settings.garbage) do local _ = {} end
      tcp.connect(cluster.nodes[1].address, 7000)
      return ok(nil)
    end,
  },
}
END
    call run short.lua --target ./garbage.lua --seed 1 --no-report --json
    local hash
    hash=$(grep '"trace_hash"' out.txt || echo "no hash")
    call run short.lua --target ./garbage.lua:garbage=20000 --seed 1 --no-report --json
    expect_said "what a target file allocates does not change the run" 0 "$hash"
}

check_unsupported
check_repeat
check_other_commands
check_interrupt
check_garbage
finish
