#!/usr/bin/env bash
# The settings that a scenario gives its target, and the tasks of a target file's `upkeep`: running, listing, shrinking.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

scenario() { # FIELDS [CODE BEFORE THEM]
    echo "${2:-} return { nodes = 3, time = 1, settle = 1, min_ops = 1,
        workload = register { clients = 1, keys = 1, rate = 20 }, $1 }" >s.lua
}
offers='local names = {}
    for _, s in ipairs(varied_settings()) do names[#names + 1] = s.name .. "=" .. table.concat(s.values, "/") end
    error("offers [" .. table.concat(names, " ") .. "] [" .. table.concat(upkeep_tasks(), " ") .. "]")'

scenario 'settings = { disk = "none" }, nemesis = function(c) c:during(process.kill("all"), 0.2) end'
run run s.lua --target vr --seed 1 --no-report
expect_says "a scenario can give a protocol its settings" "$out" 'vr:disk=none'
run run s.lua --target vr:disk=log --seed 1 --no-report
expect_status "the command line wins" 0
expect_refused "a setting that the target lacks is refused" 's.lua:2: .*raft has no setting disk' run s.lua
scenario '' 'use_settings { disk = "none" } assert(not supports "forgets", "it forgets")'
expect_refused "use_settings changes what supports() says" 'it forgets' run s.lua --target vr
scenario '' "$offers"
expect_refused "the settings of a protocol can be drawn" 'offers \[disk=none\] \[\]' run s.lua --target vr
expect_refused "but not one that a planted bug needs" 'offers \[\]' run s.lua --mutant vr/no-crash-vector

can "upkeep" 'programs' || finish

# With small=1, a read returns a value that nobody wrote.
cat >store.lua <<'END'
local value
local function read(cluster) return ok(cluster.settings.small == "1" and -7 or value) end
return {
  doc = "upkeep",
  settings = { small = { 0, vary = { 1, 2 } }, other = { "a", "b", vary = { "b" } }, plain = 1 },
  node = function() return { argv = { "sleep", "1000" } } end,
  ready = function() return true end,
  open = function(cluster) return cluster end,
  upkeep = {
    tidy = function(_, node) print("tidied " .. node.name) return ok(nil) end,
    refused = function() return fail("not today") end,
    mistaken = function(_, node) return ok(node.no.such) end,
  },
  operations = with_update(function(_, _, change)
    local new, outcome = change(value)
    if not outcome then value = new end
    return outcome or ok(new)
  end, { read = read, write = function(_, _, new) value = new return ok(new) end }),
}
END
expect_refused "a target file lists what may be drawn" 'offers \[other=b small=1/2\] \[mistaken refused tidy\]' \
    run s.lua --target ./store.lua
expect_refused "without what the command line fixes" 'offers \[other=b\]' run s.lua --target ./store.lua:small=0
sed 's/vary = { "b" }/vary = { "c" }/' store.lua >wrong.lua
expect_refused "vary lists only possible values" "wrong.lua:5: .*'other' cannot be \"c\"" run calm --target ./wrong.lua
sed 's/plain = 1/on = { true, vary = { false } }, off = false/
     s/^  open = .*/  open = function(c) print(c.settings.on == false, c.settings.off == false) return c end,/' \
    store.lua >switches.lua
expect_refused "vary takes booleans" 'offers \[on=false other=b ' run s.lua --target ./switches.lua
sed 's/vary = { false }/vari = { false }/' switches.lua >typo.lua
expect_refused "a misspelt field is an error" "typo.lua:5: .*'vari'.*'vary'" run s.lua --target ./typo.lua
expect_refused "a boolean takes no other value" 'is one of false, true' run calm --target ./switches.lua:off=no
run run calm --target ./switches.lua:on=false --time 0.1 --seed 1 --no-report
expect_says "the file gets booleans" "$err" 'true.true'

perform() { # FAULT [FIELDS]
    scenario "nemesis = every { fault = $1, min = 0.1, max = 0.1, duration = 0.2, times = 1 }, ${2:-}"
    run run s.lua --target ./store.lua --seed 1 --no-report
}
perform 'all_of(upkeep("tidy", 2), upkeep("tidy", 3))'
expect_status "tasks count as faults" 0
expect_says "each runs on its node" "${err//$'\n'/ }" 'tidied n2 .*tidied n3'
perform 'upkeep("refused")'
expect_says "a task that fails has no effect" "$out" 'faults +unknown.*not today'
perform 'all_of(upkeep("refused", 2), upkeep("tidy", 2))'
expect_says "even beside one that has an effect" "$out" 'faults +unknown.*effect: refused'
perform 'upkeep("mistaken")'
expect_says "a bug in a task is reported" "$out$err" 'store.lua:12: attempt to index'
perform 'upkeep("tidey")'
expect_says "an unknown task is refused" "$err" "no task 'tidey'; its maintenance tasks are mistaken, refused, tidy"
expect_refused "and so is upkeep on a protocol" 'needs upkeep' run s.lua

perform 'upkeep("tidy")' 'settings = { small = 1, other = "b" }'
shrink_into small.lua hunt s.lua --target ./store.lua --seeds 1..1 -j 1 --no-report
expect_says "shrinking keeps only the setting that is needed" "$(cat small.lua)" 'settings = \{ \["small"\] = "1" \},'
expect_says "and drops the upkeep" "$(cat small.lua)" 'nemesis = \{\},'

# The node accepts connections and never answers.
cat >silent.lua <<'END'
local listen = "$s = IO::Socket::INET->new(Listen => 5, LocalPort => 7000); sleep 1000"
local function ask(port)
  return function(_, node)
    local status, why = http.connect("http://" .. node.address .. ":" .. port):get("/")
    return status and ok(nil) or error(why, 0)
  end
end
return {
  doc = "upkeep", ready = function() return true end, open = function() return {} end,
  node = function() return { argv = { "perl", "-MIO::Socket::INET", "-e", listen } } end,
  upkeep = { unanswered = ask(7000), unheard = ask(7001) },
  operations = { read = function() return ok(nil) end },
}
END
ask_silent_node() { # TASK, SECONDS OF THE FAULT, SECONDS OF THE RUN
    echo "return { nodes = 1, time = $3, min_ops = 1, workload = register { rate = 5, mix = { read = 1 } },
        nemesis = function(c) sleep(1) c:during(upkeep('$1', 1), $2) end }" >s.lua
    run run s.lua --target ./silent.lua --seed 1 --no-report
}
ask_silent_node unanswered 0.5 3
expect_said "a task that outlasts the run has no proven effect" 2 'not seen to finish'
ask_silent_node unanswered 22 25
expect_said "nor has one that times out" 2 'not seen to finish' 'without any measurable effect: unanswered'
ask_silent_node unheard 22 25
expect_said "or one that could not connect" 2 'without any measurable effect: unheard'
finish
