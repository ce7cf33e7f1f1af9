package peers

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers/memnet"
)

var testToken = []byte("the peers' token")

func welcomeAll(own Incarnation) func(*Preface) Verdict {
	return func(*Preface) Verdict { return Verdict{Code: Welcome, Own: own, Start: Start{3, 4}} }
}

// pair runs both sides of a handshake over a pipe.
func pair(t *testing.T, dialer, acceptor []byte, p Preface, judge func(*Preface) Verdict) (got Preface, v Verdict, derr, aerr error) {
	t.Helper()
	c, s := net.Pipe()
	done := make(chan struct{})
	go func() { // ends with the handshake
		defer close(done)
		got, aerr = admit(s, acceptor, time.Now().Add(time.Second), judge)
		if aerr != nil {
			s.Close()
		}
	}()
	v, derr = greet(c, dialer, p, time.Second)
	if derr != nil {
		c.Close()
	}
	<-done
	return got, v, derr, aerr
}

func TestHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own, meant := NewIncarnation(), NewIncarnation()
		p := Preface{KindRaft, NewClusterID(), meant, own, Start{7, 8}, 2, "v1=10.0.0.2:5225"}
		got, v, derr, aerr := pair(t, testToken, testToken, p, welcomeAll(meant))
		if derr != nil || aerr != nil || got != p || v.Own != meant || v.Start != (Start{3, 4}) {
			t.Errorf("got %+v, %+v, %v, %v; want %+v", got, v, derr, aerr, p)
		}
		p.Slot, p.Kind = -1, KindAsk
		if got, _, derr, aerr := pair(t, nil, nil, p, welcomeAll(meant)); derr != nil || aerr != nil || got != p {
			t.Errorf("without a token: got %+v, %v, %v", got, derr, aerr)
		}
	})
}

func TestHandshakeRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := Preface{Kind: KindRaft, Own: NewIncarnation(), Meant: NewIncarnation()}
		if _, _, derr, aerr := pair(t, []byte("wrong"), testToken, p, welcomeAll(p.Meant)); !errors.Is(derr, ErrPeerToken) || aerr == nil {
			t.Errorf("dialer with another token: %v, %v", derr, aerr)
		}
		// The acceptor does not know the token: the dialer notices before it says who it is.
		if _, _, derr, _ := pair(t, testToken, nil, p, welcomeAll(p.Meant)); !errors.Is(derr, ErrPeerToken) {
			t.Errorf("acceptor with another token: %v", derr)
		}
		for code, want := range map[VerdictCode]error{
			OtherCluster: ErrOtherCluster, OtherIncarnation: ErrOtherIncarnation, StartsFell: ErrStartsFell, tooMany: errTooMany,
			Unconfirmed: ErrUnconfirmed,
		} {
			judge := func(*Preface) Verdict { return Verdict{Code: code, Own: p.Meant} }
			if _, _, derr, aerr := pair(t, testToken, testToken, p, judge); !errors.Is(derr, want) || !errors.Is(aerr, want) {
				t.Errorf("verdict %d: %v, %v; want %v", code, derr, aerr, want)
			}
		}
		// A welcome from another than who was meant is none.
		if _, _, derr, _ := pair(t, testToken, testToken, p, welcomeAll(NewIncarnation())); !errors.Is(derr, ErrOtherIncarnation) {
			t.Errorf("another incarnation: %v", derr)
		}
	})
}

// relay is one side's end of a connection through somebody who changes what is said.
type relay struct {
	net.Conn
	said *int // messages of both sides, which speak in turn
	edit func(message int, b []byte)
}

// Write is part of net.Conn.
func (r relay) Write(b []byte) (int, error) {
	b = bytes.Clone(b)
	r.edit(*r.said, b)
	*r.said++
	return r.Conn.Write(b)
}

