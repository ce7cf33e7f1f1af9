package raftglue

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// membership is the leader's part of membership: who asks to be taken in, and one change at a time.
type membership struct {
	mu        sync.Mutex
	joiners   map[int]joiner // by slot
	replacing map[int]string // slot: client address of who shall have it, as the operator said
	sights    map[raft.ServerID]sight
	probed    time.Time
	changing  changeLock    // held round a change of members
	wake      chan struct{} // room for one
	// hash is of the configuration last known to be committed, index a commit index that includes it; for who holds
	// changing. 0: not known.
	hash, index uint64
	// agreed is the hash of the configuration that every live voter has applied, with no learner in it; 0: none in this term.
	agreed atomic.Uint64
	// reads is the newest version of a record that all members read; 0: not known. The leader's pings pass it on, so that a
	// successor knows it for a member that is down.
	reads atomic.Uint32
}

// changeLock is a mutex whose waiters let virtual time pass: its holder waits for the network.
type changeLock chan struct{}

// Lock implements sync.Locker.
func (l changeLock) Lock() { l <- struct{}{} }

// Unlock implements sync.Locker.
func (l changeLock) Unlock() { <-l }

type joiner struct {
	peers.Member
	asked time.Time
	reads uint8
}

// sight is what the leader knows of a member's life.
type sight struct {
	answered time.Time // when it last answered
	since    time.Time // when it was first looked for
	given    time.Time // when the operator was last seen to give it the slot; if never, when it was first looked for
	live     bool      // answered when asked last
	stalled  bool      // and said that its disk is stalled, so it is not live
	applied  uint64
	asked    uint64 // the leader's commit index when it asked
	caughtUp bool
	meter    lagMeter
	reads    uint8 // the newest version of a record that it reads; 0: it has not said

	skew       time.Duration // by how much its wall clock is ahead of the leader's
	clockKnown bool          // it has reported its clock, which a node outside a cluster does not
	skewLogged bool
}

// pong is the outcome of one ping.
type pong struct {
	reply *peers.Reply // nil: none
	err   error
	took  time.Duration // beyond its round trips
	skew  time.Duration
}

func (ms *membership) init() {
	ms.changing = make(changeLock, 1) // room for the holder
	ms.joiners, ms.replacing = map[int]joiner{}, map[int]string{}
	ms.sights, ms.wake = map[raft.ServerID]sight{}, make(chan struct{}, 1)
}

func (n *Node) wakeMembership() {
	select {
	case n.membership.wake <- struct{}{}:
	default:
	}
}

// joinerStays is how long a request to join counts. Who wants to join asks anew at least every half election timeout.
func (n *Node) joinerStays() time.Duration { return max(10*n.cfg.LeaderLease, 2*time.Second) }

// goneAfter is how long a voter must be silent before changes of members no longer wait for it. It is far longer than one
// missed answer: a voter that is only slow and misses a change would know a configuration that is too old to vote by.
func (n *Node) goneAfter() time.Duration { return max(10*n.cfg.LeaderLease, 2*time.Second) }

// replaceLasts is how long `ticketing members replace` asks again after a change of leader.
const replaceLasts = 2 * peers.AdminTimeout

// runMembership makes, while this node leads, the changes of members that are due; Node.Stop ends it.
func (n *Node) runMembership(c *consensus) {
	tick := time.NewTicker(max(n.cfg.Election/4, 5*time.Millisecond))
	defer tick.Stop()
	for {
		select {
		case <-n.membership.wake:
		case <-tick.C:
		case <-n.stop:
			return
		}
		n.storeReads(c)
		if !c.leading.Load() {
			n.membership.lost()
			c.trans.appends.setMembers(nil)
			continue
		}
		n.memberStep(c)
	}
}

// lost forgets what was known of the members when this node stops leading: from then on it does not ask them, so their silence
// means nothing.
func (ms *membership) lost() {
	ms.changing.Lock()
	defer ms.changing.Unlock()
	ms.agreed.Store(0)
	ms.hash = 0
	ms.mu.Lock()
	defer ms.mu.Unlock()
	clear(ms.sights)
}

