package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ticketing-go/ticketing/internal/testkit/testenv"
)

// The test binary plays three parts: the tests, the drill itself, and a node of a service that drills can be tried on.
func TestMain(m *testing.M) {
	switch os.Getenv("DRILL_PART") {
	case "node":
		newFake().serve()
	case "drill":
		main()
	default:
		testenv.Clear()
		os.Exit(m.Run())
	}
}

// fake is a node of a lock service of processes that share a directory: who has locked a file there leads, and writes each change
// of the locks to another one. It is no cluster, but kills, pauses and restarts look like those of one. Queues end with their
// leader, and leases stop while there is none.
type fake struct {
	addr, dir, token, fault string
	lead, file              *os.File // lead: locked for as long as it is open

	mu      sync.Mutex
	leading bool
	latest  uint64 // token
	chances int    // that the fault has had
	held    map[string]fakeHold
	queues  map[string][]*fakeWaiter
	unkept  []byte // changes to be written: for longer than a moment only with the fault hasty
}

// fakeChange is a line of the file that every leader finds: the latest token, and what has become of a key. None is free.
type fakeChange struct {
	Latest uint64
	Key    string
	Hold   *fakeHold
}

type fakeHold struct {
	Token uint64
	End   int64 // CLOCK_MONOTONIC
	Lease int64
}

type fakeWaiter struct {
	reply   func([]byte)
	owner   uint64
	key     string
	lease   int64
	settled bool
}

func monotonic() int64 {
	var t unix.Timespec
	unix.ClockGettime(unix.CLOCK_MONOTONIC, &t)
	return t.Nano()
}

func newFake() *fake {
	f := &fake{addr: os.Getenv("BIND"), dir: os.Getenv("FAKE_DIR"), fault: os.Getenv("FAKE_FAULT"),
		held: map[string]fakeHold{}, queues: map[string][]*fakeWaiter{}}
	token, err := os.ReadFile(os.Getenv("CLIENT_TOKENS_FILE"))
	if err != nil {
		panic(err)
	}
	f.token = strings.TrimSpace(string(token))
	return f
}

func (f *fake) serve() {
	l, err := net.Listen("tcp", f.addr)
	if err != nil {
		panic(err)
	}
	// Ends with the process.
	go http.ListenAndServe(os.Getenv("ADMIN_BIND"), http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {}))
	// Ends with the process.
	go f.campaign()
	// Ends with the process.
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			// Ends with its connection.
			go f.session(conn)
		}
	}()
	term := make(chan os.Signal, 1) // one is enough
	signal.Notify(term, syscall.SIGTERM)
	<-term
	f.mu.Lock()
	os.Exit(0)
}

// campaign waits for the lead, and then moves time on.
func (f *fake) campaign() {
	if f.dir != "" {
		var err error
		f.lead, err = os.OpenFile(filepath.Join(f.dir, "lead"), os.O_CREATE|os.O_RDWR, 0o600)
		if err != nil {
			panic(err)
		}
		if err := syscall.Flock(int(f.lead.Fd()), syscall.LOCK_EX); err != nil {
			panic(err)
		}
		if f.file, err = os.OpenFile(filepath.Join(f.dir, "changes"), os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o600); err != nil {
			panic(err)
		}
		f.load()
		if err := os.WriteFile(f.leader(), []byte(f.addr), 0o600); err != nil {
			panic(err)
		}
	}
	f.mu.Lock()
	f.leading = true
	for key, h := range f.held { // order does not matter: every key is treated alike
		h.End = monotonic() + h.Lease
		f.held[key] = h
	}
	f.mu.Unlock()
	for tick := 0; ; tick++ {
		<-time.After(2 * time.Millisecond)
		f.mu.Lock()
		for key, h := range f.held { // order does not matter: every key is treated alike
			if monotonic() >= h.End {
				f.free(key)
			}
		}
		if f.fault != "hasty" || tick%10 == 0 { // 20 ms of answers are lost with the leader
			f.write()
		}
		if f.fault == "crash" && f.latest > 200 {
			fmt.Fprintln(os.Stderr, "the fake has no more room")
			os.Exit(2)
		}
		f.mu.Unlock()
	}
}

// strikes reports whether the fault occurs now: at every nth chance, so that no run goes without it.
func (f *fake) strikes(fault string, nth int) bool {
	if f.fault != fault {
		return false
	}
	f.chances++
	return f.chances%nth == 0
}

// leader is the file that names the leader.
func (f *fake) leader() string { return filepath.Join(f.dir, "leader") }

// keep writes down what has become of a key, before anything is answered.
func (f *fake) keep(key string) {
	if f.dir == "" {
		return
	}
	c := fakeChange{Latest: f.latest, Key: key}
	if h, held := f.held[key]; held {
		c.Hold = &h
	}
	line, _ := json.Marshal(&c)
	f.unkept = append(append(f.unkept, line...), '\n')
	if f.fault != "hasty" {
		f.write()
	}
}

