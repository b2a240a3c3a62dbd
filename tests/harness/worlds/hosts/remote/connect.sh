#!/usr/bin/env bash
# How harrow gets onto a host, and what it says if it cannot. Each host is a shell of this machine, with other programs
# in its PATH.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../../program.bash"

program() { # path, commands
    mkdir -p "$(dirname "$1")"
    printf '#!/bin/sh\n%s\n' "$2" >"$1"
    chmod +x "$1"
}
program plain/harrow 'echo another build'
program arm/uname 'echo Linux other64'
program bare/chmod :
program bare/ldd 'printf "\tlibuv.so.1 => not found\n\tlibc.so.6 => /lib/libc.so.6\n\tliblua.so => not found\n"'
program old/chmod :
program old/ldd "echo \"x: /lib/libc.so.6: version 'GLIBC_2.38' not found (required by x)\" >&2"
program noexec/chmod :
program short/head 'dd count=1 2>/dev/null'
mkdir installed && ln -s "$harrow" installed/harrow
# Like ssh, it joins its arguments for a shell. Its login script prints text without a final newline.
# shellcheck disable=SC2016
program login 'PATH=$PWD/$1:$PWD/plain:$PATH; shift; printf "Welcome\nlast login"; exec sh -c "$*"'

odd="-it's \$(touch expanded) \`touch expanded\`"
cat >hosts <<EOF
"$odd" "$odd" ./login plain
installed f/installed
arm f/arm
bare f/bare
old f/old
noexec f/noexec
short f/short
readonly /dev/null/folder
absent - ./no-such-command
EOF
run doctor --hosts hosts --connect ./login
expect_status "doctor fails if a host cannot run nodes" 2
expect "a name and a folder stay text" grep -qxF "host           ok       $odd" out.txt
expect_none "and no shell expands them" "$(find . -name expanded)"
copies=("./$odd"/*)
expect "harrow is copied to the host's folder" cmp -s "$harrow" "${copies[@]}"
expect_says "the same build in PATH is used" "$out" '^host +ok +installed$'
expect_says "another architecture" "$out" 'host arm: .*it is Linux other64, .*in its PATH'
expect_says "missing libraries" "$out" 'host bare: .*missing there: liblua.so libuv.so.1; install them, or build'
expect_says "too old a glibc" "$out" 'host old: .*newer libraries .*libc.so.6 \(GLIBC_2.38\); upgrade .*in its PATH'
expect_says "a folder that forbids programs" "$out" 'host noexec: .*Permission denied.*directory that allows programs'
expect_says "a copy that breaks off" "$out" 'host short: .*cannot copy harrow to ./f/short'
expect_says "a folder that cannot be made" "$out" 'host readonly: .*cannot write to /dev/null/folder'
expect_says "a command that does not exist" "$out" 'host absent: .*cannot run ./no-such-command'
expect_none "none of these leaves a file" "$(find f -type f)"

head -n 1 hosts >one
before=$(stat -c %i "${copies[0]}")
run doctor --hosts one --json
expect "the copy is used again" [ "$(stat -c %i "${copies[0]}")" = "$before" ]
expect "doctor's JSON names the host" grep -qF "\"host\": \"$odd\"" out.txt
expect_refused "a list with a mistake is refused" 'has no name' doctor --hosts a,,b --connect false
finish
