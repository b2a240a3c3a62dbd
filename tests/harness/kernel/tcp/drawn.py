"""drawn.py HARROW FIRST LAST [OPTIONS]: runs drawn programs on harrow's TCP and on Linux's, and compares what they see.

A seed gives a fault, a latency and CASES pairs of programs for servers/steps.c. All pairs of a seed share one run in
each world. The current folder must have the files of servers/, and the executable `steps`.

The fault lasts from 1.0 s to 3.5 s. Retransmissions come at times that double, so a small difference can become a large
one if one of them is close to the end of a cut. The times in the programs keep them away from it.
"""
import argparse
import collections
import concurrent.futures
import glob
import random
import re
import subprocess
import sys
import tempfile

CASES = 10
FAULT_FROM_S, FAULT_LASTS_S, END_S = 1.0, 2.5, 7.5
BEFORE, DURING, LATER, AFTER, LAST = 300, 1250, 2000, 4000, 6000  # milliseconds
FAULTS = {"cut": [0], "one_way": [0], "loss": [0.02, 0.05], "delay": [0.03, 0.06], "rate": [500000, 1000000],
          "pause": [0], "kill": [0], "power": [0], "none": [0]}  # with their strengths

# The tolerances. Outcomes must be equal, and so must the amounts that depend neither on time nor on a buffer.
AMOUNT_FACTOR, AMOUNT_BYTES = 2, 4096
TIME_S, TIME_SHARE = 0.25, 0.15
EXTRA_TIME_S = {"loss": 2.0, "rate": 1.0}  # chance decides which packets are lost, and who gets the link
# When a reader stops, Linux may run out of memory before the window closes. It then drops data, which comes again only
# at the next timeout. harrow always keeps what fits into the window.
OVERFLOW_S = 2.5

ATTEMPTS = 4  # on Linux
CALM_ATTEMPTS = 3  # a case fails if it differs in all attempts, and the machine was never late in so many of them
LATE_MS = 100

LATE_READER = [f"at {AFTER}", "receive 65536 0"]

Case = collections.namedtuple("Case", "number programs is_exact")
Result = collections.namedtuple("Result", "outcome amount seconds")


# Each of these returns the steps of two programs, and whether all amounts must be equal.

def draw_stream(r, fault):
    count, size, gap_ms = r.choice([(150, 8, 10), (100, 300, 20), (40, 4000, 50), (1000, 10, 0), (1, 200000, 0),
                                    (5, 30000, 0), (1, 1, 0)])
    start = r.choice([BEFORE, DURING]) if gap_ms else DURING
    writer = [f"at {start}", f"send {count} {size} {gap_ms}", r.choice(["close", "shut"])]
    reader = r.choice([["receive 65536 0"], ["receive 4096 150000"], LATE_READER])
    if count * size > 20000:  # whether the writer blocks must not depend on the machine's buffers
        writer.insert(0, f"send_buffer {r.choice([4096, 8192, 200000])}")
    return writer, reader + ["close"], fault not in ("kill", "power")


def draw_requests(r, fault):
    first, second = r.choice([(20, 0), (20, 100), (3000, 0), (10, 9000)])
    answer = r.choice([1, 500, 10000])
    asker = [f"at {DURING}", f"ask {r.choice([3, 10])} {first} {second} {answer}", "close"]
    return asker, [f"answer {first + second} {answer}", "close"], True


def draw_full_buffers(r, fault):
    sizes = [4096, 16384, 65536] + [0] * 3 * (fault in ("cut", "power"))  # Linux's own choice varies once data flows
    size = r.choice(sizes)
    writer = [f"send_buffer {size}"] * (size > 0) + [f"at {DURING}", f"fill {r.choice([1000, 8000, 100000])}", "close"]
    # A paused writer begins when the fault ends. If the reader begins before the socket is full, `fill` never ends.
    return writer, [f"at {AFTER + 1000}"] * (fault == "pause") + LATE_READER, False


def draw_reset(r, fault):
    count, size, gap_ms = r.choice([(1, 1, 0), (1, 2000, 0), (400, 2, 1)])
    resetter = [f"send {count} {size} {gap_ms}", f"at {DURING}", "linger 0", "close"]
    if r.random() < 0.5:
        return resetter, ["receive 65536 0"], True  # waits for ever if the reset is lost
    return resetter, [f"at {AFTER}", "send 1 1 0", "receive 65536 0", "send 1 1 0"], True


