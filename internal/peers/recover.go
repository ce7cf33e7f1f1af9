package peers

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"
)

const (
	// maxStateBytes bounds a starting state, which the receiver keeps in memory.
	maxStateBytes = 8 << 30
	// Each stateChunkBytes of a state must pass within stateChunkTimeout.
	stateChunkBytes   = 256 << 10
	stateChunkTimeout = 10 * time.Second
	// recoverTimeout bounds the bootstrap, which stores and loads the whole state.
	recoverTimeout = 5 * time.Minute
)

// ErrTransfer says that a starting state was cut or damaged on its way.
var ErrTransfer = errors.New("the state did not arrive whole")

// Recovery describes the starting state that OpRecover offers. A node that wants it replies with
// Send, reads Size bytes, and replies again.
type Recovery struct {
	// Origin identifies the state's last entry, and becomes the new cluster's Terms.Origin.
	Origin       string    `json:"origin"`
	HighestToken uint64    `json:"highest_token"`
	LastEntry    time.Time `json:"last_entry,omitzero"`
	Format       uint8     `json:"format"`
	// Size and SHA256 are set by Admin.Recover.
	Size   int64  `json:"size"`
	SHA256 []byte `json:"sha256"`
}

// Bootstrap is what an operator chooses for a new cluster.
type Bootstrap struct {
	// FirstToken and Grace are as in Admin.Init.
	FirstToken uint64
	Grace      *uint64
	// AutoToken says that FirstToken is the Unix time in microseconds. The node then checks it
	// against the members' clocks and any starting state.
	AutoToken bool
}

func (b Bootstrap) question(op string) *Question {
	return &Question{Op: op, FirstToken: b.FirstToken, AutoToken: b.AutoToken, Grace: b.Grace}
}

// Recover has the node bootstrap all members with a starting state, and returns when the cluster is
// ready. It also succeeds if they already form a cluster of the same origin, so it is safe to
// repeat. sent reports whether the node asked for the state; if not, the call has changed nothing.
func (a Admin) Recover(ctx context.Context, b Bootstrap, about Recovery, state []byte) (formed Formed, sent bool, err error) {
	sum := sha256.Sum256(state)
	about.Size, about.SHA256 = int64(len(state)), sum[:]
	q := b.question(OpRecover)
	q.Recovery = &about

	c, _, err := a.dialer().Dial(a.Peer, Preface{Kind: KindAsk, Slot: -1}, HandshakeTimeout)
	if err != nil {
		return Formed{}, false, fmt.Errorf("%w: %w", errUnreached, err)
	}
	defer c.Close()
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	defer stop()

	_ = c.SetDeadline(time.Now().Add(AdminTimeout))
	if err := writeMessage(c, q); err != nil {
		return Formed{}, false, err
	}
	r, err := readReply(c)
	sent = err == nil && r.Send
	if sent {
		r, err = sendState(c, state)
	}
	if err != nil {
		return Formed{}, sent, err
	}
	return Formed{r.Cluster, r.Terms}, sent, nil
}

func sendState(c net.Conn, state []byte) (*Reply, error) {
	for chunk := range slices.Chunk(state, stateChunkBytes) {
		_ = c.SetDeadline(time.Now().Add(stateChunkTimeout))
		if _, err := c.Write(chunk); err != nil {
			return nil, err
		}
	}
	_ = c.SetDeadline(time.Now().Add(recoverTimeout))
	return readReply(c)
}

// ReceiveState fetches the state that q.Recovery describes, and returns it only if it is whole.
// Only Port.Answer may call it, and only once.
func (q *Question) ReceiveState() ([]byte, error) {
	if size := q.Recovery.Size; size <= 0 || size > maxStateBytes {
		return nil, fmt.Errorf("the state has %d bytes: must be in 1..%d", size, int64(maxStateBytes))
	}
	_ = q.asker.SetDeadline(time.Now().Add(AskTimeout))
	if err := writeMessage(q.asker, &Reply{Send: true}); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrTransfer, err)
	}
	var state bytes.Buffer // grows with what arrives, and not with what is announced
	for left := q.Recovery.Size; left > 0; left -= stateChunkBytes {
		_ = q.asker.SetDeadline(time.Now().Add(stateChunkTimeout))
		if _, err := io.CopyN(&state, q.asker, min(left, stateChunkBytes)); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrTransfer, err)
		}
	}
	if sum := sha256.Sum256(state.Bytes()); !bytes.Equal(sum[:], q.Recovery.SHA256) {
		return nil, fmt.Errorf("%w: its checksum is wrong", ErrTransfer)
	}
	return state.Bytes(), nil
}
