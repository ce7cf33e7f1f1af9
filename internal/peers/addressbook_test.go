package peers

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const memberName = "member-1.test:6225"

var errNoSuchName = errors.New("no such name")

// fakeNames is a name server with one answer.
type fakeNames struct {
	mu      sync.Mutex
	answer  string // empty: errNoSuchName
	takes   time.Duration
	lookups int
}

func (f *fakeNames) set(answer string, takes time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.answer, f.takes, f.lookups = answer, takes, 0
}

func (f *fakeNames) resolve(ctx context.Context, _ string) ([]string, error) {
	f.mu.Lock()
	answer, takes := f.answer, f.takes
	f.lookups++
	f.mu.Unlock()
	select {
	case <-time.After(takes):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if answer == "" {
		return nil, errNoSuchName
	}
	return []string{answer}, nil
}

// withBook runs f in virtual time. Its function finds checks the result and the duration of one lookup.
func withBook(t *testing.T, f func(b *addressBook, names *fakeNames, finds func(want string, within time.Duration))) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		names := &fakeNames{}
		b := newAddressBook(names.resolve)
		f(b, names, func(want string, within time.Duration) {
			t.Helper()
			began := time.Now()
			got, err := b.find(t.Context(), memberName)
			if took := time.Since(began); err != nil || !slices.Equal(got, []string{want}) || took > within {
				t.Errorf("found %v (%v) after %v, want %s within %v", got, err, took, want, within)
			}
		})
		<-time.After(lookupTimeout) // then all lookups have ended
	})
}

func TestAKnownNameNeedsNoNameServer(t *testing.T) {
	withBook(t, func(_ *addressBook, names *fakeNames, finds func(string, time.Duration)) {
		names.set("10.0.0.1:6225", time.Second)
		finds("10.0.0.1:6225", time.Second)
		names.set("", 0)
		finds("10.0.0.1:6225", 0)
		names.set("", time.Hour)
		for range 600 {
			finds("10.0.0.1:6225", recallAfter)
			<-time.After(80 * time.Millisecond)
		}
		names.mu.Lock()
		defer names.mu.Unlock()
		if names.lookups > 60 {
			t.Errorf("%d lookups in a minute, each of which holds sockets", names.lookups)
		}
	})
}

func TestAMovedPeerIsFoundWhenItsNameResolves(t *testing.T) {
	withBook(t, func(_ *addressBook, names *fakeNames, finds func(string, time.Duration)) {
		names.set("10.0.0.1:6225", 0)
		finds("10.0.0.1:6225", 0)
		names.set("10.0.0.2:6225", time.Millisecond)
		finds("10.0.0.2:6225", time.Millisecond)

		const secondServer = 5 * time.Second // the first name server is down
		names.set("10.0.0.3:6225", secondServer)
		finds("10.0.0.2:6225", recallAfter)
		<-time.After(secondServer)
		finds("10.0.0.3:6225", recallAfter)

		names.set("10.0.0.4:6225", 0) // while the last lookup is unanswered
		<-time.After(askAgainAfter)
		finds("10.0.0.4:6225", 0)
	})
}

func TestAPeersOriginStandsInUntilItsNameResolves(t *testing.T) {
	withBook(t, func(b *addressBook, names *fakeNames, finds func(string, time.Duration)) {
		if _, err := b.find(context.Background(), memberName); !errors.Is(err, errNoSuchName) {
			t.Errorf("an unknown name: %v", err)
		}
		origin := &net.TCPAddr{IP: net.IPv4(10, 0, 0, 9), Port: 40000}
		b.noteOrigin(memberName, origin)
		finds("10.0.0.9:6225", 0)
		names.set("10.0.0.1:6225", 0)
		finds("10.0.0.1:6225", 0)
		names.set("", 0)
		b.noteOrigin(memberName, origin)
		finds("10.0.0.1:6225", 0)
	})
}
