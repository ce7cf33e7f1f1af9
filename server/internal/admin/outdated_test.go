package admin

import (
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/answer"
	"github.com/ticketing-go/ticketing/internal/locktable"
)

func TestOnlyTheSameChangeCountsAsApplied(t *testing.T) {
	type request = locktable.SemaphoreRequest
	const set, purge, closure = locktable.SetSemaphore, locktable.PurgeSemaphore, locktable.CloseSemaphore
	then := time.Date(2099, 1, 10, 8, 0, 0, 0, time.UTC)
	now, opening := then.Add(time.Minute), then.Add(time.Hour)
	view := locktable.SemaphoreView{Capacity: 5, OpenAt: opening, Reason: "sold out"}
	outdated := &locktable.OutdatedError{Complete: true, Since: []locktable.SemaphoreChange{
		{Op: set, At: then, Semaphore: view}, {Op: purge}, {Op: closure, Semaphore: view},
	}}
	for name, c := range map[string]struct {
		request request
		want    string
	}{
		"same capacity":      {request{Op: set, Capacity: new(5)}, answer.Applied},
		"other capacity":     {request{Op: set, Capacity: new(6)}, answer.NotApplied},
		"also a rate":        {request{Op: set, Capacity: new(5), Rate: &locktable.Rate{Grants: 1}}, answer.NotApplied},
		"also a message":     {request{Op: set, Capacity: new(5), Message: new("soon")}, answer.NotApplied},
		"also a shuffle":     {request{Op: set, Capacity: new(5), Shuffle: new(true)}, answer.NotApplied},
		"same time":          {request{Op: set, OpenAt: &opening}, answer.Applied},
		"same delay":         {request{Op: set, OpenAt: new(now.Add(time.Hour))}, answer.Applied},
		"other time":         {request{Op: set, OpenAt: new(opening.Add(time.Hour))}, answer.NotApplied},
		"now":                {request{Op: set, OpenAt: new(time.Time)}, answer.NotApplied},
		"purge":              {request{Op: purge}, answer.Applied},
		"purge with holders": {request{Op: purge, Holders: true}, answer.NotApplied},
		"same reason":        {request{Op: closure, Reason: "sold out"}, answer.Applied},
		"other reason":       {request{Op: closure, Reason: "rain"}, answer.NotApplied},
		"other operation":    {request{Op: locktable.PauseSemaphore}, answer.NotApplied},
	} {
		if got := wasApplied(&c.request, outdated, now); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
	if got := wasApplied(&request{Op: purge}, &locktable.OutdatedError{}, now); got != answer.MaybeApplied {
		t.Errorf("without a memory: %s", got)
	}
}

func TestHoldersThatRenewComeLastAmongTheStuck(t *testing.T) {
	found := newRanking(3)
	for _, v := range []locktable.KeyView{
		{Key: []byte("unwanted"), Token: 1, Held: 3 * time.Hour},
		{Key: []byte("job"), Token: 2, Held: time.Hour, Waiters: 1, Renewing: true},
		{Key: []byte("dead"), Token: 3, Held: time.Minute, Reservations: 1},
	} {
		found.offer(&v)
	}
	if got := found.sorted(2)["stuck"]; string(got[0].Key) != "dead" || string(got[1].Key) != "job" {
		t.Errorf("the order is %s, %s", got[0].Key, got[1].Key)
	}
}
