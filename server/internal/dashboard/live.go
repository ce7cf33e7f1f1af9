package dashboard

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"sync"
	"time"
)

// Limits of the feed.
const (
	kept       = 900 // rows: 15 minutes
	marksInRow = 20  // further marks of one second are left out
	// writeTime is how long a reader may take for what is sent at once; then it is hung up on, and begins anew when it
	// comes back.
	writeTime = 10 * time.Second
	askTime   = 800 * time.Millisecond // for the leader's answer: the next row is due after a second
)

// Source tells the Feed what goes on. The Feed calls it from one goroutine, once a second.
type Source interface {
	// Look says what this node sees at this moment.
	Look() Look
	// Changes describes the changes of semaphores since a revision, and returns the present one. With 0, it describes only the latest.
	Changes(after uint64) (marks []Mark, revision uint64)
	// Leader asks the leader for what its Feed has after the row of that time.
	Leader(ctx context.Context, after int64) (News, error)
}

// Look is what one node sees.
type Look struct {
	Leads   bool
	Numbers Numbers  // if it leads
	Members []Member // of a cluster, in order of their slots; none: a single node
	Reason  string   // why it does not serve
}

// Member is one member of the cluster as the leader sees it.
type Member struct {
	Name  string `json:"name"`  // client address
	State string `json:"state"` // leads, follows, learns, down or, without a leader, unknown
}

// News is what one event of GET /live carries, and what members ask of their leader.
type News struct {
	Begin   bool     `json:"begin,omitempty"` // what was sent before counts no more
	Node    string   `json:"node,omitempty"`  // who is asked: NODE_NAME
	Reason  string   `json:"reason,omitempty"`
	Members []Member `json:"members"`
	Rows    []Row    `json:"rows"`
	// StuckAfter comes with Begin: for how many seconds a key that is waited for may be held before it counts as stuck; 0: for ever.
	StuckAfter float64 `json:"stuck_after,omitempty"`
	// ReadOnly comes with Begin: this node has no admin token, so it refuses every change.
	ReadOnly bool `json:"read_only,omitempty"`
}

// Feed keeps the last 15 minutes, a row a second. The leader measures; other members take over its rows, so that all of them
// know the past when the leader dies. Run fills it, any goroutine may read it.
type Feed struct {
	// ReadOnly is News.ReadOnly. Set it before the first request.
	ReadOnly bool

	node       string
	stuckAfter time.Duration
	source     Source

	mu      sync.Mutex
	rows    []Row
	marks   []Mark // for the next row
	members []Member
	reason  string
	changed chan struct{} // closed and made anew with each row: readers wait for it
	over    chan struct{} // closed when Run has ended

	// Run's:
	meter    *meter          // nil: this node does not lead
	lost     int             // seconds in a row without a word from a leader
	down     map[string]bool // by member, as a leader has last seen it; it outlasts a time without a leader
	revision uint64          // of the newest row from a leader
}

// NewFeed makes a feed that is empty until Run.
func NewFeed(node string, stuckAfter time.Duration, source Source) *Feed {
	return &Feed{node: node, stuckAfter: stuckAfter, source: source, changed: make(chan struct{}), over: make(chan struct{})}
}

// Mark notes what happened at this node; it comes with the next row.
func (f *Feed) Mark(m Mark) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.marks) < marksInRow {
		f.marks = append(f.marks, m)
	}
}

