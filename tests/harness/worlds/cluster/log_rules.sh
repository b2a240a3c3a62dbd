#!/usr/bin/env bash
# The rules of a replicated log, from what nodes report to the verdict. tests/trust/judge/test_log_rules.c tests the
# definitions themselves.
# Tier: ci
# The commands of the nodes are in single quotes, and the nodes expand them.
# shellcheck disable=SC2016 source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"
can "the rules of a replicated log" programs || finish

# The store lives in the Lua state of its only client. Each node runs the shell commands with its number in $1, and then
# sleeps. `say` logs a state, and `$again` is set after a restart.
prepare() { # commands, more fields of the target, more fields of the scenario
    printf '%s\n' 'say() { echo "{\"harrow_state\": {$1}}"; }' '[ -e started ] && again=1' \
        'echo x >started; sync' "$1" 'exec sleep 1000' >node.sh
    cat >store.lua <<END
local values, calls, began = {}, 0, os.clock()
local function age() return os.clock() - began end
return { doc = "a test", ${2:-}
  node = function(cluster, node) return { argv = { "sh", cluster.here .. "/node.sh", tostring(node.id) } } end,
  ready = function() return true end,
  open = function() return {} end,
  operations = { read = function(_, key) return ok(values[key]) end,
    write = function(_, key, value) values[key] = value return ok() end },
}
END
    echo "return { nodes = 3, time = 2, min_ops = 1, checks = { linearizable() }, ${3:-}
      workload = register { keys = 1, clients = 1, rate = 10, mix = { read = 1, write = 1 } } }" >s.lua
}
go() { run run s.lua --target ./store.lua --seed 1 --no-report "$@"; }
try() { prepare "$@" && go; }
raft='rules = "raft",'
# n1 logs these states, and n2 those after a "/".
logs() {
    local commands='sleep 0.$((3 * $1)); [ $1 != 1 ] || { :' state
    for state; do
        if [ "$state" = / ]; then commands+='; }; [ $1 != 2 ] || { :'; else commands+="; say '$state'"; fi
    done
    try "$commands; }" "$raft"
}
leads='"role": "leader", "term": 5'

logs "$leads" / "$leads"
expect_run "two leaders of a term" 1 'why +terms: n1 and n2 both led term 5'
logs '"term": 7' '"term": 1'
expect_run "a term that falls" 1 'why +log_rules: the term of n1 fell to 1 from 7'
logs '"term": 2, "vote": 2' '"term": 2, "vote": "n3"'
expect_run "two votes in a term" 1 'why +log_rules: in term 2, n1 voted for n3, but earlier for n2'
logs '"commit": 9' '"term": 1' '"commit": 8'
expect_run "a commit index that falls, in lines with other fields" 1 'the commit index of n1 fell to 8 from 9'
logs '"commit": 9, "last": 12' '"last": 8'
expect_run "a committed entry that is removed" 1 'the log of n1 ends at 8, but it has committed 9'
logs '"term": 4, "commit": 9' / "$leads"', "last": 8'
expect_run "a leader without a committed entry" 1 'n2 leads term 5 with a log that ends at 8, but n1 has committed 9'
logs '"commit": 9, "commit_term": 3' / '"applied": 12, "applied_term": 2'
expect_run "committed entries of two logs" 1 'n1 has committed entry 9 with term 3, and n2 entry 12 with term 2'
logs '"applied": 9, "hash": 18446744073709551615' / '"applied": 9, "hash": 18446744073709551614'
expect_run "hashes that differ in the last of 64 bits" 1 'n2 has another hash at the applied index 9 than n1'
logs '"applied": 9, "hash": 18446744073709551615' / '"applied": 9, "hash": "18446744073709551615"'
expect_run "such a number is equal to its digits" 0 'log_rules +valid .*equal_hashes'
logs "$leads"', "commit": 3, "commit_term": 2' "$leads"', "commit": 4, "commit_term": 4'
expect_run "a leader that commits an older entry" 1 'advanced its commit index from 3 to 4, an entry of term 4'
logs "$leads"', "commit": 3, "commit_term": 2' "$leads"', "commit": 6, "commit_term": 5'
expect_run "but it may inherit one, and commit others with its own" 0 'log_rules +valid .*own_term_commit'
logs "$leads"', "match": [null, 7, 7]' "$leads"', "match": {"n3": 6}, "next": {"n3": 6}'
expect_run "each broken rule has its own result" 1 'lowered its match index for n3 to 6 from 7.*next index 6 for n3'
go --json
expect_same_again "a stored run is judged alike"
go --no-invariants
expect_run "--no-invariants turns the rules off" 0 'checks passed'
in_a="$leads"', "group": "a", "applied": 9, "hash": "x"'
logs "$in_a" "$in_a" / "$leads"', "group": "b", "applied": 9, "hash": "y"'
expect_run "groups have logs of their own" 0 'terms +valid +2 terms'