// memberStep looks at the members, if there is a reason to, and makes at most one change.
func (n *Node) memberStep(c *consensus) {
	ms := &n.membership
	ms.changing.Lock()
	defer ms.changing.Unlock()
	ms.mu.Lock()
	for slot, j := range ms.joiners {
		if time.Since(j.asked) > n.joinerStays() {
			delete(ms.joiners, slot)
		}
	}
	idle := len(ms.joiners) == 0 && len(ms.replacing) == 0 && ms.hasAgreed(c) && time.Since(ms.probed) < time.Second
	ms.mu.Unlock()
	if idle {
		return
	}
	v, err := n.probe(c)
	if err != nil {
		return
	}
	if v.agreed() && !v.unfinished() {
		ms.agreed.Store(ms.hash)
	}
	ch := nextChange(v)
	if ch.kind == noChange {
		return
	}
	if err := n.change(c, ch); err != nil {
		n.log.Debug("membership change failed", "change", ch.kind.String(), "member", string(ch.id), "error", err)
		return
	}
	n.log.Info("membership changed", "change", ch.kind.String(), "member", string(ch.id))
	n.wakeMembership()
}

func (n *Node) change(c *consensus, ch change) error {
	timeout := max(5*n.cfg.Election, time.Second)
	var f raft.IndexFuture
	switch ch.kind {
	case addLearner:
		// Learner is Nonvoter to hashicorp/raft.
		f = c.raft.AddNonvoter(ch.id, ch.address, 0, timeout)
	case removeMember:
		f = c.raft.RemoveServer(ch.id, 0, timeout)
	case promote:
		f = c.raft.AddVoter(ch.id, ch.address, 0, timeout)
	case handLead:
		return n.handOver(c)
	default:
		return errNoChange
	}
	err := n.await(f)
	c.back.release(false)
	if err == nil && ch.kind == removeMember {
		n.membership.forget(ch.id)
	}
	return err
}

func (ms *membership) isStalled(id raft.ServerID) bool {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	return ms.sights[id].stalled
}

// forget lets nobody who was removed come back by an old request: who asks again is called back first.
func (ms *membership) forget(id raft.ServerID) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	maps.DeleteFunc(ms.joiners, func(_ int, j joiner) bool { return serverID(j.Member) == id })
}

var errNoChange = errors.New("raftglue: unknown membership change")

// committed makes sure that the latest configuration is committed, and returns it with a commit index that includes it.
// ms.changing is held.
func (n *Node) committed(c *consensus) (raft.Configuration, uint64, error) {
	ms := &n.membership
	cfg := c.configuration()
	if p := configHash(cfg); p != ms.hash {
		if err := n.await(c.raft.Barrier(n.peerTimeout())); err != nil {
			return cfg, 0, err
		}
		if again := c.configuration(); configHash(again) != p {
			return again, 0, errChanging
		}
		ms.hash, ms.index = p, c.raft.CommitIndex()
	}
	return cfg, ms.index, nil
}

var errChanging = errors.New("raftglue: a membership change is in progress")

// probe asks all members what they have applied, and returns the view on which the next change is decided. ms.changing
// is held.
func (n *Node) probe(c *consensus) (*view, error) {
	cfg, index, err := n.committed(c)
	if err != nil {
		return nil, err
	}
	round, commit := time.Now(), c.raft.CommitIndex()
	pongs := n.pingAll(c, cfg)
	var appending []raft.ServerAddress
	for i, s := range cfg.Servers {
		if r := pongs[i].reply; r != nil && r.Error == "" {
			appending = append(appending, s.Address)
		}
	}
	c.trans.appends.setMembers(appending)
	ms := &n.membership
	ms.mu.Lock()
	defer ms.mu.Unlock()
	reads := n.cfg.Reads
	for i, s := range cfg.Servers {
		s := n.see(s.ID, pongs[i], round, commit)
		reads = min(reads, cmp.Or(s.reads, n.presumedReads(c)))
	}
	for _, j := range ms.joiners {
		reads = min(reads, j.reads)
	}
	for id := range ms.sights {
		if !slices.ContainsFunc(cfg.Servers, func(s raft.Server) bool { return s.ID == id }) {
			delete(ms.sights, id)
		}
	}
	now := time.Now()
	ms.probed = now
	if n.setReads(c, reads) {
		ms.probed = time.Time{} // pass it on at the next tick
	}
	return n.view(cfg, index, now), nil
}

// pingAll pings the members at once, and returns the outcomes in their order.
func (n *Node) pingAll(c *consensus, cfg raft.Configuration) []pong {
	pongs := make([]pong, len(cfg.Servers))
	ping := &peers.Question{Op: peers.OpPing, Reads: n.presumedReads(c), Stalled: c.stores.Stalled()}
	var wg sync.WaitGroup
	for i, s := range cfg.Servers {
		m, err := parseMember(s)
		if err != nil {
			continue
		}
		if s.ID == n.raftID() {
			pongs[i].reply = n.answer(ping)
			continue
		}
		wg.Go(func() { pongs[i] = n.ping(m, ping, c.heard.roundTrip(s.ID)) }) // ends with its question
	}
	wg.Wait()
	return pongs
}

