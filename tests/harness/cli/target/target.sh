#!/usr/bin/env bash
# harrow target new and check: the template works, and each planted mistake fails at its own step.
# With the argument "check", it plants only the first mistakes.
# Tier: check
# Tier: nightly includes-lower check-all
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"
manual=$tree/docs/guides/your-own-system.md

run target new my-store
expect_says "new writes a file with the name in it" "$status $(grep 'doc =' my-store.lua)" '^0 .*"my-store"'
echo mine >taken.lua
expect_refused "new refuses an existing file" 'taken.lua exists' target new taken.lua
expect "and leaves it as it was" [ "$(cat taken.lua)" = mine ]
expect_refused "new refuses a name that is not plain" 'letters' target new 'a"b'
expect_refused "an unknown verb is refused" 'no verb' target make x
expect_refused "a bundled protocol is refused" 'not a target file' target check raft
expect_says "the verbs are completed" "$("$harrow" --complete target c)" '^check$'

fails_at() { # STEP PATTERN ARGUMENTS...
    local step=$1 pattern=$2
    shift 2
    run target check "$@"
    expect_says "check fails at the step $step" "$status $(grep -E '^(failed|unknown) ' out.txt)" \
        "^1 failed +$step .*$pattern"
}
fails_at loads 'needs the command my-store' my-store.lua
fails_at loads 'taken.lua:' taken.lua

can "target check" 'local|programs' || finish

# The template, edited for the store of the manual.
awk '/^```/ {inside = $2 == "store.py"; next} inside' "$manual" >store.py
sed -e 's/command = "my-store"/command = "python3"/' \
    -e 's|argv = .*|argv = { "python3", cluster.here .. "/store.py", node.address, "log", "always" },|' \
    my-store.lua >store.lua
run target check store.lua --set nodes=1 --world sim
for step in loads starts serves write restart repeats leader; do
    expect_says "the edited template passes the step $step" "$out" "^ok +$step "
done
expect_says "the check names what the file could add" "$out" '^note +its file could add membership changes .*uses_names'
expect_says "a missing operation is skipped aloud" "$out" '^skipped +cas '

# A store inside the target file, which its only client keeps. `change` plants the mistake.
planted() { # STEP PATTERN CHANGE
    cat >planted.lua <<END
local values = {}
local t = {
  doc = "a table",
  node = function() return { argv = { "sleep", "1000" } } end,
  ready = function() return true end,
  leader = function() return 1 end,
  open = function() return true end,
  operations = {
    read = function(_, key) return ok(values[key]) end,
    write = function(_, key, value) values[key] = value; return ok() end,
  },
}
$3
return t
END
    fails_at "$1" "$2" planted.lua --world sim
}
planted starts 'n[123] ' 't.node = function() return { argv = { "false" } } end'
planted serves 'planted.lua:13' 't.operations.read = function() return typo end'
expect "the folder of the logs is named" [ -f "$(sed -n 's/^The logs are in //p' out.txt)/n1/log" ]
planted starts 'status 3' 't.open, t.operations = nil, nil
t.client = function() return { argv = { "sh", "-c", "exit 3" } } end'
expect_says "a client program gets its own advice" "$out" 'standard error is in .*client1.log'
planted loads "planted.lua:13: install: .*'pakage'" 't.install = { pakage = "x" }'
planted write 'linearizable' 't.operations.write = function() return ok() end'
read -ra replay <<<"$(sed -n 's/^replay  *harrow //p' out.txt)"
run "${replay[@]}"
expect_run "the replay command repeats the step" 1 'why +linearizable'

# The store refuses all requests for 3 s, as if it had no leader yet.
sed -i '/^t.operations.write/,$d' planted.lua
cat >>planted.lua <<'END'
local began
for name, f in pairs(t.operations) do
  t.operations[name] = function(...)
    began = began or os.clock()
    return os.clock() - began < 3 and retry("no leader") or f(...)
  end
end
return t
END
run target check planted.lua --world sim
expect_said "the steps wait for a slow first election" 0 '^ok +write ' '^ok +restart '
run run leader-restart --target planted.lua --time 5 --set clients=1 --no-report
expect_says "a default mix leaves out a missing cas, and says so" "$out $err" 'has no .cas., so the workload used only'

