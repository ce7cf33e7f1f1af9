package peers

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"time"
)

const (
	handshakeMagic = "TKP1"
	nonceBytes     = 16
	macBytes       = sha256.Size

	prefaceFixed = 1 + 16 + 16 + 16 + 8 + 8 + 1 + 2
	verdictBytes = 1 + 16 + 8 + 8
)

// What a connection is for.
const (
	KindRaft = 'R' // Raft RPC until one side closes
	KindAsk  = 'A' // one question, one answer
	// KindVisit is for HTTP requests to the admin pages, from a member that has let in whoever asks, until one side closes.
	KindVisit = 'V'
	// KindAppend is for Raft's AppendEntries in a compact encoding.
	KindAppend = 'E'
)

// Start tells the starts of one incarnation apart. Only a data directory keeps an incarnation beyond a start; its count
// rises with each, and Boot is drawn anew, so that a directory restored from a backup is noticed.
type Start struct {
	Count uint64
	Boot  uint64
}

// Preface is what the dialer says about itself once both sides have proved that they know the peer token.
type Preface struct {
	Kind      byte
	Cluster   ClusterID   // 0 where the dialer is in none, or asks
	Meant     Incarnation // 0: whoever is there (KindAsk only)
	Own       Incarnation // 0: the command line
	Start     Start
	Slot      int    // -1: none
	Addresses string // where the dialer takes clients; opaque here, at most MaxAddressesBytes
}

// Verdict is the acceptor's answer to a preface.
type Verdict struct {
	Code  VerdictCode
	Own   Incarnation
	Start Start
}

// VerdictCode says whether a dialer is let in, or why not.
type VerdictCode byte

// What an acceptor may say. All but Welcome end the connection, with the error of that name at both ends.
const (
	Welcome VerdictCode = iota + 1
	OtherCluster
	OtherIncarnation
	StartsFell
	tooMany
	Unconfirmed
)

// Errors of a peer connection, for errors.Is.
var (
	ErrPeerToken        = errors.New("the peer token is wrong, or the other side is no Ticketing peer")
	ErrOtherCluster     = errors.New("the node at that address is not in this cluster")
	ErrOtherIncarnation = errors.New("another node responds at that address: the member has restarted, or its name is stale")
	ErrStartsFell       = errors.New("the start count fell: a data directory was restored from a backup and has forgotten " +
		"votes; if the other members have a quorum, move it away to rejoin as a new member, and otherwise see docs/RECOVERY.md")
	ErrUnconfirmed = errors.New("the peer does not find this process at the member's address, as with a stale name")
	errTooMany     = errors.New("the node has too many peer connections")
	errNoPeer      = errors.New("the remote end is not a Ticketing peer")
)

func (c VerdictCode) err() error {
	switch c {
	case Welcome:
		return nil
	case OtherCluster:
		return ErrOtherCluster
	case OtherIncarnation:
		return ErrOtherIncarnation
	case StartsFell:
		return ErrStartsFell
	case tooMany:
		return errTooMany
	case Unconfirmed:
		return ErrUnconfirmed
	}
	return ErrPeerToken
}

func appendStart(b []byte, s Start) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, s.Count), s.Boot)
}

func (p *Preface) append(b []byte) []byte {
	b = append(b, p.Kind)
	b = append(b, p.Cluster[:]...)
	b = append(b, p.Meant[:]...)
	b = append(b, p.Own[:]...)
	b = appendStart(b, p.Start)
	b = append(b, byte(p.Slot))
	b = binary.BigEndian.AppendUint16(b, uint16(len(p.Addresses)))
	return append(b, p.Addresses...)
}

var errBadPreface = errors.New("peers: malformed preface")

// readPreface returns the preface and the bytes it came in, which the dialer's proof covers.
func readPreface(r io.Reader) (p Preface, raw []byte, err error) {
	raw = make([]byte, prefaceFixed, prefaceFixed+64)
	if _, err := io.ReadFull(r, raw); err != nil {
		return p, nil, err
	}
	p.Kind = raw[0]
	copy(p.Cluster[:], raw[1:])
	copy(p.Meant[:], raw[17:])
	copy(p.Own[:], raw[33:])
	p.Start = Start{binary.BigEndian.Uint64(raw[49:]), binary.BigEndian.Uint64(raw[57:])}
	p.Slot = int(int8(raw[65]))
	n := int(binary.BigEndian.Uint16(raw[66:]))
	if n > MaxAddressesBytes || p.Kind != KindRaft && p.Kind != KindAsk && p.Kind != KindVisit && p.Kind != KindAppend {
		return p, nil, errBadPreface
	}
	raw = append(raw, make([]byte, n)...)
	if _, err := io.ReadFull(r, raw[prefaceFixed:]); err != nil {
		return p, nil, err
	}
	p.Addresses = string(raw[prefaceFixed:])
	return p, raw, nil
}

