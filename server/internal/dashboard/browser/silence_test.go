package browser

import (
	"net"
	"sync"
	"testing"
)

// path is what lies between a browser and a node.
type path struct {
	at string // where the node seems to be

	mu    sync.Mutex
	power chan struct{} // closed when the connections of now fall silent
}

// newPath leads to a node until the test ends.
func newPath(t *testing.T, node string) *path {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &path{at: l.Addr().String(), power: make(chan struct{})}
	var running sync.WaitGroup
	ended := make(chan struct{})
	running.Go(func() { // until l is closed
		for {
			near, err := l.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", node)
			if err != nil {
				near.Close()
				continue
			}
			p.mu.Lock()
			power := p.power
			p.mu.Unlock()
			running.Go(func() { carry(near, far, power, ended) }) // until ended
			running.Go(func() { carry(far, near, power, ended) }) // likewise
			running.Go(func() { <-ended; near.Close(); far.Close() })
		}
	})
	t.Cleanup(func() { l.Close(); close(ended); running.Wait() })
	return p
}

// carry takes bytes from one side to the other, and from the loss of power on neither these nor the end of the connection.
func carry(to, from net.Conn, power, ended chan struct{}) {
	buf := make([]byte, 64<<10)
	for {
		n, err := from.Read(buf)
		select {
		case <-power:
			<-ended
			return
		default:
		}
		if _, failed := to.Write(buf[:n]); err != nil || failed != nil {
			to.Close()
			return
		}
	}
}

// fallSilent has the open connections go as if the node had lost its power. It is back at once, for new ones.
func (p *path) fallSilent() {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.power)
	p.power = make(chan struct{})
}

// A node that goes without a word leaves connections behind on which nothing ever comes: the page opens new ones.
func TestAConnectionFallsSilent(t *testing.T) {
	f := start(t, 1)
	between := newPath(t, f.Nodes[0].Admin)
	p := openPage(t, "http://"+between.at+"/")
	p.Text("#state", "^IDLE$")
	p.Text("#all-counts", "held, no queue\\s0")
	between.fallSilent()
	p.Text("#state", "^NO DATA$")
	hang(t, f.Nodes[0].Addr)
	p.Text("#state", "^IDLE$")
	p.Text("#held", "^1$")
	p.Text("#all-counts", "held, no queue\\s1")
	p.keepsFailing("ERR_")
}
