#!/usr/bin/env bash
# The habits of home-made recorders: harrow asks for all that it needs at once, and an option describes each habit.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

files=(history)
gives() { # NAME VERDICT CONDITION [RULE...]: checks the files; the condition is for jq
    local rules=("${@:4}")
    run check "${files[@]}" --json "${rules[@]/#/--field=}"
    expect "$1" [ "$(jq ".verdict == \"$2\" and ($3)" out.txt)" = true ]
}
offers() { echo "any(.readings[]; .verdict == \"$1\" and (.command | contains(\"$2\")))"; }
notes() { echo "(.detail | contains(\"$1\"))"; }
now=0
record() { # TYPE F VALUE [FIELDS]: a whole operation, after the one before it
    now=$((now + 10))
    echo "{\"process\":\"ann\",\"type\":\"$1\",\"f\":\"$2\",\"value\":$3,${4:+$4,}\"start\":$now,\"end\":$((now + 5))}"
}
event() { printf '{"process":%s,"type":"%s","f":"%s","value":%s,"time":%s}\n' "$@"; }

printf '{"who":%s,"do":"%s","in":{"n":%s},"how":"%s","from":%s,"to":%s}\n' \
    7 save 4 fine 11 12 8 save 5 lost 13 14 7 look 5 fine 15 16 9 look 4 fine 17 18 >"it's mine"
run check "it's mine"
expect_said "the first message has all fields and words" 254 'in\.n +4, 5$' 'do +"save", "look"' 'how +"fine", "lost"'
command=$(sed -n 's/^  harrow //p' err.txt)
for rule in process=who f=do value=in.n type=how ok=fine info=lost start=from end=to; do
    command=${command/" ${rule%=*}=..."/" $rule"}
done
command=${command/...=read/look=read}
eval "run ${command/...=write/save=write}"
expect_said "and its command needs one edit" 1 'read by client 9 returned 4'
eval "run ${command/...=write/save=write} --field who.skip=9"
expect_said "skipped records are counted" 0 'skipped 1 record, first in line 4'

{ record ok put 3 '"hit":false' && record ok del null && record ok get -1 '"hit":false'; } >history
gives "a value or a flag may mean no such key" unknown "$(offers valid absent=-1) and $(offers valid hit.absent=false)"
{ record ok put -1 && record ok get -1 && record ok put 2 && record info get -1 '"hit":false'; } >>history
gives "that value may be written, too" valid true absent=-1
gives "and it matches before the operations are renamed" valid "($(notes 'matches nothing') | not)" absent=-1
gives "the flag of a read that timed out says nothing" valid true hit.absent=false
{ record ok put 3 && record ok get 3 && record fail get null '"error":"no \"k\""'; } >history
gives "failed reads are counted" valid "$(notes '1 read failed: no ') and $(notes error.absent=)"
eval "run check history $(jq -r '.detail | capture("(?<option>--field .*), where").option' out.txt)"
expect_status "and the option for their error works" 1
gives "a rule that matches nothing is named, and the hint stays" valid \
    "$(notes 'error.absent=no matches nothing') and $(notes 'if an error means')" error.absent=no
for rule in absent=-1 info=late 'error.fail=*late*' skip=ping; do
    gives "so is $rule" valid "$(notes "--field $rule matches nothing")" "$rule"
done
run check history --field error.absent=no --quiet
expect_said "also in the text" 0 'error.absent=no matches nothing'
run convert history --field error.absent=no
expect_said "and by convert" 0 'error.absent=no matches nothing'
gives "but not one that another rule overrides" invalid "($(notes 'matches nothing') | not)" \
    'error.info=*' 'error.absent=no *'
gives "an error may mean no such key" invalid '.lines[-1] == 3' 'error.absent=no "k"'
{ record ok put 3 && record 404 get null; } >history
gives "and so may a type" invalid '.lines == [1, 2]' absent=404

printf '{:process 0, :type :%s, :f :%s, :value [3 %s]%s}\n' invoke write 7 '' ok write 7 '' invoke read nil '' \
    fail read nil ', :error [:key-does-not-exist "not found"]' >history
gives "Maelstrom's error for a missing key needs no option" invalid "$(notes 'counts as a read of null')"
printf '0\t:%s\t:%s\t[3 %b\n' invoke write '7]' ok write '7]' invoke read 'nil]' \
    fail read 'nil]\t[:key-does-not-exist not found]' >history
gives "nor in its history.txt" invalid "$(notes 'counts as a read of null')"
sed -i 1,2d history
gives "and it is right before the first write" valid "$(notes 'counts as a read of null')"
{ record ok add 2 '"result":2' && record ok add 3 '"result":3' && record ok read 5; } >history
gives "results that repeat the amounts are no totals" valid "$(notes 'only repeat their amounts')"
{ record ok add 2 '"result":2' && record ok add 3 '"result":5' && record ok add 1 '"result":1'; } >history
gives "unless one differs" invalid "$(notes 'an increment of')"

