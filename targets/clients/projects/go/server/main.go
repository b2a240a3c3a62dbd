// A stand-in for your server. A connection carries one line of JSON values, with tabs between them:
// KEY reads, KEY NEW writes, and KEY OLD NEW compares first.
package main

import (
	"bufio"
	"cmp"
	"fmt"
	"hash/crc32"
	"log"
	"net"
	"os"
	"strings"
	"sync"
)

var (
	file   *os.File // the log
	values = map[string]string{}
	lock   sync.Mutex
)

// After a failed write or sync, nobody knows what the disk has. The next start finds out.
func stopOn(err error) {
	if err != nil {
		log.Fatal("stopping: ", err)
	}
}

func must[T any](value T, err error) T {
	stopOn(err)
	return value
}

func record(key, value string) string {
	return fmt.Sprintf("%s\t%s\t%d\n", key, value, crc32.ChecksumIEEE([]byte(key+value)))
}

// Reads the log, and writes it again, since what can be read after a crash may not be on the disk yet.
func recoverLog() {
	old, err := os.ReadFile("log")
	if !os.IsNotExist(err) {
		stopOn(err)
	}
	for line := range strings.Lines(string(old)) {
		fields := strings.Split(line, "\t")
		if len(fields) == 3 && line == record(fields[0], fields[1]) { // a crash may tear the last record
			values[fields[0]] = fields[1]
		}
	}
	file = must(os.Create("log.new"))
	for key, value := range values {
		must(file.WriteString(record(key, value)))
	}
	stopOn(file.Sync())
	stopOn(os.Rename("log.new", "log"))
	stopOn(must(os.Open(".")).Sync()) // a file's name is durable only after a sync of its directory
}

func perform(key string, arguments []string) string {
	lock.Lock()
	defer lock.Unlock()
	value := cmp.Or(values[key], "null")
	if len(arguments) == 2 && arguments[0] != value {
		return "mismatch"
	}
	if len(arguments) > 0 {
		value = arguments[len(arguments)-1]
		must(file.WriteString(record(key, value)))
		stopOn(file.Sync())
		values[key] = value
	}
	return value
}

func answer(connection net.Conn) {
	defer connection.Close()
	if line, err := bufio.NewReader(connection).ReadString('\n'); err == nil {
		fields := strings.Split(line[:len(line)-1], "\t")
		fmt.Fprintln(connection, perform(fields[0], fields[1:]))
	}
}

func main() {
	recoverLog()
	listener := must(net.Listen("tcp", os.Args[1]+":7000"))
	for {
		go answer(must(listener.Accept()))
	}
}
