#!/usr/bin/env bash
# The `watch` check rejects a list that was right once, unless the target promises only stale reads.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
can "outdated lists" programs || finish

# The store lives in the Lua state of the only client. A list is `lag` revisions old.
cat >store.lua <<'END'
local values = { false } -- of the key "a", by revision; revision 1 is the empty store
return { doc = "a test", settings = { lag = 0, reads = { "linearizable", "stale" } },
  promises = function(settings) return { reads = settings.reads } end,
  node = function() return { argv = { "sleep", "1000" } } end, ready = function() return true end,
  open = function(cluster) return cluster.settings end,
  operations = {
    put = function(_, _, value)
      values[#values + 1] = value
      return ok(#values)
    end,
    list = function(settings)
      local revision = math.max(1, #values - settings.lag)
      return ok { revision, { values[revision] and { "a", values[revision] } or nil } }
    end,
    watch = function()
      local changes = {}
      for revision = 2, #values do changes[revision - 1] = { revision, "a", values[revision] } end
      return ok { #values, changes }
    end,
  } }
END
scenario() { # CHECK
    echo "local count = 0
return { nodes = 1, time = 1, min_ops = 1, checks = { check '$1' },
  workload = generator { clients = 1, gen.rate(30, function()
    count = count + 1
    return ({ { f = 'put', key = 'a', value = count }, { f = 'list', key = '' }, { f = 'watch', key = '', value = 1 } })
      [count % 3 + 1]
  end) } }" >s.lua
}
expect_verdict() { # WHAT STATUS SETTINGS
    rm -rf store
    run run s.lua --target "./store.lua:$3" --seed 1
    expect_status "$1" "$2"
    run check store/*/history.jsonl
    expect_status "and so is the exported history" "$2"
}

scenario watch
expect_verdict "a current list is valid" 0 lag=0
expect_verdict "an outdated list is invalid" 1 lag=1
expect_says "the result names the change that it lacks" "$out" 'real-time: operation [0-9]+ listed .* which lacks'
expect_verdict "it is valid if reads may be stale" 0 lag=1:reads=stale
scenario watch:current_lists=no
expect_verdict "or if the scenario allows it" 0 lag=1
finish
