"""Draws a small scenario from a seed, with the targets and options to compare on it."""
import itertools
import random

PROTOCOLS = ["raft", "multipaxos", "epaxos", "paxos", "vr", "zab", "chain"]
VARIANTS = ["raft:reads=lease", "raft:election_timeout=0.6"]
MIXES = ["read = 1, write = 1", "read = 4, write = 1", "read = 2, write = 2, cas = 1", "write = 1"]
FAULTS = ['process.kill("leader")', 'process.kill("leader")', 'process.pause("leader")', 'partition.isolate("leader")',
          'disk.power_loss("leader")', 'process.kill("follower")', "network.loss { p = 0.1 }",
          'network.delay { nodes = "leader", by = 0.03, jitter = 0 }']
KILLS = ['process.kill("leader")', 'process.kill("follower")']
BACKGROUND = ["network.loss { p = 0.05 }", "network.delay { by = 0.01 }", 'disk.slow("followers", { by = 0.04 })',
              'disk.slow("leader", { by = 0.04 })']
SWEEPS = ["nodes=3,5", "sync=0.001,0.02", "conflict=0,1", "keys=8,9", "clients=3,9"]
# Slow CPUs, links and disks saturate at a few hundred operations per second, which keeps the runs small.
LOAD_SWEEPS = [
    "rate=40,400 --time 3 --set message_cost=0.001 --set clients=40",
    "clients=1,4 --time 3 --set latency=0.01",
    "rate=5,10",
    "clients=2,16 --time 3 --set message_cost=0.001",
    "rate=30,200 --time 3 --set latency=0.01 --set clients=4",
    "clients=1,12 --time 3 --set sync=0.04",
    "clients=2,16 --time 3 --set bandwidth=20000",
    "clients=2,12 --time 3 --set latency=0.02 --set conflict=1",
    "rate=400,600 --time 3 --set message_cost=0.002 --set clients=20",
]


