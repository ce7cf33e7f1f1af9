package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"
)

// FuzzLineBuffer repeats each byte of the input that is a digit, to reach long lines, and feeds it in pieces of random sizes.
// Lines that are kept must survive the later reads.
func FuzzLineBuffer(f *testing.F) {
	f.Add([]byte("a\nbc\n\nunfinished"), uint64(1))
	f.Add([]byte("4\n4x\n99\nx\n3\n2\n44x\n"), uint64(2))
	f.Fuzz(func(t *testing.T, short []byte, seed uint64) {
		var input []byte
		for _, c := range short[:min(len(short), 64)] {
			count := 1
			if !notDigit(rune(c)) {
				count = int(c-'0') * maxStreamLineBytes / 4
			}
			input = append(input, bytes.Repeat([]byte{c}, count)...)
		}
		want := bytes.Split(input, []byte("\n"))
		if last := len(want) - 1; len(want[last]) <= maxStreamLineBytes {
			want = want[:last]
		}

		random := rand.New(rand.NewPCG(seed, 0))
		var buffer lineBuffer
		var kept [][]byte
		check := func() {
			for _, line := range kept {
				isCut := len(line) > maxStreamLineBytes && bytes.HasPrefix(want[0], line)
				if !isCut && !bytes.Equal(line, want[0]) {
					t.Fatalf("got %d bytes %.20q, want %d bytes %.20q", len(line), line, len(want[0]), want[0])
				}
				want = want[1:]
			}
			kept = nil
		}
		for len(input) > 0 {
			room := buffer.room(len(kept) == 0)
			if len(room) < leastReadBytes || cap(buffer.data) > lastLineBufferBytes {
				t.Fatalf("room for %d bytes in a buffer of %d", len(room), cap(buffer.data))
			}
			n := copy(room[:1+random.IntN(len(room))], input)
			input = input[n:]
			for line := range buffer.grow(n) {
				kept = append(kept, line)
			}
			if random.IntN(4) == 0 {
				check()
			}
		}
		check()
		if len(want) > 0 {
			t.Fatalf("%d lines are lost", len(want))
		}
	})
}

// FuzzStreamLine compares the reading of a line with encoding/json, and checks the form of its reply.
func FuzzStreamLine(f *testing.F) {
	for _, line := range []string{
		`{"n":1,"op":"create","id":"a7","keys":["seat-1"],"lease_seconds":30,"queue":true,"wait":1,"max_wait":2}`,
		`{"n": 22, "op":"wait","id":"é","serial":"88","wait":0.75,"leave":true}` + "\r",
		`{"n":3,"op":"renew","id":"a\"7","lease_seconds":30}`, `{"n":5,"op":"delete","id":"a7"}`,
		`{"n":2,"op":"cancel"}`, `{"n":2,"op":"read","id":"cancel"}`, `{"n":2,}`, `{"n":`,
	} {
		f.Add(line)
	}
	a := newMember(f, grantAll).API
	ctx := context.WithValue(f.Context(), callerKey{}, a.credentials.Load().anonymous)
	f.Fuzz(func(t *testing.T, line string) {
		number, operation := cutCallNumber([]byte(line))
		if number == 0 || strings.Contains(line, "\n") || isCancellation(operation) {
			return
		}
		c := &streamCall{Context: ctx, number: number, result: grantAll(ctx, nil)}
		c.problem = c.read(a.newOperationReader(), operation)
		var sent, reply struct {
			N      uint64
			ID     string
			Status int
		}
		out := c.appendReply(nil)
		if json.Unmarshal(out, &reply) != nil || reply.N != number || bytes.IndexByte(out, '\n') != len(out)-1 {
			t.Fatalf("the reply is %q", out)
		}
		if c.problem != nil {
			return
		}
		if json.Unmarshal([]byte(line), &sent) != nil || sent.N != number || sent.ID != reply.ID {
			t.Fatalf("the line is read as %+v, and answered with %s", c.request, out)
		}
	})
}
