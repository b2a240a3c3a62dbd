#!/usr/bin/env bash
# `harrow bench hunt --bugs` counts a failure for the bug of a list that it fits, and for no other.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

cat >dies.lua <<'END'
return { doc = "logs a failure", settings = { word = "fine" }, logs = { failures = { "^BUG" } },
  node = function(cluster)
    return { argv = { "sh", "-c", "echo hello; sleep 0.2; echo $0; exec sleep 1000", cluster.settings.word } }
  end,
  ready = function() return true end, open = function() return {} end,
  operations = { read = function() return ok(nil) end } }
END
echo 'return { nodes = 1, time = 1, min_ops = 1, workload = register { rate = 5, mix = { read = 1 } } }' >s.lua
bench() { run bench hunt s.lua --bugs bugs.tsv --seeds 1..2 -j 1 "$@"; }

refused() { # LINES PATTERN
    printf '%b' "$1" >bugs.tsv
    expect_refused "a list with $2" "bugs.tsv:$2" bench hunt s.lua --bugs bugs.tsv --target ./dies.lua
}
refused 'id,failure\n' '1: expected the columns'
refused '# none\nid\tfailure\n' '1: the file lists no bug'
refused 'id\tfailure\na\t(\n' '2: .failure. is not a regular expression'
refused 'id\tfailure\n\tx\n' '2: the bug has no'
expect_refused "a list without its target" 'needs the --target' bench hunt --bugs bugs.tsv

can "a hunt for listed bugs" programs || finish
printf '\xef\xbb\xbfwhat\tid\tlog\tfailure\r\n-\tlog\tgoodbye\t^logs/\r\n-\tcheck\t\t^exits/\r\n' >bugs.tsv
printf -- '-\tnever\r\n-\tright\thello\t^logs/.*BUG\r\n' >>bugs.tsv
bench --target ./dies.lua:word=BUG --json
expect_json "only the bug with this failure and this log is found" 0 \
    '[.figures.systems[0].bugs[] | [.id, .finds]] == [["log", 0], ["check", 0], ["never", 0], ["right", 2]]'
printf 'id\tfailure\tsetting\nharmless\t.\tword=ok\nharmful\t.\tword=BUG\n' >bugs.tsv
bench --target ./dies.lua --json
expect_json "a bug with a setting has its own hunt, which ends at the first find" 0 \
    '[.figures.systems[] | [.bugs[0].found, .seeds_run]] == [[false, 2], [true, 1]]'
expect_says "and the last line adds them up" "$err" '^in all: found 1 of 2'
run bench hunt s.lua --bugs bugs.tsv --target ./dies.lua --for 0.001 -j 1 --json
expect_json "--for limits the CPU time" 0 '.figures.systems[0].seeds_run == 1'
finish
