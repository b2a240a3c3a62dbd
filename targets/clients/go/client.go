// Package harrow is for writing client programs and check programs for harrow.
//
// A client program passes one function for each operation to Serve. A check program passes one function to Check.
// Values are what encoding/json gives and takes. Numbers arrive as json.Number, so that they stay exact.
package harrow

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime/debug"
	"strings"
	"time"
)

// A Request asks for one operation.
type Request struct {
	F       string // the name of the operation
	Key     string
	Value   any    // the argument: [expected, new] for cas, the steps for txn
	Node    int    // the node to ask
	Address string // of that node
	Client  int    // from 1, or 0 for a call of harrow itself, such as "ready"
}

// A Handler performs one operation. Its context expires shortly before harrow stops waiting for the outcome.
type Handler func(ctx context.Context, request Request) Outcome

// An Outcome is what OK, Fail, Retry and Unknown return.
type Outcome struct {
	Type  string `json:"type"` // "ok", "fail", "retry" or "info"
	Value any    `json:"value,omitempty"`
	Error string `json:"error,omitempty"`
	Node  any    `json:"node,omitempty"`
}

// OK says that the operation took effect.
func OK(value any) Outcome { return Outcome{Type: "ok", Value: value} }

// Fail says that the operation did not take effect, and never will. The reason is an error or a string.
func Fail(reason any) Outcome { return Outcome{Type: "fail", Error: oneLine(reason)} }

// Retry says that the operation did not take effect, as when nothing was sent. harrow may try it again.
func Retry(reason any) Outcome { return Outcome{Type: "retry", Error: oneLine(reason)} }

// Unknown says that the operation may have taken effect, or may still do so. If in doubt, return this.
func Unknown(reason any) Outcome { return Outcome{Type: "info", Error: oneLine(reason)} }

// AnsweredBy adds the node that answered, by its id or its address.
func (o Outcome) AnsweredBy(node any) Outcome {
	o.Node = node
	return o
}

// Decode stores a value, such as that of a Request, in what into points to, as json.Unmarshal does.
func Decode(value, into any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return newDecoder(bytes.NewReader(text)).Decode(into)
}

// Serve calls the handler for each request in a goroutine, and returns nil when the run is over.
// A panic in a handler is an unknown outcome. A runtime error, such as a nil pointer, also fails the run.
func Serve(handlers map[string]Handler) error {
	channel, err := net.FileConn(os.Stdin) // this socket carries both the requests and the answers
	if err != nil {
		return fmt.Errorf("harrow must start this program, from a target file whose `client` returns shared = true: %w",
			err)
	}
	defer channel.Close()
	if _, err := io.WriteString(channel, `{"type":"ready"}`+"\n"); err != nil {
		return err
	}

	for decoder := newDecoder(channel); ; {
		var c call
		if err := decoder.Decode(&c); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		go func() {
			// Concurrent writes to a connection do not mix. If harrow is gone, the next read reports that.
			_, _ = channel.Write(append(c.perform(handlers[c.F]), '\n'))
		}()
	}
}

// The part of the timeout that a handler gets. The rest is for its answer to reach harrow.
const handlerShare = 0.9

type call struct {
	Request
	ID      int64
	Timeout float64
}

type answer struct {
	ID int64 `json:"id"`
	Outcome
	Exception   bool   `json:"exception,omitempty"`
	Stack       string `json:"stack,omitempty"`
	Unsupported bool   `json:"unsupported,omitempty"`
}

func (c call) perform(handler Handler) (line []byte) {
	if handler == nil {
		return answer{ID: c.ID, Outcome: Fail("no function for '" + c.F + "'"), Unsupported: true}.encode()
	}
	defer func() {
		if line == nil {
			reason := fmt.Sprint("panic: ", recover())
			stack := fmt.Sprintf("%s\n%s", reason, debug.Stack())
			fmt.Fprint(os.Stderr, stack)
			line = answer{ID: c.ID, Outcome: Unknown(reason), Exception: true, Stack: stack}.encode()
		}
	}()

	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(c.Timeout*handlerShare*float64(time.Second)))
	defer cancel()
	outcome := handler(ctx, c.Request)
	if outcome.Type == "" {
		panic("the function for '" + c.F + "' must return OK, Fail, Retry or Unknown")
	}
	return answer{ID: c.ID, Outcome: outcome}.encode()
}

func (a answer) encode() []byte {
	line, err := json.Marshal(a)
	if err != nil {
		panic(err)
	}
	return line
}

func newDecoder(r io.Reader) *json.Decoder {
	decoder := json.NewDecoder(r)
	decoder.UseNumber()
	return decoder
}

func oneLine(reason any) string { return strings.Join(strings.Fields(fmt.Sprint(reason)), " ") }
