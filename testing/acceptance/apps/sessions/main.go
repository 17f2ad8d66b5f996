// A counter whose responses show where their connections began: each has a random number that
// was drawn for its connection, and its position on it. POST /panic counts, and then panics.
// POST /reset counts, and then resets the connection, as a server does that closes it too early.
package main

import (
	"context"
	"encoding/json"
	"log"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"sync/atomic"
)

type session struct {
	ID       uint32 `json:"id"`
	Position int    `json:"position"`
	Total    uint64 `json:"total"`
}

type sessionKey struct{}

func main() {
	var total atomic.Uint64
	count := func(out http.ResponseWriter, request *http.Request) {
		own := request.Context().Value(sessionKey{}).(*session)
		if own.Position == 0 {
			own.ID = rand.Uint32()
		}
		own.Position++
		own.Total = total.Add(1)
		if request.URL.Path == "/panic" {
			panic(http.ErrAbortHandler)
		}
		if request.URL.Path == "/reset" {
			// A failure shows in the response.
			connection, _, _ := http.NewResponseController(out).Hijack()
			_ = connection.(*net.TCPConn).SetLinger(0)
			_ = connection.Close()
			return
		}
		// A client that has disconnected needs no response.
		_ = json.NewEncoder(out).Encode(own)
	}
	server := http.Server{
		Addr:    "127.0.0.1:" + os.Getenv("PORT"),
		Handler: http.HandlerFunc(count),
		ConnContext: func(parent context.Context, _ net.Conn) context.Context {
			return context.WithValue(parent, sessionKey{}, &session{})
		},
	}
	log.Fatal(server.ListenAndServe())
}
