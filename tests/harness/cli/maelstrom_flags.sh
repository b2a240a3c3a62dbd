#!/usr/bin/env bash
# harrow maelstrom: what Maelstrom's flags become, and the notes about those that do not fit.
#     maelstrom_flags.sh [check-all]    check-all adds the command lines of the Gossip Glomers, with a shorter time
# Tier: check
# Tier: nightly includes-lower check-all
program=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../maelstrom" && pwd)/node.py
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

# The program does not exist, so harrow prints the command, but starts nothing.
becomes() { # flags, pattern
    local flags
    read -ra flags <<<"$1"
    run maelstrom test --bin absent --seed 7 "${flags[@]}"
    expect_says "${1:-no flags}" "${out//$'\n'/ }" "$2"
}
becomes '' 'harrow run lin-kv --target ./absent --seed 7 --time 60 --set nodes=5 --set rate=5 --set latency=0 '
becomes '--node-count 3 --concurrency 4n' 'calls that node n3.*absent:first_id=0 .*nodes=3 --set clients=12 '
becomes '--concurrency 4 --nodes a,b -n c' 'only counted.*nodes=3 --set clients=4 '
printf 'a\nb\n' >names
becomes '--nodes-file names' 'nodes=2 '
becomes '--node-count 25 --concurrency 2n' 'nodes=25 --set clients=50 '
becomes '-w broadcast --latency 100 --topology tree4' 'latency=0.1 --set jitter=0 --set topology=tree4'
becomes '--latency 10 --latency-dist exponential' 'exponential is approximated.*latency=0.01 --set jitter=0.01'
becomes '--nemesis partition --nemesis-interval 3 --availability total' 'availability=1 .*faults=partition .*interval=3'
becomes '-w txn-list-append --key-count 2 --max-txn-length 3 --max-writes-per-key 4 --consistency-models serializable' \
    'consistency=serializable --set keys=2 --set txn_length=3 --set writes_per_key=4'
becomes '-w echo --topology line' 'topology is ignored: it does not apply to echo.*jitter=0 seed'
becomes '--log-stderr --no-ssh --password secret' 'log-stderr is ignored.*no-ssh is ignored.*password is ignored'
becomes '--node-count 1 --nemesis partition,kill' 'one node cannot be partitioned.*faults=none,kill'
becomes 'fast -- -v' "\"fast\" is not a flag.*'./absent:args=fast -v'"

expect_refused "no program" 'needs --bin' maelstrom test -w echo
expect_refused "an unknown workload" 'use one of: echo' maelstrom test --bin x -w leader-kill
expect_refused "a misspelt flag" 'did you mean --time-limit' maelstrom test --bin x --time-limt 3
expect_refused "a bad concurrency" 'concurrency cannot be' maelstrom test --bin x --concurrency 2m
expect_refused "an empty argument" 'from a script' maelstrom test --bin x ''
expect_refused "a variable that is not set" 'env cannot be "NO_SUCH": .*export it' maelstrom test --bin x --env NO_SUCH
expect_refused "a bad name of a variable" 'only letters' maelstrom test --bin x --env A-B=1
expect_refused "a value that ends in a backslash" 'from a script' maelstrom test --bin x --env "A=b\\"
expect_refused "another command" 'test and serve' maelstrom demo

can "node programs" programs || finish

cp "$program" . # the nodes may not see the tree
program=$PWD/node.py
cat >node <<END
#!/bin/sh
echo "arguments: \$#, \$*; variables: \$FIRST, \$SECOND, \$THIRD" >&2
exec python3 "$program"
END
chmod +x node
FIRST='x:y=1 z' THIRD=3 run maelstrom test -w broadcast --bin node --node-count 2 --time-limit 1 --seed 1 --out two \
    --env FIRST --env SECOND=2 'a b' db://h:port=1 'c\:d'
expect_says "a note says that variables are not inherited" "$out" 'inherit no environment variables; --env'
expect_status "a bare name as --bin" 0
expect "the program gets its arguments and variables" \
    grep -qxF 'arguments: 3, a b db://h:port=1 c\:d; variables: x:y=1 z, 2, ' two/broadcast-*/n1/log
run replay last --out two --trace trace
expect "the last node has the id n0" grep -q 'n0 gets from c2' trace
run maelstrom serve --out two
expect "serve writes the page that it names" [ -s "${out##* }" ]
run maelstrom test -w broadcast --bin node --node-count 2 --latency 100 --rate 100 --time-limit 1 --seed 1
expect_says "--latency delays messages between nodes, but not those of clients" "$out" 'stable-latency .*max 9[0-9]'

[ "${1:-check}" = check-all ] || finish

run maelstrom test -w echo --bin node --nodes n1 --time-limit 1 --seed 4 --test-count 2
expect "--test-count runs several seeds" [ "$status $(grep '^seed' <<<"$out" | xargs)" = '0 seed 4 seed 5' ]
printf '#!/bin/sh\nexec env bug=wrong-echo python3 "%s"\n' "$program" >node
run maelstrom test -w echo --bin node --nodes n1 --time-limit 1 --seed 4 --test-count 2
expect "and stops at the first failure" [ "$status $(grep -Eo '^seed.*|^why|: echo:' <<<"$out" | xargs)" = \
    '1 seed 4 why : echo:' ]

while read -ra flags; do
    printf '#!/bin/sh\nexec env workload=%s python3 "%s"\n' "${flags[0]}" "$program" >node
    run maelstrom test --bin node --seed 1 -w "${flags[@]}" --time-limit 4
    expect_status "${flags[*]}" 0
done <<END
echo --node-count 1
unique-ids --rate 1000 --node-count 3 --availability total --nemesis partition
broadcast --node-count 5 --rate 10 --nemesis partition
broadcast --node-count 25 --rate 100 --latency 100
g-counter --node-count 3 --rate 100 --nemesis partition
kafka --node-count 2 --concurrency 2n --rate 1000
txn-rw-register --node-count 1 --rate 1000 --concurrency 2n --consistency-models read-uncommitted --availability total
END
finish
