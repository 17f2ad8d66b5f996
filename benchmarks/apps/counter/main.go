// Command counter is the app of the benchmarks. POST /add reads its body and increments a
// counter, and GET / returns the counter. It listens on the port in PORT.
package main

import (
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
	"sync/atomic"
)

func main() {
	var count atomic.Uint64
	http.HandleFunc("POST /add", func(w http.ResponseWriter, r *http.Request) {
		if _, err := io.Copy(io.Discard, r.Body); err != nil {
			http.Error(w, "the body is incomplete", http.StatusBadRequest)
			return
		}
		respond(w, count.Add(1))
	})
	http.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		respond(w, count.Load())
	})
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), nil))
}

func respond(w http.ResponseWriter, count uint64) {
	w.Header().Set("Content-Type", "application/json")
	// A client that has disconnected needs no response.
	_, _ = io.WriteString(w, `{"count":`+strconv.FormatUint(count, 10)+"}")
}
