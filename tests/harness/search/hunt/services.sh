#!/usr/bin/env bash
# A hunt on a target with services finds a missing fencing token, and leaves each service what it needs.
#
# Tier: nightly
job=$(realpath "$(dirname "${BASH_SOURCE[0]}")/lease_job.py")
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

cat >mixed.lua <<'END'
return { doc = "services that bear different faults", services = {
  etcd = { target = "etcd", count = 3 },
  db = { target = "postgres" },
  migrate = { command = { "true" }, once = true, after = "db" },
  cache = { command = { "true" }, lacks = { "restarts" } },
  monitor = { command = { "true" }, faults = false },
  app = { command = { "true" }, count = 3, after = { "etcd", "migrate" } },
} }
END
draws() { seq "$1" | xargs -n 1 "$harrow" draw --target ./mixed.lua "${@:2}" --seed >drawn.lua || not_ok "it draws"; }
draws 13
expect_none "one-shot and spared services get no faults" "$(grep -E 'migrate|monitor' drawn.lua || true)"
expect "some faults outlast 30 seconds" grep -q 'duration = { 33,' drawn.lua
draws 3 --set faults=destroy
expect_same "only a service that fails over loses a node" "$(grep -o 'destroy([^)]*)' drawn.lua | sort -u)" \
    'destroy("etcd-3")'
refused() { expect_refused "${*:2}" "$1" draw --target ./mixed.lua "${@:2}"; }
refused 'faults=kill: ' --set services=cache --set faults=kill
refused 'services=ap: .* app' --set services=ap
refused 'have no rate' --set rate=3
refused 'a time of at least' --set outlast=20 --set time=10

sed -i '/app =/s/count = 3/count = 1/' mixed.lua
draws 13 --set classic=none
expect_same "without a standby, most seeds have only short faults" "$(grep -c 'time = 20,' drawn.lua)" 10
expect "and dependencies crash, too" grep -Eq '"(db|etcd)".* fault = process.(kill|restart)' drawn.lua

can "a hunt for services" 'local|programs' || finish
cat >retry.py <<'END'
import socket, sys, time

if sys.argv[1] == "pay":
    server, seen = socket.create_server(("", 80)), set()
    while True:
        with server.accept()[0] as peer:
            order = peer.recv(99)
            print("BUG: charged twice" if order and order in seen else "", flush=True)
            seen.add(order)
            peer.send(b"ok")
for order in range(9999):
    for attempt in range(3):  # each has a new connection
        try:
            with socket.create_connection(("pay", 80), 0.5) as s:
                s.send(b"%f %d" % (time.time() if sys.argv[1] == "careful" else 0, order))
                s.recv(9)
            break
        except OSError:
            pass
    time.sleep(0.2)
END
retry() {
    echo "local function app(mode) return { '/usr/bin/python3', '-S', './retry.py', mode } end
      return { doc = 'a retry', tests = false, services = { idle = { command = { 'sleep', '1000' } },
        pay = { command = app 'pay', logs = { failures = { 'BUG' } } }, shop = { command = app '$1', after = 'pay' },
        seed = { command = { 'mkdir', 'rows' }, restart = 'no' } } }" >retry.lua
    run hunt --target ./retry.lua --no-shrink --no-report --no-coverage -j 1 "${@:2}"
}
retry blind --seeds 1 --set faults=resend
expect_run "the first seed loses a reply on the only link in use" 1 'BUG: charged twice'
retry careful --seeds 1..3 --set faults=kill,resend --set services=seed,idle --set time=5
expect_run "no fault starts a finished job again" 0 'verdict +valid'

cp "$job" job.py
cat >buggy.lua <<'END'
local function job(...) return { "/usr/bin/python3", "-S", "./job.py", ... } end
return { doc = "a singleton job", services = {
  lock = { command = job "lock", lacks = { "syncs" } },
  db = { command = job("db", "unfenced"), lacks = { "syncs" }, logs = { failures = { "BUG" } } },
  app = { command = job "app", count = 2, after = { "lock", "db" } },
}, tests = { { command = { "sleep", "1" }, tolerates_faults = true } } }
END
sed s/unfenced/fenced/ buggy.lua >fixed.lua
options=(--set power=false --no-report -j 1)

printf '#!/bin/sh\necho "expected 1, got 2"; echo "a summary"; exit 1\n' >fails.sh
chmod +x fails.sh
echo 'return { doc = "a test fails", services = { app = { command = { "sleep", "1000" } } },
  tests = { { "./fails.sh", tolerates_faults = true } } }' >fails.lua
run hunt --target ./fails.lua --seeds 1 --no-shrink --set time=2 "${options[@]}"
expect_said "a hunt prints more than the last line of a failed test" 1 '^ +expected 1, got 2$'
expect "and the path of all output" grep -q 'expected 1' "$(sed -n 's/^output  *//p' out.txt)"

run target check ./fixed.lua --world sim
expect_said "the application passes target check" 0 '^ok +tests' '^ok +restart' 'harrow hunt --target' \
    '^skipped +leader +no service of your own'
expect_none "it gets no advice on replicated logs" "$(grep -w rules out.txt || true)"
run hunt --target ./buggy.lua --seeds 1..30 --no-shrink "${options[@]}"
expect_run "a hunt finds the missing fencing" 1 'BUG: a write of a former holder'
shrink_into found.lua shrink last --runs 24 --no-report -j 1
expect "it shrinks to at most two faults" between "$(grep -c '^    { .*, at = ' found.lua)" 1 2
expect "which name their nodes" grep -Eq '^    \{ .*"app-[12]"' found.lua
run run found.lua --no-report
expect_run "and fail again" 1 BUG
run hunt --target ./fixed.lua --seeds "$(seed_range 30)" "${options[@]}"
expect_status "the fixed application passes" 0
finish
