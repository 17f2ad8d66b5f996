// Answers each command on standard input with a line. Other lines are ignored.
package main

import (
	"bufio"
	"crypto/ecdsa"
	"crypto/elliptic"
	secure "crypto/rand"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	older "math/rand"
	"net"
	"os"
	"runtime"
	"runtime/pprof"
	"strings"
	"sync"
	"time"
)

var kept = map[int]bool{}

// Those of waits.go.
var timeCommands = map[string]func() any{}

func token(source io.Reader) string {
	bytes := make([]byte, 16)
	if _, err := io.ReadFull(source, bytes); err != nil {
		panic(err)
	}
	return fmt.Sprintf("%x", bytes)
}

func order() string {
	var keys strings.Builder
	for i := 0; i < 30; i++ {
		kept[len(kept)] = true
	}
	for key := range kept {
		fmt.Fprint(&keys, key, ",")
	}
	return keys.String()
}

// Before Go 1.21, the package's own generator is seeded once, and shared by all goroutines.
func oldest() int64 {
	if runtime.Version() < "go1.21" {
		return older.New(older.NewSource(int64(newest()))).Int63()
	}
	return older.Int63()
}

// One word for each source of randomness.
func draw() string {
	device, _ := os.Open("/dev/urandom")
	defer device.Close()
	// First, because in FIPS mode crypto/rand takes a varying number of bytes from the same stream.
	fromDevice := token(device)
	key, _ := ecdsa.GenerateKey(elliptic.P256(), secure.Reader)
	name, _ := os.MkdirTemp(".", "")
	os.Remove(name)
	return fmt.Sprintf("%s %s %d %d %x %d%s %s", token(secure.Reader), fromDevice, oldest(),
		newest(), key.D, maphash.String(maphash.MakeSeed(), "text"), name, order())
}

// Calls into the agent at every stack depth, while the profiler and the collector interrupt.
func descend(depth int) {
	var padding [8]byte
	secure.Read(padding[:])
	newest()
	time.Now()
	if depth > 0 {
		descend(depth - 1)
	}
}

func stress() {
	pprof.StartCPUProfile(io.Discard)
	defer pprof.StopCPUProfile()
	var group sync.WaitGroup
	for i := 0; i < 100; i++ {
		group.Add(1)
		go func() { descend(500); runtime.GC(); group.Done() }()
	}
	group.Wait()
}

// Listens on the port in PORT, and connects to itself.
func machine() {
	server, err := net.Listen("tcp", "127.0.0.1:"+os.Getenv("PORT"))
	if err != nil {
		panic(err)
	}
	client, err := net.Dial("tcp", server.Addr().String())
	if err != nil {
		panic(err)
	}
	host, _ := os.Hostname()
	fmt.Println(host, server.Addr(), client.RemoteAddr())
}

// Listens on all interfaces, and connects to itself.
func everywhere() {
	server, err := net.Listen("tcp", ":"+os.Getenv("PORT"))
	if err != nil {
		panic(err)
	}
	listener = server
	_, err = net.Dial("tcp", "[::1]:"+os.Getenv("PORT"))
	fmt.Println(server.Addr(), err)
}

// Connects to a Unix socket of its own, and to that of another server.
func unixSockets() {
	listener, _ = net.Listen("unix", os.Getenv("OWN"))
	_, own := net.Dial("unix", os.Getenv("OWN"))
	_, other := net.Dial("unix", os.Getenv("PROVIDER"))
	fmt.Println(own, errors.Unwrap(other))
}

var listener net.Listener

var dialed net.Conn

// Keeps the connection open, as a pool does.
func dial() string {
	client, err := net.Dial("tcp", os.Getenv("PROVIDER"))
	if err != nil {
		return fmt.Sprint("blocked: ", errors.Is(err, os.ErrPermission))
	}
	dialed = client
	return "connected"
}

func main() {
	fmt.Println(time.Now().UnixMilli(), draw())
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		switch lines.Text() {
		case "time":
			fmt.Println(time.Now().UnixMilli())
		case "draw":
			fmt.Println(draw())
		case "numbers":
			fmt.Println(token(secure.Reader), oldest(), newest())
		case "draw after background work":
			done := make(chan string)
			go func() { done <- fmt.Sprint(token(secure.Reader), newest(), map[int]int{1: 1}) }()
			<-done
			fmt.Println(draw())
		case "sleep":
			start := time.Now()
			time.Sleep(30 * time.Millisecond)
			fmt.Println(time.Since(start).Milliseconds(), time.Now().UnixMilli())
		case "spin":
			start := time.Now().UnixMilli()
			for time.Now().UnixMilli() == start {
			}
			fmt.Println(time.Now().UnixMilli() - start)
		case "stress":
			stress()
			fmt.Println("done")
		case "machine":
			machine()
		case "everywhere":
			everywhere()
		case "unix":
			unixSockets()
		case "dial":
			fmt.Println(dial())
		case "peer":
			fmt.Println(dialed.RemoteAddr())
		case "again":
			written, _ := dialed.Write([]byte("x"))
			fmt.Println("sent", written)
		case "process":
			path, _ := os.Executable()
			fmt.Println(os.Getpid(), path, os.Getenv("LD_PRELOAD"))
		default:
			if command := timeCommands[lines.Text()]; command != nil {
				fmt.Println(command())
			}
		}
	}
}
