// The server of cas.c, with a goroutine for each client.
package main

import (
	"bufio"
	"fmt"
	"log"
	"net"
	"os"
	"sync"
)

var (
	lock   sync.Mutex
	value  int64 = -1
	hasBug bool
)

func execute(operation string, first, second int64) int64 {
	lock.Lock()
	defer lock.Unlock()
	if operation == "w" {
		value = first
	}
	if operation != "c" {
		return value
	}
	if value != first {
		return 0
	}
	if hasBug {
		lock.Unlock()
		lock.Lock()
	}
	value = second
	return 1
}

func serve(client net.Conn) {
	defer client.Close()
	for lines := bufio.NewScanner(client); lines.Scan(); {
		var operation string
		var first, second int64
		fmt.Sscan(lines.Text(), &operation, &first, &second)
		fmt.Fprintln(client, execute(operation, first, second))
	}
}

func main() {
	hasBug = os.Args[2] == "yes"
	listener, err := net.Listen("tcp", os.Args[1]+":7000")
	for err == nil {
		var client net.Conn
		if client, err = listener.Accept(); err == nil {
			go serve(client)
		}
	}
	log.Fatal(err)
}
