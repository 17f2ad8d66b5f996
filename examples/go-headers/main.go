// Tickets takes its time and randomness from request headers, so it needs no launcher.
package main

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"net/http"
	"os"
	"strconv"
	"sync"
	"time"
)

// agreed returns the time and the random number generator that every replica has for this request.
func agreed(request *http.Request) (time.Time, *rand.Rand, error) {
	millis, err := strconv.ParseInt(request.Header.Get("Byzantine-Time"), 10, 64)
	if err != nil {
		return time.Time{}, nil, errors.New("Byzantine-Time must be milliseconds since 1970")
	}
	seed, err := hex.DecodeString(request.Header.Get("Byzantine-Seed"))
	if err != nil || len(seed) != 32 {
		return time.Time{}, nil, errors.New("Byzantine-Seed must be 32 bytes in hexadecimal")
	}
	return time.UnixMilli(millis).UTC(), rand.New(rand.NewChaCha8([32]byte(seed))), nil
}

type ticket struct {
	ID     string    `json:"id"`
	Issued time.Time `json:"issued"`
}

func main() {
	var lock sync.Mutex
	// A slice, because the order of a map would differ between replicas.
	tickets := []ticket{}

	http.HandleFunc("POST /tickets", func(out http.ResponseWriter, request *http.Request) {
		now, random, err := agreed(request)
		if err != nil {
			http.Error(out, err.Error(), http.StatusBadRequest)
			return
		}
		issued := ticket{fmt.Sprintf("%016x%016x", random.Uint64(), random.Uint64()), now}
		lock.Lock()
		defer lock.Unlock()
		tickets = append(tickets, issued)
		json.NewEncoder(out).Encode(issued)
	})
	http.HandleFunc("GET /tickets", func(out http.ResponseWriter, _ *http.Request) {
		lock.Lock()
		defer lock.Unlock()
		json.NewEncoder(out).Encode(tickets)
	})
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), nil))
}
