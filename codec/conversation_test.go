package codec_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/internal/testkit/tables"
)

// The conversation in PROTOCOL.md that authors of clients compare theirs with is what the codec says, byte by byte.
func TestConversationInProtocol(t *testing.T) {
	const token = "correct-horse-battery"
	greeting := &codec.Greeting{Nonce48: [6]byte{0xab, 0xcd, 0xef, 0, 0, 1}}
	var b strings.Builder
	b.WriteString("| from | bytes | what |\n| --- | --- | --- |\n")
	line := func(from string, frame []byte, what string) {
		fmt.Fprintf(&b, "| %s | `% x` | %s |\n", from, frame, what)
	}
	client := func(r codec.Request, what string) {
		r.Key = []byte("seat-17")
		line("client", codec.ClientV1.AppendRequest(nil, &r), what)
	}
	server := func(r codec.Reply, what string) {
		r.Key = []byte("seat-17")
		frame, _ := codec.V1.AppendReply(nil, &r)
		line("server", frame, what)
	}
	hello := codec.V1.AppendGreeting(nil, greeting)
	line("server", hello, fmt.Sprintf("challenge `%s`", strings.TrimSpace(string(hello))))
	answer := codec.V1.AppendAnswer(nil, []byte(token), greeting)
	line("client", append(answer, '\n'), fmt.Sprintf("digest of the token `%s`: `%s`", token, answer))
	client(codec.Request{Op: codec.Acquire, ID: 7, Wait: 5 * time.Second, Lease: 30 * time.Second}, "acquire `seat-17`: wait 5 s, lease 30 s, owner 7")
	server(codec.Reply{Kind: codec.Granted, ID: 7, Token: 41}, "granted: token 41, owner 7")
	client(codec.Request{Op: codec.Acquire, ID: 8, Lease: 30 * time.Second}, "acquire it again, with wait 0: owner 8")
	server(codec.Reply{Kind: codec.TimedOut, ID: 8}, "timed out: it is held; owner 8")
	client(codec.Request{Op: codec.Release, Token: 41}, "release token 41")
	server(codec.Reply{Kind: codec.Released, Token: 41}, "released: token 41")
	tables.Check(t, "../docs/PROTOCOL.md", "conversation", b.String())
}
