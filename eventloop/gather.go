package eventloop

import (
	"context"

	"github.com/panjf2000/gnet/v2"
)

// When many connections each have a few requests, it is cheaper to read them all and then decide and answer them together. gnet does
// not say how many are ready, but it runs tasks after them. So the loop tries gathering, and pauses when that does not pay.
const (
	gatherBytes = 4 << 10  // a longer read is a batch by itself
	batchBytes  = 16 << 10 // end a batch, so that its clients can work while the loop handles the next
	gatherMost  = 64       // reads in one batch
	gatherLeast = 3        // reads that make the task worth its cost
	gatherPause = 64       // reads that are answered singly after a smaller batch
)

type gathering struct {
	task   gnet.Runnable // runs endGathering
	reads  int           // since task was queued; 0: it is not
	bytes  int           // of the reads that have not been answered
	singly int           // reads left in the pause
}

// leaveRead is leave after a read of so many bytes.
func (l *loop) leaveRead(bytes int) {
	g := &l.gathering
	if g.singly > 0 || !l.handed || bytes > gatherBytes || l.lockstep.Established() {
		g.singly = max(g.singly-1, 0)
		l.leave()
		return
	}
	g.bytes += bytes
	l.leaveGathering()
}

// leaveClose is leave after a connection has closed. It never pauses: each flush makes the Host sweep some of the closed
// connections' waiters, so flushing singly would do all the work of a mass disconnect in one pass.
func (l *loop) leaveClose() {
	if l.depth > 1 || !l.handed {
		l.leave()
		return
	}
	l.leaveGathering()
}

func (l *loop) leaveGathering() {
	g := &l.gathering
	g.reads++
	if g.reads == 1 {
		_ = l.el.Execute(context.Background(), g.task)
	}
	if g.reads%gatherMost == 0 || g.bytes >= batchBytes {
		g.bytes = 0
		l.leave()
		return
	}
	l.n.busy.Add(int64(l.e.now() - l.now))
	l.depth--
}

// endGathering relies on the leave that ends every task to decide and answer the batch.
func (l *loop) endGathering() {
	g := &l.gathering
	if g.reads < gatherLeast {
		g.singly = gatherPause
	}
	g.reads = 0
	g.bytes = 0
}