func (f *fake) write() {
	if len(f.unkept) == 0 {
		return
	}
	if _, err := f.file.Write(f.unkept); err != nil {
		panic(err)
	}
	f.unkept = f.unkept[:0]
}

// load does again what former leaders did. A kill may have torn the last line, and what follows begins a new one.
func (f *fake) load() {
	text, _ := os.ReadFile(f.file.Name())
	for line := range bytes.Lines(text) {
		var c fakeChange
		if json.Unmarshal(line, &c) != nil {
			continue
		}
		f.latest = max(f.latest, c.Latest)
		if delete(f.held, c.Key); c.Hold != nil {
			f.held[c.Key] = *c.Hold
		}
	}
	f.unkept = append(f.unkept, '\n')
	f.write()
}

func (f *fake) session(conn net.Conn) {
	defer conn.Close()
	nonce := base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint64(nil, rand.Uint64())[:6])
	fmt.Fprintf(conn, "sha256 %s\n", nonce)
	var buf []byte
	chunk := make([]byte, 4096)
	need := func(n int) bool {
		for len(buf) < n {
			got, err := conn.Read(chunk)
			if err != nil {
				return false
			}
			buf = append(buf, chunk[:got]...)
		}
		return true
	}
	sum := sha256.Sum256([]byte(f.token + nonce))
	if !need(44) || string(buf[:43]) != base64.RawURLEncoding.EncodeToString(sum[:]) {
		return
	}
	buf = buf[44:]
	out := make(chan []byte, 1024) // more than a client of the drill ever has under way
	defer close(out)
	// Ends when out is closed, with the session.
	go func() {
		for b := range out {
			conn.Write(b)
		}
	}()
	var mine []*fakeWaiter
	defer func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		for _, w := range mine {
			w.settled = true
		}
	}()
	for need(1) {
		header := 11
		if buf[0] == 'R' {
			header = 9
		}
		if !need(header) {
			return
		}
		end := -1
		for end < 0 {
			if end = bytes.IndexByte(buf[header:], '\n'); end < 0 && !need(len(buf)+1) {
				return
			}
		}
		if w := f.request(buf[:header], string(buf[header:header+end]), func(b []byte) { out <- b }); w != nil {
			mine = append(mine, w)
		}
		buf = buf[header+end+1:]
	}
}

func frame(op byte, key string, numbers ...uint64) []byte {
	b := []byte{op}
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return append(append(b, key...), '\n')
}

// request carries out one request, and returns a waiter where it must wait.
func (f *fake) request(header []byte, key string, reply func([]byte)) *fakeWaiter {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.leading {
		if addr, _ := os.ReadFile(f.leader()); len(addr) > 0 {
			reply(frame('M', string(addr)))
		} else {
			reply(frame('E', "no_leader"))
		}
		return nil
	}
	if header[0] == 'R' {
		token := binary.BigEndian.Uint64(header[1:])
		h, held := f.held[key]
		switch {
		case held && h.Token == token:
			// Nobody notices where nobody waits.
			waits := slices.ContainsFunc(f.queues[key], func(w *fakeWaiter) bool { return !w.settled })
			if !waits || !f.strikes("lost-release", 2) {
				f.free(key)
			}
			reply(frame('R', key, token))
		case f.fault == "stale-release" && held:
			f.free(key)
			reply(frame('R', key, token))
		default:
			reply(frame('N', key, token))
		}
		return nil
	}
	w := &fakeWaiter{reply: reply, owner: binary.BigEndian.Uint64(header[3:]), key: key,
		lease: int64(header[2]) * int64(time.Second)}
	_, held := f.held[key]
	if f.strikes("silent", 100) { // so long that enough is left when the drill's own stalls are taken off
		<-time.After(2 * time.Second)
	}
	if held && f.strikes("double-grant", 10) {
		held = false
	}
	switch wait := time.Duration(header[1]) * time.Second; {
	case !held:
		f.grant(w)
	case wait == 0:
		reply(frame('T', key, w.owner))
	default:
		f.queues[key] = append(f.queues[key], w)
		time.AfterFunc(wait-90*time.Millisecond, func() {
			f.mu.Lock()
			defer f.mu.Unlock()
			if !w.settled {
				w.settled = true
				reply(frame('T', key, w.owner))
			}
		})
	}
	return w
}

func (f *fake) grant(w *fakeWaiter) {
	f.latest++
	f.held[w.key] = fakeHold{f.latest, monotonic() + w.lease, w.lease}
	f.keep(w.key)
	w.settled = true
	w.reply(frame('A', w.key, f.latest, w.owner))
}

// free ends a hold and hands the key over.
func (f *fake) free(key string) {
	delete(f.held, key)
	f.keep(key)
	for q := f.queues[key]; len(q) > 0; q = f.queues[key] {
		w := q[0]
		if len(q) > 1 && f.strikes("fifo", 2) {
			w, q[1] = q[1], q[0]
		}
		f.queues[key] = q[1:]
		if !w.settled {
			f.grant(w)
			return
		}
	}
}
