package peers

import (
	"crypto/tls"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/authority"
	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

func TestEveryBitOfTheMeantIncarnationIsCompared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own := NewIncarnation()
		for _, meant := range seeds.Flipped(own[:]) {
			c, s := net.Pipe()
			go admit(s, testToken, time.Now().Add(time.Second), func(*Preface) Verdict { // ends with the handshake
				return Verdict{Code: Welcome, Own: own}
			})
			_, err := greet(c, testToken, Preface{Kind: KindRaft, Meant: Incarnation(meant)}, time.Second)
			if !errors.Is(err, ErrOtherIncarnation) {
				t.Fatalf("%x passes for %x: %v", own, meant, err)
			}
		}
	})
}

// A configuration serves all peers, so it must not keep the name of the first.
func TestEachDialVerifiesItsOwnHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := authority.New()
		server, shared := portTLS(t, ca, "node-1.example", time.Hour), &tls.Config{RootCAs: ca.Roots()}
		for _, host := range []string{"node-1.example", "node-10.example", "node-1.example.org", "a.node-1.example", "node-1", "node-1.example"} {
			c, s := net.Pipe()
			go tls.Server(s, server).Handshake() // ends with the pipe
			c.SetDeadline(time.Now().Add(time.Second))
			_, err := tlsDial(t.Context(), c, shared, host+":6225")
			c.Close()
			if RejectedCertificate(err) == (host == "node-1.example") {
				t.Errorf("%s: %v", host, err)
			}
		}
	})
}
