// Command counter is the app of the benchmarks. POST /add reads its body and increments a
// counter, and GET / returns the counter. It listens on the port in PORT. Given a file, it
// loads the counter from there, and saves it there at SIGTERM.
package main

import (
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"
)

func main() {
	var count atomic.Uint64
	if len(os.Args) > 1 {
		persist(os.Args[1], &count)
	}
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

func persist(file string, count *atomic.Uint64) {
	if text, err := os.ReadFile(file); err == nil {
		saved, err := strconv.ParseUint(string(text), 10, 64)
		if err != nil {
			log.Fatal(err)
		}
		count.Store(saved)
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	go func() {
		<-stop
		if err := os.WriteFile(file, strconv.AppendUint(nil, count.Load(), 10), 0o600); err != nil {
			log.Fatal(err)
		}
		// The history benchmark sets the sidecars' clocks days ahead of the kernel's. They would
		// take the kernel's time for one that the app has chosen, and their snapshots would differ.
		if err := os.Chtimes(file, time.Unix(0, 0), time.Unix(0, 0)); err != nil {
			log.Fatal(err)
		}
		os.Exit(0)
	}()
}

func respond(w http.ResponseWriter, count uint64) {
	w.Header().Set("Content-Type", "application/json")
	// A client that has disconnected needs no response.
	_, _ = io.WriteString(w, `{"count":`+strconv.FormatUint(count, 10)+"}")
}