class Case:
    """Each case has a comparison and a latency report. One in four has limits, and one in five a sweep."""

    def __init__(self, seed):
        draw = self.draw = random.Random(seed)
        self.targets = draw.sample(PROTOCOLS + VARIANTS, draw.choice([2, 2, 3]))
        if "epaxos" not in self.targets and draw.random() < 0.3:
            self.targets[-1] = "epaxos"
        self.seeds = f"{seed}..{seed + (1 if seed % 29 == 0 else 3)}"
        self.nodes, self.latency = draw.choice([3, 3, 5]), draw.choice([0.001, 0.005, 0.01])
        self.regions = ["east", "west", "north"] if draw.random() < 0.45 else []
        self.network = self.draw_regions() if self.regions else f"latency = {self.latency}"
        self.keys = f"keys = {draw.choice([2, 8, 40])}, mix = {{ {draw.choice(MIXES)} }}"
        self.load = draw.choices(["clients = 120, rate = 40", "clients = 6, think = 0.1", "clients = 3, rate = 40"],
                                 [7, 3, 1])[0]
        self.client = "timeout = %g, try_timeout = %g" % draw.choice([(5, 1), (5, 0.5), (1.2, 0.5)])
        self.min_ops = 10000 if seed % 31 == 0 else 10  # too many make the runs unknown

        kinds = draw.sample(FAULTS + [f'partition.region("{name}")' for name in self.regions], 2)
        self.faults = [(draw.choice([1, 1.55]), draw.choice(kinds), draw.choice([0.2, 0.8, 1.5]))
                       for _ in range(draw.choice([0, 1, 1, 2, 3]))]
        self.time = max(7, round(4 + sum(pause + length for pause, _, length in self.faults)))

        self.limits = seed % 4 == 0 and draw.sample([
            f"latency {{ p99 = {draw.choice([0.01, 0.3, 1])} }}",
            'latency { p50 = 0.03, p90 = 0.2, operation = "write" }',
            f"available {{ during = true, within = {draw.choice([0.3, 4])} }}", "success { at_least = 0.99 }",
            f"throughput {{ at_least = {draw.choice([10, 35])} }}", "new_leader { optional = true }"], 3)
        self.sweeps_load = seed % 10 == 5
        sweeps = LOAD_SWEEPS if self.sweeps_load else SWEEPS[bool(self.regions):]
        self.sweep = seed % 5 == 0 and sweeps[seed // 10 % len(sweeps)]
        if "conflict" in (self.sweep or ""):
            self.targets = [t for t in self.targets if t != "epaxos"][:2] + ["epaxos"]

        self.extra = ""
        if seed % 8 == 3 and not self.sweep:
            self.draw_surge()
        self.second_nemesis = ""
        if seed % 7 < 3:
            self.draw_overlaps()

    def draw_overlaps(self):
        """Faults of the second nemesis may begin together with others, or just after them."""
        draw = self.draw
        if draw.random() < 0.5:
            self.faults.insert(draw.randint(0, len(self.faults)), (draw.choice([0.5, 1]), draw.choice(KILLS), 0.001))
            self.time += 1
        self.second_nemesis = (f"sleep({draw.choice([2, 2.5, 2.504, 3.2])}); "
                               f"cluster:during({draw.choice(BACKGROUND)}, {draw.choice([0.7, 1.3, 2.5])})")
        if not self.extra and not self.sweep and "rate" in self.load and draw.random() < 0.4:
            self.extra = f"surge = {{ from = {draw.choice([2.2, 4])}, to = 5, factor = 3 }},"

    def draw_surge(self):
        """The CPUs serve 100 to 250 writes per second."""
        self.faults, self.time, self.keys = [], 12, "keys = 100, mix = { write = 1 }"
        self.load = f"clients = {self.draw.choice([30, 300, 900])}, rate = 25"
        self.extra = ("cluster = { write_cost = 0.008, apply_cost = 0.004 }, "
                      f"surge = {{ from = 3, to = 4.5, factor = {self.draw.choice([3, 10, 20])} }},")

    def draw_regions(self):
        rtt = [[0.001] * 3 for _ in range(3)]
        for a, b in itertools.combinations(range(3), 2):
            rtt[a][b] = rtt[b][a] = self.draw.randint(10, 60) / 1000
        fields = f"names = {self.regions}, placement = {(self.regions * 2)[:self.nodes]}, rtt = {rtt}"
        return "regions = { %s }" % fields.replace("[", "{").replace("]", "}")

    def scenario(self, checks=()):
        steps = "".join(f"    sleep({pause}); cluster:during({fault}, {length})\n"
                        for pause, fault, length in self.faults)
        bodies = [steps and f"    sleep(1.5)\n{steps}", self.second_nemesis and f"    {self.second_nemesis}\n"]
        functions = ", ".join(f"function(cluster)\n{body}  end" for body in bodies if body)
        nemesis = f"  nemesis = {{ {functions} }},\n" if functions else ""
        return f"""return {{
  doc = "A drawn scenario.", nodes = {self.nodes}, time = {self.time}, min_ops = {self.min_ops},
  workload = register {{ {self.keys}, {self.load} }},
  client = {{ {self.client} }},
  network = {{ {self.network} }}, {self.extra}
{nemesis}  checks = {{ {", ".join(checks or ["linearizable()"])} }},
}}
"""

    def calm_scenario(self):
        return f"""return {{
  doc = "A drawn scenario.", nodes = 3, min_ops = 10, checks = {{ linearizable() }},
  workload = register {{ {self.keys}, clients = 10, rate = 40 }},
}}
"""


class EtcdCase(Case):
    """etcd costs much more CPU time, so it gets three nodes and a light load. Its faults outlast its elections."""

    def __init__(self, seed):
        super().__init__(seed)
        self.targets, self.nodes, self.client, self.extra = [self.targets[0], "etcd"], 3, "", ""
        self.network = self.draw_regions() if self.regions else self.network
        self.load = f"clients = {self.draw.choice([6, 60])}, rate = 15"
        self.faults, self.time = [(1.5, kind, 3) for _, kind, _ in self.faults[:1]], 7
        self.second_nemesis = ""
