#!/usr/bin/env bash
# A new protocol is one folder and one line in a list. This adds the toy of docs/internals/add-a-protocol.md to a copy
# of the tree in that way, builds it, and runs it: harrow must find it correct where nothing goes wrong, and catch it
# losing data.
# Tier: nightly
. "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"

copy=$temporary/tree
mkdir -p "$copy/build"
cp -a Makefile ./*.mk base checkers harness history nemesis reports scenarios targets "$copy"
for part in obj gen flags files hot-files; do # what is built already need not be built again
    [ ! -e "build/$part" ] || cp -a "build/$part" "$copy/build"
done
cp -r tests/toy "$copy/targets/protocols/toy"
echo 'PROTOCOL(toy)' >>"$copy/targets/protocols/protocols.def"

read -ra make <<<"${HARROW_MAKE:-make}"
# The toy stays out of the code that gcc optimizes as one unit (compiler.mk), because that step takes a minute.
[ ! -s build/hot-files ] || make+=("hot_sources=$(<build/hot-files)")
if ! "${make[@]}" -C "$copy" --no-print-directory build/harrow build/wireshark.lua >"$temporary/log" 2>&1; then
    not_ok "add protocol: a folder and a line are enough to build it" "$(tail -n 20 "$temporary/log")"
    finish
fi
ok "add protocol: a folder and a line are enough to build it"

cd "$temporary"
harrow() { tree/build/harrow "$@" 2>&1 || true; }
expect_found "add protocol: it is listed" '^toy +primary and backups' "$(harrow targets)"
expect_found "add protocol: so are its planted bugs" '^toy/no-view-fsync' "$(harrow mutants toy)"
expect_found "add protocol: Wireshark learns its messages" '^function messages.toy' "$(cat tree/build/wireshark.lua)"
expect_found "add protocol: it is valid while nothing goes wrong" '^verdict +valid' \
    "$(harrow test calm --target toy --seeds 1..5 --time 30)"

caught() { # WHAT PATTERN SCENARIO OPTIONS...: one of 400 seeds fails for this reason
    local what=$1 pattern=$2
    shift 2
    expect_found "add protocol: $what" "$pattern" "$(harrow hunt "$@" --target toy --seeds 1..400 --time 30)"
}
caught "a power loss costs answered appends" 'append.*(missing|diverging)' power-loss --no-invariants
caught "two primaries at once are caught by what clients see" 'linearizable' leader-isolation --no-invariants
caught "what holds for all protocols is checked for it, too" 'reads are current|equal states' leader-isolation
caught "its own invariant catches its planted bug" 'durable before told' leader-isolation --mutant toy/no-view-fsync

# Each block of C on the page stands in the code, word for word.
expect_none "add protocol: the page shows the code that runs" "$(
    awk '
        FILENAME != page {code = code $0 "\n"; next}
        /^```c$/ {inside = 1; block = ""; blocks++; next}
        /^```$/ && inside {if (!index(code, block)) print "not in tests/toy:\n" block; inside = 0}
        inside {block = block $0 "\n"}
        END {if (blocks < 5) print "the page has only " blocks + 0 " blocks"}
    ' page="$tree/docs/internals/add-a-protocol.md" "$tree"/tests/toy/*.[ch] "$tree/docs/internals/add-a-protocol.md"
)"
finish
