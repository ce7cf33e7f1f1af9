package operator

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load/frames"
	"github.com/ticketing-go/ticketing/internal/answer"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

// console is a command line with an environment of its own.
type console map[string]string

func (c console) world(in string) *World {
	return &World{
		Environ: func(k string) (string, bool) { v, ok := c[k]; return v, ok }, In: strings.NewReader(in), Out: io.Discard, Errs: io.Discard,
	}
}

// The exit codes that errors stand for.
const (
	exitGood  = 0
	exitBad   = 1
	exitUsage = 2
)

func codeOf(err error) int {
	switch {
	case err == nil:
		return exitGood
	case errors.Is(err, ErrUsage):
		return exitUsage
	}
	return exitBad
}

// ask runs a command with something on standard input.
func (c console) ask(in string, args ...string) (code int, out, errs string) {
	var o, e bytes.Buffer
	w := c.world(in)
	w.Out, w.Errs = &o, &e
	known, err := Run(context.Background(), w, args)
	if !known {
		return exitUsage, "", "unknown command"
	}
	if err != nil {
		fmt.Fprint(&e, err)
	}
	return codeOf(err), o.String(), e.String()
}

// startDaemon starts a daemon with an admin token and two clients, checkout and resale. It returns
// the surroundings of an operator, and where clients go.
func startDaemon(t *testing.T) (env console, addr string) {
	t.Helper()
	dir := t.TempDir()
	tokens := filepath.Join(dir, "tokens")
	if err := os.WriteFile(tokens, []byte("the-first-client-token checkout\nthe-second-client-token resale\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	d, err := daemon.StartProduct(daemon.Options{Bin: ticketingd, Env: []string{
		"FIRST_TOKEN=1",
		"CLIENT_TOKENS_FILE=" + tokens, "ADMIN_TOKEN=the-admin-token-of-it", "AUDIT_DIR=" + filepath.Join(dir, "audit"),
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.Stop() })
	return console{"AUDIT_DIR": filepath.Join(dir, "audit"), "ADMIN_BIND": d.Admin, "TICKETING_ADMIN_TOKEN": adminToken}, d.Addr
}

// hold takes seat-4711 as checkout, and leaves.
func hold(t *testing.T, addr string) {
	t.Helper()
	c, err := frames.Open(addr, "", []byte("the-first-client-token"), realtime.Hang)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if token, err := c.AcquireKey([]byte("seat-4711"), 200, realtime.Hang); err != nil || token != 1 {
		t.Fatalf("token %d, %v; want 1", token, err)
	}
}

// must runs a command and checks its exit code and parts of what it says. It returns its standard output.
func (c console) must(t *testing.T, in, args string, code int, says ...string) string {
	t.Helper()
	got, out, errs := c.ask(in, strings.Fields(args)...)
	for _, s := range says {
		if !strings.Contains(out+errs, s) {
			t.Errorf("ticketing %s: it says %q, want %q in it", args, out+errs, s)
		}
	}
	if got != code {
		t.Errorf("ticketing %s: exit code %d, want %d; it says %q", args, got, code, out+errs)
	}
	return out
}

// force4711 ends the hold of seat-4711.
const force4711 = "release seat-4711 --force --why complaint"

