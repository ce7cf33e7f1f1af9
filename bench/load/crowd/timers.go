package crowd

import (
	"cmp"
	"time"
)

// timer is a buyer's next request.
type timer struct {
	at    time.Duration // when to send it
	due   time.Duration // earlier than that for a retry
	buyer int
	verb  Verb
}

// timers implements heap.Interface: earliest first, and then in order of arrival.
type timers []timer

func (t timers) Len() int      { return len(t) }
func (t timers) Swap(i, j int) { t[i], t[j] = t[j], t[i] }
func (t *timers) Push(x any)   { *t = append(*t, x.(timer)) }

func (t timers) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(t[i].at, t[j].at), cmp.Compare(t[i].buyer, t[j].buyer)) < 0
}

func (t *timers) Pop() any {
	last := (*t)[len(*t)-1]
	*t = (*t)[:len(*t)-1]
	return last
}
