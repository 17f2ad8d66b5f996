// Command partial reads only the start of each body, counts /hit, and says whether it was asked to
// close the connection.
package main

import (
	"fmt"
	"log"
	"net/http"
	"os"
)

func main() {
	hits := 0
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/hit" {
			hits++
		}
		_, _ = r.Body.Read(make([]byte, 10))
		_, _ = fmt.Fprintf(w, "[%d,%t]", hits, r.Close)
	})
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), nil))
}
