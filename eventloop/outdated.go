package eventloop

import (
	"bytes"
	"slices"

	"github.com/ticketing-go/ticketing/codec"
)

// maxWithdrawn is how many withdrawn tokens are remembered. Each costs a hash for every wrong answer.
const maxWithdrawn = 256

// withdrawnBy returns the tokens that are withdrawn once next has replaced c, the latest first.
func (c *clients) withdrawnBy(next []Client) []Client {
	withdrawn := slices.DeleteFunc(slices.Concat(c.list, c.withdrawn), func(old Client) bool {
		return slices.ContainsFunc(next, func(kept Client) bool { return bytes.Equal(kept.Token, old.Token) })
	})
	return withdrawn[:min(len(withdrawn), maxWithdrawn)]
}

// mayBeGuess reports whether a wrong answer could have been right for all that the server knows of its sender. An answer hides
// its token, so the server can only recognize the empty one and those that it has accepted before.
func (c *clients) mayBeGuess(w codec.Wire, g *codec.Greeting, answer []byte) bool {
	if bytes.Equal(answer, w.AppendAnswer(nil, nil, g)) {
		return false
	}
	outdated, _ := matchAmong(c.withdrawn, w, g, answer, nil)
	return outdated == nil
}
