#!/usr/bin/env bash
# The metrics of `harrow bench switch` are complete and consistent. Their values depend on the machine.
# Tier: nightly real-time
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

can "bench switch" local || finish

run bench switch --json
expect_said "the benchmark prints a table" 0 '^switch_rtt_p50_us +[0-9.]+$' '^realtime +(yes|no)$'
holds() { expect_same "$1" true "$(jq ".figures | $2" out.txt)"; }
holds "both networks have round trips" '0 < .bridge_rtt_p50_us and .bridge_rtt_p50_us <= .bridge_rtt_p99_us and
    0 < .switch_rtt_p50_us and .switch_rtt_p50_us <= .switch_rtt_p99_us'
holds "the added time is their difference" '.switch_rtt_p50_us - .bridge_rtt_p50_us - .added_rtt_p50_us | fabs < 0.01'
holds "two CPUs are measured if there are two" "has(\"two_processors_added_rtt_p50_us\") == ($(nproc) > 1)"
holds "only frames that were sent arrive" '0 < .frames_per_s and .frames_per_s <= .frames_offered_per_s'
holds "forwarding takes CPU time" '.frames_forwarded_per_s > 0 and .cpu_us_per_frame > 0'
holds "delayed frames are measured" '0 <= .delay_late_p50_us and .delay_late_p50_us <= .delay_late_p99_us'
finish
