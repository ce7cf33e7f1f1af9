package peers

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers/memnet"
	"github.com/ticketing-go/ticketing/internal/testkit/authority"
	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

// portCalls are the ways to reach the port of testPort.
var portCalls = map[string]func(Dialer) error{
	"dial": func(d Dialer) error {
		c, _, err := d.Dial(portAddress, Preface{Kind: KindRaft}, time.Second)
		if err != nil {
			return err
		}
		_ = c.Close() // the port has closed it
		return nil
	},
	"ask": func(d Dialer) error {
		_, err := d.Ask(portAddress, Preface{}, &Question{Op: OpHello}, time.Second)
		return err
	},
	"probe":   func(d Dialer) error { return d.Probe(portAddress, Preface{}, time.Second) },
	"command": func(d Dialer) error { return adminOf(d).Abandon() },
	"recover": func(d Dialer) error {
		_, _, err := adminOf(d).Recover(context.Background(), Bootstrap{}, Recovery{}, []byte("state"))
		return err
	},
}

func adminOf(d Dialer) Admin {
	return Admin{Peer: portAddress, Network: d.Network, Token: d.Token, TLS: d.TLS}
}

// portTLS returns the TLS of a port whose certificate is for that host.
func portTLS(t *testing.T, issuer *authority.Authority, host string, lifetime time.Duration) *tls.Config {
	pair, err := tls.X509KeyPair(issuer.FilesFor("member", time.Now().Add(lifetime), host))
	if err != nil {
		t.Fatal(err)
	}
	return &tls.Config{Certificates: []tls.Certificate{pair}}
}

func TestEveryCallVerifiesThePeersCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := authority.New()
		for flaw, cfg := range map[string]*tls.Config{
			"":             portTLS(t, ca, "10.0.0.0", time.Hour),
			"another CA":   portTLS(t, authority.New(), "10.0.0.0", time.Hour),
			"another host": portTLS(t, ca, "10.0.0.1", time.Hour),
			"expired":      portTLS(t, ca, "10.0.0.0", -time.Minute),
		} {
			caller, end := testPort(t, cfg)
			for name, call := range portCalls {
				err := call(Dialer{Network: caller, Token: testToken, TLS: &tls.Config{RootCAs: ca.Roots()}})
				if (err == nil) != (flaw == "") || RejectedCertificate(err) != (flaw != "") {
					t.Errorf("%s with the flaw %q: %v", name, flaw, err)
				}
			}
			end()
		}
	})
}

func TestNoCallPassesWithAnAlteredToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		caller, end := testPort(t, nil)
		defer end()
		for name, call := range portCalls {
			for _, token := range seeds.Altered(testToken) {
				if err := call(Dialer{Network: caller, Token: token}); !errors.Is(err, ErrPeerToken) {
					t.Fatalf("%s with %q: %v", name, token, err)
				}
			}
		}
	})
}

// A dialer without the token can ignore the acceptor's proof, which the package's own never does.
func TestNoKindOfConnectionIsJudgedWithoutTheProof(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, kind := range []byte{KindRaft, KindAsk, KindVisit, KindAppend} {
			for _, own := range []Incarnation{{}, NewIncarnation()} {
				c, s := net.Pipe()
				sent := append([]byte(handshakeMagic), make([]byte, nonceBytes)...)
				sent = append((&Preface{Kind: kind, Own: own}).append(sent), make([]byte, macBytes)...)
				go c.Write(sent)          // ends with the pipe
				go io.Copy(io.Discard, c) // likewise
				_, err := admit(s, testToken, time.Now().Add(time.Second), func(*Preface) Verdict {
					t.Errorf("kind %c was judged", kind)
					return Verdict{}
				})
				if !errors.Is(err, ErrPeerToken) {
					t.Errorf("kind %c: %v", kind, err)
				}
				s.Close()
			}
		}
	})
}

func TestThePortEndsAHandshakeWhereverItStalls(t *testing.T) {
	hello := handshakeMagic + string(make([]byte, nonceBytes))
	preface := string((&Preface{Kind: KindAsk}).append(nil))
	for _, secure := range []bool{false, true} {
		for _, sent := range []string{"", hello[:5], hello, hello + preface[:9], hello + preface} {
			synctest.Test(t, func(t *testing.T) {
				ca := authority.New()
				var cfg *tls.Config
				if secure {
					cfg = portTLS(t, ca, "10.0.0.0", time.Hour)
				}
				caller, end := testPort(t, cfg)
				defer end()
				c, err := caller.Dial(t.Context(), portAddress)
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
				began := time.Now()
				c.SetDeadline(began.Add(time.Minute))
				if secure {
					c = tls.Client(c, &tls.Config{RootCAs: ca.Roots(), ServerName: "10.0.0.0"})
				}

				// The limit counts from the accept, and neither TLS nor a message renews it.
				time.Sleep(time.Second)
				io.WriteString(c, sent)
				io.Copy(io.Discard, c)
				if took := time.Since(began); took != HandshakeTimeout {
					t.Errorf("TLS %v, after %d bytes: closed after %v", secure, len(sent), took)
				}
			})
		}
	}
}

func TestADialerGivesUpOnASilentTLSHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := memnet.New()
		silent, err := m.Host("10.0.0.0").Listen(portAddress)
		if err != nil {
			t.Fatal(err)
		}
		defer silent.Close()
		began := time.Now()
		_, _, err = Dialer{Network: m.Host("10.9.9.9"), TLS: &tls.Config{}}.Dial(portAddress, Preface{Kind: KindRaft}, time.Hour)
		if took := time.Since(began); !errors.Is(err, ErrTLSTimeout) || took != HandshakeTimeout {
			t.Errorf("%v after %v", err, took)
		}
	})
}

func TestAFinishedHandshakeLeavesNoDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, s := net.Pipe()
		defer c.Close()
		go func() { // ends with the pipe
			admit(s, testToken, time.Now().Add(time.Second), welcomeAll(NewIncarnation()))
			io.Copy(s, s)
			s.Close()
		}()
		_, err := greet(c, testToken, Preface{Kind: KindRaft}, time.Second)
		time.Sleep(time.Hour)
		_, writeErr := c.Write([]byte{1})
		_, readErr := c.Read([]byte{0})
		if err := errors.Join(err, writeErr, readErr); err != nil {
			t.Error(err)
		}
	})
}

// receive offers a state of that size and checksum, sends what is given, and falls silent.
func receive(size int, sum, sent []byte) error {
	command, node := net.Pipe()
	defer node.Close()
	go func() { // ends when node is closed
		readReply(command)
		command.Write(sent)
	}()
	q := Question{Recovery: &Recovery{Size: int64(size), SHA256: sum}, asker: node}
	_, err := q.ReceiveState()
	return err
}

func TestNoAlteredOrStalledStateIsReceived(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := []byte("a starting state")
		sum := sha256.Sum256(state)
		if err := receive(len(state), sum[:], state); err != nil {
			t.Fatal(err)
		}
		for _, altered := range seeds.Altered(state) {
			if receive(len(altered), sum[:], altered) == nil {
				t.Fatalf("the state %q was accepted", altered)
			}
		}
		for _, altered := range seeds.Altered(sum[:]) {
			if receive(len(state), altered, state) == nil {
				t.Fatalf("the checksum %x was accepted", altered)
			}
		}

		began := time.Now()
		err := receive(len(state), sum[:], state[:1])
		if took := time.Since(began); !errors.Is(err, os.ErrDeadlineExceeded) || took != stateChunkTimeout {
			t.Errorf("a stalled sender: %v after %v", err, took)
		}
	})
}
