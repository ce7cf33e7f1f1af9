// Package ticket signs and verifies tickets, and carries them in cookies.
//
// A ticket alone admits its bearer, so a forged one would skip the queue. Its signature covers the
// room's semaphore too, and [Signer.Verify] is the only way from a client's text to a [Visitor].
// Gates of all releases read each other's tickets, and proxies match the time of admission in them
// (deploy/gate/README.md), so the format cannot change.
package ticket

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// CookieName is the name that all rooms share. A room's own name adds a suffix to it.
const CookieName = "ticketing_gate"

const (
	cookieMaxAge = 24 * time.Hour

	// A cookie is the three numbers of a visitor and a truncated HMAC-SHA256 of the room's name and those numbers, in base64.
	payloadBytes = 3 * 8
	macBytes     = 16

	nameSuffixBytes = 4

	minSecretBytes = 16
)

var cookieEncoding = base64.RawURLEncoding.Strict()

// Options describe the tickets of one room.
type Options struct {
	Semaphore string
	Secrets   []string // the first signs tickets, and all verify them
	Domain    string   // shares the cookie among the hosts of this domain

	// OwnName keeps a new cookie from taking CookieName, under which two tabs that open two rooms at
	// once would overwrite each other's.
	OwnName bool
}

// Signer writes and verifies the cookies of one room.
type Signer struct {
	room   []byte
	keys   []*sync.Pool // of hash.Hash, one pool for each secret; keying an HMAC costs more than using it
	domain string       // empty for a cookie of one host

	// names are the cookie's names in order of preference. All rooms share the first. A room that finds another's cookie there
	// uses one made from its semaphore, and failing that, from its secret.
	names [3]string
}

// NewSigner checks the domain and the secrets. Without a secret, the signer verifies no ticket and
// cannot write one.
func NewSigner(opts Options) (*Signer, error) {
	s := &Signer{room: []byte("ticketing gate 1 " + opts.Semaphore)}
	var err error
	s.domain, err = parseCookieDomain(opts.Domain)
	if err != nil {
		return nil, err
	}
	for _, secret := range opts.Secrets {
		if len(secret) < minSecretBytes {
			return nil, fmt.Errorf("a gate secret needs at least %d bytes; make one with: openssl rand -hex 32", minSecretBytes)
		}
		s.keys = append(s.keys, &sync.Pool{New: func() any { return hmac.New(sha256.New, []byte(secret)) }})
	}
	if len(s.keys) > 0 {
		semaphore := sha256.Sum256([]byte(opts.Semaphore))
		suffixed := func(sum []byte) string { return fmt.Sprintf("%s_%x", CookieName, sum[:nameSuffixBytes]) }
		s.names = [...]string{CookieName, suffixed(semaphore[:]), suffixed(s.mac(s.keys[0], nil))}
	}
	if opts.OwnName {
		own := s.names[1]
		s.names = [...]string{own, own, own}
	}
	return s, nil
}

// PreferredName returns the name of a new cookie, unless another room's has that name.
func (s *Signer) PreferredName() string { return s.names[0] }

func (s *Signer) mac(key *sync.Pool, payload []byte) []byte {
	h := key.Get().(hash.Hash)
	defer key.Put(h)
	h.Reset()
	h.Write(s.room)
	h.Write(payload)
	return h.Sum(nil)[:macBytes]
}

// Cookie returns v's ticket, for a client of host that has sent the cookies found.
func (s *Signer) Cookie(v Visitor, found Jar, host string, secure bool) *http.Cookie {
	cookie := &http.Cookie{
		Name: s.nameFor(found), Value: s.Sign(v),
		Path: "/", MaxAge: int(cookieMaxAge.Seconds()), HttpOnly: true, SameSite: http.SameSiteLaxMode, Secure: secure,
	}
	if s.Covers(host) {
		cookie.Domain = s.domain
	}
	return cookie
}

// Sign returns v's ticket.
func (s *Signer) Sign(v Visitor) string {
	raw := make([]byte, 0, payloadBytes+macBytes)
	raw = binary.BigEndian.AppendUint64(raw, v.ID)
	raw = binary.BigEndian.AppendUint64(raw, v.Serial)
	raw = binary.BigEndian.AppendUint64(raw, uint64(v.Admitted))
	raw = append(raw, s.mac(s.keys[0], raw)...)
	return cookieEncoding.EncodeToString(raw)
}

// Verify returns the content of a ticket, if one of the room's secrets has signed it.
func (s *Signer) Verify(value string) (Visitor, bool) {
	if len(value) != cookieEncoding.EncodedLen(payloadBytes+macBytes) {
		return Visitor{}, false
	}
	raw, err := cookieEncoding.DecodeString(value)
	if err != nil || len(raw) != payloadBytes+macBytes {
		return Visitor{}, false
	}
	for _, key := range s.keys {
		if hmac.Equal(raw[payloadBytes:], s.mac(key, raw[:payloadBytes])) {
			number := binary.BigEndian.Uint64
			return Visitor{ID: number(raw), Serial: number(raw[8:]), Admitted: int64(number(raw[16:]))}, true
		}
	}
	return Visitor{}, false
}

// Jar is what a request's cookies mean to one room.
type Jar struct {
	Valid   bool
	Visitor Visitor
	name    string // of the valid cookie
	foreign uint8  // bit i is set if names[i] has a value that the room did not sign
}

// HasForeign reports whether one of the room's names has a ticket that it did not sign, as after a
// change of the secret.
func (found Jar) HasForeign() bool { return found.foreign != 0 }

// Read finds the room's cookie. An invalid one, which a sibling domain can set, does not hide it. Of several valid ones, it takes
// the last, since browsers send the newest last. One under the shared name yields to one under the room's own, which an earlier
// release overlooks and replaces.
func (s *Signer) Read(headers []string) (found Jar) {
	for _, header := range headers {
		for pair := range strings.SplitSeq(header, ";") {
			name, value, _ := strings.Cut(strings.TrimSpace(pair), "=")
			if !isCookieName(name) {
				continue
			}
			v, ok := s.Verify(strings.Trim(value, `"`)) // Java's CookieManager quotes it
			hasOwnName := found.Valid && found.name != CookieName
			if ok && (name != CookieName || !hasOwnName) {
				found.Valid, found.Visitor, found.name = true, v, name
			}
			if i := slices.Index(s.names[:], name); !ok && i >= 0 {
				found.foreign |= 1 << i
			}
		}
	}
	return found
}

func isCookieName(name string) bool {
	suffix, ours := strings.CutPrefix(name, CookieName)
	digits, suffixed := strings.CutPrefix(suffix, "_")
	wellFormed := suffixed && len(digits) == 2*nameSuffixBytes && strings.Trim(digits, "0123456789abcdef") == ""
	return ours && (suffix == "" || wellFormed)
}

// nameFor returns the name under which a new cookie replaces none of another room.
func (s *Signer) nameFor(found Jar) string {
	if found.Valid {
		return found.name
	}
	last := len(s.names) - 1
	for i, name := range s.names[:last] {
		if found.foreign&(1<<i) == 0 {
			return name
		}
	}
	return s.names[last]
}
