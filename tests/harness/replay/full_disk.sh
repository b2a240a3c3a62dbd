#!/usr/bin/env bash
# On a full disk, no command announces a file that it could not write, or exits with 0.
#
# Tier: check
if [ -z "${IN_OWN_MOUNTS:-}" ]; then
    own_mounts=(unshare --mount)
    [ "$(id -u)" -eq 0 ] || own_mounts+=(--map-root-user)
    if "${own_mounts[@]}" true 2>/dev/null; then IN_OWN_MOUNTS=1 exec "${own_mounts[@]}" bash "$0"; fi
fi
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
mkdir small
if [ -z "${IN_OWN_MOUNTS:-}" ] || ! mount -t tmpfs -o size=8m none small; then
    skip "a full disk: unshare cannot mount a file system here"
    finish
fi
trap 'umount "$temporary/small"; rm -rf "$temporary"' EXIT

fill() { # KIB: leaves so much room
    rm -f small/fill
    cat /dev/zero >small/fill 2>/dev/null || true
    truncate -s "-$1K" small/fill
}
# shellcheck disable=SC2317
announces_nothing() { ! grep -E '^(trace|pcap|otlp|disks) ' out.txt; }

run run calm --time 6 --seed 1 --no-report --out roomy
run run calm --time 6 --seed 1 --no-report --out small/store
run replay last --out small/store
trace=$(echo small/store/calm-*/trace.txt)
cp "$trace" whole.txt
fill 0
run replay last --pcap --out small/store
expect_said "a replay without room for its trace fails" 255 'cannot write .*trace.*No space left'
expect "and announces no files" announces_nothing
expect "the earlier trace stays whole" cmp whole.txt "$trace"
for option in --trace --otlp; do
    run replay last --out roomy $option small/file
    expect_said "so does a replay without room for $option" 254 'cannot write small/file'
    expect "which leaves no part of the file" [ ! -e small/file ]
done

rm small/fill
mount -o remount,bind,ro small
run replay last --out small/store --trace own.txt
expect "a replay from a read-only folder writes its --trace" cmp whole.txt own.txt
mount -o remount,bind,rw small

echo 'local passes = param("passes", true)
return { nodes = 1, time = 1, min_ops = 1, workload = register { rate = 5 },
  checks = { check("planted", function() return passes end) } }' >short.lua
for room in $(seq 100 40 900); do # until the run is stored, but its report is not
    rm -rf small/store
    fill "$room"
    run run short.lua --seed 1 --out small/store
    ! says "$out" '^verdict +valid' || break
done
expect_said "a valid run without room for its report fails" 255 'cannot write the report'

run run short.lua --set passes=false --seed 1 --out failures
fill 0
run shrink failures/short-* --runs 2 --out small/new
expect_said "so does shrinking without room for its run" 255 'cannot store the shrunk run'
finish