// TestAHandshakeChangedOnItsWay: whatever bit of it is another, who reads it gives up; and to one who has not proved that
// it is a peer the dialer says nothing about itself.
func TestAHandshakeChangedOnItsWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := Preface{KindRaft, NewClusterID(), NewIncarnation(), NewIncarnation(), Start{7, 8}, 2, "v1=10.0.0.2:5225"}
		changed := func(message, at int) (said int, derr, aerr error) {
			edit := func(m int, b []byte) {
				if m == message {
					b[at/8] ^= 1 << (at % 8)
				}
			}
			c, s := net.Pipe()
			ended := make(chan struct{})
			go func() { // ends with the handshake
				defer close(ended)
				if _, aerr = admit(relay{s, &said, edit}, testToken, time.Now().Add(time.Second), welcomeAll(p.Meant)); aerr != nil {
					s.Close()
				}
			}()
			if _, derr = greet(relay{c, &said, edit}, testToken, p, time.Second); derr != nil {
				c.Close()
			}
			<-ended
			return said, derr, aerr
		}
		sizes := []int{len(handshakeMagic) + nonceBytes, nonceBytes + macBytes, len(p.append(nil)) + macBytes, verdictBytes + macBytes}
		for message, size := range sizes {
			for at := range 8 * size {
				said, derr, aerr := changed(message, at)
				if derr == nil || message < 3 && aerr == nil {
					t.Errorf("bit %d of message %d is another: the dialer says %v, the acceptor %v", at, message, derr, aerr)
				}
				if message == 1 && said != 2 {
					t.Errorf("bit %d of message 1 is another: %d messages were said, want 2", at, said)
				}
			}
		}
	})
}

// recorder keeps what passes.
type recorder struct {
	net.Conn
	read, wrote bytes.Buffer
}

func (r *recorder) Read(p []byte) (int, error) {
	n, err := r.Conn.Read(p)
	r.read.Write(p[:n])
	return n, err
}

func (r *recorder) Write(p []byte) (int, error) {
	r.wrote.Write(p)
	return r.Conn.Write(p)
}

// TestReplay plays a whole recorded conversation again, to an acceptor and to a dialer.
func TestReplay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := Preface{Kind: KindAsk, Own: NewIncarnation()}
		c, s := net.Pipe()
		rec := &recorder{Conn: c}
		go admit(s, testToken, time.Now().Add(time.Second), welcomeAll(NewIncarnation())) // ends with the handshake
		if _, err := greet(rec, testToken, p, time.Second); err != nil {
			t.Fatal(err)
		}
		c, s = net.Pipe()
		go func() { // ends with the pipe
			io.Copy(io.Discard, c)
		}()
		go c.Write(rec.wrote.Bytes()) // ends with the pipe
		if _, err := admit(s, testToken, time.Now().Add(time.Second), welcomeAll(NewIncarnation())); !errors.Is(err, ErrPeerToken) {
			t.Errorf("a replayed dialer: %v", err)
		}
		s.Close()
		c, s = net.Pipe()
		go func() { // ends with the pipe
			io.Copy(io.Discard, s)
		}()
		go s.Write(rec.read.Bytes()) // ends with the pipe
		if _, err := greet(c, testToken, p, time.Second); !errors.Is(err, ErrPeerToken) {
			t.Errorf("a replayed acceptor: %v", err)
		}
		c.Close()
	})
}

// TestReflection answers an acceptor's challenge with what another acceptor, of the same token, says to it.
func TestReflection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// The lengths of what is signed differ as well; the label must do it alone.
		if bytes.Equal(proof(testToken, "acceptor", []byte("x")), proof(testToken, "dialer", []byte("x"))) {
			t.Error("both roles sign alike")
		}
		c1, s1 := net.Pipe()
		result := make(chan error, 1)
		go func() { // ends with the handshake
			_, err := admit(s1, testToken, time.Now().Add(2*time.Second), welcomeAll(NewIncarnation()))
			result <- err
		}()
		var nonce [nonceBytes]byte
		rand.Read(nonce[:])
		c1.Write(append([]byte(handshakeMagic), nonce[:]...))
		var challenge [nonceBytes + macBytes]byte
		io.ReadFull(c1, challenge[:])
		// The second acceptor is asked with the first one's nonce, and its proof is handed to the first.
		c2, s2 := net.Pipe()
		go admit(s2, testToken, time.Now().Add(2*time.Second), welcomeAll(NewIncarnation())) // ends with the pipe
		c2.Write(append([]byte(handshakeMagic), challenge[:nonceBytes]...))
		var other [nonceBytes + macBytes]byte
		io.ReadFull(c2, other[:])
		raw := (&Preface{Kind: KindAsk}).append(nil)
		go c1.Write(append(raw, other[nonceBytes:]...)) // ends with the pipe
		if err := <-result; !errors.Is(err, ErrPeerToken) {
			t.Errorf("a reflected proof: %v", err)
		}
		c2.Close()
		c1.Close()
	})
}

