package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/client/reservation"
)

const (
	recoveryOffers = 3 // waiters who have an unclaimed offer when the cluster is lost
	recoveryRound  = 3 * time.Minute
	joinPause      = 5 * time.Millisecond

	// acceptLoss is needed because a copy of a running member may have a later mark than log.
	acceptLoss = "--accept-loss"
)

// recoverCluster loses the cluster in each round, under load, and recovers from one member's directory that has missed the end. The
// history checker sees to it that the lock clients' tokens keep rising, and checkSurvivors judges the queue.
func recoverCluster(d *drill) error {
	var addresses []string
	for _, n := range d.fleet.Nodes {
		addresses = append(addresses, n.HTTP)
	}
	client, err := reservation.New(strings.Join(addresses, ","), reservation.Options{Token: d.fleet.Token, RetryFor: readyWithin})
	if err != nil {
		return err
	}
	defer client.Close()
	var outcomes crashOutcomes
	for i := range d.count {
		ctx, cancel := context.WithTimeout(context.Background(), recoveryRound)
		queue := &lostQueue{drill: d, client: client, door: fmt.Sprint("door-", i), outcomes: &outcomes}
		err := queue.loseAndRecover(ctx)
		cancel()
		if err != nil {
			return fmt.Errorf("round %d: %w", i+1, err)
		}
		d.result.done++
		if err := d.over(); err != nil {
			return err
		}
	}
	d.result.notes = append(d.result.notes, fmt.Sprintf("interrupted recoveries: %d empty, %d whole", outcomes.empty, outcomes.whole))
	d.begin() // the last recovery's tokens are checked too
	_, err = d.leader()
	return err
}

// crashOutcomes counts how interrupted recoveries have left the members.
type crashOutcomes struct{ empty, whole int }

// lostQueue is the semaphore of one round. Its waiters join one after another, so their order is known.
type lostQueue struct {
	*drill
	client   *reservation.Client
	door     string
	joined   []*reservation.Reservation
	outcomes *crashOutcomes
}

func (q *lostQueue) loseAndRecover(ctx context.Context) error {
	q.begin()
	if err := q.control(http.MethodPatch, "", `{"capacity": 0}`); err != nil {
		return err
	}
	if err := q.join(ctx, 2*recoveryOffers); err != nil {
		return err
	}
	if err := q.control(http.MethodPatch, "", fmt.Sprintf(`{"capacity": %d}`, recoveryOffers)); err != nil {
		return err
	}
	if err := q.join(ctx, 50+q.rnd.IntN(100)); err != nil {
		return err
	}
	source, known := filepath.Join(q.dir, "survivor"), len(q.joined)
	if err := q.setAside(ctx, source); err != nil {
		return err
	}
	q.end()

	began := time.Now()
	if err := q.restore(ctx, source); err != nil {
		return fmt.Errorf("%w: %w", errStall, err)
	}
	q.result.rejoins = append(q.result.rejoins, time.Since(began))
	tokens, err := q.admitSurvivors(ctx)
	if err != nil {
		return err
	}
	if err := checkSurvivors(tokens, known, q.above); err != nil {
		q.result.violations++
		return err
	}
	q.above = slices.Max(tokens)
	return os.RemoveAll(source)
}

// restore uses --to. Every third round instead writes a member's directory, unless that is a mount point.
func (q *lostQueue) restore(ctx context.Context, source string) error {
	if q.result.done%3 == 2 && len(q.disks) == 0 {
		holder := q.anyMember()
		if _, err := q.fleet.RecoverInto(ctx, source, holder, acceptLoss); err != nil {
			return err
		}
		return q.fleet.StartRecovered(ctx, holder, uint64(time.Now().UnixMicro()))
	}
	wasWhole, err := q.recoverThroughCrash(ctx, source)
	if wasWhole {
		q.outcomes.whole++
	} else {
		q.outcomes.empty++
	}
	return err
}

