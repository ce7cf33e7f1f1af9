package deploy

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/load/frames"
)

// mountSecret points dir/..data at a new directory in one rename, as the kubelet updates a Secret volume.
func mountSecret(t *testing.T, dir, token string) {
	t.Helper()
	version, link := t.TempDir(), filepath.Join(dir, "..data_tmp")
	if err := errors.Join(os.WriteFile(filepath.Join(version, "token"), []byte(token), 0o600),
		os.Symlink(version, link), os.Rename(link, filepath.Join(dir, "..data"))); err != nil {
		t.Fatal(err)
	}
}

// accepts reports whether a node accepts a token from a client and on the admin API.
func accepts(t *testing.T, n *fleet.Node, token string) (asClient, asAdmin bool) {
	t.Helper()
	if c, err := frames.Open(n.Addr, "", []byte(token), time.Minute); err == nil {
		_, _ = c.Write(frames.AppendAcquire(nil, 0, 1, 1, []byte(token)))
		reply, err := c.Next(time.Minute)
		asClient = err == nil && reply.Token > 0
		_ = c.Close()
	}
	r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.Admin+"/status", nil)
	r.Host, r.Close = "ticketing.shop.svc", true // an unknown host name requires the token even on loopback
	r.Header.Set("Authorization", "Bearer "+token)
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	return asClient, resp.StatusCode == http.StatusOK
}

func TestSecretRotatesWithoutASignal(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	const before, after = "token-before-rotation", "token-after-rotation"
	dir := t.TempDir()
	mountSecret(t, dir, before)
	file := filepath.Join(dir, "..data", "token")
	bin, err := daemon.Build(t.Context(), daemon.Product, dir)
	if err != nil {
		t.Fatal(err)
	}
	f, err := fleet.New(fleet.Options{Bin: bin, Nodes: 3, Dir: dir, Election: 2 * time.Second, Own: func(*fleet.Node) []string {
		return []string{"LOG_LEVEL=info", "CLIENT_TOKENS_FILE=" + file, "ADMIN_TOKEN_FILE=" + file, "PEER_TOKEN_FILE=" + file}
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.Kill)
	if err := f.Start(t.Context()); err != nil {
		t.Fatal(err)
	}

	mountSecret(t, dir, after)
	var leader *fleet.Node
	stale := func(n *fleet.Node) bool { return strings.Count(n.Log(1<<20), "token file reloaded") < 2 }
	for deadline := time.Now().Add(time.Minute); leader == nil || slices.ContainsFunc(f.Members, stale); <-time.After(50 * time.Millisecond) {
		leader = f.Leader()
		if time.Now().After(deadline) {
			t.Fatal("the token files were not reloaded")
		}
	}
	for token, want := range map[string]bool{before: false, after: true} {
		if asClient, asAdmin := accepts(t, leader, token); asClient != want || asAdmin != want {
			t.Errorf("%s: accepted from a client %v, on the admin API %v; want %v", token, asClient, asAdmin, want)
		}
	}

	// A restarted member knows only the new peer token.
	follower := f.Members[(slices.Index(f.Members, leader)+1)%len(f.Members)]
	if err := errors.Join(follower.Stop(), follower.Start(), f.Ready(time.Minute)); err != nil {
		t.Error(err)
	}
}
