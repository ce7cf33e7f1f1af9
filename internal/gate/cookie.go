package gate

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	cookieName   = "ticketing_gate"
	cookieMaxAge = 24 * time.Hour

	// A cookie is the three numbers of a visitor and a truncated HMAC-SHA256 of the room's name and those numbers, in base64.
	payloadBytes = 3 * 8
	macBytes     = 16

	minSecretBytes = 16
	maxSecrets     = 2

	// idAlphabet is Crockford's base 32, which has no letters that look like digits.
	idAlphabet = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
)

var cookieEncoding = base64.RawURLEncoding.Strict()

// visitor is the content of a cookie.
type visitor struct {
	id       uint64
	serial   uint64 // of the reservation; 0 before the visitor has joined
	admitted int64  // Unix milliseconds; 0 before admission
}

func newVisitor() visitor {
	var random [8]byte
	_, _ = rand.Read(random[:]) // cannot fail
	return visitor{id: binary.BigEndian.Uint64(random[:])}
}

// successor returns the visitor that rejoins after v has ended. It depends on v alone, so that tabs that rejoin at the same time
// share one new place. An ID is no secret: only a signed cookie can use it.
func (v visitor) successor() visitor {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %d", v.id, v.serial))
	return visitor{id: binary.BigEndian.Uint64(sum[:])}
}

func (v visitor) wasAdmitted() bool { return v.admitted != 0 }

// reference returns the reservation's ID: 60 bits, in a form that a buyer can read out, such as 7K3M-9QXA-B2CD.
func (v visitor) reference() string {
	text := []byte("....-....-....")
	bits := v.id
	for i, c := range text {
		if c == '.' {
			text[i] = idAlphabet[bits%32]
			bits /= 32
		}
	}
	return string(text)
}

func (v visitor) serialText() string { return strconv.FormatUint(v.serial, 10) }

type cookieState int

const (
	noCookie cookieState = iota
	invalidCookie
	validCookie
)

// signer writes and verifies the cookies of one room.
type signer struct {
	room []byte
	keys []*sync.Pool // of hash.Hash, one pool for each secret; keying an HMAC costs more than using it
}

func newSigner(cfg *Config) (*signer, error) {
	if cfg.Mode == Enforce && (len(cfg.Secrets) == 0 || len(cfg.Secrets) > maxSecrets) {
		return nil, errors.New("the gate needs one secret, or two separated by a comma while you rotate them")
	}
	s := &signer{room: []byte("ticketing gate 1 " + cfg.Semaphore)}
	for _, secret := range cfg.Secrets {
		if len(secret) < minSecretBytes {
			return nil, fmt.Errorf("a gate secret needs at least %d bytes; make one with: openssl rand -hex 32", minSecretBytes)
		}
		s.keys = append(s.keys, &sync.Pool{New: func() any { return hmac.New(sha256.New, []byte(secret)) }})
	}
	return s, nil
}

func (s *signer) mac(key *sync.Pool, payload []byte) []byte {
	h := key.Get().(hash.Hash)
	defer key.Put(h)
	h.Reset()
	h.Write(s.room)
	h.Write(payload)
	return h.Sum(nil)[:macBytes]
}

func (s *signer) cookie(v visitor, secure bool) *http.Cookie {
	raw := make([]byte, 0, payloadBytes+macBytes)
	raw = binary.BigEndian.AppendUint64(raw, v.id)
	raw = binary.BigEndian.AppendUint64(raw, v.serial)
	raw = binary.BigEndian.AppendUint64(raw, uint64(v.admitted))
	raw = append(raw, s.mac(s.keys[0], raw)...)
	return &http.Cookie{
		Name: cookieName, Value: cookieEncoding.EncodeToString(raw),
		Path: "/", MaxAge: wholeSeconds(cookieMaxAge), HttpOnly: true, SameSite: http.SameSiteLaxMode, Secure: secure,
	}
}

// read returns the first valid cookie in the Cookie headers. An invalid one, which a sibling domain can set, does not hide it.
func (s *signer) read(headers []string) (visitor, cookieState) {
	state := noCookie
	for _, header := range headers {
		for pair := range strings.SplitSeq(header, ";") {
			value, ours := strings.CutPrefix(strings.TrimSpace(pair), cookieName+"=")
			if !ours {
				continue
			}
			if v, ok := s.verify(value); ok {
				return v, validCookie
			}
			state = invalidCookie
		}
	}
	return visitor{}, state
}

func (s *signer) verify(value string) (visitor, bool) {
	if len(value) != cookieEncoding.EncodedLen(payloadBytes+macBytes) {
		return visitor{}, false
	}
	raw, err := cookieEncoding.DecodeString(value)
	if err != nil || len(raw) != payloadBytes+macBytes {
		return visitor{}, false
	}
	for _, key := range s.keys {
		if hmac.Equal(raw[payloadBytes:], s.mac(key, raw[:payloadBytes])) {
			number := binary.BigEndian.Uint64
			return visitor{id: number(raw), serial: number(raw[8:]), admitted: int64(number(raw[16:]))}, true
		}
	}
	return visitor{}, false
}
