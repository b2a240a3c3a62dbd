// The client program: one function for each operation. Replace call with your system's driver.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"log"
	"net"

	"harrow"
)

func call(ctx context.Context, request harrow.Request, values ...any) harrow.Outcome {
	connection, err := new(net.Dialer).DialContext(ctx, "tcp", request.Address+":7000")
	if err != nil {
		return harrow.Retry(err) // nothing was sent
	}
	defer connection.Close()
	deadline, _ := ctx.Deadline()
	connection.SetDeadline(deadline)

	line, _ := json.Marshal(request.Key) // what arrived as JSON has no error
	for _, value := range values {
		text, _ := json.Marshal(value)
		line = append(append(line, '\t'), text...) // JSON text has no tab or newline
	}
	if _, err := connection.Write(append(line, '\n')); err != nil {
		return harrow.Unknown(err) // it may have happened
	}
	answer, err := bufio.NewReader(connection).ReadString('\n')
	if err != nil {
		return harrow.Unknown(err)
	}
	if answer == "mismatch\n" {
		return harrow.Fail("mismatch")
	}
	return harrow.OK(json.RawMessage(answer))
}

func read(ctx context.Context, request harrow.Request) harrow.Outcome {
	return call(ctx, request)
}

func write(ctx context.Context, request harrow.Request) harrow.Outcome {
	return call(ctx, request, request.Value)
}

func cas(ctx context.Context, request harrow.Request) harrow.Outcome {
	pair := request.Value.([]any) // the expected value and the new one
	return call(ctx, request, pair[0], pair[1])
}

func ready(ctx context.Context, request harrow.Request) harrow.Outcome {
	return harrow.OK(call(ctx, request).Type == "ok")
}

func main() {
	handlers := map[string]harrow.Handler{"read": read, "write": write, "cas": cas, "ready": ready}
	if err := harrow.Serve(handlers); err != nil {
		log.Fatal(err)
	}
}
