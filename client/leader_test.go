package client

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/authority"
	"github.com/ticketing-go/ticketing/internal/testkit/faulty"
)

const followerOfB = "a:1> on login always: notice b:1\na:1> on acquire always: moved b:1\n"

func TestFollowsAdvertisedLeader(t *testing.T) {
	play(t, "a:1+b:1,c:1", followerOfB, func(s *stage) {
		s.is(s.hold("k").Release(background))
		if log := s.logged(); log != "" {
			t.Errorf("log %s", log)
		}
		s.ready()
		s.do("a:1> forget")
		s.do("a:1> on acquire always: moved c:1")
		s.do("b:1> on connect always: cut")
		s.do("b:1> now cut")
		s.pass(time.Millisecond)
		time.AfterFunc(500*time.Millisecond, func() { s.do("a:1> now notice c:1") })
		if o := <-s.start(background, "k"); o.err != nil || o.took > time.Second {
			t.Errorf("%v after %v, want a grant of the next leader", o.err, o.took)
		}
		s.pass(10 * time.Second)
		dials := len(s.saw("b:1", "connect"))
		s.pass(time.Minute)
		if more := len(s.saw("b:1", "connect")) - dials; more > 0 {
			t.Errorf("the former leader was dialed %d more times", more)
		}
	})
}

func TestUnreachableLeaderIsNamed(t *testing.T) {
	for addrs, follow := range map[string]bool{"a:1": true, "a:1+b:1": false} {
		play(t, addrs, followerOfB, func(s *stage) {
			_, err := s.acquire("k", Wait(20*time.Second))
			s.is(err, ErrTimeout, ErrNotConnected)
			if !strings.Contains(err.Error(), `"b:1"`) || s.logged() != "" {
				t.Errorf("error %v, log %s", err, s.logged())
			}
		}, FollowLeader(follow))
	}
}

func TestLeaderIsRecognizedUnderAnAlias(t *testing.T) {
	placed(t, "a:1,b:1", "a:1> hello flags=0 key=x:1\na:1> on login: notice y:1\nb:1> hello key=y:1", func(s *stage) {
		s.ready()
		s.hold("k")
		s.hold("k")
		s.do("b:1> on connect always: cut")
		s.do("b:1> now cut")
		time.AfterFunc(time.Second, func() { s.do("a:1> now hello key=x:1") })
		if o := <-s.start(background, "k"); o.err != nil || o.took != time.Second || len(s.saw("a:1", "acquire")) != 1 {
			t.Errorf("%v after %v, want a grant as soon as the next leader serves", o.err, o.took)
		}
	})
}

func TestLoadBalancerIsRedialed(t *testing.T) {
	play(t, "a:1", "on login x8: notice x:1", func(s *stage) { s.hold("k") })
}

func TestAdvertisedAddressOfAnotherServerIsNotUsed(t *testing.T) {
	placed(t, "a:1+b:1", followerOfB+"a:1> hello flags=0 key=a:1\nb:1> hello sequence=2", func(s *stage) {
		_, err := s.acquire("k")
		s.is(err, ErrNotConnected, errOtherCluster)
	})
}

// The certificates name 127.0.0.1, as listed, and not the advertised host.
func TestFollowingVerifiesTheCertificate(t *testing.T) {
	verifyAdvertised(t, "on login always: notice leader.invalid:1")
}

func TestLearnedMemberVerifiesTheCertificate(t *testing.T) {
	verifyAdvertised(t, `hello; raw "PLISTED leader.invalid:1\n"; hello flags=0`)
}

// verifyAdvertised checks the certificate of leader.invalid:1, of which the listed server tells by its script.
// LISTED stands for that server's address.
func verifyAdvertised(t *testing.T, script string) {
	trusted := authority.New()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(trusted.File())
	serve := func(cert tls.Certificate) *faulty.Server {
		l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{cert}})
		if err != nil {
			t.Fatal(err)
		}
		s := faulty.Serve(l, "", func(faulty.Event) {})
		t.Cleanup(s.Close)
		if err := s.Do("hello"); err != nil {
			t.Fatal(err)
		}
		return s
	}
	follower := serve(trusted.Pair("server"))
	if err := follower.Do(strings.Replace(script, "LISTED", follower.Addr(), 1)); err != nil {
		t.Fatal(err)
	}
	for leader, want := range map[*faulty.Server]error{serve(trusted.Pair("server")): nil, serve(authority.New().Pair("server")): ErrCanceled} {
		ctx, cancel := context.WithCancel(background)
		b := openQuietly(t, follower.Addr(), TLSConfig(&tls.Config{RootCAs: roots}), Observe(onUnknownAuthority(cancel)),
			Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, network, strings.Replace(addr, "leader.invalid:1", leader.Addr(), 1))
			}))
		for ctx.Err() == nil && !hasReached(b, "leader.invalid:1") {
			<-time.After(10 * time.Millisecond)
		}
		if _, err := b.Acquire(ctx, "k", Work(0)); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
		cancel()
	}
}

func hasReached(b *Broker, addr string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.ContainsFunc(b.nodes, func(n *node) bool { return n.addr == addr && n.reached })
}

type onUnknownAuthority func()

func (f onUnknownAuthority) Observe(e Event) {
	if _, ok := errors.AsType[x509.UnknownAuthorityError](e.Err); ok {
		f()
	}
}
