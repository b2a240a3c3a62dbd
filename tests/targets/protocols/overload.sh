#!/usr/bin/env bash
# The bundled store under stress without any failure: it sheds what exceeds its capacity, and wastes none of it.
#
#     tests/targets/protocols/overload.sh [all]    `all` adds the other protocols and loads, and real processes
#
# Tier: nightly
# Tier: weekly all includes-lower
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

# Values of 1,000 bytes on links of 100 kB/s, or small values on slow CPUs.
cat >limits.lua <<'END'
local links, capacity = param("limit", "links") == "links", param("capacity", 84)
local count, padding = 0, ("x"):rep(1000)
local function write()
  count = count + 1
  return { f = "write", key = "k" .. random(100), value = links and padding .. count or count }
end
local function phase(seconds, share) return gen.time_limit(seconds, gen.rate(share * capacity, write)) end
local surges = param("factor", 0) > 0
return {
  nodes = 5, time = surges and 40 or 12, min_ops = 1, network = { latency = param("latency", 0.001) },
  cluster = links and {} or { message_cost = 0.0001, sync_cost = 0.001, write_cost = 0.004, apply_cost = 0.002 },
  workload = surges and generator { clients = 600, phase(5, 0.5), phase(10, param("factor", 0)), phase(25, 0.5) }
    or generator { clients = 16, write },
  nemesis = links and every { fault = network.rate { bytes_per_s = 100000 }, min = 0, max = 0.001, duration = 60 }
    or nil,
  checks = surges and { -- even a collapsed store answers the last requests, once the load has stopped
      throughput { at_least = capacity / 2, from = 5, to = 15 }, success { at_least = 1, from = 30, to = 35 },
      param("stable", false) and stable_leader() or nil }
    or { throughput { at_least = 0.9 * capacity, from = 6 } },
}
END
holds() { # what, arguments of the run
    run run "${@:2}" --seed 1 --no-report
    expect_status "$1" 0
}
capacity() { # protocol, limit; in writes a second
    case $1:$2 in
    paxos:links) echo 44 ;;
    epaxos:links) echo 190 ;;
    epaxos:cpu) echo 314 ;;
    *:links) echo 84 ;;
    *) echo 154 ;;
    esac
}
survives() { # target, limit, factor
    holds "$1 serves during and after $3 times the capacity of its $2" limits.lua --target "$1" --set "limit=$2" \
        --set "factor=$3" --set "capacity=$(capacity "$1" "$2")"
}

targets=(raft paxos epaxos) factors=(10)
if [ "${1:-}" = all ]; then
    mapfile -t targets < <(protocols)
    factors+=(2)
    ! can "real processes under overload" programs || targets+=(raft:process=true)
fi
for target in "${targets[@]}"; do
    for factor in "${factors[@]}"; do
        survives "$target" links "$factor"
        [[ $target == *process* ]] || survives "$target" cpu "$factor"
    done
done
with_leaders=(multipaxos)
[ "${1:-}" != all ] || with_leaders+=(raft vr zab chain)
for target in "${with_leaders[@]}"; do
    holds "an overloaded CPU does not keep the leader of $target from its heartbeats" limits.lua --target "$target" \
        --set limit=cpu --set factor=2 --set capacity=154 --set stable=true
done
run run limits.lua --mutant store/no-admission --set factor=2 --seed 1 --no-report
expect_said "without admission control, the store stays collapsed" 1 'success +invalid'

for protocol in paxos epaxos; do
    holds "$protocol repeats nothing on links that lose nothing" limits.lua --target $protocol \
        --set "capacity=$(capacity $protocol links)"
done
if [ "${1:-}" = all ]; then
    run test limits.lua --target epaxos --set factor=10 --set capacity=190 --seeds 2..8
    expect_status "no replica of epaxos starves the others, or stays behind after an overload" 0
fi
run run limits.lua --mutant epaxos/repeats-payloads --set capacity=190 --seed 1 --no-report
expect_said "repeats would fill those links" 1 'throughput +invalid'

