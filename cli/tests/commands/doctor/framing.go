// An app on net/http. With the argument "own", it still contains that server but listens with its own.
package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"sync/atomic"
)

const response = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n"

var count atomic.Int64

func main() {
	listener, err := net.Listen("tcp", "127.0.0.1:"+os.Args[1])
	if err != nil {
		panic(err)
	}
	if len(os.Args) == 2 {
		panic(http.Serve(listener, http.HandlerFunc(handle)))
	}
	for {
		if connection, err := listener.Accept(); err == nil {
			go serve(connection)
		}
	}
}

func handle(writer http.ResponseWriter, request *http.Request) {
	switch request.URL.Path {
	case "/overrun":
		writer.Header().Set("Content-Length", "2")
		fmt.Fprint(writer, "ok")
		fmt.Fprint(writer, "surplus")
	case "/hijack":
		connection, _, _ := writer.(http.Hijacker).Hijack()
		fmt.Fprint(connection, response+"oksurplus")
		serve(connection)
	case "/strict":
		if body, _ := io.ReadAll(request.Body); string(body) != "{}" {
			panic("malformed")
		}
	default:
		fmt.Fprint(writer, count.Add(1))
	}
}

// serve frames every response correctly, so only its refusals tell it from net/http.
func serve(connection net.Conn) {
	defer connection.Close()
	reader := bufio.NewReader(connection)
	for {
		request, err := http.ReadRequest(reader)
		if err != nil {
			return
		}
		io.Copy(io.Discard, request.Body)
		if request.Method == http.MethodHead {
			fmt.Fprint(connection, response)
		} else {
			fmt.Fprint(connection, response+"ok")
		}
		if request.Close {
			return
		}
	}
}