// From "a buyer complains about seat-4711" to the key free again, with what the commands print, at a real daemon.
func TestAStuckKeyIsFreed(t *testing.T) {
	env, addr := startDaemon(t)
	env.must(t, "", "keys", exitGood, "no active keys")
	hold(t, addr)
	second, err := frames.Open(addr, "", []byte("the-second-client-token"), realtime.Hang)
	if err != nil {
		t.Fatal(err)
	}
	defer second.Close()
	if _, err := second.Write(frames.AppendAcquire(nil, 200, 200, 7, []byte("seat-4711"))); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(realtime.Hang); !strings.Contains(env.must(t, "", "keys", exitGood), "        1  "); <-time.After(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("nobody waits")
		}
	}
	env.must(t, "", "key seat-4711", exitGood, "holder   checkout (disconnected)", "token    1", "1  resale")
	env.must(t, "", "top", exitGood, "waiting: 1, keys held: 1", "seat-4711")
	env.must(t, "", "key seat-1", exitBad, "seat-1 is free")
	env.must(t, "", "release seat-4711 --force", exitUsage, "--why")
	env.must(t, "", force4711+" --yes", exitUsage, "--token")
	stranger := console{"ADMIN_BIND": env["ADMIN_BIND"]}
	stranger.must(t, "", "status", exitGood)
	stranger.must(t, "", "keys", exitBad, "TICKETING_ADMIN_TOKEN")
	stranger.must(t, "seat-4711\n", force4711, exitBad, "TICKETING_ADMIN_TOKEN")
	env.must(t, "seat-4712\n", force4711, exitBad, "nothing was changed")
	env.must(t, "", force4711, exitBad, "nothing was changed")
	env.must(t, "seat-4711\n", force4711, exitGood, "held by checkout (disconnected)", "released: seat-4711, token 1")
	if got, err := second.Next(realtime.Hang); err != nil || got.Op != frames.Granted || got.Token != 2 {
		t.Errorf("who waited gets %+v, %v; want token 2", got, err)
	}
	env.must(t, "", force4711+" --yes --token 1", exitBad, "nothing was changed")

	var k answer.KeyWithQueue
	if err := json.Unmarshal([]byte(env.must(t, "", "key seat-4711 --json", exitGood)), &k); err != nil || k.Holder != "resale" || k.Token != 2 {
		t.Errorf("key --json: %+v, %v", k, err)
	}
	for deadline := time.Now().Add(realtime.Hang); !strings.Contains(env.must(t, "", "audit --key seat-4711 "+env["AUDIT_DIR"], exitGood), "forced"); <-time.After(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the audit does not tell of the release by force")
		}
	}
	env.must(t, "", "key seat-4711", exitGood, "holder   resale", "recent holders", "checkout  token 1  for ", "forced  127.0.0.1: complaint")
	env.must(t, "", "audit --token 1 "+env["AUDIT_DIR"], exitGood, "checkout", "127.0.0.1: complaint", "2 grants and 1 ends")

	env.must(t, "", "keys --json --sort held --limit 5 --prefix seat", exitGood, `"key": "seat-4711"`)
	for _, key := range []string{".", "..", "a/../b", "%2E", "?key=x", "release"} {
		token, err := second.AcquireKey([]byte(key), 200, realtime.Hang)
		if err != nil {
			t.Fatal(err)
		}
		env.must(t, "", "key "+key, exitGood, "holder   resale", fmt.Sprintf("token    %d\n", token))
		env.must(t, "", fmt.Sprintf("release %s --force --why odd --yes --token %d", key, token), exitGood, "released")
		env.must(t, "", "key "+key, exitBad, key+" is free")
	}
}

// The longest answer is read whole, and one that breaks off, or comes from somebody else, is called so.
func TestAnswers(t *testing.T) {
	var all answer.Keys
	for range 1000 {
		all.Keys = append(all.Keys, answer.Key{Key: strings.Repeat("<", 128), Token: 1 << 63, Holder: strings.Repeat("h", 64), Waiters: 16384,
			Address: "[2001:db8:1111:2222:3333:4444:5555:6666]:52114", Held: 212.40591712345, LeaseLeft: 87.594082876, OldestWait: 209.1234567891})
	}
	longest, err := json.MarshalIndent(all, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		page string
		code int
		says string
	}{
		{string(longest), exitGood, strings.Repeat("<", 128)}, {string(longest[:5000]), exitBad, "incomplete response"}, {"<html>", exitBad, "incomplete response"},
	} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, c.page) }))
		console{"ADMIN_BIND": node.URL}.must(t, "", "keys --limit 1000", c.code, c.says)
		node.Close()
	}
}