func (q *lostQueue) join(ctx context.Context, count int) error {
	request := reservation.Request{Semaphore: q.door, Lease: recoveryRound, Idle: recoveryRound, Claim: recoveryRound}
	for range count {
		waiter, err := q.client.Create(ctx, fmt.Sprint(q.door, "-", len(q.joined)), request)
		if err != nil {
			return fmt.Errorf("joining: %w", err)
		}
		q.joined = append(q.joined, waiter)
		time.Sleep(joinPause)
	}
	return nil
}

// control changes the semaphore at any member that runs.
func (q *lostQueue) control(method, action, body string) (err error) {
	eventually(readyWithin, func() bool {
		_, err = q.anyMember().Semaphore(method, q.door+action, body)
		return err == nil
	})
	return err
}

// setAside waits until a random member knows all waiters so far. It then copies that member's directory to source,
// after a kill or while it runs. Meanwhile and afterwards, more waiters join.
func (q *lostQueue) setAside(ctx context.Context, source string) error {
	survivor := q.anyMember()
	if !eventually(readyWithin, func() bool { return q.knowsAll(survivor) }) {
		return fmt.Errorf("%w: slot %d has not applied all joins", errStall, survivor.Slot)
	}
	copying := exec.CommandContext(ctx, "cp", "-a", survivor.DataDir()+"/.", source) // the path may be a link
	if q.result.done%2 == 1 {
		if err := copying.Start(); err != nil {
			return err
		}
		return errors.Join(q.join(ctx, 20), copying.Wait(), q.join(ctx, 20))
	}
	from := q.rec.Now()
	survivor.Kill()
	if _, _, err := q.served(from); err != nil {
		return err
	}
	return errors.Join(copying.Run(), q.join(ctx, 20))
}

func (q *lostQueue) knowsAll(n *fleet.Node) bool {
	door, err := n.Semaphore(http.MethodGet, q.door, "")
	return err == nil && door.Waiting+door.Offered == len(q.joined)
}

// admitSurvivors opens the semaphore to all, and returns each waiter's token in the order of joining: 0 for one that is gone. The
// waiters claim in reverse, so that only the server's order can make their tokens rise.
func (q *lostQueue) admitSurvivors(ctx context.Context) ([]uint64, error) {
	if err := q.control(http.MethodPatch, "", fmt.Sprintf(`{"capacity": %d}`, len(q.joined))); err != nil {
		return nil, err
	}
	first := q.client.Ref(q.joined[0].ID(), q.joined[0].Serial())
	if err := first.Poll(ctx); err == nil && first.Status().Blocked != string(reservation.SemaphorePaused) {
		q.result.violations++
		return nil, fmt.Errorf("the recovered semaphore is not paused: its first waiter is %+v", first.Status())
	}
	if err := q.control(http.MethodPost, "/resume", ""); err != nil {
		return nil, err
	}
	tokens := make([]uint64, len(q.joined))
	for i, joined := range slices.Backward(q.joined) {
		waiter := q.client.Ref(joined.ID(), joined.Serial())
		err := waiter.Wait(ctx, nil)
		if errors.Is(err, reservation.ErrNotFound) {
			continue
		}
		tokens[i] = waiter.Token()
		if err := errors.Join(err, waiter.End(ctx)); err != nil {
			return nil, fmt.Errorf("admitting %s: %w", waiter.ID(), err)
		}
	}
	return tokens, nil
}

// checkSurvivors judges the tokens of the waiters after a recovery, which are in the order of joining and 0 for those who are gone.
// The directory had the first known waiters, and the lost cluster had issued tokens up to above.
func checkSurvivors(tokens []uint64, known int, above uint64) error {
	for i, token := range tokens {
		switch {
		case token == 0 && i < known:
			return fmt.Errorf("waiter %d is lost, although the directory had the first %d", i, known)
		case token == 0:
		case token <= above:
			return fmt.Errorf("waiter %d got token %d, but the lost cluster had issued %d", i, token, above)
		case i > 0 && tokens[i-1] == 0:
			return fmt.Errorf("waiter %d has survived, but not the one before", i)
		case i > 0 && token <= tokens[i-1]:
			return fmt.Errorf("waiter %d got token %d, and the one before got %d", i, token, tokens[i-1])
		}
	}
	return nil
}