members() { echo "\"members\": {\"index\": $1, \"voters\": [$2]${3:+, \"$3\": [$4]}}"; }
commits() { # the members, the match index of n2 and of n3, and the members after the commit, if they change
    logs "$leads, $1"', "commit": 3, "match": {"n2": 3, "n3": 3}' \
        "$leads, ${4:-$1}, \"commit\": 4, \"match\": {\"n2\": $2, \"n3\": $3}"
}
commits "$(members 1 1,2,3)" 3 4
expect_run "a leader and one of two followers commit" 0 'log_rules +valid .*quorum_commit'
commits "$(members 1 1,2 learners 3)" 3 4
expect_run "but a learner does not count" 1 'committed 4 without a majority of the voters n1.*n2.*1: n1.*learners n3'
go --json
expect_same_again "also in the stored run"
commits "$(members 1 2,3)" 3 4
expect_run "nor does a leader that is no voter" 1 'committed 4 without a majority of the voters n2.*n3'
commits "$(members 1 1,3 old_voters 1,2)" 3 4
expect_run "the old voters need a majority, too" 1 'committed 4 without a majority of the voters n1.*n2'
commits "$(members 1 1,3)" 3 4 "$(members 5 1,2)"
expect_run "earlier voters may have committed an entry" 0 'log_rules +valid'
as_learner=$(members 4 2,3 learners 1)
logs "\"term\": 4, \"commit\": 4, $as_learner" "$leads, $as_learner"
expect_run "a learner that is elected" 1 'n1 was elected in term 5, although it knew that it is no voter'
logs "\"term\": 4, \"commit\": 3, $as_learner" "$leads, $as_learner" "$leads, \"commit\": 4, $as_learner"
expect_run "but it may have to commit its demotion, and may finish its term" 0 'log_rules +valid .*voter_elected'
logs "\"applied\": 9, $(members 1 1,2,3)" / "\"applied\": 7, $(members 7 1,2)"
expect_run "a node that has missed a change" 1 'n1 and n2 have different members at the committed index 7'
logs "\"commit\": 9, \"applied\": 6, $(members 1 1,2,3)" "\"commit\": 9, \"applied\": 9, $(members 8 1,2)" / \
    "\"commit\": 6, $(members 7 2,3)" "\"commit\": 9, $(members 7 1,2)"
expect_run "but a change may be unapplied, uncommitted, or in a snapshot" 0 'log_rules +valid .*equal_members'
logs '"term": 1' "\"term\": 2, $(members 1 1,3 outgoing 1,2)"
expect_run "unknown parts of the members are ignored aloud" 0 'ignores .members.: outgoing is not one of index, voters'

restarts() { # state before, state after, fault
    try "sleep 0.2; if [ -n \"\$again\" ]; then say '$2'; say '$2'; else say '$1'; fi" "$raft" \
        "nemesis = function(c) sleep(0.5) c:during(${3:-process.kill(1)}, 0.2) end,"
}
restarts '"term": 7, "vote": 2, "commit": 9, "last": 9' '"term": 6, "vote": 3, "commit": 0, "last": 0'
expect_run "a restart may lose whatever is not durable" 0 'log_rules +valid'
restarts '"term": 7, "durable": true' '"term": 6'
expect_run "but not a durable term" 1 'the term of n1 fell to 6 from 7; it had reported that as durable'
restarts '"term": 8, "durable": {"term": 7, "vote": 2}' '"term": 7, "vote": 3'
expect_run "nor a durable vote" 1 'why +log_rules: in term 7, n1 voted for n3, but earlier for n2'
restarts '"commit": 9, "last": 12, "durable": {"last": 7}' '"last": 6'
expect_run "nor durable entries that are committed" 1 'the log of n1 ends at 6, but it has committed 7'
restarts '"term": 7, "durable": true' '"term": 6' 'disk.damage(1)'
expect_run "unless harrow has changed the disk" 0 'log_rules +valid'
try "case \$1\$again in 1) say '\"term\": 9' ;; 11) say '\"term\": 1, \"applied\": 53' ;;
    2) say '$leads, \"last\": 30'; say '$leads, \"last\": 31' ;; esac" "$raft" \
    'nemesis = function(c) sleep(0.5) c:during(process.kill(1), 0.2) end,'
expect_run "a term that was lost does not say when an entry was committed" 0 'log_rules +valid'

for fails in 'c.id == 3' true; do
    prepare 'say "\"term\": 7"; say "\"term\": 1"' "$raft" 'settle = 70,'
    sed -i "s/open = function() return {}/open = function(_, node) return { id = node.id }/
        s/function(_, key) /function(c, key) if age() > 1.8 and $fails then return fail() end /" store.lua
    sed -i 's/clients = 1/clients = 3/; s/, write = 1//' s.lua
    go
    expect_said "after a violation, harrow does not wait for final reads that fail if $fails" 1 \
        'ran for [0-9]\.[0-9] simulated' '^note .*did not wait'
done

try 'echo "12:00 INFO harrow_state: {\"msg\":\"harrow_state\",\"harrow_state\":{\"term\":7},\"more\":1}"
    say "\"term\": \"6\""' "$raft"
