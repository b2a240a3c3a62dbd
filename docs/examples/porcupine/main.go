// A check program that lets porcupine decide whether registers are linearizable. In a checkout of harrow:
//
//	go build -o porcupine .
//	harrow check RUN --program ./porcupine
//
// In a scenario, write check("porcupine", { argv = { "./porcupine" } }).
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"math"

	"github.com/anishathalye/porcupine"

	"harrow"
)

// A step is what an operation requires of a register, and what it does to it. Values are JSON texts, and "" is none.
type step struct {
	index         int
	expects, sets string
	unknown       bool // the client got no answer
}

var register = porcupine.Model{
	Init: func() any { return "null" },
	Step: func(state, input, _ any) (bool, any) {
		s := input.(*step)
		if s.expects != "" && s.expects != state {
			return s.unknown, state // a cas without an answer may have found another value
		}
		if s.sets != "" {
			return true, s.sets
		}
		return true, state
	},
}

func text(value any) string {
	encoded, err := json.Marshal(value)
	if err != nil {
		log.Fatal(err)
	}
	return string(encoded)
}

// stepOf returns nil for an operation that had no effect and saw nothing.
func stepOf(op harrow.Operation) (*step, error) {
	s := &step{index: op.Index, unknown: op.Status == "info" || op.Status == "pending"}
	pair, _ := op.Argument.([]any)
	switch {
	case op.F != "read" && op.F != "write" && (op.F != "cas" || len(pair) != 2):
		return nil, fmt.Errorf("operation %d is not a read, a write or a cas of [old, new]", op.Index)
	case op.F == "read" && op.Status == "ok", op.F == "cas" && op.Status == "fail" && op.Result != nil:
		s.expects = text(op.Result)
	case op.F == "read" || op.Status == "fail":
		return nil, nil
	case op.F == "write":
		s.sets = text(op.Argument)
	default:
		s.expects, s.sets = text(pair[0]), text(pair[1])
	}
	return s, nil
}

// An operation without an answer never returns. It can then take effect after all others, which is like not at all.
func timed(op harrow.Operation, s *step) porcupine.Operation {
	out := porcupine.Operation{Input: s, Call: int64(math.Round(op.Invoked * 1e9)), Return: math.MaxInt64}
	if !s.unknown {
		out.Return = int64(math.Round(*op.Completed * 1e9))
	}
	return out
}

// firstUnexplained returns the index of the operation that returned first among those that the longest order lacks.
func firstUnexplained(ops []porcupine.Operation) int {
	_, info := porcupine.CheckOperationsVerbose(register, ops, 0)
	var longest []int
	for _, order := range info.PartialLinearizations()[0] {
		if len(order) > len(longest) {
			longest = order
		}
	}
	explained := make([]bool, len(ops))
	for _, i := range longest {
		explained[i] = true
	}
	var first *porcupine.Operation
	for i := range ops {
		if !explained[i] && (first == nil || ops[i].Return < first.Return) {
			first = &ops[i]
		}
	}
	return first.Input.(*step).index
}

func judge(history []harrow.Operation) harrow.Verdict {
	var keys []string // in order of first use, so that the answer is always the same
	byKey := map[string][]porcupine.Operation{}
	for _, op := range history {
		s, err := stepOf(op)
		if err != nil {
			return harrow.Verdict{Verdict: "unknown", Message: err.Error()}
		}
		if s == nil {
			continue
		}
		key := text(op.Key)
		if byKey[key] == nil {
			keys = append(keys, key)
		}
		byKey[key] = append(byKey[key], timed(op, s))
	}

	for _, key := range keys {
		if !porcupine.CheckOperations(register, byKey[key]) {
			return harrow.Verdict{
				Verdict:    "invalid",
				Cause:      "not linearizable",
				Message:    "no order explains the operations on the key " + key,
				Operations: []int{firstUnexplained(byKey[key])},
			}
		}
	}
	return harrow.Verdict{Verdict: "valid", Message: fmt.Sprintf("linearizable keys: %d", len(keys))}
}

func main() {
	if err := harrow.Check(judge); err != nil {
		log.Fatal(err)
	}
}
