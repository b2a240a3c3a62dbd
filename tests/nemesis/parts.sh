#!/usr/bin/env bash
# The facts tell the further parts of a fault from the faults that a scenario starts.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

flags() { # WHAT, NEMESIS, A CHARACTER FOR EACH RECORD: + if it continues a fault, and F otherwise
    echo "return { time = 8, min_ops = 1, workload = register { rate = 20 },
      nemesis = function(c) sleep(1) $2 end }" >s.lua
    find . -name facts.json.gz -delete
    run run s.lua --seed 1 --no-report
    expect_same "$1" "$3" \
        "$(find . -name facts.json.gz -exec zcat {} + |
            jq -j '.facts.scopes[] | if .continues then "+" else "F" end')"
}

strobe='clock.strobe(1, { offset = 1, period = 0.25 })'
flags "a strobe is one fault each time" "local f = $strobe c:during(f, 1.4) sleep(1) c:during(f, 0.9)" F++F+
flags "a fault beside it is another one" \
    "local h = c:start($strobe) sleep(0.7) c:kill(2) sleep(0.5) c:pause(3) c:stop(h)" F+F+F
flags "a lag" 'c:during(network.lag { by = 0.6, step = 0.2 }, 1)' F++
flags "a clog" 'c:during(network.clog { nodes = { 1, 2 } }, 1)' F+
flags "a restore" 'c:during(disk.restore(1, { age = 1 }), 1)' F+
flags "combined faults" \
    'c:during(staggered(0.1, process.pause(1), all_of(process.restart(2), clock.jump(3))), 1) c:kill(1)' F++F
flags "the first part that is not slight counts" \
    'local slight = network.delay { by = 0.001, jitter = 0 }
     c:during(all_of(slight, slight, process.pause(1), slight, process.pause(2)), 1)' F+F++
flags "what a custom fault injects at its end" \
    'c:during({ start = function(d) d:pause(1) end, stop = function(d) d:kill(2) end }, 1) c:restore() c:kill(3)' F+F
flags "a start that fails is over" \
    'pcall(c.start, c, { start = function(d) d:pause(1) error("no") end }) c:pause(2) c:pause(3)' FFF
flags "the nodes that start_node leaves down" 'c:kill { 1, 2 } sleep(1) c:start_node(1) sleep(1) c:kill(3)' F+F
flags "each round of a schedule is a fault" \
    'every { fault = process.kill(1), min = 1, max = 1, duration = 0.5, times = 3 }(c)' FFF
finish
