# What the shell tests share: their way to report, a folder for temporary files, and the list of the tree's files.
# A test reports each behaviour in one line, "ok ...", "not ok ..." or "skip ...", and leaves with status 0 or 1.
# shellcheck shell=bash disable=SC2034
set -euo pipefail
export LC_ALL=C.UTF-8
cd "$(dirname "${BASH_SOURCE[0]}")/.."
tree=$PWD

# shellcheck source=tests/unpacked.bash
. tests/unpacked.bash
# shellcheck source=tests/seeds.bash
. tests/seeds.bash

failures=0
temporary=$(mktemp -d)
trap 'rm -rf "$temporary"' EXIT

ok() { echo "ok $1"; }
skip() { echo "skip $1"; }
not_ok() { # what, and optionally the evidence
    echo "not ok $1"
    [ $# -lt 2 ] || printf '    %s\n' "${2//$'\n'/$'\n'    }"
    failures=$((failures + 1))
}
finish() { exit $((failures > 0)); }

# expect_none WHAT TEXT: ok when TEXT (what a search for violations found) is empty.
expect_none() {
    if [ -z "$2" ]; then ok "$1"; else not_ok "$1" "$2"; fi
}
# expect_found WHAT PATTERN TEXT: ok when TEXT (the findings in a planted tree) has a line that matches PATTERN.
expect_found() {
    if grep -Eq -- "$2" <<<"$3"; then ok "$1"; else not_ok "$1" "no line matches '$2' in: $3"; fi
}

# await COMMAND...: until it succeeds. It runs in this shell, so it may also do what brings the condition about. It
# gives up after a number of tries, which take a minute on an idle machine and up to ten on one that starves the test.
await() {
    local end=$((SECONDS + 600)) tries_left=1200
    until "$@" >/dev/null 2>&1; do
        [ $SECONDS -lt $end ] && [ $((--tries_left)) -gt 0 ] || return 1
        sleep 0.05
    done
}

# field NAME < JSON: a value of the outermost object, without quotes. Prints nothing if there is none.
field() { jq -r --arg name "$1" 'select(has($name))[$name]'; }

# The files of the tree that are or may become part of a commit, one a line; in a tree without git, all but build/.
tree_files() {
    if git ls-files --error-unmatch Makefile >/dev/null 2>&1; then
        git ls-files --cached --others --exclude-standard | while read -r file; do
            [ ! -f "$file" ] || echo "$file"
        done
    else
        find . -name .git -prune -o -path ./build -prune -o -path ./store -prune -o -type f -print | sed 's|^\./||'
    fi
}

# reserve_ports COUNT: sets the array `ports` to ports on loopback that belong to this test until it ends. A process
# binds port 0 and keeps the sockets without listening; a node can still bind them with SO_REUSEADDR (socket(7)).
# shellcheck disable=SC2016
reserve_ports() {
    read -ra ports < <(exec perl -MSocket -e '
        my ($count, $test) = @ARGV;
        my @sockets = map {
            my $s;
            socket($s, AF_INET, SOCK_STREAM, 0) && setsockopt($s, SOL_SOCKET, SO_REUSEADDR, 1)
                && bind($s, sockaddr_in(0, INADDR_LOOPBACK)) or die "cannot reserve a port: $!";
            $s;
        } 1 .. $count;
        exit if fork;
        print join(" ", map { (sockaddr_in(getsockname $_))[0] } @sockets), "\n";
        close STDOUT;
        close STDERR;
        select undef, undef, undef, 0.2 while kill 0, $test;' "$1" $$)
}
addresses() { printf '127.0.0.1:%s\n' "$@" | paste -sd ,; } # of ports, as --peers and --nodes take them

# Puts the program of the target hashicorp-raft into PATH, if this machine can build it.
build_raft_service() {
    [ -d /usr/share/gocode/src/github.com/hashicorp/raft-boltdb ] && command -v go >/dev/null || return 0
    GO111MODULE=off GOPATH=/usr/share/gocode GOCACHE=${GOCACHE:-$temporary/cache} \
        go build -o "$temporary/bin/raft-kv" "$tree/docs/examples/raft-kv.go" || not_ok "raft-kv builds"
    PATH=$temporary/bin:$PATH
    HARROW_DOCTOR=$temporary/doctor-with-raft-kv.txt # the earlier report does not know the service
}

# The bundled protocols, one a line. `variants` adds each other value of each setting, as NAME:SETTING=VALUE.
variants() {
    "${harrow:-build/harrow}" targets --json | awk -F '"' '
        /^    "name"/ { name = $4; bundled = 0 }
        /^    "bundled": true/ { bundled = 1; print name }
        /^        "name"/ { setting = $4; values = 0 }
        /^          "/ && bundled && values++ { print name ":" setting "=" $2 }'
}
protocols() { variants | grep -v :; }
