package locktable_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

const (
	smallCrowd = 1000
	// closedHint is how often the pages of a small crowd poll a closed door.
	closedHint = 30 * time.Second
)

// newSoldOutCrowd returns a crowd whose door has been closed for 100 s.
func newSoldOutCrowd(size int) *openingCrowd {
	c := newOpeningCrowd(size, "")
	c.play("op closes door")
	c.pass(100)
	return c
}

func (c *openingCrowd) resume() {
	c.play("op resumes door")
	c.openedAt = c.now
}

func TestASmallCrowdKeepsItsOrderAfterAClosing(t *testing.T) {
	for name, reopen := range map[string]func(*openingCrowd){
		"nobody reloads": (*openingCrowd).resume,
		"half of them reload": func(c *openingCrowd) {
			c.resume()
			c.reload()
		},
		"through a pause": func(c *openingCrowd) {
			c.play("op pauses door")
			c.pass(1)
			c.resume()
		},
		"through a short countdown": func(c *openingCrowd) {
			c.play("op sets door open-at=3s")
			c.resume()
		},
		"a failover before": func(c *openingCrowd) {
			c.addFollower()
			c.failOver()
			c.resume()
		},
		"a failover after": func(c *openingCrowd) {
			c.addFollower()
			c.resume()
			c.pass(1)
			c.failOver()
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newSoldOutCrowd(smallCrowd)
			reopen(c)
			c.wantOrder(t, closedHint)
		})
	}
}

func TestABuyerWhoLeavesAClosedDoorDelaysItForAMinuteAtMost(t *testing.T) {
	c := newSoldOutCrowd(smallCrowd)
	c.ask(c.front[0])
	c.pages[c.front[0]].absent = true
	c.resume()
	c.wantOrder(t, 58*time.Second)
}

func TestLongPollsEnterAtOnceAfterAClosing(t *testing.T) {
	c := newSoldOutCrowd(smallCrowd)
	c.resume()
	var entries []time.Duration
	for i := range 3 {
		c.SubmitReservation(c.now, &locktable.ReservationRequest{
			Op: locktable.WaitReservation, Client: "-", ID: buyerID(i), Park: true,
			Done: func(locktable.Reservation, error) { entries = append(entries, c.now-c.openedAt) },
		})
	}
	c.flush()
	c.run(time.Second)
	if got := fmt.Sprint(entries); got != "[0s 200ms 400ms]" {
		t.Errorf("long polls ended after %s, want them at the rate", got)
	}
}

// The clock of a user's test may not move at all between a closing and the next poll.
func TestOnlyAPollAfterTheClosingEndsTheStop(t *testing.T) {
	c := newSoldOutCrowd(2)
	c.ask(0)
	c.resume()
	if offered := c.door().Offered; offered != 0 {
		t.Errorf("%d offers before anybody has heard", offered)
	}
	if got := c.ask(0).State; got != "admitted" {
		t.Errorf("the first buyer is %s", got)
	}
}

func TestNewcomersAreNotWaitedForAfterAClosing(t *testing.T) {
	for _, size := range []int{0, 1} {
		c := newSoldOutCrowd(size)
		c.resume()
		c.pass(size * int(closedHint.Seconds()))
		c.crowd(size, size+20)
		c.run(time.Second)
		if door := c.door(); door.Opening != 0 || door.Held+door.Offered < size+openingRate {
			t.Errorf("after %d earlier waiters: %+v", size, door)
		}
	}
}

func TestAPauseAfterAnOldClosingEndsAtOnce(t *testing.T) {
	c := newSoldOutCrowd(smallCrowd)
	c.play("op pauses door")
	c.pass(60)
	c.pages[c.front[0]].absent = true
	c.resume()
	c.wantOrder(t, 0)
}

// A member that has no wait, like one of an earlier release, must reach the same state.
func TestTheWaitAfterAClosingIsNotReplicatedState(t *testing.T) {
	c := newSoldOutCrowd(smallCrowd)
	c.resume()
	c.addFollower()
	c.wantOrder(t, closedHint)
	if string(c.follower.Snapshot(nil)) != string(c.Snapshot(nil)) {
		t.Error("the snapshots of the leader and the follower differ")
	}
}
