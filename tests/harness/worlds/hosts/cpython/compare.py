"""compare.py FOLDER [-v] [MODULE[:PATTERN]...]: runs CPython's tests on Linux and in simulated time, and compares.

A module passes if it ends, and if 95 % of the tests that pass on Linux also pass in simulated time. Both sides run in
user and network namespaces of their own, so neither has a capability over the machine. After a test that hangs or
crashes, the module continues with the next test in a new process.
"""
import contextlib
import glob
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile

MODULES = ["test_select", "test_poll", "test_epoll", "test_selectors", "test_signal", "test_time", "test_threading",
           "test_queue", "test_subprocess", "test_socket", "test_fcntl", "test_os", "test_asyncio.test_streams",
           "test_asyncio.test_events"]
PERCENT_MIN = 95
# Address families and protocols that the simulated kernel refuses. Their tests count unless they skip themselves,
# or fail for that reason.
UNSUPPORTED = re.compile("UDPLITE|SCTP|CANTest|ISOTP|J1939|RDS|TIPC|QIPCRTR|Bluetooth|CryptoAPI")
SIMULATED_S = 1000
SILENCE_MAX_S = int(os.environ.get("HARROW_CPYTHON_SILENCE", 300))  # real time without output; then a test hangs

NODE = [sys.executable, "-B", os.path.join(os.path.dirname(os.path.abspath(__file__)), "node.py")]
NAMESPACES = "unshare --map-root-user --net --ipc --uts --pid --fork --kill-child --mount-proc".split()
SCENARIO = "return { nodes = 1, time = %d, workload = register { clients = 1, rate = 1, mix = { read = 1 } } }"
TARGET = """return {
  doc = "CPython's tests",
  node = function() return { argv = { %s } } end,
  stays_down = true,
  ready = function() return true end,
  open = function() return true end,
  operations = { read = function() return ok(nil) end },
}"""


def write(path, text):
    with open(path, "w", encoding="utf-8") as file:
        file.write(text)


def linux_command(_, node):
    """The shell stays, so that Python is not process 1, which ignores signals."""
    script = 'ip link set lo up && setpriv --bounding-set -all --inh-caps -all "$@"; exit'
    return ["env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LANG=C.UTF-8", "sh", "-c", script, "sh"] + node


def simulated_command(folder, node):
    write(folder + "/scenario.lua", SCENARIO % SIMULATED_S)
    write(folder + "/target.lua", TARGET % ", ".join("[==[%s]==]" % word for word in node))
    harrow = [os.environ["HARROW"], "run", "scenario.lua", "--target", "./target.lua", "--seed", "1", "--out", "runs"]
    return ["sh", "-c", '"$@"; exit', "sh"] + harrow + ["--no-report"]


def read_logs(folder):
    text = ""
    for path in [folder + "/output"] + glob.glob(folder + "/runs/scenario-*/n1/log"):
        with open(path, encoding="utf-8", errors="replace") as file:
            text += file.read()
    return text


def run_until_silent(command, folder):
    with open(folder + "/output", "wb") as output:
        process = subprocess.Popen(NAMESPACES + command, cwd=folder, stdin=subprocess.DEVNULL, stdout=output,
                                   stderr=output, start_new_session=True)
    try:
        size = -1
        while size < (size := len(read_logs(folder))) and process.poll() is None:
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(SILENCE_MAX_S)
    finally:
        process.kill()
        process.wait()
    return read_logs(folder)


def run_module(make_command, parent, module, pattern):
    """Returns the outcome and its reason for each test, and whether the module ended in one process."""
    results, first = {}, 0
    while True:
        folder = tempfile.mkdtemp(prefix=module + "-", dir=parent)
        log = run_until_silent(make_command(folder, NODE + [module, pattern, str(first)]), folder)
        names, running = [], None
        for line in re.findall(r"^cpython-event (\{.*\})$", log, re.MULTILINE):
            event = json.loads(line)
            names, running = event.get("tests", names), event.get("start", running)
            if "test" in event:
                results[event["test"]] = [event["outcome"], event["why"]]
            if "end" in event:
                return results, first == 0
        if running is None:
            print("    %s stopped before a test began:\n%s" % (module, log[-2000:]))
            return results, False
        results.setdefault(running, ["did not end", log[-2000:]])
        first = names.index(running, first) + 1


def linux_results(folder, module, pattern):
    cache = os.environ.get("HARROW_CPYTHON_CACHE")
    if not cache:
        return run_module(linux_command, folder, module, pattern)[0]
    path = os.path.join(cache, module + ".json")
    if not os.path.exists(path):
        os.makedirs(cache, exist_ok=True)
        write(folder + "/results.json", json.dumps(run_module(linux_command, folder, module, "")[0]))
        shutil.move(folder + "/results.json", path)
    with open(path, encoding="utf-8") as file:
        return {name: result for name, result in json.load(file).items() if re.search(pattern, name)}


def compare(folder, module, pattern, verbose):
    expected = [name for name, (outcome, _) in linux_results(folder, module, pattern).items() if outcome == "passed"]
    runs = os.path.abspath(os.environ.get("HARROW_CPYTHON_RUNS", folder))
    os.makedirs(runs, exist_ok=True)
    results, ended = run_module(simulated_command, runs, module, pattern)
    passed = unsupported = 0
    for name in expected:
        outcome, why = results.get(name, ["did not run", ""])
        if outcome == "passed":
            passed += 1
        elif UNSUPPORTED.search(name) and (outcome == "skipped" or "not supported" in why):
            unsupported += 1
        else:
            lines = why.strip().splitlines() or [""]
            print("    %s: %s: %s" % (name.removeprefix("test."), outcome, lines[-1][:150]))
            if verbose:
                print("".join("        %s\n" % line for line in lines))
    counted = len(expected) - unsupported
    good = ended and counted > 0 and passed * 100 >= counted * PERCENT_MIN
    print("%s CPython's %s: %d of the %d tests that pass on Linux pass in simulated time%s%s" % (
        "ok" if good else "not ok", module, passed, counted,
        "; %d more need an unsupported protocol" % unsupported if unsupported else "",
        "" if ended else "; the module did not end"), flush=True)
    return good


def main(folder, *arguments):
    chosen = [argument.partition(":") for argument in arguments if argument != "-v"]
    chosen = chosen or [(module, "", "") for module in MODULES]
    outcomes = [compare(folder, module, pattern, "-v" in arguments) for module, _, pattern in chosen]
    sys.exit(0 if all(outcomes) else 1)


main(*sys.argv[1:])