// TestAPeerThatFallsSilent: who asks it gives up in time, wherever it stops.
func TestAPeerThatFallsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := memnet.New()
		const at = "10.9.9.9:6225"
		ln, err := m.Host("10.9.9.9").Listen(at)
		if err != nil {
			t.Fatal(err)
		}
		defer ln.Close()
		welcomed := func(c net.Conn) error {
			_, err := admit(c, testToken, time.Now().Add(time.Second), welcomeAll(NewIncarnation()))
			return err
		}
		for _, c := range []struct {
			name string
			say  func(c net.Conn) error
		}{
			{"before the challenge", func(net.Conn) error { return nil }},
			{"within the challenge", func(c net.Conn) error { _, err := c.Write(make([]byte, nonceBytes)); return err }},
			{"before the answer", welcomed},
			{"within the answer", func(c net.Conn) error {
				if err := welcomed(c); err != nil {
					return err
				}
				_, err := c.Write([]byte{0, 0})
				return err
			}},
		} {
			said := make(chan error, 1)
			go func() { // ends when it falls silent
				peer, err := ln.Accept()
				if err == nil {
					err = c.say(peer)
				}
				said <- err
			}()
			const limit = 300 * time.Millisecond
			start := time.Now()
			_, err := Dialer{Network: m.Host("10.0.0.0"), Token: testToken, TLS: nil}.Ask(at, Preface{Slot: -1}, &Question{Op: OpHello}, limit)
			if took := time.Since(start); err == nil || took != limit {
				t.Errorf("silent %s: %v after %v, want an error after %v", c.name, err, took, limit)
			}
			if errors.Is(err, ErrPeerToken) {
				t.Errorf("silent %s: %v, which sends the operator after the token", c.name, err)
			}
			if err := <-said; err != nil {
				t.Errorf("silent %s: %v", c.name, err)
			}
		}
	})
}

// TestMessagesAreBounded: nobody is made to read more than a message may be long.
func TestMessagesAreBounded(t *testing.T) {
	for _, c := range []struct {
		size int
		want error
	}{{maxMessageBytes, nil}, {maxMessageBytes + 1, errMessageSize}} {
		body := append([]byte(`{"op":"hello"}`), bytes.Repeat([]byte{' '}, c.size)...)[:c.size]
		var q Question
		err := readMessage(bytes.NewReader(append(binary.BigEndian.AppendUint32(nil, uint32(c.size)), body...)), &q)
		if !errors.Is(err, c.want) || c.want == nil && q.Op != OpHello {
			t.Errorf("a message of %d bytes: got %v, %+v; want %v", c.size, err, q, c.want)
		}
	}
	for _, c := range []struct {
		size int
		want error
	}{{MaxAddressesBytes, nil}, {MaxAddressesBytes + 1, errBadPreface}} {
		p := Preface{Kind: KindRaft, Addresses: string(make([]byte, c.size))}
		if got, _, err := readPreface(bytes.NewReader(p.append(nil))); !errors.Is(err, c.want) || c.want == nil && got != p {
			t.Errorf("addresses of %d bytes: got %v; want %v", c.size, err, c.want)
		}
	}
}

func FuzzAcceptPeer(f *testing.F) {
	f.Add([]byte(handshakeMagic + "0123456789abcdef"))
	f.Add((&Preface{Kind: KindRaft, Addresses: "x"}).append([]byte(handshakeMagic + "0123456789abcdef")))
	f.Fuzz(func(t *testing.T, b []byte) {
		c, s := net.Pipe()
		go io.Copy(io.Discard, c) // ends with the pipe
		go func() {               // ends with the pipe
			c.Write(b)
			c.Close()
		}()
		if _, err := admit(s, testToken, time.Now().Add(time.Second), welcomeAll(Incarnation{})); err == nil {
			t.Errorf("%x was let in", b)
		}
		s.Close()
	})
}

func FuzzReadPreface(f *testing.F) {
	f.Add((&Preface{Kind: KindRaft, Slot: 3, Addresses: "abc"}).append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		p, raw, err := readPreface(bytes.NewReader(b))
		if err == nil && !bytes.Equal(p.append(nil), raw) {
			t.Errorf("%x reads as %+v, which writes as %x", raw, p, p.append(nil))
		}
	})
}

// A member that dies amid a handshake is not taken for one with another token: who is woken by it would look at secrets.
func TestAPeerThatDies(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	s, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	go func() { // ends with the first byte
		_, _ = s.Read(make([]byte, 1))
		_ = s.(*net.TCPConn).SetLinger(0)
		s.Close()
	}()
	if _, err := greet(c, testToken, Preface{Kind: KindAsk, Slot: -1}, time.Minute); !errors.Is(err, syscall.ECONNRESET) || errors.Is(err, ErrPeerToken) {
		t.Errorf("got %v, want a connection that was reset, and no word of the token", err)
	}
}

func greet(c net.Conn, token []byte, p Preface, timeout time.Duration) (Verdict, error) {
	return Dialer{Token: token}.greet(c, p, timeout)
}
