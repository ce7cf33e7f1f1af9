package e2e

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"unicode"

	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

// alteredVectors returns a vector for each alteration of the MAC, the time, the entry and the key.
func alteredVectors(t *testing.T, valid vector) (vectors []vector) {
	add := func(key, entry, signature string) {
		// A header cannot carry control characters.
		if !strings.ContainsFunc(entry+signature, unicode.IsControl) {
			vectors = append(vectors, vector{"altered", key, entry, signature, "wrong refused", valid.Now})
		}
	}
	signedAt, text, _ := strings.Cut(valid.Signature, " ")
	mac, macErr := hex.DecodeString(text)
	key, keyErr := hex.DecodeString(valid.Key)
	check(t, errors.Join(macErr, keyErr))
	for _, altered := range seeds.Altered(mac) {
		add(valid.Key, valid.Entry, signedAt+" "+hex.EncodeToString(altered))
	}
	for _, altered := range seeds.Altered(signedAt) {
		add(valid.Key, valid.Entry, altered+" "+text)
	}
	for _, altered := range seeds.Altered(valid.Entry) {
		add(valid.Key, altered, valid.Signature)
	}
	for i := range key {
		altered := bytes.Clone(key)
		altered[i]++
		add(hex.EncodeToString(altered), valid.Entry, valid.Signature)
	}
	return vectors
}

func TestShopsRefuseEveryAlteredSignature(t *testing.T) {
	var file struct{ Vectors []vector }
	check(t, json.Unmarshal([]byte(readFile(t, "../verify/vectors.json")), &file))
	vectors := alteredVectors(t, file.Vectors[0])
	for _, name := range []string{"django", "express", "php", "woocommerce"} { // one for each comparison
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			shop := verifiers[name].start(t)
			for _, each := range vectors {
				shop.want(t, each)
			}
		})
	}
}
