#!/usr/bin/env bash
# A scenario that is aimed at a known bug of an old library fails for that bug. So harrow can cause and see it, and a
# hunt that misses it lacks only the search. The arguments are the version and the tool that builds it.
# Tier: weekly openraft-0.9 cargo
# Tier: weekly ratis-3.1 mvn
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"
name=$1 tool=$2 measure=$tree/docs/measure

can "the aimed scenarios of $name" 'programs|fuse' || finish
command -v "$tool" >/dev/null || { skip "the aimed scenarios of $name: $tool is not installed" && finish; }

mkdir bin
ln -s "$harrow" bin/harrow
PATH=$PWD/bin:$PATH capture "$measure/old-systems.sh" . "$name"
expect_status "it builds" 0
[ "$status" -eq 0 ] || finish
target=$out

# A run depends on the build, so each scenario gets several seeds. With a list of one bug, the first find ends the hunt.
grep -v '^#' "$measure/$name-bugs.tsv" >all.tsv
while read -r id scenario; do
    awk -F '\t' -v id="$id" 'NR == 1 || $1 == id' all.tsv >one.tsv
    run bench hunt "$measure/$name/$scenario" --target "$target" --bugs one.tsv --seeds 1..12 -j 1 --json
    expect_json "$scenario finds $id" 0 '.figures.systems[0].bugs[0].found'
done < <(awk -F '\t' 'NR > 1 && $6 { print $1, $6 }' all.tsv)
finish