def draw_write_to_closed(r, fault):
    unread = ["send 1 100 0"] * r.randrange(2)
    writer = unread + [f"at {DURING + 100}", "send 1 10 0", f"at {LAST}", "send 1 10 0", "receive 10 0"]
    return writer, [f"at {BEFORE + 200}", "close"], True


def draw_half_close(r, fault):
    size = r.choice([1, 5000, 30000])
    first = [f"at {DURING}", "send 1 100 0", f"at {DURING + 250}", "shut", "receive 65536 0", "close"]
    return first, ["receive 65536 0", f"send 1 {size} 0", "close"], True


def draw_user_timeout(r, fault):
    if fault in ("none", "pause", "delay") and r.random() < 0.7:  # the window stays closed
        return ["send_buffer 8192", "user_timeout 1000", f"at {DURING}", "send 20 30000 0"], [], False
    writer = [f"user_timeout {r.choice([800, 1200, 9000])}", f"at {DURING}", "send 1 100 0", "receive 10 0"]
    return writer, ["answer 100 10"], True


def draw_keepalive(r, fault):
    interval, probes = r.choice([(1, 1), (3, 2)]) if fault != "loss" else (1, 9)
    return ["at 400", "idle 1", f"interval {interval}", f"probes {probes}", "keepalive 1", "receive 10 0"], [], True


def draw_linger(r, fault):
    writer = [f"at {DURING}", f"send 1 {r.choice([100, 2000])} 0", f"at {LATER}", "queued", "linger 1", "close"]
    return writer, ["receive 65536 0"], True


def draw_pieces(r, fault):
    return [f"at {DURING}", "no_delay 1", "send 10 12000 150"], ["pieces 10 12000"], False


def draw_case(r, number, fault):
    kinds = [draw_stream] * 4 + [draw_requests] * 2 + [draw_full_buffers] * 2 + [draw_reset] * 2
    kinds += [draw_write_to_closed, draw_half_close, draw_user_timeout, draw_keepalive, draw_linger]
    *programs, is_exact = r.choice(kinds + [draw_pieces] * 2 * (fault == "rate"))(r, fault)
    for steps in programs:
        steps[:0] = [f"open {r.choice([0, 0, 16384, 65536])}"] + ["no_delay 1"] * r.randrange(2)
    r.shuffle(programs)
    return Case(number, programs, is_exact)


