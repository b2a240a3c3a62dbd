#!/usr/bin/env bash
# The target files of earlier releases (tests/samples/targets*.tar.gz) still run. It loads all of them, and runs the
# example and Redis of the first release, and Redis of 0.7.0. With the argument check-all, it runs more of them.
# Tier: check
# Tier: weekly real-time includes-lower check-all
source_tree=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
for archive in "$source_tree"/tests/samples/targets*.tar.gz; do tar -xzf "$archive"; done
# A user may have copied a file without its modules. It then gets today's built-in ones.
mkdir 8bd299f9-without-lib
cp 8bd299f9/*.* 8bd299f9-without-lib

for file in */*.lua; do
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
runs 11b9e03/store.lua 1 sim
runs 11b9e03/redis.lua 1 sim
runs d9414cfa/redis.lua 1 sim
if ! lacks redis >/dev/null; then
    workloads() { "$harrow" draw --target "$1" --seed 1 --set workload=none 2>&1 | sed -n 's/.*cluster have//p'; }
    expect_same "a file without \`steps\` keeps its workloads" "$(workloads ./9b8cdcd1/redis.lua)" "$(workloads redis)"
fi
[ "${1:-}" = check-all ] || finish
# These files look for a script of ZooKeeper's service, which the set-up does not install. They run only its jar.
sed -i 's,/usr/share/zookeeper/bin/zkServer.sh,/usr/share/java/zookeeper.jar,' ./*/zookeeper.lua
runs 11b9e03/etcd.lua 3 sim
for release in c98ebd1 537e766 8bd299f9 8bd299f9-without-lib 5de8f0e5 9b8cdcd1 3291240f d9414cfa; do
    for name in store redis; do runs $release/$name.lua 1 sim; done
    for name in etcd nats zookeeper; do runs $release/$name.lua 3 sim; done
done
initdb=$(command -v initdb || true) # the default of these files is the folder of PostgreSQL 15
for release in 537e766 8bd299f9 5de8f0e5 9b8cdcd1 3291240f d9414cfa; do
    runs "$release/postgres.lua${initdb:+:bin=${initdb%/*}}" 1 sim
done
runs 11b9e03/store.lua 1 local
runs c98ebd1/redis.lua 1 local
runs 537e766/redis.lua 1 local
runs 8bd299f9/redis.lua 1 local
runs 5de8f0e5/redis.lua 1 local
runs 9b8cdcd1/redis.lua 1 local
runs 3291240f/redis.lua 1 local
runs d9414cfa/redis.lua 1 local
finish
