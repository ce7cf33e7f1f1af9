package peers

import (
	"context"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

type failingNetwork struct {
	Network
	err error
}

func (n failingNetwork) Dial(context.Context, string) (net.Conn, error) { return nil, n.err }

func TestWhichPeersAreAbsent(t *testing.T) {
	for cause, want := range map[error]bool{
		&net.DNSError{IsNotFound: true}:                     true,
		&net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}: true,
		context.DeadlineExceeded:                            true,
		ErrPeerToken:                                        false,
	} {
		_, err := Dialer{Network: failingNetwork{err: cause}}.Ask("member:1", Preface{}, &Question{Op: OpInit}, time.Minute)
		if Absent(err) != want {
			t.Errorf("%v: want %v", err, want)
		}
	}
	if Absent(os.ErrDeadlineExceeded) {
		t.Error("a question without a reply may have taken effect")
	}
}
