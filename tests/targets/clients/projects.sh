#!/usr/bin/env bash
# The untouched project of `harrow target new --client` passes the hunt that the command recommends. Its stand-in
# server is really durable, and its client carries all values. The arguments are the language, and `hunt` for 100 seeds.
# Tier: ci python
# Tier: nightly go
# Tier: nightly java
# Tier: nightly typescript
# Tier: weekly python hunt
# Tier: weekly go hunt
# Tier: weekly java hunt
# Tier: weekly typescript hunt
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

language=${1:-python}
declare -A tools=([python]=python3 [go]=go [java]=javac [typescript]=node)
command -v "${tools[$language]}" >/dev/null || { skip "$language: ${tools[$language]} is not installed" && finish; }
can "$language: the project" programs || finish
export GOPROXY=off GOTOOLCHAIN=local

run target new my-store --client "$language"
build=$(sed -n '/^  cd /d; /^  harrow /d; s/^  //p' out.txt)
cd my-store
capture bash -c "$build"
expect_status "$language: the project builds" 0

if [ "${2:-}" = hunt ]; then
    run hunt --target ./my-store.lua --set nodes=1 --seeds 1..100 --keep-going --no-shrink --json
    expect_same "$language: 100 seeds are valid" '0 0' "$status $(jq .seeds_unknown out.txt)"
    finish
fi

cat >values.lua <<'END'
local values = { 'a "quoted"\ttext\nwith \\ é 😀 \u{2028}', "", "mismatch", math.maxinteger }
local writes, reads = {}, {}
for i, value in ipairs(values) do
  writes[i], reads[i] = { f = "write", key = "key\t" .. i, value = value }, { f = "read", key = "key\t" .. i }
end
return {
  nodes = 1, time = 2, min_ops = 4,
  workload = generator { clients = 1, final = reads, gen.phases(writes, gen.sleep(1.5)) },
  nemesis = function(cluster) sleep(1) cluster:during(process.kill(1), 0.1) end,
  checks = { linearizable() },
}
END
run run values.lua --target ./my-store.lua --seed 1 --no-report --json
expect_same "$language: odd keys and values survive a restart" '0 0' "$status $(jq '.ops.info + .ops.fail' out.txt)"

# The strict disk model forgets a name that was not synced, and a failed sync leaves data that can still be read.
cat >disk.lua <<'END'
return {
  nodes = 1, time = 10, min_ops = 10, disk_faults = true, cluster = { writeback = false, folder_sync = true },
  workload = register { clients = 2, rate = 15, keys = 8, mix = { read = 1, write = 1 }, value_bytes = 3000 },
  nemesis = function(cluster)
    sleep(1)
    cluster:during(disk.power_loss(1, { keep = 0, tear = 0 }), 0.01)
    for _, fault in ipairs { disk.error(1, { sync = 1 }), disk.full(1) } do
      sleep(1)
      cluster:during(fault, 1)
      sleep(1.5)
      cluster:during(disk.power_loss(1, { keep = 0, tear = 1 }), 0.01)
    end
  end,
  checks = { linearizable() },
}
END
run run disk.lua --target ./my-store.lua --seed 1 --no-report
expect_status "$language: no write is lost to a power loss, a failed sync or a full disk" 0
finish
