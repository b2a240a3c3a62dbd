#!/usr/bin/env bash
# Compares harrow's verdicts with those that another checker's repository publishes, for docs/results.md.
# Prints each difference, and then how often each pair of verdicts occurred.
set -euo pipefail
harrow=$(realpath -e "$(dirname "$0")/../../build/harrow")

# Each of these prints lines with the published verdict (true means valid) and the arguments of `harrow check`.
list_porcupine() {
    sed -nE 's/^\tcheckJepsen\(t, ([0-9]+), (\w+)\)/\2 \1/p' porcupine_test.go |
        xargs printf '%s test_data/jepsen/etcd_%03d.log --model cas-register\n'
    sed -nE 's|^\tcheckKv\(t, "(.*)", (\w+), true\)|\2 test_data/kv/\1.txt --model kv|p' porcupine_test.go
}

list_linearizability-checker() { # its test skips log 95, in which etcd did not start
    sed -nE 's#.* (true|false)[, };]*// ([0-9]{3})\b.*#\1 jepsen/etcd_\2.log --model cas-register#p' lt.cc |
        grep -v _095
}

list_knossos() { # its tests start each register at 0
    printf '%s\n' data/*/*/*.edn |
        sed -E 's|data/([^/]*)/(\w+)/.*|\2 & --model \1|; s/^good/true/; s/^bad/false/; s/register$/& --initial 0/'
}

list_elle() {
    printf '%s histories/%s.edn --model list-append --consistency %s\n' false huge-scc strict-serializable \
        true si-without-g-single snapshot-isolation false si-without-g-single repeatable-read
}

list_elle-cli() { # harrow needs none of the options that limit a search, draw a plot or give the size of a group
    sed -nE 's/^run_test ([01]) "(--model \S+) .*(histories\S+)( --consistency-models \w+)?.*"/\1 \3 \2\4/p' test.sh |
        sed 's/^0/true/; s/^1/false/; s/--consistency-models/--consistency/' | sort -u
}

list=list_$(basename "${1:-}")
if ! declare -F "$list" >/dev/null; then
    echo "usage: $0 CLONE, a directory named porcupine, linearizability-checker, knossos, elle or elle-cli" >&2
    exit 2
fi
cd "$1"

declare -A verdicts=([true]=valid [false]=invalid [0]=valid [1]=invalid [2]=unknown [254]=refused)
"$list" | while read -r -a words; do
    status=0
    output=$("$harrow" check "${words[@]:1}" --no-explain --quiet 2>&1) || status=$?
    theirs=${verdicts[${words[0]}]} ours=${verdicts[$status]:-crashed}
    [ "$theirs" = "$ours" ] || printf '%s: published as %s\n%s\n\n' "${words[*]:1}" "$theirs" "$output" >&2
    echo "published: $theirs, harrow: $ours"
done | sort | uniq -c
