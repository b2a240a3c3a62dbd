#!/usr/bin/env bash
# Odd bytes and long numbers survive a run, and tiny sleeps do not delay an interrupt.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

cat >$'odd\xff.lua' <<'END'
local bytes = table.concat({ param("k", ""):byte(1, -1) }, ",")
return { time = 1, min_ops = 1, workload = register { rate = 20 },
  checks = { check("bytes", function() return false, bytes end) } }
END
run run $'odd\xff.lua' --set $'k=\xff1\x01\'\\\n##[' --seed 1 --no-report
command=$(grep -o 'harrow run .*' out.txt | head -n 1)
eval "run ${command#harrow} --no-report"
expect_said "the printed command keeps all bytes" 1 '^why +bytes: 255,49,1,39,92,10,35,35,91$'
run replay last
expect_said "so does a stored run" 1 '^why +bytes: 255,49,'

echo 'return { time = 500, workload = register {}, nemesis = function() while true do sleep(1e-6) end end }' >tiny.lua
# The limit is on processor time, so that a busy machine does not matter.
capture bash -c 'ulimit -t 3; exec timeout --preserve-status 1 "$@"' - "$harrow" run tiny.lua --seed 1 --no-report
expect_said "a nemesis with tiny sleeps obeys SIGTERM" 2 'interrupted'

can "real programs" programs || finish
cat >store.lua <<'END'
return { doc = "refuses", node = function() return { argv = { "sleep", "1000" } } end,
  ready = function() return true end, open = function() return {} end,
  operations = { read = function() return fail("a\0b real reason") end } }
END
echo 'return { nodes = 1, time = 1, settle = 1, workload = register { rate = 10, mix = { read = 1 } } }' >reads.lua
run run reads.lua --target ./store.lua --seed 1 --no-report
expect_run "NUL does not cut a reason" '[12]' 'a\\u0000b real reason'

cat >node <<'END'
#!/bin/sh
read -r _
echo '{"src":"n1","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}'
count=1000
sed -u 's/.*"src":"\([^"]*\)".*"msg_id":\([0-9]*\).*/\1 \2/' | while read -r to id; do
    count=$((count + step))
    printf '{"src":"n1","dest":"%s","body":{"type":"generate_ok","in_reply_to":%s,"id":%s}}\n' \
        "$to" "$id" "$start$count"
done
END
chmod +x node
ids() { run run unique-ids --target "./node:start=$1:step=$2" --set nodes=1 --time 2 --seed 1 --no-report; }
for start in 1700000000.00000000 1700000000.000 1e- 1e; do
    ids $start 1
    expect_status "ids that begin with $start are not rounded" 0
done
ids 1700000000.00000000 0
expect_said "a duplicate has all its digits" 1 '1700000000\.000000001000'
finish
