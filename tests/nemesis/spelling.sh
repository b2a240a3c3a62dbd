#!/usr/bin/env bash
# The names, the comments and the unused code of a scenario change neither its trace nor its verdicts. respell.py
# changes these in each shipped scenario.
#     spelling.sh [PATTERN]    only the scenarios whose names match; the runner tries a sample
# Tier: ci
here=$(realpath "$(dirname "${BASH_SOURCE[0]}")")
# shellcheck source=tests/program.bash
. "$here/../program.bash"

mapfile -t faults < <(grep -hoE '^(function )?(partition|network|process|clock|disk|operator)\.[a-z_]+' \
    "$tree"/nemesis/*.lua | sed 's/^function //' | sort -u)
expect "the names of the faults were read" [ ${#faults[@]} -gt 40 ]

# A server that refuses everything is enough for the scenarios that need special operations.
cat >idle.lua <<'END'
local function refuse() return fail("no") end
return { doc = "idle", node = function() return { argv = { "sleep", "999" } } end, ready = function() return true end,
  open = function() return {} end, settings = { bin = "a" },
  operations = { read = refuse, write = refuse, cas = refuse, members = refuse, list = refuse, watch = refuse,
    put = refuse, remove = refuse } }
END

outcome() { # FILE OPTIONS...
    run run "$@" --seed 1 --no-report --json
    [ "$status" -le 2 ] || { echo "$1: $err" && return; }
    jq -c '[.trace_hash, .spares, .verdict, (.checks[] | .name, .verdict)]' out.txt
}

compare() { # SCENARIO TARGET OPTIONS...
    [ "$2" = raft ] || can "$1 on $2" programs || return 0
    python3 "$here/respell.py" "${faults[@]}" <"$tree/scenarios/$1.lua" >respelt.lua
    expect_same "$1 on ${2##*/}" "$(outcome "$1" --target "${@:2}")" "$(outcome respelt.lua --target "${@:2}")"
}

mapfile -t names < <(basename -s .lua "$tree"/scenarios/*.lua | grep -E "${1:-.}")
for seed in $(seq "$(first_seed)" "$(last_seed ${#names[@]})"); do
    name=${names[seed % ${#names[@]}]}
    case $name in
    broadcast | echo | g-counter | g-set | kafka | pn-counter | unique-ids)
        compare "$name" "$tree/tests/maelstrom/node.py:workload=$name" --time 1 --set nodes=1
        ;;
    hash-ring | list-and-watch | membership | races) compare "$name" ./idle.lua --time 3 ;;
    rolling-upgrade) compare "$name" ./idle.lua --time 3 --set to=bin=b ;;
    *) compare "$name" raft --time 8 ;;
    esac
done
compare lagging-leader raft:process=true --time 2 # here, disks with FUSE would change the trace

typo='return { nodes = 3, time = 5, workload = register {}, nemesis = function(c) c:kill(1) c:kill(4) end }'
for comment in '' '-- Later, add a partition' 'local mix = { add = 1, remove = 1 }'; do
    printf '%s\n' "$comment" "$typo" >typo.lua
    run run typo.lua --seed 1 --no-report
    expect_said "a slot that is never filled is not valid, with '$comment'" 2 'named n4, but no such node'
done
finish
