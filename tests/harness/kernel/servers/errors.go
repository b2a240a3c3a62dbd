// errors NODE ADDRESS_OF_N2 PEER STEPS...: n1 executes the steps on a TCP connection, and prints their results. PEER is
// what the other end does after 0.2 s: "reset", "close" or "stay". With the prefix "own-", that end is in n1's process.
package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const tcpUserTimeout = 18

var names = map[error]string{nil: "ok", io.EOF: "end", syscall.EPIPE: "EPIPE", syscall.ECONNRESET: "ECONNRESET",
	syscall.ETIMEDOUT: "ETIMEDOUT"}

func outcome(_ interface{}, err error) string {
	for known, name := range names {
		if errors.Is(err, known) {
			return name
		}
	}
	return err.Error()
}

func serve(address, action string) {
	listener, _ := net.Listen("tcp", address)
	c, _ := listener.Accept()
	time.Sleep(200 * time.Millisecond)
	if action == "reset" {
		c.(*net.TCPConn).SetLinger(0)
	}
	if action == "stay" {
		time.Sleep(time.Hour)
	}
	c.Close()
}

// Returns how many KB the socket takes.
func fill(c *net.TCPConn, size int) (sum int) {
	c.SetWriteDeadline(time.Now().Add(500 * time.Millisecond))
	for data := make([]byte, size); ; {
		count, err := c.Write(data)
		if sum += count; err != nil {
			return sum / 1000
		}
	}
}

// harrow intercepts reads and writes with one more filter.
func filters() string {
	status, _ := os.ReadFile("/proc/self/status")
	_, rest, _ := strings.Cut(string(status), "Seccomp_filters:")
	count, _, _ := strings.Cut(rest, "\n")
	return count
}

func execute(c *net.TCPConn, steps []string) (results []string) {
	before := filters()
	for _, step := range steps {
		name, text, _ := strings.Cut(step, "=")
		number, _ := strconv.Atoi(text)
		switch name {
		case "read":
			results = append(results, outcome(c.Read(make([]byte, 1))))
		case "write":
			results = append(results, outcome(c.Write(make([]byte, number))))
		case "writev":
			results = append(results, outcome((&net.Buffers{{1}, {2}}).WriteTo(c)))
		case "fill":
			results = append(results, strconv.Itoa(fill(c, number)))
		case "intercepted":
			results = append(results, strconv.FormatBool(filters() != before))
		case "sleep":
			time.Sleep(time.Duration(number) * time.Millisecond)
		case "shut":
			c.CloseWrite()
		case "buffer":
			c.SetWriteBuffer(number)
		case "timeout":
			raw, _ := c.SyscallConn()
			raw.Control(func(fd uintptr) { syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpUserTimeout, number) })
		}
	}
	return results
}

func main() {
	address, peer := os.Args[2]+":7000", os.Args[3]
	if os.Args[1] == "2" {
		serve(address, peer)
		time.Sleep(time.Hour)
	}
	if strings.HasPrefix(peer, "own-") {
		address = "127.0.0.1:7000"
		go serve(address, strings.TrimPrefix(peer, "own-"))
	}
	c, err := net.Dial("tcp", address)
	for ; err != nil; c, err = net.Dial("tcp", address) {
		time.Sleep(10 * time.Millisecond)
	}
	fmt.Println(strings.Join(execute(c.(*net.TCPConn), os.Args[4:]), " "))
	time.Sleep(time.Hour)
}
