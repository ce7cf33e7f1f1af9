//go:build compat

package compat

import (
	"bufio"
	"flag"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
)

var source = flag.String("source", "", "directory with the source of the release; ruby, and python with the dependencies of the client, must be on PATH")

// buyer is a program of testdata that runs with the client of the release.
type buyer struct {
	name   string
	input  io.Closer
	exited chan struct{}
	err    error // once exited

	mu     sync.Mutex
	tokens []string
}

// startBuyers starts one buyer for each language.
func startBuyers(t *testing.T, f *fleet.Fleet) (buyers []*buyer) {
	goSource, err := filepath.Abs("testdata/buyer.go")
	must(t, err)
	goBuyer := filepath.Join(t.TempDir(), "buyer")
	run(t, "", "go", "-C", *source, "build", "-buildvcs=false", "-o", goBuyer, goSource)

	var addresses []string
	for _, n := range f.Members {
		addresses = append(addresses, n.HTTP)
	}
	env := append(os.Environ(), "TICKETING_URL="+strings.Join(addresses, ","), "TICKETING_CLIENT_TOKEN="+f.Token,
		"PYTHONPATH="+filepath.Join(*source, "python/src"), "RUBYLIB="+filepath.Join(*source, "ruby/lib"))
	for _, line := range [][]string{{goBuyer}, {"ruby", "testdata/buyer.rb"}, {"python", "-B", "testdata/buyer.py"}} {
		cmd := exec.CommandContext(t.Context(), line[0], line[1:]...)
		cmd.Env, cmd.Stderr, cmd.SysProcAttr = env, t.Output(), daemon.DieWithUs()
		buyers = append(buyers, startBuyer(t, cmd))
	}
	return buyers
}

func startBuyer(t *testing.T, cmd *exec.Cmd) *buyer {
	output, err := cmd.StdoutPipe()
	must(t, err)
	b := &buyer{name: cmd.String(), exited: make(chan struct{})}
	b.input, err = cmd.StdinPipe()
	must(t, err)
	must(t, cmd.Start())
	go func() { // ends with the process, which the end of the test kills
		defer close(b.exited)
		for lines := bufio.NewScanner(output); lines.Scan(); {
			b.mu.Lock()
			b.tokens = append(b.tokens, strings.Fields(lines.Text())...)
			b.mu.Unlock()
		}
		b.err = cmd.Wait()
	}()
	t.Cleanup(func() { <-b.exited })
	return b
}

func (b *buyer) tokenCount() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.tokens)
}

func (b *buyer) hasExited() bool {
	select {
	case <-b.exited:
		return true
	default:
		return false
	}
}

// awaitPurchases waits until each buyer has made a whole further purchase.
func awaitPurchases(t *testing.T, buyers []*buyer) {
	t.Helper()
	const twoPurchases = 4 // tokens; the first may have begun before
	for _, b := range buyers {
		want := b.tokenCount() + twoPurchases
		await(t, "a purchase by "+b.name, func() bool { return b.hasExited() || b.tokenCount() >= want })
		if b.hasExited() {
			t.Fatalf("%s: %v", b.name, b.err)
		}
	}
}

// finish lets the buyer end, and returns all the tokens that it held.
func (b *buyer) finish(t *testing.T) []string {
	t.Helper()
	must(t, b.input.Close())
	await(t, "the end of "+b.name, b.hasExited)
	if b.err != nil {
		t.Errorf("%s: %v", b.name, b.err)
	}
	return b.tokens
}
