// A shop that uses the clock, every standard source of randomness, and the order of a map.
package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	secure "crypto/rand"
	"encoding/json"
	"fmt"
	"log"
	older "math/rand"
	"math/rand/v2"
	"net/http"
	"os"
	"sync"
	"time"
)

type object = map[string]any

func newID() string {
	id := make([]byte, 16)
	secure.Read(id)
	return fmt.Sprintf("%x", id)
}

func main() {
	var lock sync.Mutex
	opened, orders := time.Now(), map[string]object{}
	route := func(pattern string, answer func(*http.Request) any) {
		http.HandleFunc(pattern, func(out http.ResponseWriter, request *http.Request) {
			lock.Lock()
			defer lock.Unlock()
			json.NewEncoder(out).Encode(answer(request))
		})
	}
	route("GET /about", func(*http.Request) any { return opened })
	route("POST /orders", func(request *http.Request) any {
		order := object{"id": newID(), "placed": time.Now(), "discount": rand.Float64()}
		json.NewDecoder(request.Body).Decode(&order)
		orders[order["id"].(string)] = order
		// Background work that overlaps with later requests.
		go func() {
			for range 5 {
				_, _ = newID(), rand.Int()
				time.Sleep(time.Millisecond)
			}
		}()
		return order
	})
	route("GET /orders", func(*http.Request) any {
		var some []object
		for _, order := range orders {
			if some = append(some, order); len(some) == 20 {
				break
			}
		}
		return some
	})
	route("POST /sessions", func(*http.Request) any {
		return object{"token": newID(), "pin": older.Intn(10000), "offers": rand.Perm(5), "at": time.Now().UnixNano()}
	})
	route("POST /keys", func(*http.Request) any {
		key, _ := ecdsa.GenerateKey(elliptic.P256(), secure.Reader)
		signature, _ := ecdsa.SignASN1(secure.Reader, key, make([]byte, 32))
		return object{"x": key.X, "signature": signature}
	})
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), nil))
}
