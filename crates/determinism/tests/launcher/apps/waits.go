// The commands that compare times, and that wait for the clock.
package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"time"
)

const pause = 20 * time.Millisecond

var login time.Time

func init() { timeCommands = commands }

var commands = map[string]func() any{
	"log in":  func() any { login = time.Now(); return login.UnixMilli() },
	"compare": compare,
	"expire":  expire,
	"serve":   serve,
	"watch":   watch,
	"pace":    pace,

	"rearm with new timers": func() any { return rearm(false) },
	"rearm with one timer":  func() any { return rearm(true) },

	"token":                 func() any { return token(rand.Reader) },
	"token in a connection": handOver,

	"poll with sleeps":    poll(func() { time.Sleep(pause) }),
	"poll with no sleeps": poll(func() { time.Sleep(0) }),
	"poll with timers":    poll(func() { <-time.After(pause) }),
	"poll with contexts":  poll(awaitContext),
	"poll with deadlines": poll(awaitDeadline),
	"poll with nothing":   poll(func() {}),
	"poll with work":      poll(func() { sha256.Sum256(make([]byte, 1<<16)); time.Now() }),
	"poll with one timer": func() any {
		timer := time.NewTimer(0)
		return poll(func() { <-timer.C; timer.Reset(pause) })()
	},
	"poll with a ticker": func() any {
		ticker := time.NewTicker(pause)
		defer ticker.Stop()
		return poll(func() { <-ticker.C })()
	},
	"retry with sleeps": retry(func() { time.Sleep(5 * pause) }),
	"retry with a ticker": func() any {
		ticker := time.NewTicker(5 * pause)
		defer ticker.Stop()
		return retry(func() { <-ticker.C })()
	},
	"poll the ticks": func() any {
		start, ticker := time.Now(), time.NewTicker(pause)
		defer ticker.Stop()
		for {
			if passed := (<-ticker.C).Sub(start); passed > 0 {
				return passed.Milliseconds()
			}
		}
	},
	"poll in the background": func() any {
		start, done := time.Now(), make(chan any)
		go func() { done <- poll(func() { time.Sleep(pause) })() }()
		return fmt.Sprint(<-done, time.Since(start).Milliseconds())
	},
}

func compare() any {
	expires := login.Add(time.Minute)
	return fmt.Sprint(time.Now().After(expires), time.Since(login), time.Until(expires), time.Now().Sub(login))
}

// The command returns how far the clock has moved when 50 ms have passed by it.
func poll(wait func()) func() any {
	return func() any {
		for start := time.Now(); ; wait() {
			if passed := time.Since(start); passed >= 50*time.Millisecond {
				return passed.Milliseconds()
			}
		}
	}
}

// The command returns how far the clock has moved after 25 waits.
func retry(wait func()) func() any {
	return func() any {
		start := time.Now()
		for i := 0; i < 25; i++ {
			wait()
			time.Now()
		}
		return time.Since(start).Milliseconds()
	}
}

func awaitContext() {
	limited, cancel := context.WithTimeout(context.Background(), pause)
	defer cancel()
	<-limited.Done()
}

func awaitDeadline() {
	reader, writer, _ := os.Pipe()
	defer reader.Close()
	defer writer.Close()
	reader.SetReadDeadline(time.Now().Add(pause))
	if _, err := reader.Read(make([]byte, 1)); !os.IsTimeout(err) {
		panic(err)
	}
}

// Pauses in five ways.
func expire() any {
	awaitContext()
	awaitDeadline()
	limited, cancel := context.WithDeadline(context.Background(), time.Now().Add(pause))
	defer cancel()
	<-limited.Done()
	<-time.After(pause)
	time.Sleep(pause)
	return limited.Err()
}

// Prints by how many seconds the clock of a goroutine that has never waited is ahead, once it is.
func watch() any {
	start := time.Now()
	var look func()
	look = func() {
		if passed := time.Since(start); passed > 0 {
			fmt.Println(int(passed.Seconds()))
		} else {
			time.Sleep(pause)
			go look()
		}
	}
	go look()
	return "watching"
}

// Takes 100 tokens from a bucket that holds one and gains one each ms. Returns the sum of its waits in ms.
func pace() any {
	var waited time.Duration
	next := time.Now()
	for i := 0; i < 100; i++ {
		now := time.Now()
		if rest := next.Sub(now); rest > 0 {
			<-time.After(rest)
			waited += rest
		} else {
			next = now
		}
		next = next.Add(time.Millisecond)
	}
	return waited.Milliseconds()
}

// A callback sets its timer again until 100 ms have passed. Returns how far its clock and the handler's have moved.
func rearm(resets bool) any {
	start, done, timers := time.Now(), make(chan int64), make(chan *time.Timer, 1)
	var look func()
	look = func() {
		timer, passed := <-timers, time.Since(start)
		if rest := 5*pause - passed; rest <= 0 {
			done <- passed.Milliseconds()
		} else if resets {
			timer.Reset(rest)
		} else {
			timer = time.AfterFunc(rest, look)
		}
		timers <- timer
	}
	timers <- time.AfterFunc(pause, look)
	return fmt.Sprint(<-done, time.Since(start).Milliseconds())
}

// As behind a listener that buffers, the goroutine that parses the head is not the one that read it.
func handOver() any {
	drawn := make(chan string)
	go func() {
		head := "GET / HTTP/1.1\r\nbyzantine-time: 1\r\n\r\n"
		http.ReadRequest(bufio.NewReader(strings.NewReader(head)))
		drawn <- token(rand.Reader)
	}()
	return <-drawn
}

// Says when the server begins to read from a connection, and notes the time of its last activity.
type announcing struct{ net.Listener }

type announced struct {
	net.Conn
	isRead bool
	active time.Time
}

func (listener announcing) Accept() (net.Conn, error) {
	connection, err := listener.Listener.Accept()
	return &announced{Conn: connection}, err
}

func (connection *announced) Read(buffer []byte) (int, error) {
	if !connection.isRead {
		connection.isRead = true
		fmt.Println("reading")
	}
	defer func() { connection.active = time.Now() }()
	return connection.Conn.Read(buffer)
}

// Starts a server that echoes a body, and returns its address.
func serve() any {
	listener, _ := net.Listen("tcp", "127.0.0.1:0")
	server := http.Server{ReadTimeout: 90 * time.Second, WriteTimeout: 90 * time.Second, IdleTimeout: pause}
	server.ReadHeaderTimeout = 80 * time.Second
	server.Handler = http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		fmt.Println("handling")
		body, err := io.ReadAll(request.Body)
		fmt.Fprintf(response, "%s %v %d", body, err, time.Now().UnixMilli())
	})
	go server.Serve(announcing{listener})
	return listener.Addr()
}