// ping allows for the member's round trip instead of waiting for peerTimeout, because a silent member delays the whole round.
func (n *Node) ping(m peers.Member, q *peers.Question, roundTrip time.Duration) pong {
	began, sent := time.Now(), n.wallClock()
	reply, err := n.ask(m.Peer, m.Inc, q, n.cfg.Election+askRoundTrips*roundTrip)
	if reply == nil || (err != nil && !reply.Retry) { // a refusal without Retry means that the member has withdrawn
		return pong{err: err}
	}
	p := pong{reply: reply, took: time.Since(began) - askRoundTrips*roundTrip}
	if reply.Stalled {
		p.err = errors.New(stalledReason)
	}
	if reply.Clock != 0 {
		p.skew = provenSkew(sent, reply.Clock, n.wallClock())
	}
	return p
}

// see notes what a member has answered in a round of questions that began when the leader had committed
// that much; ms.mu is held.
func (n *Node) see(id raft.ServerID, p pong, round time.Time, commit uint64) sight {
	ms := &n.membership
	was, seen := ms.sights[id]
	s := was
	if s.since.IsZero() {
		s.since, s.given = round, round
	}
	now := time.Now()
	answer := p.reply
	s.stalled = answer != nil && answer.Stalled
	s.live = answer != nil && !s.stalled // a live member counts toward a quorum, and every change of members waits for it
	if s.live {
		s.answered, s.applied, s.asked, s.reads = now, answer.Applied, commit, max(answer.Reads, 1)
		// Its own reply is timed, because the round lasts as long as a silent member's timeout.
		s.caughtUp = answer.Applied >= commit && p.took < caughtUpWithin
		s.clockKnown, s.skew = answer.Clock != 0, p.skew
		s.skewLogged = n.noteSkew(id, p.skew, s.skewLogged)
		s.meter.observe(round, commit, answer.Applied)
	}
	switch {
	case !s.live && (was.live || !seen):
		n.log.Warn("member is unreachable", "member", string(id), "error", p.err)
	case s.live && seen && !was.live:
		n.log.Info("member is reachable again", "member", string(id), "after", now.Sub(later(was.answered, was.since)))
	}
	ms.sights[id] = s
	return s
}