sed -i '/^local began/,$d' planted.lua
cat >>planted.lua <<'END'
t.lacks, t.leader = { "restarts", "failover" }, nil
with_update(function(_, key, change)
  local new, outcome = change(values[key])
  if not outcome then values[key] = new end
  return outcome or ok()
end, t.operations)
t.operations.txn, t.operations["set-add"] = nil, nil
t.open = function(_, node) return node.id end
t.operations.read = function(id, key) return id == 1 and ok(values[key]) or retry("not the leader") end
t.operations.delete = function(_, key) values[key] = nil; return ok() end
END
{ cat planted.lua && echo 'return t'; } >keys.lua
run target check keys.lua --world sim --out few
expect_said "the operations on single keys pass" 0 '^ok +write ' '^ok +cas ' '^ok +delete ' '^ok +append ' '^ok +add '
expect_same "all steps take two runs" "$(find few -type d -name 'steps-*' | wc -l)" 2
run_shared() { run run "$tree/harness/cli/target/steps.lua" --set step=cluster --target "$1" --seed 1 --no-report; }
run_shared keys.lua
expect_run "a target without sets passes the second shared run" 0 'verdict +valid'
for operation in write cas delete append add; do
    { cat planted.lua && echo "t.operations.$operation = function() return ok() end; return t"; } >keys.lua
    fails_at "$operation" '' keys.lua --world sim
done
{ cat planted.lua && cat <<'END'; } >keys.lua
t.operations.read = function(id, key) return ok(values[id .. key]) end
t.operations.write = function(id, key, value) values[id .. key] = value; return ok() end
t.operations.delete = function(id, key) values[id .. key] = nil; return ok() end
t.operations.cas, t.operations.append, t.operations.add = nil, nil, nil
return t
END
fails_at write 'linearizable' keys.lua --world sim # the nodes do not replicate
for keeps in true 'value ~= 5'; do
    { cat planted.lua && cat <<END; } >set.lua
t.operations["set-add"] = function(_, key, value)
  values[key] = values[key] or {}
  if $keeps then table.insert(values[key], value) end
  return ok()
end
return t
END
    [ "$keeps" = true ] || break
    run target check set.lua --world sim --out sets
    expect_same "a set needs no further run" '0 2' "$status $(find sets -type d -name 'steps-*' | wc -l)"
done
fails_at set-add '' set.lua --world sim
run_shared set.lua
expect_run "whole_set sees the lost element" 1 'whole set +invalid'
[ "${1:-}" = check-all ] || finish

planted cas 'linearizable' 't.operations.cas = function(_, key, _, new) values[key] = new; return ok() end'
planted delete 'never' 't.operations.delete = function() return fail("no") end'
planted restart 'n3 is down' 't.node = function() return { argv = { "sh", "-c", "mkdir once && exec sleep 1000" } } end'
# The node syncs once for each stored run.
# shellcheck disable=SC2016
planted repeats 'differ' 't.node = function(cluster)
  return { argv = { "sh", "-c", "touch f; for run in $0/*; do sync f; done; exec sleep 1000",
    cluster.here .. "/store" } } end'
planted leader 'some node is the leader' 't.leader, t.operations.delet = function() return nil end, print'
expect_says "an operation with an unknown name is skipped aloud" "$out" '^skipped +delet +harrow knows no operation'
sed 's/^t.leader,.*/t.leader, t.shape = function() return nil end, { leaders = "none" }/' planted.lua >peers.lua
run target check peers.lua --world sim
expect_said "a system that has no leader needs none" 0 '^skipped +leader +the .shape. says'
sed -i 's/^t.leader,.*/t.leader = nil/' planted.lua
echo 'return { nodes = 1, time = 1, min_ops = 1, workload = register { clients = 1, mix = { read = 1 } },
  nemesis = function(cluster) cluster:kill("leader") end }' >aimed.lua
run run aimed.lua --target planted.lua --no-report
expect_says "a fault that waits for a leader in vain says so" "$status $(grep '^why' out.txt)" '^2 .*has no .leader. or'
planted failover 'no leader.*the limit is 1 s' 't.failover = 1'
run target check planted.lua --world sim --json
expect "--json prints JSON" is_json <out.txt
# The node needs a file on its disk, which it sees only if the simulated steps have left the mounts alone.
sed -i 's|argv = { "python3", cluster.here .. "/store.py"|files = { ["s.py"] = SERVER }, argv = { "python3", "s.py"|' \
    store.lua
{ echo 'local SERVER = [==[' && cat store.py && echo ']==]' && cat store.lua; } >both.lua
run target check both.lua --set nodes=1
expect_says "the last step is in real time" "$out" '^(ok +local |unknown +local .*(was late|waited for a CPU))'
finish