// Run adds a row a second until ctx is done. Then it ends the answers to all readers.
func (f *Feed) Run(ctx context.Context) {
	defer close(f.over)
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		f.second(ctx, time.Now().Unix())
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// graceForLeader is for how many seconds the rows of a leader may be missing before a row says that there is none: an
// answer can be late.
const graceForLeader = 2

func (f *Feed) second(ctx context.Context, now int64) {
	look := f.source.Look()
	if look.Leads {
		f.lead(now, &look)
		return
	}
	f.meter = nil
	f.mu.Lock()
	f.marks = nil
	f.mu.Unlock()
	ask, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	news, err := f.source.Leader(ask, f.last())
	if err == nil {
		f.lost = 0
		f.noteMembers(news.Members)
		if n := len(news.Rows); n > 0 && !news.Rows[n-1].Leaderless {
			f.revision = news.Rows[n-1].Revision
		}
		f.add(news.Members, news.Reason, news.Rows...)
		return
	}
	if f.lost++; f.lost >= graceForLeader {
		at := now
		if last := f.last(); last > 0 { // by the leader's clock: this one may be ahead, and hide what the next leader says
			at = last + 1
		}
		f.add(look.Members, look.Reason, Row{At: at, Leaderless: true})
	}
}

// lead adds a row of this node's own numbers, with marks for what is new since the last one.
func (f *Feed) lead(now int64, look *Look) {
	f.lost = 0
	begins := f.meter == nil
	if begins {
		f.meter = new(meter)
	}
	row := f.meter.row(max(now, f.last()+1), &look.Numbers) // another leader's clock may have been ahead
	f.mu.Lock()
	row.Marks, f.marks = f.marks, nil
	f.mu.Unlock()
	if i := slices.IndexFunc(look.Members, func(m Member) bool { return m.State == "leads" }); begins && i >= 0 {
		row.Marks = append(row.Marks, Mark{Text: look.Members[i].Name + " became leader", Chart: "leader"})
	}
	row.Marks = append(row.Marks, f.noteMembers(look.Members)...)
	changes, revision := f.source.Changes(f.revision)
	row.Marks = append(row.Marks, changes[max(0, len(changes)-marksInRow):]...)
	f.revision = max(f.revision, revision) // a new leader may not have applied all that its predecessor has reported
	row.Revision = f.revision
	f.add(look.Members, look.Reason, row)
}

// noteMembers takes a leader's view of the members, and returns marks for those that have gone down or come back.
func (f *Feed) noteMembers(members []Member) (marks []Mark) {
	down := make(map[string]bool, len(members))
	for _, m := range members {
		wasDown, known := f.down[m.Name]
		isDown := m.State == "down" || (m.State == "unknown" && wasDown)
		down[m.Name] = isDown
		switch {
		case known && isDown && !wasDown:
			marks = append(marks, Mark{Text: m.Name + " is down"})
		case wasDown && !isDown:
			marks = append(marks, Mark{Text: m.Name + " is back"})
		}
	}
	f.down = down
	return marks
}

// last is the time of the newest row; 0: there is none.
func (f *Feed) last() int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.rows) == 0 {
		return 0
	}
	return f.rows[len(f.rows)-1].At
}

func (f *Feed) add(members []Member, reason string, rows ...Row) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.members, f.reason = members, reason
	f.rows = append(f.rows, rows...)
	if drop := len(f.rows) - kept; drop > 0 {
		f.rows = slices.Delete(f.rows, 0, drop)
	}
	close(f.changed)
	f.changed = make(chan struct{})
}

// After is what came after the row of that time, 15 minutes at most, and a channel that is closed when there is more.
func (f *Feed) After(at int64) (News, <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	from, _ := slices.BinarySearchFunc(f.rows, at+1, func(r Row, at int64) int { return int(r.At - at) })
	return News{Node: f.node, Reason: f.reason, Members: f.members, Rows: slices.Clone(f.rows[from:])}, f.changed
}

// ServeHTTP is GET /live: server-sent events, the first with all that is kept, then one a second. A reader costs no memory
// beside what is on its way to it.
func (f *Feed) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	stream := http.NewResponseController(w)
	_ = stream.SetReadDeadline(time.Time{}) // the request has been read: its time limit would end the stream
	last := int64(0)
	for begin := true; ; begin = false {
		news, more := f.After(last)
		if news.Begin = begin; begin {
			news.StuckAfter = f.stuckAfter.Seconds()
			news.ReadOnly = f.ReadOnly
		}
		if n := len(news.Rows); n > 0 {
			last = news.Rows[n-1].At
		}
		event, err := json.Marshal(news)
		if err != nil {
			return // no value of News can fail
		}
		_ = stream.SetWriteDeadline(time.Now().Add(writeTime)) // a writer without deadlines has a limit of its own
		if _, err := w.Write(append(append([]byte("data: "), event...), "\n\n"...)); err != nil || stream.Flush() != nil {
			return
		}
		select {
		case <-more:
		case <-r.Context().Done():
			return
		case <-f.over:
			return
		}
	}
}