cat >reads.lua <<'END'
return { nodes = 3, time = 80, network = { bandwidth = 200000 }, client = { timeout = 20 },
  workload = register { keys = 50, value_bytes = 8000, rate = 50, clients = 1000, mix = { read = 95, write = 5 } },
  surge = { from = 10, to = 20, factor = 20 }, checks = { throughput_recovers { within = 15 } } }
END
holds "clients stop retrying when large answers wait on their own links" reads.lua
expect_says "and the result says so" "$out" '^note .* waited beyond try_timeout'
run run region-loss --target paxos --seed 1 --no-report
expect "a region's return is not taken for such a queue" [ "$(grep -c 'beyond try_timeout' out.txt)" = 0 ]

cat >crowd.lua <<'END'
return { nodes = 5, time = 8, network = { latency = 0.1 }, cluster = { heartbeat = 0.2, election_timeout = 1 },
  workload = register { clients = 250, keys = 1, conflict = 0, think = 0.5, mix = { write = 1 } },
  checks = { linearizable(), success { at_least = 0.99 }, throughput { at_least = 200, from = 5 } } }
END
holds "epaxos serves 250 distant clients that open their sessions at once" crowd.lua --target epaxos

# A client opens its session at its first write, so openings keep arriving. The fast path takes 120 ms.
cat >openings.lua <<'END'
return { nodes = 5, time = 6, network = { latency = 0.03 }, cluster = { heartbeat = 0.06 },
  workload = register { clients = 400, keys = 1, conflict = 0, think = 0.3, mix = { read = 5, write = 1 } },
  checks = { linearizable(), latency { p99 = 0.14, from = 3 } } }
END
holds "in epaxos, opening a session does not delay the writes of other clients" openings.lua --target epaxos

cat >hot.lua <<'END'
return { nodes = 5, time = 10, network = { latency = 0.03 }, cluster = { heartbeat = 0.06 },
  client = { timeout = 15, try_timeout = 15 },
  workload = register { clients = 200, keys = 1, rate = 200, mix = { write = 1 } },
  checks = { linearizable(), latency { p99 = 0.35, from = 5 } } }
END
holds "epaxos executes writes to one key while more keep arriving" hot.lua --target epaxos
run run hot.lua --mutant epaxos/endless-dependencies --seed 1 --no-report
expect_status "without pruning, they wait for the later ones" 1

cat >large.lua <<'END'
local count, padding = 0, ("x"):rep(param("size", 1000))
local function write()
  count = count + 1
  return { f = "write", key = "k" .. random(100), value = padding .. count }
end
return { nodes = 5, time = param("seconds", 12), network = { latency = 0.03 }, cluster = { heartbeat = 0.06 },
  workload = generator { clients = 150, write },
  checks = { throughput { at_least = param("at_least", 100), from = 2 } } }
END
holds "paxos fills its slots with large values" large.lua --target paxos
for protocol in raft multipaxos; do
    holds "$protocol has room for 512 KiB of uncommitted commands" large.lua --target $protocol --set size=10000 \
        --set seconds=3 --set at_least=750
done

cat >many.lua <<'END'
return { nodes = 3, time = 5, network = { latency = 0.05 }, cluster = { heartbeat = 0.1, election_timeout = 0.5 },
  workload = register { clients = 3000, keys = 500, rate = 0, mix = { write = 1 } },
  checks = { throughput { at_least = 13500, from = 4 } } }
END
holds "multipaxos has room for more than 1,024 uncommitted commands" many.lua --target multipaxos

cat >far.lua <<'END'
return { nodes = 3, time = 20, settle = 20, min_ops = 1, network = { latency = 0.3 },
  cluster = { heartbeat = 0.6, election_timeout = 3 }, client = { timeout = 15, try_timeout = 5 },
  workload = register { clients = 5, think = 0.5 } }
END
if can "real processes far apart" programs; then
    holds "real processes connect over a round trip of 0.6 s" far.lua --target raft:process=true
fi
finish
