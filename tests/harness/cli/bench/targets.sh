#!/usr/bin/env bash
# The metrics of `harrow bench third-party`, `frozen` and `local` are complete and consistent. Their values
# depend on the machine.
# Tier: nightly real-time
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

can "the benchmarks of real processes" 'local|programs' || finish
holds() { expect_same "$1" true "$(jq ".figures | $2" out.txt)"; }

cat >idle.lua <<'END'
local function refuse() return fail("no") end
return {
  doc = "nodes that only sleep",
  node = function() return { argv = { "sleep", "9999" } } end,
  ready = function() return true end,
  open = function() return {} end,
  operations = { read = function() return ok(nil) end, write = refuse, cas = refuse },
}
END
run bench third-party --target ./idle.lua --set time=0.5 --set settle=0.5 --json
expect_said "third-party: prints both times" 0 \
    '^100 operations a second: [0-9.]+ s in simulated time, [0-9.]+ s in real'
holds "third-party: each rate is measured in both worlds" \
    'keys == ["rate_10", "rate_100"] and all(.sim_cpu_s > 0 and .local_cpu_s > 0)'

can "bench local" etcd || finish

run bench frozen --json
holds "frozen: each scenario has its time" 'keys == ["busy", "idle", "restarts", "slow-disk"] and all(.cpu_s > 0)'

# The last two cases write a million keys, which takes minutes. So the test interrupts the benchmark there.
mkfifo progress.fifo
"$harrow" bench local --for 0.3 --json >out.txt 2>progress.fifo &
benchmark=$!
while IFS= read -r line; do
    echo "$line"
    if says "$line" '^raft +put +1000 keys'; then kill -INT "$benchmark"; fi
done <progress.fifo >err.txt
status=0
wait "$benchmark" || status=$?

# On a busy machine, a case may complete no operation. Then there are no ratios.
expect_status "local: the status says whether the stores were compared" \
    "$(jq 'if .figures.puts_ratio then 0 else 2 end' out.txt)"
holds "local: each case has ordered percentiles" '[.["\("raft", "etcd")_\("put", "get")_\(1, 16, 64)"]] |
    all(0 <= .p50_ms and .p50_ms <= .p90_ms and .p90_ms <= .p99_ms and .p99_ms <= .p999_ms and .cpu_us_per_op >= 0)'
holds "local: a ratio divides Raft by etcd" '.puts_ratio == null or
    ([.raft_put_64.per_second / .etcd_put_64.per_second / .puts_ratio,
      .raft_get_64.per_second / .etcd_get_64.per_second / .gets_ratio,
      .raft_put_64.cpu_us_per_op / .etcd_put_64.cpu_us_per_op / .cpu_per_put_ratio] | all(. - 1 | fabs < 1e-4))'
holds "local: a filled store reports its memory" '.raft_few_keys.peak_memory_bytes > 0'
holds "local: an interrupted case has no metrics" '.etcd_many_keys | keys == ["not_measured"]'
finish
