#!/usr/bin/env bash
# The example of a current system does what its README says. That has three commands: the build, a hunt, and a hunt with
# a weak setting. The arguments are the example and the tool that builds it. The build downloads its packages.
# Tier: weekly dragonboat go
# Tier: weekly openraft cargo
# Tier: weekly ratis mvn
# Tier: weekly kafka mvn
# Tier: weekly mongodb micromamba
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"
name=$1 tool=$2

can "the example $name" programs || finish
command -v "$tool" >/dev/null || { skip "the example $name: $tool is not installed" && finish; }

# The examples find the client libraries as in the source tree.
mkdir -p bin docs/examples targets
ln -s "$harrow" bin/harrow
cp -r "$tree/targets/clients" targets
cp -r "$tree/docs/examples/$name" docs/examples
export PATH=$PWD/bin:$PATH
cd "docs/examples/$name"
mapfile -t commands < <(sed -n 's/^    //p' README.md)
expect_same "the README has three commands" 3 "${#commands[@]}"

capture bash -c "${commands[0]}"
expect_status "it builds" 0
[ "$status" -eq 0 ] || finish

run target check "$name.lua" --world sim
expect_status "its target file passes the check" 0
run run leader-kill --target "./$name.lua" --seed 1 --no-report
expect_status "a simulated run is valid" 0
run replay last
expect_said "and replays" 0 'the same as in the stored run'
if can "the example $name in real time" local; then
    run run leader-kill --target "./$name.lua" --world local --seed 1 --no-report
    expect_valid "a run in real time is valid"
fi

capture bash -c "${commands[1]}"
expect_status "a hunt finds nothing with safe settings" 0
capture bash -c "${commands[2]} --no-shrink"
expect_status "and catches the weak setting" 1
finish
