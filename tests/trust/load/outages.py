"""outages.py HARROW FIRST LAST: compares the verdict of `available` with the plan of the server, for these seeds.

The current folder must have servers/planned.lua and the executable `planned`.
"""
import json
import pathlib
import random
import subprocess
import sys

TIME = 12
RATE = 20
SKEW = 0.05  # too much for a slight fault, but harmless
MARGIN = 2 / RATE  # the plan counts from the first request, and a wait from the first one that meets it


def draw_faults(r):
    """Returns the start and the end of each fault."""
    times = sorted(r.sample(range(2, 2 * TIME), 2 * r.randint(0, 3)))
    return [(start / 2, end / 2) for start, end in zip(times[::2], times[1::2])]


def scenario(r, limit, faults):
    steps, now = [], 0
    for start, end in faults:
        steps.append(f"sleep({start - now}) c:during(clock.skew(1, {{ offset = {SKEW} }}), {end - start})")
        now = end
    return f"""return {{ nodes = 1, time = {TIME}, min_ops = 1, client = {{ timeout = {r.choice([0.5, 2, 5])} }},
  workload = register {{ rate = {RATE}, steady = true, clients = {r.choice([1, 2, 10, 100])} }},
  checks = {{ available {{ within = {limit} }} }}, {f"nemesis = function(c) {' '.join(steps)} end" if steps else ""} }}
"""


def allowed_verdicts(start, end, limit, faults):
    borders = [0, *(time for fault in faults for time in fault), end]
    parts = [max(0, min(to, end) - max(since, start) - MARGIN) for since, to in zip(borders[::2], borders[1::2])]
    if max(parts) > 1.5 * limit:
        return {"invalid"}
    if sum(parts) > limit:
        return {"invalid", "unknown"}
    return {"valid", "unknown"} if end - start < limit / 2 else {"valid", "unknown", "invalid"}


def passes(harrow, seed):
    r = random.Random(seed)
    limit, faults, start = r.choice([1, 2, 3]), draw_faults(r), r.uniform(1, TIME - 0.5)
    end = start + limit * r.choice([r.uniform(0.1, 0.5), r.uniform(1, 1.5), r.uniform(1.5, 3)])
    files = {"plan.txt": f"service 0 0.002 0.004\n{r.choice(['stall', 'refuse', 'ignore'])} {start} {end}\n",
             "case.lua": scenario(r, limit, faults)}
    for name, text in files.items():
        pathlib.Path(name).write_text(text)

    run = subprocess.run([harrow, "run", "case.lua", "-t", "./planned.lua", "--seed", str(seed), "--no-report", "--json"],
                         capture_output=True, text=True, check=False)
    assert run.returncode in (0, 1, 2), run.stderr
    check = next(c for c in json.loads(run.stdout)["checks"] if c["name"] == "available")
    is_right = check["verdict"] in allowed_verdicts(start, end, limit, faults)
    print("ok" if is_right else "not ok", f"case {seed}: {(end - start) / limit:.2f} of the limit is {check['verdict']}")
    if not is_right:
        print(check["detail"], *files.values(), sep="\n")
    return is_right


if __name__ == "__main__":
    sys.exit(not all([passes(sys.argv[1], seed) for seed in range(int(sys.argv[2]), int(sys.argv[3]) + 1)]))
