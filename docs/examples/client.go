// A client program for the store of docs/guides/your-own-system.md. Build it with `go build client.go`, and let the
// target file's `client` return { argv = { cluster.here .. "/client" } }.
package main

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"time"
)

type request struct {
	ID              int
	F, Key, Address string
	Value           json.RawMessage
	Timeout         float64
}

// perform returns the outcome, and the name and content of the field that goes with it.
func perform(r request) (outcome, field string, content any) {
	method, pair := "PUT", []json.RawMessage{nil, r.Value} // the expected and the new value
	if r.F == "read" {
		method, pair[1] = "GET", nil
	}
	if r.F == "cas" {
		pair = nil
		json.Unmarshal(r.Value, &pair)
	}
	call, _ := http.NewRequest(method, "http://"+r.Address+":8080/k/"+r.Key, bytes.NewReader(pair[1]))
	if r.F == "cas" {
		call.Header.Set("Old", string(pair[0]))
	}
	driver := http.Client{Timeout: time.Duration(r.Timeout * 0.8 * float64(time.Second))}
	response, err := driver.Do(call)
	if err != nil {
		return "info", "error", err.Error() // it may have happened
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	switch {
	case err != nil:
		return "info", "error", err.Error()
	case response.StatusCode == 412:
		return "fail", "error", "mismatch"
	case len(text) == 0:
		return "ok", "value", nil
	}
	return "ok", "value", json.RawMessage(text)
}

func main() {
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	out.Encode(map[string]any{"type": "ready"})
	for r := (request{}); in.Decode(&r) == nil; r = (request{}) {
		outcome, field, content := perform(r)
		out.Encode(map[string]any{"id": r.ID, "node": r.Address, "type": outcome, field: content})
	}
}
