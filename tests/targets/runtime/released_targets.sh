#!/usr/bin/env bash
# The target files of 0.7.0 (tests/samples/targets-d9414cfa.tar.gz) still run. It loads all of them, and runs Redis.
# With the argument check-all, it runs more of them.
# Tier: ci
# Tier: weekly real-time includes-lower check-all
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
tar -xzf "$tree/tests/samples/targets-d9414cfa.tar.gz" --strip-components=1

for file in *.lua; do
    sets=()
    ! grep -q txn "$file" || sets=(--set workload=register) # which needs no trial of the steps
    run draw --target "./$file" --seed 1 "${sets[@]}"
    expect_says "$file loads without a warning" "$status $err" '^0 $'
done
can "released target files" 'local|programs' || finish

cat >restart.lua <<'END'
return { time = 4, min_ops = 10, workload = register { clients = 3, rate = 20 }, checks = { linearizable() },
  nemesis = function(cluster) sleep(1) cluster:during(process.kill("leader"), 0.2) end }
END
runs() { # FILE NODES WORLD
    run run restart.lua --target "./$1" --set "nodes=$2" --world "$3" --seed 1 --no-report
    if [[ $err == *"cannot run"*"here"* ]]; then skip "$1: it is not installed"; else expect_valid "$1 runs in $3"; fi
    expect_none "$1 gives no warning" "$(grep ': warning: ' err.txt || true)"
}
runs redis.lua 1 sim
[ "${1:-}" = check-all ] || finish

runs store.lua 1 sim
for name in etcd nats zookeeper; do runs $name.lua 3 sim; done
initdb=$(command -v initdb || true) # the default of this file is the folder of PostgreSQL 15
runs "postgres.lua${initdb:+:bin=${initdb%/*}}" 1 sim
runs redis.lua 1 local
finish
