package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/client"
)

// Mistyped keys among many good ones, all over one broker and a real server whose client token has a prefix: each is told
// to its own caller, and nobody else learns of it.
func TestForbiddenKeys(t *testing.T) {
	const secret = "0123456789abcdef"
	server, err := product()
	if err != nil {
		t.Fatal(err)
	}
	tokens := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(tokens, []byte(secret+" web seat-\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	p, err := daemon.StartProduct(daemon.Options{Bin: server, Env: []string{"CLIENT_TOKENS_FILE=" + tokens}, Token: secret})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Kill()
	broker, err := client.Open(p.Addr, client.Token(secret))
	if err != nil {
		t.Fatal(err)
	}
	defer broker.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	var buyers sync.WaitGroup
	for i := range 64 {
		buyers.Go(func() {
			for n := range 10 {
				key, want := fmt.Sprintf("seat-%d", (i+n)%8), error(nil)
				if n == 5 && i%8 == 0 {
					key, want = fmt.Sprintf("sead-%d", i), client.ErrForbidden
				}
				ticket, err := broker.Acquire(ctx, key, client.Wait(time.Minute), client.Work(0))
				if !errors.Is(err, want) {
					t.Errorf("acquire %s: %v, want %v", key, err, want)
				}
				if err == nil {
					err = ticket.Release(ctx)
				}
				if err != nil && want == nil {
					t.Errorf("release %s: %v", key, err)
				}
			}
		})
	}
	buyers.Wait()
	c := console{"TICKETING_ADDR": p.Addr, "TICKETING_CLIENT_TOKEN": secret}
	if code, _, errs := c.run("acquire", "sead-12"); code != exitUsage {
		t.Errorf("exit code %d, %q; want %d", code, errs, exitUsage)
	}
}
