package clientsuite

import (
	"net/http"
	"strings"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/client/reservation"
)

// lostBlocks plays the table of H34. Only the release reveals each loss.
func lostBlocks(s *stage) {
	const keys, permit = "hold keys=seat-12 lease=900", "hold semaphore=stock lease=900"
	d := s.open(s.url)
	d.do("admin http://"+s.node.Admin, "ok")
	d.do("set stock capacity=1", "ok")
	s.always(release, afterEffect(page(http.StatusNoContent, "", "Ticketing-Ended", "removed")))
	for _, block := range []struct{ command, outcome string }{
		{keys, "lost"},
		{keys + " fences=commit", "ok"},
		{keys + " fences=rollback", "lost"},
		{keys + " fences=commit,rollback", "lost"},
		{keys + " fences=rollback,commit", "ok"},
		{keys + " throw_if_lost=false", "ok"},
		{keys + " fences=commit throw_if_lost=true", "lost"},
		{permit, "ok"},
		{permit + " fences=rollback", "ok"},
		{permit + " throw_if_lost=true", "lost"},
	} {
		d.send(block.command)
		d.expect("held")
		d.send("return")
		if got := d.expect("done"); got[0] != block.outcome {
			s.t.Errorf("%s: got %q, want %s", block.command, strings.Join(got, " "), block.outcome)
		}
	}
	d.send(keys + " fences=commit")
	d.expect("held")
	d.send("raise")
	d.done("raised")
}

// The client notices the loss by its own clock while the block runs, and must not interrupt it.
func lossAfterCommit(s *stage) {
	s.always(renew, badGateway)
	d := s.run("hold keys=seat-12 lease=6 fences=commit")
	d.expect("held")
	s.awaitFreeSeat()
	d.send("return")
	d.done("ok")
}

// forgetful returns a fault that forwards to a second server, which stands for one that has restarted without its state.
func (s *stage) forgetful() fault {
	empty, err := daemon.StartProduct(daemon.Options{Bin: s.program, HTTP: true, Token: s.token})
	must(s.t, err)
	s.t.Cleanup(empty.Kill)
	return func(x *exchange) {
		x.upstream = "http://" + empty.HTTP
		pass(x)
	}
}

// A 429 is an answer, so the attempt that got it cannot explain why the server knows nothing.
func forgotten(s *stage) {
	restarted := s.forgetful()
	s.next(release, restarted, rateLimit("1"))
	s.always(release, restarted)
	d := s.open(s.url)
	for _, key := range []string{"a", "b"} {
		d.send("hold lease=900 keys=" + key)
		d.finish("lost")
	}
}

// The first DELETE releases the seat, but its response is lost, and the server then forgets the reservation.
func repeatedRelease(s *stage) {
	s.next(release, afterEffect(badGateway))
	s.always(release, s.forgetful())
	s.run(holdNow).finish("ok")
	s.expectSeat(reservation.KeyFree)
}
