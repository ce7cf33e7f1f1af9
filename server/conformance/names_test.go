package conformance

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/codec"
)

// SECURITY.md: a client cannot release a lock that is held under another name, although it knows the fencing token.
func TestNoSimilarNameReleasesOrRenews(t *testing.T) {
	t.Parallel()
	names := []string{"shop", "sho", "hop", "shop2", "shop.", "a-shop", "-"}
	tokenOf := func(name string) string { return "the-token-of-the-client-" + name }
	var lines strings.Builder
	for _, name := range names {
		fmt.Fprintln(&lines, tokenOf(name), name)
	}
	path := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(path, []byte(lines.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	in := start(t, "CLIENT_TOKENS_FILE="+path)
	dial := func(wire, name string) *client {
		in.token = tokenOf(name)
		return in.dialWithBacklog(t, wire, fewFrames)
	}

	for _, wire := range []string{"v1", "3", "0.3"} { // a release of 0.1 has no token
		for _, owner := range []string{"shop", "-"} {
			key := "seat-" + wire + owner
			holder := dial(wire, owner)
			token := holder.grant(1, 1, 250, key)
			for _, name := range names {
				if name == owner {
					continue
				}
				other := dial(wire, name)
				ownToken := other.grant(2, 1, 250, key+"-other")
				other.send(other.wire.AppendRelease(other.wire.AppendRelease(nil, 3, ownToken, []byte(key+"-other")), 4, token, []byte(key)))
				other.want(released(wire, 'R', 3, ownToken, key+"-other"))
				other.want(released(wire, 'N', 4, token, key))
				if wire == "v1" {
					other.send(other.wire.AppendRequest(nil, &codec.Request{Op: codec.Extend, Token: token, Lease: time.Minute, Key: []byte(key)}))
					other.want(released(wire, 'N', 0, token, key))
				}
			}
			dial(wire, owner).release(5, token, key)
		}
	}
}
