package fleet

import (
	"fmt"
	"math"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load/frames"
)

// lockBatch is how many acquires Lock has in flight, which is below the server's admission limit.
const lockBatch = 1000

// Lock acquires the keys that format makes of the numbers below count, and fails unless all are granted. Each lease ends in the
// second after due, which must be less than 250 s away.
func (n *Node) Lock(format string, count int, due time.Time) error {
	conn, err := frames.Open(n.Addr, "", []byte(n.fleet.Token), formTimeout)
	if err != nil {
		return err
	}
	defer conn.Close()
	for first := 0; first < count; first += lockBatch {
		size := min(lockBatch, count-first)
		lease := uint8(max(1, math.Ceil(time.Until(due).Seconds())))
		var acquires []byte
		for i := range size {
			acquires = frames.AppendAcquire(acquires, 0, lease, 1, fmt.Sprintf(format, first+i))
		}
		if _, err := conn.Write(acquires); err != nil {
			return err
		}
		for range size {
			reply, err := conn.Next(formTimeout)
			if err != nil {
				return err
			}
			if reply.Op != frames.Granted {
				return fmt.Errorf("%w: %c %q to an acquire", frames.ErrAnswer, reply.Op, reply.Text)
			}
		}
	}
	return nil
}

// Keys returns the number of active keys.
func (n *Node) Keys() (int, error) {
	metrics, err := n.Metrics()
	if err != nil {
		return 0, err
	}
	keys, err := metrics.Get(daemon.MetricKeys)
	return int(keys), err
}
