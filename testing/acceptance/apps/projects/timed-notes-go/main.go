// Stores each POST in a file that is named by the time, and lists those files for a GET.
package main

import (
	"encoding/json"
	"log"
	"net/http"
	"os"
	"strconv"
	"time"
)

var started = time.Now().UnixNano()

func store(w http.ResponseWriter, r *http.Request) {
	now := time.Now().UnixNano()
	if err := os.WriteFile("notes/"+strconv.FormatInt(now, 10), nil, 0o644); err != nil {
		log.Fatal(err)
	}
	json.NewEncoder(w).Encode([]any{now, json.Number(r.Header.Get("Byzantine-Time")), started})
}

func list(w http.ResponseWriter, _ *http.Request) {
	entries, err := os.ReadDir("notes")
	if err != nil {
		log.Fatal(err)
	}
	names := []json.Number{}
	for _, entry := range entries {
		names = append(names, json.Number(entry.Name()))
	}
	json.NewEncoder(w).Encode(names)
}

func main() {
	if err := os.MkdirAll("notes", 0o755); err != nil {
		log.Fatal(err)
	}
	http.HandleFunc("POST /", store)
	http.HandleFunc("GET /", list)
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), nil))
}
