package gate

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/gate/internal/echo"
)

const (
	// signatureHeader proves to a shop that has a key that entryHeader comes from a gate. Shops keep their verifiers for years, so
	// the format in docs/GATE-REFERENCE.md is fixed. Django's debug page hides a header that has "signature" in its name.
	signatureHeader = "Ticketing-Signature"
	// shopKeyLabel separates the shop's key from every other use of the secret.
	shopKeyLabel = "ticketing shop key 1"

	// signingBytes hold a signed message, or a header with two MACs, without growing.
	signingBytes = 160
	// staleProbeAge is the age of the signature that the site check expects a shop to refuse.
	staleProbeAge = time.Hour
	// driftProbeShift is a minute less than a shop tolerates, so it finds clocks that differ by more than that.
	driftProbeShift = 4 * time.Minute
)

// ShopKey returns the key with which a shop verifies the signatures of gates that have this secret. The key does not reveal the
// secret, and cannot sign tickets.
func ShopKey(secret string) string {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(shopKeyLabel))
	return hex.EncodeToString(mac.Sum(nil))
}

// shopKeys has a pool of hash.Hash for each secret, because keying an HMAC costs more than using it.
type shopKeys []*sync.Pool

func newShopKeys(secrets []string) shopKeys {
	var keys shopKeys
	for _, secret := range secrets {
		key := []byte(ShopKey(secret))
		keys = append(keys, &sync.Pool{New: func() any { return hmac.New(sha256.New, key) }})
	}
	return keys
}

// sign returns the value of signatureHeader: the time, and the MAC of "TIME ENTRY" for each key.
func (keys shopKeys) sign(entry string, now time.Time) string {
	value := make([]byte, 0, signingBytes)
	value = strconv.AppendInt(value, now.Unix(), 10)

	message := make([]byte, 0, signingBytes)
	message = append(message, value...)
	message = append(message, ' ')
	message = append(message, entry...)
	spare := message[len(message):]

	for _, pool := range keys {
		mac := pool.Get().(hash.Hash)
		mac.Reset()
		mac.Write(message)
		value = append(value, ' ')
		value = hex.AppendEncode(value, mac.Sum(spare))
		pool.Put(mac)
	}
	return string(value)
}

// setSignature replaces signatureHeader, once the entry is set. It leaves other spellings of that name, with which a client can spoil
// only its own request.
func (q *request) setSignature(out http.Header, entry string) {
	delete(out, signatureHeader)
	keys := q.entrance.shopKeys
	if len(keys) == 0 || q.method == http.MethodTrace { // the response to TRACE shows the header to the client
		return
	}
	now := q.entrance.cfg.Now()
	switch q.signatureProbe() {
	case echo.MissingSignature:
		delete(out, entryHeader) // a stranger sends neither
		return
	case echo.WrongSignature:
		entry = entryOpen
	case echo.StaleSignature:
		now = now.Add(-staleProbeAge)
	case echo.EarlySignature:
		now = now.Add(-driftProbeShift)
	case echo.LateSignature:
		now = now.Add(driftProbeShift)
	case echo.FirstSignature:
		keys = keys[:1]
	}
	out[signatureHeader] = []string{keys.sign(entry, now)}
}

// signatureProbe returns the faulty signature that the site check asks for, or "".
func (q *request) signatureProbe() string {
	if !q.staff || !q.isSafe() {
		return ""
	}
	return q.url.Query().Get(echo.ProbeSignature)
}
