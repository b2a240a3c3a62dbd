#!/usr/bin/env bash
# The procedures of operators happen, alone and with a fault in the middle. With the argument check-all, they also run
# on etcd, and `harrow node` is upgraded from the last release. HARROW_ETCD_35 may name the program of etcd 3.5.
# Tier: ci real-time
# Tier: weekly real-time includes-lower check-all
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

play() {
    rm -rf store
    run run "$@" --seed 1 --no-report
}

# Writes NAME.lua: a shipped scenario with one more check, of Lua code that asserts. faults(name) lists those with an
# effect.
with_check() { # name, code
    cat >"$1.lua" <<END
local disturbed = param("fault", false)
local scenario = (function()
$(cat "$tree/scenarios/$1.lua")
end)()
table.insert(scenario.checks, check("happened", function(history)
  local function faults(name)
    local found = {}
    for _, fault in ipairs(history:faults()) do
      if fault.name == name and fault.affected > 0 then found[#found + 1] = fault end
    end
    return found
  end
  assert(#faults("partition one") > 0 == disturbed, "the fault in the middle")
  $2
  return true
end))
return scenario
END
}

expect_happens() { # what, scenario, pattern of the output, options...
    local fault
    for fault in false true; do
        play "$2.lua" --set fault=$fault "${@:4}"
        expect_says "$1 (fault=$fault)" "$status ${out//$'\n'/ }" "^0 .*$3"
    done
}

one_at_a_time() { # the name of the fault; prints Lua code
    echo "local all, seen = faults('$1'), {}
  for i, fault in ipairs(all) do
    seen[fault.nodes[1]] = true
    assert(i == 1 or all[i - 1].ended < fault.started, 'two nodes were down')
    for _, l in ipairs(disturbed and {} or history:leaders()) do
      local led = l.started < fault.started and (l.ended or math.huge) > fault.started + 0.5
      assert(l.node ~= fault.nodes[1] or not led, 'a leader was stopped')
    end
  end
  assert(#all == 3 and #seen == 3, 'each node restarts once')
  assert(disturbed or #faults('transfer') > 0, 'the leadership moves')"
}

with_check careful-restart "$(one_at_a_time restart)"
with_check rolling-upgrade "$(one_at_a_time upgrade)"
with_check backup-restore 'assert(#faults("backup") == 1 and #faults("restore")[1].nodes == 3)'
with_check dead-node 'assert(#faults("member change") >= 2)'
with_check reconcile 'assert(#faults("member change") >= 6)'
with_check slow-region 'assert(#faults("member change") >= 2 and faults("member change")[1].started > 8)'

lost_by_design='restored +valid .* [1-9][0-9]* are lost, as expected'
three='members +valid [^;]*; the members are n[0-9] n[0-9] n[0-9] '
for target in raft multipaxos; do
    expect_happens "$target: a rolling restart" careful-restart 'happened +valid' --target $target
    expect_happens "$target: a restore" backup-restore "$lost_by_design" --target $target
    expect_happens "$target: a dead node is replaced" dead-node "$three" --target $target
    expect_happens "$target: the operator reaches both sizes" reconcile "$three" --target $target
    expect_happens "$target: a slow region is left" slow-region 'expectations +valid +1 held' --target $target
done

play reconcile.lua --set crash=0.9
expect_status "an operator that mostly crashes reaches its sizes" 0
run convert last --format jsonl
expect_says "and it has crashed" "$out" 'the operator crashes during a change of n'
play slow-region.lua --set leader=any --set region=va
expect_status "another slow region is left" 0
sed 's/by = 0.3/by = 0.05/; /expect(/d' "$tree/scenarios/slow-region.lua" >mild.lua
play mild.lua
expect_says "a region below the limit is not left" "$status ${out//$'\n'/ }" '^0 .* 1 fault of 1 kind'
play careful-restart --time 6
expect_says "an unfinished procedure is unknown" "$status $out" 'ended before the rolling restart was complete'

# A second restore, from an image that is older than the operator's backup.
cat >stale.lua <<'END'
local image = param("image", 2)
local function all_nodes(cluster, spec)
  spec.kind, spec.nodes, spec.keep = "power", cluster.nodes, 1
  cluster:lift(cluster:inject(spec))
end
return {
  nodes = 3, time = 20, workload = set { mix = { ["set-add"] = 1 }, rate = 60 }, checks = { restored() },
  nemesis = { operator.restore { after = param("after", 6) }, function(cluster)
    sleep(image)
    all_nodes(cluster, { backup = true })
    sleep(2)
    all_nodes(cluster, { restore_from = 1 })
  end },
}
END
play stale.lua
expect_says "a write that is lost before the backup shows" "$status $out" 'missing, .* before the backup began'
play stale.lua --set after=1 --set image=12
expect_says "a write that is lost after the restore shows" "$status $out" 'missing, .* after the restore'
cat >unanswered.lua <<'END'
return {
  nodes = 3, time = 30, min_ops = 50, workload = set { mix = { ["set-add"] = 1 }, rate = 60 }, checks = { restored() },
  nemesis = { operator.restore {}, function(cluster)
    sleep(15)
    cluster:during(network.loss { p = 1, clients = "only", from = "all" }, 7)
  end },
}
END
play unanswered.lua --mutant store/timeout-is-failure
expect_says "an element whose write failed shows" "$status $out" 'restored +invalid .* was never written'
cat >late.lua <<'END'
return {
  nodes = 3, time = 14, workload = set { mix = { ["set-add"] = 1 }, rate = 60 }, checks = { restored() },
  nemesis = { operator.restore {}, function(cluster) cluster:during(network.late { p = 0.2, by = 3 }, 12) end },
}
END
play late.lua
run replay last
first=$(awk '/loses power/ { first = "" } /(gets|DISCARDS.*) from n/ && !first { first = $3 } END { print first }' \
    store/*/trace.txt)
expect "late messages of the old cluster do not reach the new one" test "$first" = DISCARDS

expect_refused "the simulator refuses an upgrade" 'the simulator lacks: .*--world local' run rolling-upgrade
expect_refused "and another build" 'cannot run inside the simulator' run calm --target raft:bin=/bin/true
expect_refused "a wrong setting names the right ones" 'it has process=.*, and bin=' run calm --target raft:bim=x
expect_refused "a protocol without a leader is not restored" 'restores into a new' run backup-restore --target epaxos

can "operators on processes" 'local|programs' || finish

# The old version is a script that notes its start, and runs this build.
printf '#!/bin/sh\necho old version\nexec "%s" "$@"\n' "$PWD/harrow" >old
cp "$harrow" harrow
chmod +x old
cat >upgrade.lua <<'END'
local upgrade = operator.upgrade { to = param("to", "bin=default"), after = 1, down = 0.2, pause = 0.2 }
return {
  nodes = 3, time = 10, min_ops = 50, workload = register { rate = 50 },
  nemesis = function(cluster)
    upgrade(cluster)
    expect("the upgraded cluster replaces a node", cluster:replace(1) == "done")
  end,
}
END
play upgrade.lua --world local --target "raft:bin=$PWD/old"
expect_valid "processes are upgraded, and then change their members"
expect "only the first start of each founder ran the old version" \
    test "$(cat store/upgrade-*/n*/log | grep -c 'old version')" = 3
expect_refused "a mistyped program is an error" 'there is no program /absent' \
    run upgrade.lua --world local --set to=bin=/absent
[ "${1:-}" = check-all ] || finish

play backup-restore.lua --world local --time 20
expect_valid "processes are restored"

release=$(tail -n 1 "$tree/packaging/releases" | cut -d ' ' -f 1)
program=$("$tree/packaging/build-release.sh" "$release") # a failed build ends the test

# One node after another is upgraded. In each mixture, the node that was away needs a snapshot, and then its vote.
cat >mixed.lua <<END
return { nodes = 4, time = 30, min_ops = 100, cluster = { snapshot_entries = 8 },
  workload = register { clients = 4, rate = 40 }, checks = { linearizable(), catches_up { within = 5 } },
  nemesis = function(cluster)
    for node = 1, 4 do
      sleep(2)
      cluster:lift(cluster:inject { kind = "kill", name = "upgrade", nodes = { node }, settings = "bin=$harrow" })
      sleep(1)
      cluster:during(process.kill(node), 1)
      sleep(1)
      cluster:during(process.kill(node % 4 + 1), 1)
    end
  end }
END
if [ -n "$program" ]; then
    play upgrade.lua --world local --target "raft:bin=$program" --time 20
    expect_valid "$release is upgraded, and then changes its members"
    for protocol in pbft paxos epaxos; do
        play mixed.lua --world local --target "$protocol:bin=$program"
        expect_valid "$protocol is upgraded from $release"
    done
else
    skip "an upgrade from $release: git's history lacks that release"
fi

if ! command -v etcd >/dev/null || ! command -v etcdctl >/dev/null; then
    skip "operators on etcd: etcd or etcdctl is not installed"
    finish
fi
expect_happens "etcd: a restore" backup-restore "$lost_by_design" --target etcd --time 20
play backup-restore --target etcd:etcdctl=absent --time 11 --set rate=20
expect_says "a restore without its tool is no failure of etcd" "$status ${out//$'\n'/ } $err" '^2 .*lacks a program'
expect_happens "etcd: a rolling restart" careful-restart 'happened +valid' --target etcd --time 20
if [ -x "${HARROW_ETCD_35:-}" ] && [[ $(etcd --version) == *' 3.4.'* ]]; then
    play rolling-upgrade.lua --target etcd --set "to=bin=$HARROW_ETCD_35" --time 15
    expect_status "etcd is upgraded from 3.4 to 3.5" 0
    for node in 1 2 3; do
        expect "n$node ran both versions" test "$(grep -ho '"etcd-version":"3\..' store/rolling-*/n$node/log | uniq |
            tr -dc '0-9')" = 3435
    done
else
    skip "an upgrade of etcd: it needs etcd 3.4, and 3.5 in HARROW_ETCD_35"
fi
finish
