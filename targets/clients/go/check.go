package harrow

import (
	"encoding/json"
	"errors"
	"io"
	"os"
)

// An Operation is part of a history. `harrow help HistoryOp` describes the fields. Times are in seconds.
type Operation struct {
	Index     int
	Process   int
	Node      int // 0 if it is not known
	F         string
	Key       string
	Argument  any
	Result    any
	Status    string // "ok", "fail", "info" or "pending"
	Error     string
	Intended  *float64
	Invoked   float64
	Completed *float64 // nil if the operation never completed
	Final     bool
}

// A Verdict is the answer of a check.
type Verdict struct {
	Verdict    string `json:"verdict"`         // "valid", "invalid" or "unknown"
	Cause      string `json:"cause,omitempty"` // the same few words for each failure of this kind, such as "lost update"
	Message    string `json:"message,omitempty"`
	Operations []int  `json:"operations,omitempty"` // the indexes of the operations that the report highlights
}

// Check passes the history to judge, and gives its verdict to harrow. What judge prints goes to standard error.
func Check(judge func(history []Operation) Verdict) error {
	var history []Operation
	for decoder := newDecoder(os.Stdin); ; {
		var operation Operation
		if err := decoder.Decode(&operation); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return err
		}
		history = append(history, operation)
	}

	stdout := os.Stdout
	os.Stdout = os.Stderr
	defer func() { os.Stdout = stdout }()
	return json.NewEncoder(stdout).Encode(judge(history))
}
