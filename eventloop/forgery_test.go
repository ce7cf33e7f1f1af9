package eventloop

import (
	"log/slog"
	"testing"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

var everyWire = []codec.Wire{codec.V1, codec.V03, codec.V01, codec.V3}

func TestNoAlteredAnswerMatchesAToken(t *testing.T) {
	known := newClients(clientsOf(twoTokens...), slog.New(slog.DiscardHandler))
	for _, wire := range everyWire {
		for i, token := range twoTokens {
			var greeting codec.Greeting
			valid := wire.AppendAnswer(nil, token, &greeting)
			if who, _ := known.match(wire, &greeting, valid, nil); who != &known.list[i] {
				t.Fatalf("wire %s: the answer of client %d matches %v", wire.Name(), i, who)
			}

			forgeries := seeds.Altered(valid)
			for _, altered := range seeds.Altered(token) {
				forgeries = append(forgeries, wire.AppendAnswer(nil, altered, &greeting))
			}
			for _, other := range otherGreetings(wire) {
				forgeries = append(forgeries, wire.AppendAnswer(nil, token, &other))
			}
			for _, forged := range forgeries {
				if who, _ := known.match(wire, &greeting, forged, nil); who != nil {
					t.Fatalf("wire %s: %q passes for %q", wire.Name(), forged, valid)
				}
			}
		}
	}
}

// otherGreetings returns a greeting for each bit that the wire signs, in which only that bit is set.
func otherGreetings(wire codec.Wire) (others []codec.Greeting) {
	if wire != codec.V3 {
		for _, nonce := range seeds.Flipped(make([]byte, 6)) {
			others = append(others, codec.Greeting{Nonce48: [6]byte(nonce)})
		}
		return others
	}
	for _, b := range seeds.Flipped(make([]byte, 2+16+32)) {
		others = append(others, codec.Greeting{Mode: b[0], Slot: b[1], Nonce128: [16]byte(b[2:]), Fingerprint: [32]byte(b[18:])})
	}
	return others
}

func TestAReloadKeepsNoClientWhoseTokenIsAltered(t *testing.T) {
	before := &clientsOf(twoTokens[0])[0]
	for _, token := range seeds.Altered(twoTokens[0]) {
		if newClients(clientsOf(token), slog.New(slog.DiscardHandler)).now(before) != nil {
			t.Fatalf("%q passes for %q", token, before.Token)
		}
	}
}