for change in 'write 2 2' 'delete null null'; do
    read -r f argument seen <<<"$change"
    { record ok write 1 && record fail "$f" "$argument" "\"error\":\"it's late, \$USER\""; } >history
    record ok read "$seen" >>history
    gives "the error of a failed $f is quoted" invalid "$(notes "it's late, \$USER")"
    eval "run check history $(jq -r '.detail | capture("(?<option>--field .*), where").option' out.txt)"
    expect_status "and its option works" 0
done
{ record "" write 1 && record late write 2 && record "" read 2 && record "" read 1; } >history
gives "a word may be empty; clients keep their names" invalid "$(notes 'client ann (session 2)')" ok= 'info=*'
gives "or are named by their lines" invalid "$(notes 'client of line 4')" ok= 'info=*' process=none
record ok write 1 '"code":"LATE"' >history
gives "an outcome without a meaning is named" valid "$(notes LATE)" outcome=code
{ record ok write 1 '"r":{"Err":5}' && record ok read null '"r":{"Ok":null}'; } >history
gives "an outcome may be a variant" valid true outcome=r info=Err

two_keys() { # FORMAT for an operation, its key and its value
    # shellcheck disable=SC2059
    printf "{\"type\":\"ok\",$1,\"start\":%s,\"end\":%s}\n" put a 1 1 2 put b 2 3 4 get a 1 5 6 >history
}
two_keys '"op":{"%s":{"k":"%s","v":%s}}'
gives "a key may be inside a variant" unknown "$(offers valid 'key=op.*.k')" f=op 'value=op.*.v'
two_keys '"f":"%s","args":["%s",%s]'
gives "or in the rest of a list" unknown "$(offers valid key=args.0)" value=args.1
two_keys '"f":"%s","value":{"k":"%s","v":%s}'
gives "or in the rest of the value" unknown "$(offers valid key=value.k)" value=value.v

printf '{"type":"ok","f":"%s","value":%s,"time":%s,"took":%s}\n' write 1 110 5 write 2 130 6 read 1 150 25 >history
gives "a time and a duration are offered" unknown "$(offers valid 'end=time --field duration=took')"
gives "a duration works alone" valid true duration=took
printf '{"type":"ok","f":"%s","value":%s,"time":%s,"took":%s}\n' write 1 60 5 write 2 130 40 read 1 150 5 >history
gives "but its time may be the start" unknown "$(offers valid start=time)" duration=took
printf '{"c":%s,"f":"%s","value":%s,"a":%s,"b":%s}\n' 1 write 1 50 55 2 write 2 60 null 3 read 2 70 75 1 read 1 80 85 \
    >history
gives "a client is not a time" unknown \
    "$(offers invalid end=b) and all(.readings[]; .command | test(\"=c\") | not)" ok=null
gives "no end means an unknown outcome" invalid "$(notes '1 operation without an end')" ok=null start=a end=b
expect_refused "unless no record has one" '"end" is missing' check history --field ok=null --field start=a
printf '{"type":"ok","f":"%s","value":%s,"a":{"s":%s,"n":%s},"b":[%s,%s]}\n' \
    write 1 1700000000 900 1700000000 999 read null 1700000001 5 1700000001 7 >history
gives "a time may have seconds and nanoseconds" invalid '.lines == [1, 2]' start=a.s+a.n end=b.0+b.1
event 0 invoke write 1 5 0 invoke read null 6 0 ok read 1 7 >history
expect_refused "an operation that stays open needs an option" 'unfinished=info' check history
gives "with which it may take effect" valid '.operations == 2' unfinished=info

{ echo '{"run":{"ops":[' && record ok write 1 && echo , && record ok read null && echo ']}}'; } >history
expect_refused "a list inside an object is found" 'harrow check history --field events=run.ops' check history
gives "and its records keep their lines" invalid '.lines == [2, 4]' events=run.ops
{ record ok write 1 && record ok read 1; } | sed 's/.*/[&]/' >history
gives "arrays may follow one another" valid '.operations == 2'

{ event 0 invoke read null 30 0 ok read null 40 && printf '{"proc'; } >first
event 1 invoke write 1 10 1 ok write 1 20 | gzip >second
: >empty
files=(empty first empty second)
gives "several files are merged by time" invalid '.cut_short and .locations[-1] == {file: "second", line: 2}'
gives "or follow one another" valid true order=line
expect_refused "they need times" 'need times' check first second --field time=none
event 2 ok read 1 50 >third
expect_refused "an error names its file" 'third:1 ' check first second third

for i in $(seq 600); do event 0 invoke write "$i" "$i" 0 ok write "$i" "$i"; done >history
event 0 invoke read null 700 0 ok read 3 701 >>history
files=(history)
gives "rules that change nothing lose no line" invalid '.lines[-1] == 1202' value=value outcome=none
finish
