// The functions that mock.py calls.
package main

import (
	"context"
	"fmt"
	"log"
	"math"
	"math/big"
	"os"
	"time"

	"harrow"
)

var released = make(chan struct{})

func perform(ctx context.Context, r harrow.Request) harrow.Outcome {
	switch r.F {
	case "fields":
		deadline, _ := ctx.Deadline()
		left := time.Until(deadline).Seconds()
		return harrow.OK([]any{r.F, r.Key, r.Node, r.Address, r.Client, left > 500 && left < 1000})
	case "ok":
		return harrow.OK(nil).AnsweredBy(1)
	case "fail":
		return harrow.Fail("mismatch").AnsweredBy("10.0.0.1")
	case "retry":
		return harrow.Retry("refused")
	case "unknown":
		return harrow.Unknown(fmt.Errorf("lost"))
	case "throw":
		panic("first\nsecond")
	case "nothing":
		return harrow.Outcome{}
	case "nan":
		return harrow.OK(math.NaN())
	case "chatter":
		fmt.Println("chatter on standard output")
	case "increment":
		var number big.Int
		if err := harrow.Decode(r.Value, &number); err != nil {
			panic(err)
		}
		return harrow.OK(number.Add(&number, big.NewInt(1)))
	case "wait":
		<-released
	case "release":
		close(released)
	case "hang":
		select {}
	}
	return harrow.OK(r.Value)
}

func judge(history []harrow.Operation) harrow.Verdict {
	fmt.Println("chatter")
	if len(history) == 0 {
		return harrow.Verdict{Verdict: "valid"}
	}
	first, second := history[0], history[1]
	if first.Node != 2 || first.Invoked <= 1 || second.Completed != nil || !second.Final {
		panic("wrong fields")
	}
	message := fmt.Sprintf("%s %v %s", first.F, first.Argument, second.Error)
	return harrow.Verdict{Verdict: "invalid", Cause: "lost update", Message: message, Operations: []int{second.Index}}
}

func run() error {
	if len(os.Args) > 1 {
		return harrow.Check(judge)
	}
	handlers := map[string]harrow.Handler{}
	for _, f := range []string{"fields", "ok", "fail", "retry", "unknown", "throw", "nothing", "nan", "chatter", "echo",
		"increment", "wait", "release", "hang"} {
		handlers[f] = perform
	}
	return harrow.Serve(handlers)
}

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}