// A proxy that answers a POST with another address is not taken for a node that has released a key.
func TestSentElsewhere(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			http.Redirect(w, r, "/elsewhere", http.StatusMovedPermanently)
			return
		}
		io.WriteString(w, "{}")
	}))
	defer proxy.Close()
	console{"ADMIN_BIND": proxy.URL}.must(t, "", force4711+" --yes --token 1", exitBad, "/elsewhere", "nothing was changed")
}

// The admin token is not sent in the clear to a node that speaks TLS, whose address was given without https.
func TestANodeWithTLS(t *testing.T) {
	node := httptest.NewUnstartedServer(http.NotFoundHandler())
	node.Config.ErrorLog = log.New(io.Discard, "", 0)
	node.StartTLS()
	defer node.Close()
	env := console{"TICKETING_ADMIN_TOKEN": "the-admin-token-of-it"}
	env.must(t, "", "keys --admin "+node.Listener.Addr().String(), exitBad, "certificate") // nobody has signed it
}

// The port for clients stands beside the one for operators in every log line, and is easily taken for it.
func TestAPortForClients(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() { // ends with l
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			io.WriteString(c, "sha256 UG5Z4Z6h\n")
			defer c.Close()
		}
	}()
	for range 100 { // the greeting races with the request
		console{}.must(t, "", "keys --admin "+l.Addr().String(), exitBad, "is not an admin listener")
		console{}.must(t, "", "keys --admin http://"+l.Addr().String(), exitBad, "is not an admin listener")
	}
}

func TestWatch(t *testing.T) {
	env, addr := startDaemon(t)
	hold(t, addr)
	ctx, cancel := context.WithTimeout(t.Context(), realtime.Hang)
	defer cancel()
	out, in := io.Pipe()
	watched := make(chan int, 1) // its exit code
	w := env.world("")
	w.Out = in
	go func() { // ends with ctx
		_, err := Run(ctx, w, []string{"watch", "seat-"})
		watched <- codeOf(err)
	}()
	var at string
	for _, want := range []string{"held    seat-4711", "free    seat-4711"} {
		var state, key string
		if _, err := fmt.Fscanln(out, &at, &state, &key); err != nil || fmt.Sprintf("%-6s  %s", state, key) != want {
			t.Fatalf("watch: %s %s, %v; want %s", state, key, err, want)
		}
		if state == answer.Held {
			env.must(t, "", force4711+" --yes --token 1", exitGood)
		}
	}
	cancel()
	if code := <-watched; code != exitGood {
		t.Errorf("watch, interrupted: exit code %d", code)
	}
}

// A watch goes on after the end of a stream, and says where changes were missed.
func TestAWatchGoesOn(t *testing.T) {
	t.Parallel()
	streams := make(chan string, 3) // all that are asked for
	streams <- "event: snapshot\ndata: {\"number\":1,\"keys\":[{\"key\":\"a\",\"state\":\"held\"}]}\n\nevent: change\ndata: {\"number\":2,\"keys\":[{\"key\":\"b\",\"state\":\"held\"}]}\n\n"
	streams <- ""
	streams <- "event: snapshot\ndata: {\"number\":3,\"keys\":[{\"key\":\"b\",\"state\":\"held\"}]}\n\n"
	ctx, cancel := context.WithTimeout(t.Context(), realtime.Hang)
	defer cancel()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/watch" {
			return
		}
		select {
		case stream := <-streams:
			if stream == "" {
				http.Error(w, "no leader is known", http.StatusServiceUnavailable)
			}
			_, _ = io.WriteString(w, stream)
		default:
			cancel()
		}
	}))
	defer node.Close()
	var out strings.Builder
	w := console{}.world("")
	w.Out = &out
	if _, err := Run(ctx, w, []string{"watch", "", "--admin", node.Listener.Addr().String()}); err != nil {
		t.Errorf("watch, interrupted: %v", err)
	}
	var said []string
	for line := range strings.Lines(out.String()) {
		said = append(said, strings.Join(strings.Fields(line)[1:], " ")) // without the time
	}
	if got, want := strings.Join(said, ", "), "held a, held b, snapshot, held b"; got != want {
		t.Errorf("it says %q, want %q", got, want)
	}
}
