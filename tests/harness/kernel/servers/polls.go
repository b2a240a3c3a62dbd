// polls prints how many milliseconds a sleep of 1 ms takes on average, while another goroutine polls the clock.
package main

import (
	"fmt"
	"time"
)

func main() {
	const sleeps = 20
	go func() {
		for {
			time.Now()
		}
	}()
	start := time.Now()
	for i := 0; i < sleeps; i++ {
		time.Sleep(time.Millisecond)
	}
	fmt.Println(time.Since(start).Milliseconds() / sleeps)
	time.Sleep(time.Hour)
}
