// Command fanout is the baseline of the benchmarks: a proxy that copies each request to several
// apps and returns the majority's response, with no order, proof or disk.
//
//	PORT=8080 fanout 127.0.0.1:8081 127.0.0.1:8082 127.0.0.1:8083 127.0.0.1:8084
//
// Concurrent requests reach the apps in different orders, so often no response has a majority. The
// proxy then returns the most common one, which favors the baseline: it is not counted as failed.
package main

import (
	"bytes"
	"io"
	"log"
	"net/http"
	"os"
	"time"
)

const (
	maxBodyBytes = 16 << 20
	// More than the clients of any benchmark, so that every connection to an app is reused.
	idleConnections = 8192
	appTimeout      = time.Minute
)

// A response is comparable, so that equal ones can be counted. The zero value is a failed call.
type response struct {
	status      int
	contentType string
	body        string
}

type proxy struct {
	apps      []string
	transport http.RoundTripper
}

func main() {
	if len(os.Args) < 2 {
		log.Fatal("no apps given; usage: PORT=8080 fanout HOST:PORT...")
	}
	transport := &http.Transport{
		MaxIdleConnsPerHost:   idleConnections,
		DisableCompression:    true,
		ResponseHeaderTimeout: appTimeout,
	}
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), &proxy{os.Args[1:], transport}))
}

func (p *proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := readAll(http.MaxBytesReader(w, r.Body, maxBodyBytes), r.ContentLength)
	if err != nil {
		http.Error(w, "the body is incomplete or too large", http.StatusBadRequest)
		return
	}
	// Calls outlive the handler: an app that is outvoted or late must still get the request.
	method, target, header := r.Method, r.URL.RequestURI(), r.Header
	responses := make(chan response, len(p.apps))
	for _, app := range p.apps {
		go func() { responses <- p.call(method, "http://"+app+target, header, body) }()
	}
	chosen, ok := vote(responses, len(p.apps))
	if !ok {
		http.Error(w, "no majority of the apps responded", http.StatusBadGateway)
		return
	}
	w.Header().Set("Content-Type", chosen.contentType)
	w.WriteHeader(chosen.status)
	// A client that has disconnected needs no response.
	_, _ = io.WriteString(w, chosen.body)
}

func (p *proxy) call(method, url string, header http.Header, body []byte) response {
	request, err := http.NewRequest(method, url, bytes.NewReader(body))
	if err != nil {
		return response{}
	}
	request.Header = header
	received, err := p.transport.RoundTrip(request)
	if err != nil {
		return response{}
	}
	defer received.Body.Close()
	content, err := readAll(received.Body, received.ContentLength)
	if err != nil {
		return response{}
	}
	return response{received.StatusCode, received.Header.Get("Content-Type"), string(content)}
}

// vote returns as soon as a response has a majority, and otherwise the most common one. It reports
// false unless a majority of the apps responded.
func vote(responses <-chan response, apps int) (response, bool) {
	var best response
	votes, responded := map[response]int{}, 0
	for range apps {
		next := <-responses
		if next.status == 0 {
			continue
		}
		responded++
		votes[next]++
		if votes[next] > votes[best] {
			best = next
		}
		if votes[best] > apps/2 {
			break
		}
	}
	return best, responded > apps/2
}

// readAll allocates once if the length is known.
func readAll(body io.Reader, length int64) ([]byte, error) {
	if length < 0 || length > maxBodyBytes {
		return io.ReadAll(body)
	}
	content := make([]byte, length)
	_, err := io.ReadFull(body, content)
	return content, err
}
