// Command orders responds with the time and with random numbers from Go's standard library.
package main

import (
	cryptorand "crypto/rand"
	"encoding/hex"
	"encoding/json"
	"log"
	"math/rand"
	"net/http"
	"os"
	"time"
)

func order(w http.ResponseWriter, _ *http.Request) {
	id := make([]byte, 16)
	if _, err := cryptorand.Read(id); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	fields := map[string]any{
		"id":      hex.EncodeToString(id),
		"dice":    rand.Int31(),
		"created": time.Now().UnixMilli(),
	}
	if err := json.NewEncoder(w).Encode(fields); err != nil {
		log.Print(err)
	}
}

func main() {
	http.HandleFunc("/orders", order)
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), nil))
}