// view puts together what is known; ms.mu is held.
func (n *Node) view(cfg raft.Configuration, index uint64, now time.Time) *view {
	ms := &n.membership
	v := &view{size: n.now.Load().size, self: n.raftID(), index: index}
	for _, s := range cfg.Servers {
		m, err := parseMember(s)
		if err != nil {
			continue
		}
		si := ms.sights[s.ID]
		if ms.replacing[m.Slot] == m.Client {
			si.given = now
			ms.sights[s.ID] = si
		}
		st := seat{
			Member: m, voter: s.Suffrage == raft.Voter, live: si.live, applied: si.applied, caughtUp: si.caughtUp,
			gone: !si.live && now.Sub(later(si.answered, si.since)) > n.goneAfter(), leftOver: now.Sub(si.given) > replaceLasts,
		}
		if j, ok := ms.joiners[m.Slot]; ok && j.Inc != m.Inc && j.Peer == m.Peer && s.ID != v.self {
			// The process at this member's address has started anew, so the member that is listed is gone.
			st.live, st.gone = false, true
		}
		if j, ok := ms.joiners[m.Slot]; ok && j.Inc == m.Inc && st.voter {
			// It is a voter now. If it is removed later, its old request must not bring it back.
			delete(ms.joiners, m.Slot)
		}
		v.seats = append(v.seats, st)
	}
	for slot := range maxSlots {
		if j, ok := ms.joiners[slot]; ok {
			v.joiners = append(v.joiners, wanted{j.Member, ms.replacing[slot] == j.Client && j.Client != ""})
		}
	}
	return v
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// answerJoin registers who wants to be taken in.
func (n *Node) answerJoin(q *peers.Question) *peers.Reply {
	c, no := n.leading()
	if no != nil {
		return no
	}
	if q.Join == nil {
		return &peers.Reply{Error: "join: no member named"}
	}
	r, known := n.register(c, q, false)
	if r.Error != "" || known {
		return r
	}
	if err := n.callBack(q.Join); err != nil {
		return errorReply(err)
	}
	r, _ = n.register(c, q, true)
	return r
}

// register says whether a joiner may come, and takes it down if this node reaches it; known: it has its seat already.
func (n *Node) register(c *consensus, q *peers.Question, reached bool) (r *peers.Reply, known bool) {
	j := *q.Join
	id := n.now.Load()
	ms := &n.membership
	ms.mu.Lock()
	defer ms.mu.Unlock()
	table := c.table()
	slot, err := slotFor(table, j, len(q.Members), id.size, ms.replacing)
	if err != nil {
		return &peers.Reply{Error: err.Error()}, false
	}
	if reads := n.formatInUse(c); max(q.Reads, 1) < reads {
		return &peers.Reply{Error: fmt.Sprintf("the cluster writes log format %d, but this node reads up to %d: upgrade it to the "+
			"version of the other members", reads, max(q.Reads, 1))}, false
	}
	j.Slot = slot
	old, ok := ms.joiners[slot]
	if ok && old.Inc != j.Inc && old.Client != j.Client && ms.replacing[slot] != j.Client && time.Since(old.asked) < n.joinerStays() {
		return &peers.Reply{Error: fmt.Sprintf("%s is also requesting slot %d", old.Client, slot), Retry: true}, false
	}
	known = slices.Contains(table, j)
	if known || reached {
		ms.joiners[slot] = joiner{j, time.Now(), max(q.Reads, 1)}
		if reads := max(q.Reads, 1); reads < n.presumedReads(c) {
			n.setReads(c, min(n.membersRead(c), reads))
		}
		n.wakeMembership()
	}
	return &peers.Reply{Cluster: id.cluster, Terms: id.terms, Size: id.size, Hello: &peers.Hello{Slot: slot}}, known
}

// callBack asks a joiner at the address that it gives. A learner that nobody reaches would keep all members from being ready.
func (n *Node) callBack(j *peers.Member) error {
	_, err := n.ask(j.Peer, j.Inc, &peers.Question{Op: peers.OpHello}, n.newcomerAnswers())
	if err != nil && !isStranger(err) && n.contacts.awaitsName(j.Peer, finding{peer: j.Peer, joiner: j.Inc}) {
		return fmt.Errorf("the leader, %s, cannot reach this node at %s yet: waiting for DNS", n.cfg.Self, j.Peer)
	}
	if errors.Is(err, peers.ErrOtherIncarnation) {
		return fmt.Errorf("another node responds at this node's peer address %s: correct its ADVERTISE", j.Peer)
	}
	if op := (*net.OpError)(nil); errors.As(err, &op) {
		err = op.Err // without the port that it was tried from, which is another each time
	}
	if err != nil {
		return fmt.Errorf("the leader, %s, cannot reach this node at %s (%w): check DNS, ADVERTISE and any firewall",
			n.cfg.Self, j.Peer, err)
	}
	return nil
}

const adviceResize = "Starting a node does not enlarge a cluster: for that, see docs/OPERATIONS.md#change-the-number-of-nodes"

// slotFor decides which slot a joiner takes: the one of its address in the table, the one that the operator gave to its
// address, or one that nobody has.
func slotFor(table []peers.Member, j peers.Member, listed, size int, replacing map[int]string) (int, error) {
	for _, m := range table {
		if m.Inc == j.Inc {
			return m.Slot, nil
		}
	}
	for slot, client := range replacing {
		if client == j.Client {
			return slot, nil
		}
	}
	taken := false
	for i, m := range table {
		if m.Client == j.Client && slices.ContainsFunc(table[i+1:], func(later peers.Member) bool {
			return later.Slot == m.Slot && later.Client != m.Client
		}) { // it was replaced, or is about to be
			taken = true
			continue
		}
		if m.Client == j.Client && m.Slot != j.Slot {
			return 0, fmt.Errorf("the cluster has %s in slot %d, but its CLUSTER setting has it in slot %d: use the "+
				"order shown by `ticketing members`", j.Client, m.Slot, j.Slot)
		}
		if m.Client == j.Client {
			return m.Slot, nil
		}
		taken = taken || m.Slot == j.Slot
	}
	if listed != size || j.Slot < 0 || j.Slot >= size {
		return 0, fmt.Errorf("%s is not a member: its CLUSTER lists %d nodes, but the cluster has %d slots. %s", j.Client, listed, size, adviceResize)
	}
	if taken {
		return 0, fmt.Errorf("%s is not a member, and its slot is taken. %s. Only if this node is to replace the member in slot %d, "+
			"which removes that member, run `ticketing members replace %[3]d %[1]s`", j.Client, adviceResize, j.Slot)
	}
	return j.Slot, nil
}
