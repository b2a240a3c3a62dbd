// A stand-in for your server. A connection carries one line: "KEY" reads, "KEY NEW" writes, "KEY OLD NEW" compares.
package main

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
)

var (
	log    = must(os.OpenFile("log", os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o644))
	values = map[string]string{}
	lock   sync.Mutex
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func perform(key string, arguments []string) string {
	lock.Lock()
	defer lock.Unlock()
	value, found := values[key]
	if !found {
		value = "null"
	}
	if len(arguments) == 2 && arguments[0] != value {
		return "mismatch"
	}
	if len(arguments) > 0 {
		value = arguments[len(arguments)-1]
		must(fmt.Fprintf(log, "\n%s %s end", key, value))
		must(0, log.Sync())
		values[key] = value
	}
	return value
}

func answer(connection net.Conn) {
	defer connection.Close()
	if line, err := bufio.NewReader(connection).ReadString('\n'); err == nil {
		words := strings.Split(line[:len(line)-1], " ")
		fmt.Fprintln(connection, perform(words[0], words[1:]))
	}
}

func main() {
	for records := bufio.NewScanner(log); records.Scan(); {
		if words := strings.Fields(records.Text()); len(words) == 3 && words[2] == "end" { // a crash may cut a record
			values[words[0]] = words[1]
		}
	}
	listener := must(net.Listen("tcp", os.Args[1]+":7000"))
	for {
		go answer(must(listener.Accept()))
	}
}
