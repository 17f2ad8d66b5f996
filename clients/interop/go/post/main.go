// Post sends one POST to each URL and prints the answers. It knows nothing of Byzantine.
package main

import (
	"io"
	"log"
	"net/http"
	"os"
	"strings"
)

func main() {
	for _, url := range os.Args[1:] {
		response, err := http.Post(url, "text/plain", strings.NewReader("tea"))
		if err != nil {
			log.Fatal(err)
		}
		_, err = io.Copy(os.Stdout, response.Body)
		if err != nil || response.StatusCode != http.StatusOK {
			log.Fatal(response.Status, err)
		}
		response.Body.Close()
	}
}