expect_run "a logger may add to the line, and a number may be a text" 1 'fell to 6 from 7'
try "echo \"{'harrow_state': {'term': 7}}\"" "$raft"
expect_run "a line that is no JSON makes the run unknown" 2 'why +log_rules: harrow cannot read 3 log lines'
try "say '$leads'; echo \"{'harrow_state': {'term': 5}}\"" 'rules = "one_leader",' 'nodes = 1,'
expect_run "also if the only rule is one_leader" 2 'why +log_rules: harrow cannot read 1 log line'
try 'printf "{\"message\": \"%02000000d\", \"harrow_state\": {\"term\": 1}}\n" 0' "$raft" 'nodes = 1,'
expect_run "and so does a state in a line that is too long" 2 'cannot read 1 log line.*a line of more than 1 MiB'
try 'say "\"term\": 1"; say "\"term\": 2"; printf "{\"harrow_state\": {\"term\": 1"' "$raft"
expect_run "a line that breaks off is left out aloud" 0 'left out: 3 lines'
try 'for term in 1 2; do printf "{\"harrow_state\": {\n\"term\": $term}}\n"; done' "$raft"
expect_run "but not an object that spans lines, again and again" 2 'harrow cannot read 3 log lines'
try "echo 'level=info harrow_state=\"{term:7}\"'" "$raft"
expect_run "nor a text in the place of the object" 2 'harrow cannot read 3 log lines'
try 'say "\"term\": 1"; say "\"term\": 2, \"comit\": 3"' "$raft"
expect_run "nor an unknown field" 2 "unknown field 'comit'; did you mean 'commit'"
try 'say "\"term\": 1"; say "\"term\": 2, \"vote\": \"alice\""' "$raft"
expect_run "a vote for no node is ignored aloud" 0 'ignores .vote.: alice is not the number, name or address of a node'
try 'say "\"term\": 2"; say "\"term\": 1, \"vote\": \"alice\""; say oops' "$raft"
expect_run "a violation says what was ignored, too" 1 "fell to 1 from 2.*ignores .vote.*left out: 3 lines"
try "say '$leads, \"vote\": \"alice\"'" 'rules = "one_leader",' 'nodes = 1,'
expect_run "so does one_leader alone" 0 "terms +valid .*ignores .vote"
try "say '$leads'"
expect_run "without rules, the summary says that states are not checked" 0 'checks passed; not checked: .*no .rules.'
go --no-invariants
expect_none "but not with --no-invariants" "$(grep -h harrow_state out.txt err.txt || true)"
try ':' "$raft"
expect_run "rules without reports are not exercised" 2 'why +log_rules: the nodes reported too little'
try 'say "\"term\": 7"; say "\"term\": 1"; say "\"commit\": 1"; say "\"commit\": 2"' \
    'rules = { "-monotonic_term", "paxos" },'
expect_run "a target can leave a rule out" 0 'log_rules +valid .* kept monotonic_commit'
prepare ':' 'rules = { "raft", "one-vote" },'
expect_refused "an unknown rule is refused" "store.lua:3: rules: there is no rule 'one-vote'; write one of raft" \
    run s.lua --target ./store.lua

status_of() { echo "status = function(_, node) return { $1 } end,"; }
try ':' "exact_terms = true, $(status_of 'role = node.id == 1 and "leader" or "follower", term = age() < 1 and 7 or 1')"
expect_run "with exact_terms, the term of status must not fall" 1 'why +log_rules: the term of n[123] fell to 1 from 7'
try ':' "$(status_of 'term = age() < 1 and 7 or 1')"
expect_run "without it, the term may mean something else" 0 'checks passed'
# One answer has the old term and the vote of the new one.
try ':' "$raft status = function()
    calls = calls + 1
    return { term = calls <= 5 and 1 or 2, vote = calls < 5 and 1 or 2, commit = calls } end,"
expect_run "an answer may mix two terms" 0 'log_rules +valid .*one_vote'

prepare ':' "$(status_of 'role = "follower", term = 3, applied = node.id == 3 and 124 or 130')"
sed -i 's/return ok(values.key.)/return ok(age() < 1 and values[key] or nil)/' store.lua
go
expect_run "a counterexample shows the numbers of each node" 1 \
    'What the nodes had last reported at 1\.[0-9]+ s: .* n2 .* follower +3 +130 +n3 .* follower +3 +124'
try '[ -n "$again" ] || say "\"term\": 7"; [ $1 != 3 ] || { sleep 1.5; say "\"term\": 6"; }' "$raft" \
    'nemesis = function(c) sleep(0.3) c:during(process.kill(1), 0.1) c:during(process.kill(2), 1.5) end,'
expect_said "it marks the reports of processes that have ended" 1 \
    'n1 .* 7 +\(before its restart\)$' 'n2 .* 7 +\(down since 0\.[0-9]+ s\)$' 'n3 .* 6$'

prepare ':' "$raft $(status_of 'role = node.id == 1 and "leader" or "follower", term = 3, applied = 1, commit = 1')"
run target check store.lua --world sim
expect_said "target check lists the active rules, and the fields for more" 0 \
    '^ok +rules +harrow checks one_leader, monotonic_term, monotonic_applied, monotonic_commit$' \
    '^ +report .last. to add committed_survive$' 'report .commit_term. to add own_term_commit$'
finish
