package peers

import (
	"bytes"
	"crypto/sha256"
	"net"
	"sync"
	"testing"
)

// FuzzReceiveState checks that a state is accepted exactly if all of it arrives unchanged.
func FuzzReceiveState(f *testing.F) {
	state := []byte("a starting state")
	sum := sha256.Sum256(state)
	for _, sent := range [][]byte{state, nil, state[:len(state)-1], bytes.ToUpper(state)} {
		for _, size := range []int64{int64(len(state)), int64(len(sent)), -1, maxStateBytes, maxStateBytes + 1} {
			f.Add(sent, size)
		}
	}
	f.Fuzz(func(t *testing.T, sent []byte, size int64) {
		command, node := net.Pipe()
		var sender sync.WaitGroup
		defer sender.Wait()
		defer node.Close()
		sender.Go(func() { // ends when node is closed
			defer command.Close()
			if _, err := readReply(command); err == nil {
				_, _ = command.Write(sent)
			}
		})
		q := Question{Recovery: &Recovery{Size: size, SHA256: sum[:]}, asker: node}
		got, err := q.ReceiveState()
		whole := size == int64(len(state)) && bytes.HasPrefix(sent, state)
		if whole != (err == nil) || whole != bytes.Equal(got, state) {
			t.Errorf("got %q and %v", got, err)
		}
	})
}
