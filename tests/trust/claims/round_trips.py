"""Round-trip arithmetic for geo-3 and geo-5, from `harrow help PROTOCOL`, and cases with known answers.

Times are in milliseconds. Each region has one node and three clients, and the leader is in va. With three or five
nodes, the fast quorum of EPaxos is as large as a majority. So an operation takes a round trip from the client to its
coordinator, which is the leader or the local node of EPaxos, and one from there to the nearest majority. In addition:

- A write waits for the followers' syncs. The leader syncs meanwhile.
- EPaxos treats reads like writes, and its coordinator syncs before it sends.
- A leader's read needs no sync. But if a round is under way, it waits for the next one. That begins when the current
  round ends, or with the next heartbeat.
"""
import heapq
import json
import pathlib
import random
import re
import statistics
import sys

import tables
from comparison import Comparison, key_of
from history import MS, S, Run, harrow, percentile, repeat
from reading import Page, is_close, shows

REGIONS = ["va", "ca", "eu", "or", "jp"]  # geo-3 has the first three
RTT = [[0.5, 85, 90, 81, 203], [85, 0.5, 156, 21, 118], [90, 156, 0.5, 172, 278], [81, 21, 172, 0.5, 127],
       [203, 118, 278, 127, 0.5]]
JITTER, SYNC, THINK, TOLERANCE = 1, (0.2, 2), 50, 0.05
HEARTBEAT = {3: 150, 5: 300}  # by the number of nodes
PROTOCOLS = "raft,multipaxos,epaxos"
KILL = 'sleep(3); cluster:during(process.kill("leader"), 2);'
DELAY = 'sleep(2); cluster:during(network.delay { nodes = "leader", by = 0.05, jitter = 0 }, 1);'
WRITES = "latency_p50", "write", None

failures = []


def expect(what, holds, evidence):
    print(f"ok {what}" if holds else f"not ok {what}\n    {evidence}")
    failures.extend([] if holds else [what])


def compare(arguments):
    return Comparison(json.loads(harrow("compare", *arguments.split(), "--json", "-j1")), repeats=False)