// proof is HMAC-SHA256 under the peer token. The role label makes what one side says worthless as what the other says.
func proof(token []byte, role string, parts ...[]byte) []byte {
	m := hmac.New(sha256.New, token)
	m.Write([]byte("ticketing peer " + role + "\x00"))
	for _, p := range parts {
		m.Write(p)
	}
	return m.Sum(nil)
}

// brokenOff is why an acceptor said no more. Who closes does not know the token; who is silent hangs, or has too much to do; and who
// dies leaves a reset.
func brokenOff(err error) error {
	if errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, syscall.ECONNRESET) || RejectedCertificate(err) {
		return err
	}
	return fmt.Errorf("%w (%w)", ErrPeerToken, err)
}

// greet is the dialer's side of the handshake. On success no byte beyond it has been read, and no deadline is set.
func (cl Dialer) greet(c net.Conn, p Preface, timeout time.Duration) (v Verdict, err error) {
	token := cl.Token
	c.SetDeadline(time.Now().Add(min(timeout, HandshakeTimeout)))
	var mine [nonceBytes]byte
	rand.Read(mine[:])
	if _, err := c.Write(append([]byte(handshakeMagic), mine[:]...)); err != nil {
		return v, err
	}
	var challenge [nonceBytes + macBytes]byte
	if _, err := io.ReadFull(c, challenge[:]); err != nil {
		return v, brokenOff(err)
	}
	theirs := challenge[:nonceBytes]
	if !hmac.Equal(challenge[nonceBytes:], proof(token, "acceptor", mine[:], theirs)) {
		return v, ErrPeerToken
	}
	if cl.Authenticated != nil {
		if err := cl.Authenticated(); err != nil {
			return v, err
		}
	}
	raw := p.append(nil)
	if _, err := c.Write(append(raw, proof(token, "dialer", mine[:], theirs, raw)...)); err != nil {
		return v, err
	}
	var answer [verdictBytes + macBytes]byte
	if _, err := io.ReadFull(c, answer[:]); err != nil {
		return v, brokenOff(err)
	}
	body := answer[:verdictBytes]
	if !hmac.Equal(answer[verdictBytes:], proof(token, "verdict", mine[:], theirs, body)) {
		return v, ErrPeerToken
	}
	v.Code = VerdictCode(body[0])
	copy(v.Own[:], body[1:])
	v.Start = Start{binary.BigEndian.Uint64(body[17:]), binary.BigEndian.Uint64(body[25:])}
	if err := v.Code.err(); err != nil {
		return v, err
	}
	if p.Meant != (Incarnation{}) && v.Own != p.Meant {
		return v, ErrOtherIncarnation
	}
	c.SetDeadline(time.Time{})
	return v, nil
}

// admit is the acceptor's side: judge looks at the preface of a dialer that knows the token. The connection may be
// used only if the error is nil; no deadline is set then.
func admit(c net.Conn, token []byte, deadline time.Time, judge func(*Preface) Verdict) (p Preface, err error) {
	c.SetDeadline(deadline)
	var hello [len(handshakeMagic) + nonceBytes]byte
	if _, err := io.ReadFull(c, hello[:]); err != nil {
		return p, err
	}
	if string(hello[:len(handshakeMagic)]) != handshakeMagic {
		return p, errNoPeer
	}
	theirs := hello[len(handshakeMagic):]
	var mine [nonceBytes]byte
	rand.Read(mine[:])
	if _, err := c.Write(append(mine[:], proof(token, "acceptor", theirs, mine[:])...)); err != nil {
		return p, err
	}
	p, raw, err := readPreface(c)
	if err != nil {
		return p, err
	}
	var sum [macBytes]byte
	if _, err := io.ReadFull(c, sum[:]); err != nil {
		return p, err
	}
	if !hmac.Equal(sum[:], proof(token, "dialer", theirs, mine[:], raw)) {
		return p, ErrPeerToken
	}
	v := judge(&p)
	body := append([]byte{byte(v.Code)}, v.Own[:]...)
	body = appendStart(body, v.Start)
	if _, err := c.Write(append(body, proof(token, "verdict", theirs, mine[:], body)...)); err != nil {
		return p, err
	}
	if err := v.Code.err(); err != nil {
		return p, err
	}
	c.SetDeadline(time.Time{})
	return p, nil
}