class Seed:
    def __init__(self, number, options):
        r = random.Random(number)
        self.number, self.options = number, options
        self.fault = list(FAULTS)[(number - 1) % len(FAULTS)]
        self.strength, self.latency = r.choice(FAULTS[self.fault]), r.choice([0.0005, 0.005, 0.02])
        self.cases = [draw_case(r, i, self.fault) for i in range(CASES)]
        self.name = f"seed {number} ({self.fault}, latency {self.latency})"
        with open(f"programs-{number}.txt", "w") as file:
            for case in self.cases:
                for node, steps in enumerate(case.programs, 1):
                    print(case.number, node, "; ".join(steps), file=file)

    def run(self, world):
        """Returns the results by case, node and step, and whether the machine was never late."""
        settings = {"fault": self.fault, "strength": self.strength, "from": FAULT_FROM_S, "lasts": FAULT_LASTS_S,
                    "latency": self.latency, "jitter": 0}
        out = tempfile.mkdtemp(prefix=f"{world}-{self.number}-", dir=".")
        command = [self.options.harrow, "run", "fault.lua", "--target", f"./steps.lua:file=programs-{self.number}.txt",
                   "--world", world, "--seed", str(self.number), "--time", str(END_S), "--out", out, "--no-report",
                   "--json", "--quiet"] + [f"--set={name}={value}" for name, value in settings.items()]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode > 2 and world == "sim":
            sys.exit(f"not ok {self.name} runs\n{done.stdout}{done.stderr}")
        results, is_late = {}, done.returncode > 2
        for node in 1, 2:
            for path in glob.glob(f"{out}/*/n{node}/log"):
                with open(path) as log:
                    lines = log.readlines()
                is_late |= "late\n" in lines
                for case, step, outcome, amount, seconds in (line.split() for line in lines if line[0].isdigit()):
                    results[int(case), node, int(step)] = Result(outcome, int(amount), float(seconds))
        lateness = re.search(r"harrow was late in .* by up to (\d+) ms", done.stdout)
        return results, not is_late and not (lateness and int(lateness[1]) > LATE_MS)

    def times_agree(self, a, b):
        return abs(a - b) <= TIME_S + TIME_SHARE * max(a, b) + EXTRA_TIME_S.get(self.fault, 0)

    def results_agree(self, case, node, step, a, b):
        """Compares a result in simulated time, a, with that on Linux, b."""
        if not a or not b:  # a step may end just before its node does in one world, and not in the other
            end_s = FAULT_FROM_S if node == 2 and self.fault in ("kill", "power") else END_S
            return a == b or self.times_agree((a or b).seconds, end_s)
        low, high = sorted([a.amount, b.amount])
        is_exact = case.is_exact or (a.outcome == "ok" and not step.startswith("pieces"))
        may_overflow = any(steps[-2:] == LATE_READER or steps[-3:-1] == LATE_READER for steps in case.programs)
        real_s = max(b.seconds - OVERFLOW_S, a.seconds) if may_overflow and b.seconds > a.seconds else b.seconds
        return (a.outcome == b.outcome != "garbled"
                and (low == high if is_exact else high <= AMOUNT_FACTOR * low + AMOUNT_BYTES)
                and (self.options.without_times or self.times_agree(a.seconds, real_s)))

    def compare(self, case, simulated, real):
        """Returns the two programs with their results if these differ, or else None."""
        lines, agrees = [], True
        for node, steps in enumerate(case.programs, 1):
            for i, step in enumerate(steps):
                both = [results.get((case.number, node, i)) for results in (simulated, real)]
                is_same = self.results_agree(case, node, step, *both)
                agrees &= is_same
                texts = [" ".join(map(str, result or "-")) for result in both]
                lines.append(f"  {' ' if is_same else '!'} n{node} {step:24}"
                             + (f" simulated {texts[0]:26} Linux {texts[1]}" if any(both) else ""))
        return None if agrees else "\n".join(line.rstrip() for line in lines)

    def judge(self):
        """Returns a line of the report, and how many cases agree, differ and are undecided."""
        simulated, _ = self.run("sim")
        left, calm = {case.number: "" for case in self.cases}, 0
        for attempt in range(1, ATTEMPTS + 1):
            real, is_calm = self.run("local")
            left = {n: text for n in left if (text := self.compare(self.cases[n], simulated, real))}
            calm += is_calm
            if not left:
                break
        if not simulated:
            return f"not ok {self.name}: the programs printed nothing", (0, CASES, 0)
        if not left:
            return f"ok {self.name}: {CASES} cases agree, by attempt {attempt}", (CASES, 0, 0)
        evidence = "".join(f"\n    case {n}\n{text}" for n, text in left.items())
        if calm < CALM_ATTEMPTS:
            return f"skip {self.name}: the machine stood still{evidence}", (CASES - len(left), 0, len(left))
        return f"not ok {self.name}: cases differ{evidence}", (CASES - len(left), len(left), 0)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("harrow")
    parser.add_argument("first", type=int)
    parser.add_argument("last", type=int)
    parser.add_argument("--without-times", action="store_true")
    parser.add_argument("--without-power", action="store_true")
    options = parser.parse_args()
    seeds = [Seed(number, options) for number in range(options.first, options.last + 1)]
    seeds = [seed for seed in seeds if seed.fault != "power" or not options.without_power]
    totals = (0, 0, 0)
    with concurrent.futures.ThreadPoolExecutor(len(FAULTS)) as pool:
        for line, counts in pool.map(Seed.judge, seeds):
            print(line, flush=True)
            totals = tuple(map(sum, zip(totals, counts)))
    print("# {} cases agree, {} differ, {} are undecided".format(*totals))
    return totals[1] > 0


if __name__ == "__main__":
    sys.exit(main())