def network_ms(protocol, nodes, region):
    coordinator = region if protocol == "epaxos" else 0
    return RTT[region][coordinator] + sorted(RTT[coordinator][:nodes])[nodes // 2]


def model(protocol, nodes):
    """Returns {(kind, region): latencies}. The wait of a read depends on when it arrives, so this plays the clients."""
    draw, latencies = random.Random(1), {}

    def one_way(a, b):
        return max(0, RTT[a][b] / 2 + draw.uniform(-JITTER, JITTER))

    def quorum(node, syncs):
        return sorted(one_way(node, other) + syncs * draw.uniform(*SYNC) + one_way(other, node)
                      for other in range(nodes) if other != node)[nodes // 2 - 1]

    arrivals = sorted((draw.uniform(0, 500), 0, client % nodes) for client in range(3 * nodes))
    round_begin = round_end = 0
    for _ in range(3000 * nodes):
        now, way_in, region = heapq.heappop(arrivals)
        kind, node = draw.choice(["read", "write"]), region if protocol == "epaxos" else 0
        if protocol == "epaxos" or kind == "write":
            done = now + (protocol == "epaxos") * draw.uniform(*SYNC) + quorum(node, True)
        else:
            if now > round_begin:
                heartbeat = now - now % HEARTBEAT[nodes]
                if heartbeat > round_begin:
                    round_end = heartbeat + quorum(node, False)
                round_begin = min(max(now, round_end), heartbeat + HEARTBEAT[nodes])
                round_end = round_begin + quorum(node, False)
            done = round_end
        answered, next_way_in = done + one_way(node, region), one_way(region, node)
        latencies.setdefault((kind, REGIONS[region]), []).append(way_in + answered - now)
        heapq.heappush(arrivals, (answered + draw.expovariate(1 / THINK) + next_way_in, next_way_in, region))
    return latencies


def check_percentiles(nodes):
    c = compare(f"geo-{nodes} --targets {PROTOCOLS} --seeds 1..3 --set conflict=0")
    for protocol in c.names:
        cells = [(group, p, c.median(protocol, (f"latency_p{p}", *group)), percentile(values, p))
                 for group, values in model(protocol, nodes).items() for p in (50, 99)]
        errors = {cell: abs(cell[2] / cell[3] - 1) for cell in cells}
        expect(f"geo-{nodes}, {protocol}: each median and p99 is within 5 % of the arithmetic "
               f"(at most {100 * max(errors.values()):.1f} %)", max(errors.values()) <= TOLERANCE,
               [cell for cell in cells if errors[cell] > TOLERANCE])
    strays = [(run["seed"], t) for run in c.reported["epaxos"] for r in repeat(run["replay"] + " --time 8").counted
              for t in r.tries if REGIONS[t.node] != r.region]
    expect(f"geo-{nodes}: the clients of epaxos use only their own region's node", not strays, strays[:3])


def check_network_part(nodes):
    """The warm-up covers the move of the leader to va."""
    c = compare(f"geo-{nodes} --targets {PROTOCOLS} --seeds 1 --time 16 --warmup 8 --set conflict=0 --set sync=0 "
                "--set jitter=0")
    for protocol in c.names:
        answers = [r for r in repeat(c.reported[protocol][0]["replay"]).answers if r.sent > 8 * S]
        truth = statistics.fmean(network_ms(protocol, nodes, REGIONS.index(r.region)) for r in answers)
        said, writes = c.median(protocol, "time_network"), c.parts(protocol, "write")
        expect(f"geo-{nodes}, {protocol}: without syncs and jitter, the network's part equals the arithmetic",
               is_close(said, truth) and is_close(writes["network"], sum(writes.values())), (said, truth, writes))


def check_geo_examples():
    c = compare("geo-3 --targets raft,epaxos")
    p99 = c.values("epaxos", "latency_p99")
    expect("the p99 of epaxos in geo-3 is one round trip in each seed", all(90 < ms < 100 for ms in p99), p99)
    network = c.parts("epaxos", "write")["network"]
    expect("the time on the network is at least the shortest round trip", 85 <= network < 87, network)
    in_va = {(name, kind): tables.find(c.tables[name], "va", kind + " p50")["median"]
             for name in c.names for kind in ("read", "write")}
    expect("a row about writes in a region counts only writes",
           all(is_close(in_va[name, "write"], c.median(name, (*WRITES[:2], "va"))) for name in c.names), in_va)
    expect("reads in va gain", any(p.startswith("epaxos has the lowest read p50 (whole run, clients in va)")
                                   for p in c.json["conclusions"]), c.json["conclusions"])

    for region in "jp", "eu":
        c = compare(f"geo-5 --targets raft,epaxos --seeds 1..2 --time 15 --set conflict=0 --set from={region}")
        truth = network_ms("epaxos", 5, REGIONS.index(region))
        p99, network, queue = (max(c.values("epaxos", m)) for m in ("latency_p99", "time_network", "time_queue"))
        expect(f"from {region} alone, epaxos needs one round trip and two syncs, and has no queue",
               abs(p99 / (truth + 2 * SYNC[1]) - 1) <= TOLERANCE and abs(network - truth) < JITTER and queue < 1,
               (truth, p99, network, queue))


def write_scenario(faults, check):
    pathlib.Path("case.lua").write_text(f"""return {{
      nodes = 5, time = 13, workload = register {{ keys = 100, clients = 300, rate = 100 }},
      nemesis = function(cluster) {faults} end, checks = {{ {check} }} }}""")


def check_failover():
    write_scenario(KILL + DELAY + DELAY, "linearizable()")
    c = compare("case.lua --targets raft,multipaxos --seeds 1..2")
    expect("delays that change no leader do not count as failovers",
           all([f["moved"] for f in run["faults"]] == [True, False, False] for run in c.all_runs)
           and c.values("raft", "failover_median") == c.values("raft", "failover_max")
           and c.median("raft", "failover_median") > 300, [run["faults"] for run in c.all_runs])

    write_scenario(KILL + KILL, "available { during = true }")
    c = compare(f"case.lua --targets {PROTOCOLS} --seeds 1..2")
    for name in c.names:
        bounds = [repeat(run["replay"]).measured["available"]["greatest"] * S / MS for run in c.reported[name]]
        outages, normal_ms = c.values(name, "longest_outage"), c.median(name, WRITES)
        # The check also waits for the first answer to the other kind of operation, and counts waits that are not late.
        expect(f"{name}: with kills only, longest_outage is within one write of the upper bound of available",
               all(is_close(ms, bound if bound > c.json["late_after_ms"] else 0, normal_ms)
                   for ms, bound in zip(outages, bounds)), (outages, bounds))


def latency_report(store, arguments):
    harrow("run", *arguments.split(), "--seed", 1, "--no-report", "--out", store)
    run, output = Run(store), harrow("report", "--latency", "last", "--out", store)
    page = Page(f"{store}/{run.row.run}/latency/latency.html").root
    return run, output, page, next(page.all("h1")).text()


def check_latency_reports():
    run, _, page, _ = latency_report("cut", "region-loss -t epaxos --time 30 --set region=eu --set loss=cut")
    said = re.search(r"availability in eu (\S+) % ", page.text())
    connected = 100 - 100 * sum(f.end_ns - f.start_ns for f in run.faults) / run.end
    table = next(next(page.all("#glance")).all("table"))
    outages = {label[-2:]: tables.number(cells[tables.heads_of(table).index("longest outage")].text())
               for _, label, _, cells in tables.rows_of(table) if "clients in" in label}
    expect("a region that is cut off is unavailable for that time, and its row has the longest outage",
           said and shows(said[1], run.availability("eu")) and abs(float(said[1]) / connected - 1) <= TOLERANCE
           and outages.pop("eu") > 2 * max(outages.values()), (connected, outages, said))

    write_scenario(KILL + 'sleep(3); cluster:during(partition.isolate("leader"), 3)', "latency { p99 = 0.01 }")
    run, output, page, headline = latency_report("missed", "case.lua")
    said = re.search(r"FAIL +latency: (p99 is (.*); the limit is 10 ms)", output.partition("no fault")[0])
    expect("a missed limit comes first in the terminal and on the page, and is a line in the charts",
           said and shows(said[2], run.metrics[key_of("latency_p99")]) and said[1] in headline
           and "missed limit of p99: 10 ms" in [line.text() for line in page.all(".limit")], (headline, output))


if __name__ == "__main__":
    for size in 3, 5:
        check_percentiles(size)
        check_network_part(size)
    check_geo_examples()
    check_failover()
    check_latency_reports()
    sys.exit(bool(failures))
