#!/usr/bin/env bash
# What harrow says about itself and the machine: the list of commands, and where it looks for programs.
# Tier: ci real-time
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

"$harrow" help --verbose >usage.txt
expect_none "help shows all arguments of each command" "$(
    "$harrow" --complete '' | while read -r command; do
        usage=$("$harrow" help "$command" | sed -nE '1s/( \[OPTIONS\])?: .*//p')
        grep -qF -- "  $usage" usage.txt || echo "$usage"
    done
)"

# In a mount namespace, a folder of the test takes the place of /usr/sbin.
in_namespace=(unshare --mount)
[ "$(id -u)" -eq 0 ] || in_namespace+=(--map-root-user)
mkdir sbin
cat >sbin/nats-server <<'END'
#!/bin/sh
[ "$1" = --version ] || exit 7
END
chmod +x sbin/nats-server
run_without_sbin_in_path() {
    "${in_namespace[@]}" sh -c 'mount --bind sbin /usr/sbin && PATH=/nowhere exec "$@"' sh "$harrow" "$@" 2>&1 || true
}
if "${in_namespace[@]}" true 2>/dev/null && [ "$(realpath /usr/sbin)" != "$(realpath /usr/bin)" ]; then
    expect_says "doctor finds a program in sbin" "$(run_without_sbin_in_path doctor)" '^nats +ok'
    expect_says "and a run starts it" "$(run_without_sbin_in_path run calm --target nats --world local)" 'status 7'
else
    skip "programs in sbin: there are no namespaces here, or sbin is bin"
fi
finish
