// Does what app.py describes, with net/http.
package main

import (
	"cmp"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/cookiejar"
	"os"
	"slices"
	"strings"
)

func call(client *http.Client, line string) (string, error) {
	words := strings.Split(line, " ")
	var body io.Reader
	if slices.Contains([]string{"POST", "PUT", "PATCH"}, words[0]) {
		body = strings.NewReader("cents=5")
	}
	request, err := http.NewRequest(words[0], os.Getenv(words[1])+words[2], body)
	if err != nil {
		return "", err
	}
	if words[1] == "FIRST" {
		request.Header.Set("Authorization", os.Getenv("KEY"))
	}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	// Closing a body that has been read cannot fail.
	defer func() { _ = response.Body.Close() }()
	content, err := io.ReadAll(response.Body)
	stated := ""
	if words[0] == "HEAD" {
		stated = response.Header.Get("Content-Length")
	}
	pause := response.Header.Get("Retry-After")
	return fmt.Sprint(response.StatusCode, len(content), " ", cmp.Or(pause, "-"), " ", cmp.Or(stated, "-")), err
}

func main() {
	http.HandleFunc("/", func(out http.ResponseWriter, request *http.Request) {
		// Neither fails for this test's requests, and a missing result fails the test.
		lines, _ := io.ReadAll(request.Body)
		jar, _ := cookiejar.New(nil)
		var results strings.Builder
		for line := range strings.SplitSeq(string(lines), "\n") {
			result, err := call(&http.Client{Jar: jar}, line)
			if err != nil {
				result = "error"
			}
			results.WriteString(result + "\n")
		}
		_, _ = io.WriteString(out, results.String())
	})
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), nil))
}
