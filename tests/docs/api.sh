#!/usr/bin/env bash
# Checks the descriptions of the Lua API (docs/internals/lua-api.md). Each part also plants errors, and must find them.
#
#     api.sh                  they match the program, the reference is current, and `harrow help` finds them
#     api.sh examples         their examples run
#     api.sh named            so do the examples that name a target
#     api.sh fix [PAGE...]    regenerates the lists of names in the manual; needs no build
# Tier: check
# Tier: nightly examples
# Tier: nightly named
if [ "${1-}" = fix ]; then library=lib.sh; else library=program.bash; fi
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../$library"

command -v lua5.4 >/dev/null || { skip "the Lua API: lua5.4 is not installed"; finish; }
descriptions=$(cd "$tree" && base/descriptions.sh)

api() (
    cd "$tree"
    HARROW=${harrow-} API_SCRATCH=$temporary lua5.4 tests/docs/api/main.lua "$@" <<<"$descriptions" 2>&1
)
api_after() { # a sed script that edits the descriptions, and the command
    local original=$descriptions descriptions
    descriptions=$(sed "$1" <<<"$original")
    api "${@:2}"
}

check_text() {
    expect_none "the descriptions are well formed" "$(api validate)"
    expect_none "the reference has the current descriptions" "$(api pages "$tree"/docs/reference/*.md)"
}

check_planted() {
    local edit='s/@function partition.ring(/@function partition.circle(/; s/@option within seconds/@option in hours/'
    local findings
    findings=$(api_after "$edit; s/@field Target.digest /@field Target.hash /" public)
    expect_found "finds a function without a description" 'partition.ring has no description' "$findings"
    expect_found "finds a description without a function" 'partition.circle does not exist' "$findings"
    expect_found "finds an option without a description" '^available: within has no description' "$findings"
    expect_found "finds a row without a description" 'target_fields.def: digest has no description' "$findings"
    expect_found "finds an unknown type" 'no type hours' "$(api_after "$edit" validate)"
    expect_found "finds a stale list" 'faults.md is stale' "$(api_after "$edit" pages docs/reference/faults.md)"
}

check_help() {
    run help partition.isolate
    expect_said "help shows a function's example and options" 0 '^    .*partition.isolate\(' \
        '^  clients +boolean; default: false'
    run help cluster.heartbeat
    expect_said "help finds a setting by its path" 0 'seconds; default: 0.05'
    run help faults
    expect_said "help lists a topic" 0 'disk.power_loss' 'clock.skew'
    run help sometimes
    expect_said "help shows each meaning of a name" 0 '^In scenarios' '^In target files'
    run help check
    expect_said "a command comes first" 0 '^harrow check ' 'harrow help api/check'
    run help api/check
    expect_said "api/ selects the function" 0 '^check\('
    expect_refused "help suggests a name" 'did you mean "partition.isolate"' help partition.isolat
    expect_refused "help suggests a command" 'did you mean "compare"' help compar
    run --complete help partition.iso
    expect_same "the shell completes names" partition.isolate "$(head -n 1 out.txt)"
}

check_search() {
    local query first words
    while IFS='|' read -r query first; do
        read -ra words <<<"$query"
        run help "${words[@]}"
        expect_says "help $query starts with the best match" "$status $(head -n 1 out.txt)" "^0 $first"
    done <<'END'
pcap|--pcap is an option of: harrow run, test
--junit=a.xml|--junit FILE is an option of: harrow test
baseline|--baseline FILE is an option of: harrow test
OTLP|--otlp .* is an option of: harrow replay
trace|--trace FILE is an option of: harrow replay
-j|-j, --jobs N
prometheus|.*metrics
sqlite|reference/sql.md
Wireshark|.*captures
one-way partition|harrow help partition.one_way
how clocks drift|harrow help clock.drift
END
    run help metrics
    expect_said "help adds options and pages to a name" 0 '^Scenario.metrics' '^--metrics' '^reference/node-metrics.md'
    expect_refused "help suggests an option" 'did you mean "--pcap"' help --pcpa
    expect_refused "a query is not a pattern" 'no help for' help '%[' '(.*'

    mkdir -p a/b && cp "$harrow" a/b/harrow
    capture a/b/harrow help wireshark
    expect_said "help searches without the manual" 0 '^harrow help captures'
}

case ${1-} in
fix)
    [ $# -gt 1 ] || set -- fix docs/reference/*.md
    api "$@"
    check_text
    ;;
examples)
    cp "$tree/docs/examples/chaos/kill-leader.yaml" "$temporary"
    expect_none "the examples run" "$(api examples)"
    descriptions=$'a.lua:1:@function late() [faults/a]\na.lua:2:@example sleep(1) cluster:kil(1)'
    expect_found "finds an example that fails during the run" 'example of late fails' "$(api examples)"
    ;;
named)
    if ! command -v etcd >/dev/null; then
        skip "the examples that name a target: etcd is not installed"
    elif can "the examples that name a target" programs; then
        expect_none "the examples that name a target run" "$(api examples named)"
    fi
    ;;
*)
    check_text
    expect_none "all that is public is described, and nothing else" "$(api public)"
    check_planted
    check_help
    check_search
    ;;
esac
finish
