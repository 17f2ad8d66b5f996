// Counts the ticks of a timer, which follows the machine's clock.
package main

import (
	"fmt"
	"net/http"
	"os"
	"sync/atomic"
	"time"
)

func main() {
	var ticks atomic.Int64
	go func() {
		for range time.Tick(time.Millisecond) {
			ticks.Add(1)
		}
	}()
	count := func(response http.ResponseWriter, _ *http.Request) { fmt.Fprint(response, ticks.Load()) }
	panic(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), http.HandlerFunc(count)))
}
