"""Generates a case from a seed: a plan for servers/planned.c, and a scenario. All times are in seconds."""
import collections
import math
import random

Service = collections.namedtuple("Service", "at read write")
Outage = collections.namedtuple("Outage", "kind begin end")
Region = collections.namedtuple("Region", "name clients rtt")

# An outage of the kind "pause" is a fault of the nemesis, on the run's clock. The others are in the server's plan.
OUTAGE_KINDS = ["stall", "refuse", "ignore", "pause"]
OPERATIONS = {"read": '{ f = "read", key = "x" }', "write": '{ f = "write", key = "x", value = 1 }'}


class Case:
    def __init__(self, seed):
        r = random.Random(seed)
        self.seed = seed
        self.time = round(r.uniform(6, 12), 3)
        self.rate = round(r.uniform(8, 60), 3)
        self.timeout = round(r.uniform(0.4, 2), 3)
        self.warmup = r.choice([None, None, None, round(r.uniform(0.2, 1.5), 3)])

        # Operations have these kinds in turn. `register` would choose at random, so it gets only one.
        self.workload = r.choice(["register", "steady register", "generator", "generator"])
        self.kinds = ["write"] + ["read"] * r.randint(1, 4) if self.workload == "generator" else ["read"]

        typical = r.choice([0.005, 0.02, 0.06, 0.15])
        write_factor = r.uniform(1, 3)
        self.services = [Service(at, typical * r.uniform(0.5, 1.5), typical * r.uniform(0.5, 1.5) * write_factor)
                         for at in range(math.ceil(self.time) + 1)]
        self.outages = self.draw_outages(r)
        self.regions = self.draw_regions(r, typical)
        self.window = round(r.uniform(0, 0.35) * self.time, 3), round(r.uniform(0.7, 1) * self.time, 3)

    def draw_outages(self, r):
        """The first may begin in the run's start, and the last may outlast the main phase."""
        outages, end = [], 0
        for _ in range(r.choice([0, 1, 1, 2, 2, 3])):
            begin = round(end + r.uniform(0.3, 4), 4)
            end = round(begin + self.timeout * r.choice([r.uniform(0.05, 1), r.uniform(1, 3)]), 4)
            if begin < self.time:
                outages.append(Outage(r.choice(OUTAGE_KINDS), begin, end))
        return outages

    def draw_regions(self, r, typical):
        """The clients are enough for any outage, enough between outages, or too few at all times."""
        count = 1 if self.workload == "steady register" else r.choice([1, 1, 2, 3])
        seconds_of_load = r.choice([2 * self.timeout, 5 * typical, typical])
        return [Region(name, math.ceil(self.rate / count * seconds_of_load * r.uniform(0.7, 1.3)),
                       0 if name == "a" else round(r.uniform(0.005, 0.05), 4)) for name in "abc"[:count]]

    def plan(self):
        lines = [("service", *s) for s in self.services] + [o for o in self.outages if o.kind != "pause"]
        return "".join(" ".join(map(str, line)) + "\n" for line in lines)

    def scenario(self, checks=()):
        def table(items):
            return "{ " + ", ".join(map(str, items)) + " }"

        if self.workload == "generator":
            workload = f"gen.rate({self.rate}, gen.cycle {table(OPERATIONS[kind] for kind in self.kinds)})"
        else:
            steady = "true" if self.workload == "steady register" else "false"
            workload = f"register {{ rate = {self.rate}, steady = {steady}, keys = 1, mix = {{ read = 1 }} }}"
        pauses = [f'function(c) sleep({o.begin}) c:during(process.pause("all"), {o.end - o.begin:.4f}) end'
                  for o in self.outages if o.kind == "pause"]
        # The manual does not say when a spare client connects. That matters only at a distance from the server.
        preconnect = "true" if len(self.regions) == 1 else "false"
        return f"""return {{
  nodes = 1, time = {self.time}, min_ops = 1, clients = {sum(r.clients for r in self.regions)},
  workload = {workload},
  nemesis = {table(pauses) if pauses else "nil"},
  checks = {table(checks) if checks else "nil"},
  client = {{ timeout = {self.timeout} }}, preconnect = {preconnect},
  network = {{ jitter = 0, regions = {{
    names = {table(repr(r.name) for r in self.regions)}, placement = {{ "a" }},
    clients = {table(f"{r.name} = {r.clients}" for r in self.regions)},
    rtt = {table(table(0 if a is b else a.rtt + b.rtt for b in self.regions) for a in self.regions)},
  }} }},
}}
"""
