package admin

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// tableSemaphores gives a liveSource the changes of a real lock table.
type tableSemaphores struct {
	Semaphores
	source tableSource
}

func (s *tableSemaphores) Changes(after uint64) (changes []locktable.SemaphoreChange, revision uint64) {
	s.source.run(func(t *locktable.Table) { changes, revision = t.SemaphoreChanges(after), t.Revision() })
	return changes, revision
}

func TestCommittedChangesBecomeEvents(t *testing.T) {
	semaphores := new(tableSemaphores)
	live := liveSource{semaphores: semaphores}
	_, revision := live.Changes(0)
	opening := time.Date(2099, time.January, 10, 10, 0, 0, 0, time.UTC)
	type steps = []locktable.SemaphoreRequest
	const set = locktable.SetSemaphore
	for _, c := range []struct {
		steps steps
		want  []string
	}{
		{steps{{Op: set, Capacity: new(0)}}, []string{"Set door capacity 0"}},
		{steps{{Op: set, Capacity: new(0)}}, nil},
		{steps{{Op: set, Capacity: new(0), Message: new("soon")}}, []string{"Set door message soon"}},
		{steps{{Op: set, Decision: "no codes"}}, []string{"Set door waits for a decision: no codes"}},
		{steps{{Op: locktable.ResumeSemaphore}, {Op: locktable.CloseSemaphore, Reason: "sold out"}}, []string{"Resumed door", "Closed door sold out"}},
		{(&reset{openAt: opening}).steps(), []string{"Reset door", "Set door opening 2099-01-10 10:00:00 UTC", "Resumed door"}},
		{steps{{Op: locktable.DeleteSemaphore}}, []string{"Deleted door"}},
	} {
		for _, q := range c.steps {
			q.Name = "door"
			q.Done = func(_ locktable.SemaphoreView, err error) {
				if err != nil {
					t.Errorf("%v: %v", q.Op, err)
				}
			}
			semaphores.source.run(func(table *locktable.Table) { table.SubmitSemaphore(0, &q) })
		}
		marks, next := live.Changes(revision)
		revision = next
		var got []string
		for _, m := range marks {
			got = append(got, strings.TrimSpace(m.Text+" "+m.More))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
	if marks, _ := live.Changes(0); len(marks) > 0 {
		t.Errorf("a new feed reports changes from long ago: %v", marks)
	}
}
