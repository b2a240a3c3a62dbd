#!/usr/bin/env bash
# The bundled store keeps serving on links and disks that stay slow, and every protocol has the same window of data in
# flight.
#
#     tests/targets/protocols/slowness.sh [all]    `all` adds the costly runs, and real processes
#
# Tier: ci
# Tier: nightly all includes-lower
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

holds() { # what, arguments of the run
    run run "${@:2}" --seed 1 --no-report
    expect_status "$1" 0
}

# A round trip between nodes takes longer than try_timeout (1 s).
cat >late.lua <<'END'
return { nodes = 3, time = 65, settle = 30, min_ops = 1, cluster = { election_timeout = 5, heartbeat = 0.5 },
  workload = register { clients = param("clients", 10), keys = 100, think = 0.5,
    mix = { read = param("read_weight", 0), write = 1 } },
  nemesis = every { fault = network.delay { by = param("by", 0.6) }, min = 0, max = 0.001, duration = 65 },
  checks = { linearizable(), success { at_least = param("at_least", 0.9), from = 40, to = 60 } } }
END
for protocol in $(protocols); do
    by=0.6
    [ "$protocol" != paxos ] || by=0.3 # it needs two round trips for a slot
    holds "new clients of $protocol write although a commit takes longer than a try" late.lua --target "$protocol" \
        --set by=$by
done
for protocol in raft epaxos; do
    holds "a lone client of $protocol gets its late reads" late.lua --target $protocol --set clients=1 \
        --set read_weight=3
done
holds "a client keeps a session whose opening took most of its timeout" late.lua --set by=1.35 --set at_least=0.5

cat >syncs.lua <<'END'
return { nodes = 5, time = 40, settle = 20, min_ops = 1, cluster = { sync = param("sync", 0.25) },
  client = { timeout = 10, try_timeout = param("try_timeout", 4) },
  workload = register { clients = param("clients", 20), keys = 100, rate = 0, mix = { write = 1 } },
  checks = { linearizable(), throughput { at_least = param("at_least", 10), from = 10 } } }
END
holds "paxos serves on disks whose phases outlast the election timeout" syncs.lua --target paxos
holds "so does a lone proposer, which no refusal tells how long a phase takes" syncs.lua --target paxos \
    --set clients=1 --set sync=0.32 --set try_timeout=10 --set at_least=0.5
holds "new clients of chain write although its syncs outlast a try" syncs.lua --target chain --set try_timeout=1

# A full message takes most of an election timeout.
cat >narrow.lua <<'END'
return { nodes = 5, time = 300, min_ops = 1, preconnect = false, network = { latency = 0.001 },
  cluster = { election_timeout = 0.6, heartbeat = 0.12 }, client = { timeout = 6, try_timeout = 0.5 },
  workload = register { clients = 300, rate = 5, keys = 50, mix = { write = 1 }, value_bytes = 4000 },
  nemesis = every { fault = network.rate { bytes_per_s = 30000 }, min = 0, max = 0.001, duration = 300 },
  checks = { success { at_least = 0.995 } } }
END
holds "the proposers of paxos let each other send large values" narrow.lua --target paxos

# The links carry about 100 writes a second. The faults leave many uncommitted ones.
cat >backlog.lua <<'END'
return { nodes = 5, time = 60, settle = 30, min_ops = 1, network = { latency = 0.002 }, client = { timeout = 3 },
  workload = register { clients = 500, rate = 20, keys = 300, value_bytes = 6000, mix = { read = 1, write = 3 } },
  surge = { from = 5, to = 20, factor = 15 },
  nemesis = function(cluster)
    cluster:start(network.rate { bytes_per_s = 100000 })
    sleep(7)
    for _ = 1, 3 do
      cluster:during(choose { process.kill("leader"), partition.halves(), process.pause("leader"),
        network.loss { p = 0.3 }, disk.slow("random", { by = 0.3 }), process.kill("all") }, uniform(1, 4))
      sleep(uniform(0, 1))
    end
    sleep(60)
  end,
  checks = { linearizable(), success { at_least = 0.95, from = 45, to = 55 } } }
END
holds "chain commits the backlog of a surge on narrow links" backlog.lua --target chain
run hunt --target multipaxos --set overload=narrow --seeds 1..30 --no-shrink --no-report
expect_status "a new leader of multipaxos outlasts the sending of its backlog" 0

[ "${1:-}" = all ] || finish

cat >answers.lua <<'END'
return { nodes = 4, time = 80, network = { bandwidth = 200000 }, client = { timeout = 20 },
  workload = register { keys = 50, value_bytes = 8000, rate = 50, clients = 1000, mix = { read = 95, write = 5 } },
  surge = { from = 10, to = 20, factor = 20 }, checks = { throughput_recovers { within = 15 } } }
END
holds "the clients of pbft stop retrying when large answers wait on their links" answers.lua --target pbft
expect_says "and the result says so" "$out" '^note .* waited beyond try_timeout'

# 512 KiB hold 51 of these writes. A commit takes one round trip of 60 ms, or two in a chain of four nodes.
cat >window.lua <<'END'
local count, padding = 0, ("x"):rep(10000)
local function write()
  count = count + 1
  return { f = "write", key = "k" .. random(100), value = padding .. count }
end
return { nodes = 4, time = 4, min_ops = 1, network = { latency = 0.03 },
  workload = generator { clients = 150, write },
  checks = { throughput { at_least = param("at_least", 750), from = 3 } } }
END
for protocol in vr zab; do holds "$protocol has the full window in flight" window.lua --target $protocol; done
holds "so has chain" window.lua --target chain --set at_least=375

if can "real processes with slow commits" programs; then
    holds "new clients of real processes write although a commit takes longer than a try" late.lua \
        --target raft:process=true
fi
finish
