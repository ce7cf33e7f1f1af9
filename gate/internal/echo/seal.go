package echo

import (
	"crypto/ecdh"
	"crypto/hpke"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"time"
)

const (
	// purpose separates these keys and messages from other uses of the gates' secret.
	purpose = "ticketing gate check 1"
	// sealLifetime is how long a sealed code works, and so a copy of it in a proxy's log. It covers
	// a run of the check, and the difference between the gates' clocks.
	sealLifetime = 5 * time.Minute
	// maxSealedBytes bounds what a stranger can make the gate decrypt.
	maxSealedBytes = 2 << 10
)

// The cipher suite of RFC 9180.
var (
	kem  = hpke.DHKEM(ecdh.X25519())
	kdf  = hpke.HKDFSHA256()
	aead = hpke.AES128GCM()
)

type message struct {
	Code []byte `json:"code"`
	Time int64  `json:"time"` // of the gate's Reply, so the client's clock does not matter
}

// Seal encrypts a code for the gate that has sent reply, and for all gates that know its secret.
func Seal(reply Reply, code string) (string, error) {
	key, err := kem.NewPublicKey(reply.Key)
	if err != nil {
		return "", fmt.Errorf("the gate's key: %w", err)
	}
	plain, _ := json.Marshal(message{Code: []byte(code), Time: reply.Time}) // cannot fail
	sealed, err := hpke.Seal(key, kdf, aead, []byte(purpose), plain)
	if err != nil {
		return "", fmt.Errorf("encrypting the code: %w", err)
	}
	return base64.RawURLEncoding.EncodeToString(sealed), nil
}

// Keys are a gate's private keys, one for each of its secrets.
type Keys []hpke.PrivateKey

// DeriveKeys returns the same keys for the same secrets.
func DeriveKeys(secrets []string) (Keys, error) {
	var keys Keys
	for _, secret := range secrets {
		key, err := kem.DeriveKeyPair([]byte(purpose + secret))
		if err != nil {
			return nil, fmt.Errorf("deriving a key from the gate secret: %w", err)
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// Public returns the public key of the first secret, which must exist.
func (k Keys) Public() []byte { return k[0].PublicKey().Bytes() }

// Open returns the code in a result of [Seal]. It reports false if the text is malformed, has
// expired, or was sealed for another secret.
func (k Keys) Open(text string, now time.Time) (code string, ok bool) {
	if len(text) > maxSealedBytes {
		return "", false
	}
	sealed, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return "", false
	}
	for _, key := range k {
		plain, err := hpke.Open(key, kdf, aead, []byte(purpose), sealed)
		if err != nil {
			continue
		}
		var m message
		err = json.Unmarshal(plain, &m)
		if err == nil && now.Sub(time.Unix(m.Time, 0)).Abs() <= sealLifetime {
			return string(m.Code), true
		}
	}
	return "", false
}
