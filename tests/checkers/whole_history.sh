#!/usr/bin/env bash
# What a result says is true of the whole history, errors decide only by their kind, and a map loses no value.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

begin() { now=0 && : >h.jsonl; }
op() { # F KEY ARGUMENT [TYPE [RESULT [ERROR]]]: each operation ends before the next begins
    local common="\"process\": 0, \"f\": \"$1\", \"key\": \"$2\""
    echo "{$common, \"type\": \"invoke\", \"value\": $3, \"time\": $((now += 10))}"
    echo "{$common, \"type\": \"${4:-ok}\", \"value\": ${5:-$3}, \"time\": $((now += 10))${6:+, \"error\": \"$6\"}}"
} >>h.jsonl
judge() { run check h.jsonl --model "$@"; }

for model in tasks total-queue; do
    for reason in empty queue.Empty caught-up; do
        begin && op enqueue q 1 && op dequeue q 1000 fail 1000 "$reason" && judge $model
        expect_said "$model: '$reason' means an empty queue" 1 'lost: element 1'
    done
    for reason in "empty reply from server" "the queue is not empty" "connection reset"; do
        begin && op enqueue q 1 && op dequeue q 1000 fail 1000 "$reason" && judge $model
        expect_said "$model: '$reason' does not" 2 'missing, but'
    done
done
echo 'return function(op) op.error = op.error and "empty" return op end' >map.lua
judge tasks --map map.lua
expect_said "an error that a map changes gets its new kind" 1 'lost: element 1'

begin && op write k 1 && op swap k '[1, 2]' fail '[1, 2]' mismatch && op swap k '[1, 3]'
judge cas-register --rename swap=cas
expect_said "so does that of a renamed operation; one false refusal suffices" 2 'operation 1, a cas, was refused'
judge rw-register --rename swap=cas --consistency sequential
expect_status "a sequential store may compare with an earlier value" 0

begin
for element in 1 2 3; do op add a $element && op add b $element && op add c $element; done
op read a null ok '[1]' && op read b null ok '[1, 2, 3]' && op read c null ok '[]'
judge set-full
expect_said "set-full counts the losses of all keys" 1 '\(2 lost elements in this key\); 5 lost in all, in 2 of 3 keys'
op add d 1 && judge set
expect_said "a key that was not read may have lost more" 1 '\(2 lost\); at least 5 lost in all, in 2 of 4 keys'
begin
for queue in a b; do op enqueue $queue 1 && op dequeue $queue 1000 ok null; done
for model in tasks total-queue; do
    judge $model
    expect_said "$model counts the losses of all keys" 1 '; 2 lost in all, in 2 of 2 keys'
done

begin && op enqueue q 1 && op dequeue q null ok 2 && judge total-queue
expect_said "what may still be in the queue is not lost" 1 'not dequeued: element 1 \(0 lost, 1 unexpected'
begin && op enqueue q 1
for _ in 1 2 3; do op dequeue q null ok 1; done
judge fifo
expect_said "a count is not that of the counterexample" 1 '^why .*1 was dequeued 3 times, but enqueued once'

begin && op write a 1 && op write b 1 && op read a null ok 1 && judge register
expect_said "a key that was never read has a remark" 0 '1 key was changed, but never read afterwards'

refused() { # STATEMENT PATTERN
    echo "return function(op) $1 return op end" >map.lua
    judge register --map map.lua
    expect_said "a map cannot do: $1" 254 "$2"
}
begin && op write k '[1, 2]'
refused 'op.argument = { id = 1 }' "argument: a table with the field 'id' cannot be a value"
refused 'op.argument.id = 1' "field 'id'"
refused 'op.argument[0] = 1' "field '0'"
refused 'op.argument = { { n = "many" } }' "field 'n'"
refused 'op.argument.n = 1' 'n = 1 cannot have an element 2'
finish
