package main

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/faults/history"
)

// What a round of the drill members does.
const (
	moveFollower = iota // the slot of a member that lives goes to another address
	moveLeader
	moveDead // its machine is lost
	takeOut  // removed, and brought back
	changeKinds
)

var changeNames = [changeKinds]string{"follower moved", "leader moved", "dead member moved", "member removed and back"}

const (
	commandEnds   = 75 * time.Second // the command line itself asks for a minute
	commandWithin = 15 * time.Second // what an operator may have to wait and repeat it for, when all that was killed runs again
	strikeWithin  = 3 * time.Second  // after a command
	strikeSoon    = 600 * time.Millisecond
	strikeAmid    = 20 * time.Millisecond  // after a change
	killOutage    = 3 * time.Second        // a kill to the first grant, with a further voter about: four that live may split their votes
	handOverGap   = 500 * time.Millisecond // the last grant of one leader to the first of the next, where it was asked to hand over
	wholeWithin   = 10 * time.Second
	removedWithin = 10 * time.Second
)

// errNotWhole says that after a change of members the cluster is not what it was: a violation of its own.
var errNotWhole = errors.New("the cluster did not come back whole")

// operating is what an operator did and was told.
type operating struct {
	made     [changeKinds]int
	struck   map[string]int // who was killed in the middle
	refusals map[string]int // by text, without its numbers
	took     []time.Duration
	gaps     []time.Duration // hand-overs
}

// members changes the members under load, as an operator does: by the command line, which moves slots to other addresses
// and takes members out. In half of the rounds the leader or the newcomer is killed in the middle.
func members(d *drill) error {
	if d.cli == "" {
		return errors.New("drill: members: want -cli")
	}
	ops := &operating{struck: map[string]int{}, refusals: map[string]int{}}
	err := d.rounds(func(leader *fleet.Node) error {
		c := &memberChange{drill: d, ops: ops, kind: d.rnd.IntN(changeKinds), leader: leader, old: leader, began: d.rec.Now()}
		if c.kind == moveFollower || c.kind != moveLeader && d.rnd.IntN(3) > 0 {
			c.old = d.others(leader)[0]
		}
		err := c.make()
		if err != nil {
			return fmt.Errorf("%s, slot %d, killed in the middle: %s: %w", changeNames[c.kind], c.old.Slot, c.victim, err)
		}
		ops.made[c.kind]++
		return nil
	})
	d.result.notes = append(d.result.notes, ops.notes()...)
	if err != nil {
		return err
	}
	return d.caughtUp()
}

// caughtUp ends the load and sees that nobody lags then.
func (d *drill) caughtUp() error {
	d.end()
	for end := time.Now().Add(wholeWithin); ; time.Sleep(50 * time.Millisecond) {
		t, err := d.fleet.Table()
		if err == nil && !slices.ContainsFunc(t.Members, func(s fleet.Seat) bool { return s.Lag > 0 || s.Applied == 0 }) {
			return nil
		}
		if time.Now().After(end) {
			d.result.violations++
			return fmt.Errorf("%w: not all have caught up %v after the load: %+v, %w", errNotWhole, wholeWithin, t, err)
		}
	}
}

// memberChange is one round.
type memberChange struct {
	*drill
	ops     *operating
	kind    int
	leader  *fleet.Node // when the round began
	old, in *fleet.Node // who has the slot, and who shall have it
	began   time.Duration
	victim  string    // who was killed in the middle; empty: nobody
	calm    time.Time // since when all run that shall
}

func (c *memberChange) make() error {
	if c.kind == takeOut {
		return c.takeOut()
	}
	c.in = c.spare()
	if c.kind == moveDead {
		from := c.rec.Now()
		c.old.Kill()
		if c.old == c.leader {
			if err := c.outage(from); err != nil {
				return err
			}
		}
		c.pause(0, time.Second)
	}
	if err := errors.Join(c.in.Forget(), c.in.Start()); err != nil {
		return err
	}
	if err := c.order("members", "replace", strconv.Itoa(c.old.Slot), c.in.Addr); err != nil {
		return err
	}
	c.fleet.Members[c.old.Slot] = c.in
	if err := c.moved(); err != nil {
		return err
	}
	if err := c.end(c.old); err != nil {
		return err
	}
	return c.whole()
}

// moved sees that the slot has moved when the operator is told so: what he stops then must not be its voter.
func (c *memberChange) moved() error {
	t, err := c.fleet.Table()
	if err != nil {
		return c.broken(err)
	}
	voter := false
	for _, s := range t.Members {
		voter = voter || s.Client == c.in.Addr && s.State == "voter"
		if s.Client == c.old.Addr {
			return c.notMoved(fmt.Errorf("slot %d is said to have moved, and %s is there: %+v", s.Slot, c.old.Addr, t))
		}
	}
	if !voter && c.victim == "" { // else it may have been killed since
		return c.notMoved(fmt.Errorf("slot %d is said to have moved, and %s is no voter: %+v", c.old.Slot, c.in.Addr, t))
	}
	return nil
}

// takeOut removes a member, and starts it again, which brings it back.
func (c *memberChange) takeOut() error {
	if err := c.order("members", "remove", strconv.Itoa(c.old.Slot)); err != nil {
		return err
	}
	if c.victim == "" { // else who was killed may have been it, and is back already
		t, err := c.fleet.Table()
		if err != nil {
			return err
		}
		if slices.ContainsFunc(t.Members, func(s fleet.Seat) bool { return s.Slot == c.old.Slot }) {
			return c.broken(fmt.Errorf("slot %d was removed and is there: %+v", c.old.Slot, t))
		}
	}
	if err := c.end(c.old); err != nil {
		return err
	}
	c.pause(0, 500*time.Millisecond)
	if err := errors.Join(c.old.Forget(), c.old.Start()); err != nil {
		return err
	}
	return c.whole()
}

// spare is the other address of the slot.
func (c *memberChange) spare() *fleet.Node {
	n := len(c.fleet.Members)
	return c.fleet.Nodes[(c.old.Place+n)%(2*n)]
}

// order has the operator give a command, and again until it succeeds. Only where somebody was killed may it be refused.
func (c *memberChange) order(words ...string) error {
	said := make(chan fleet.Said, 1) // one command at a time: the goroutine never waits
	give := func() {
		cmd := c.command(words)
		// Ends with the command.
		go func() { said <- cmd.Run() }()
	}
	began := time.Now()
	c.calm = began
	give()
	if err := c.strike(); err != nil {
		return err
	}
	for {
		s := <-said
		if took := time.Since(c.calm); s.Err == nil {
			c.ops.took = append(c.ops.took, time.Since(began))
			if took > commandWithin {
				return c.broken(fmt.Errorf("%s: took until %v after all ran, want %v", s.Command.Words, took, commandWithin))
			}
			return nil
		} else if took > commandEnds {
			return c.broken(fmt.Errorf("%s: %v after all ran: %w: %s", s.Command.Words, took, s.Err, s.Errors))
		}
		c.refused(s)
		if ended := c.fleet.Ended(); len(ended) > 0 { // run says which
			return daemon.ErrExited
		}
		time.Sleep(200 * time.Millisecond)
		give()
	}
}

// command is how the operator gives it: to the members as they were or as they shall be, or to one that ran when he
// looked.
func (c *memberChange) command(words []string) *fleet.Command {
	switch c.rnd.IntN(3) {
	case 0:
		return c.fleet.ByList(nil, commandEnds, words...)
	case 1:
		return c.fleet.ByList(c.in, commandEnds, words...)
	}
	return c.fleet.At(c.running(), commandEnds, words...)
}

// running is a member that runs, at random.
func (c *memberChange) running() *fleet.Node {
	for {
		if n := c.fleet.Members[c.rnd.IntN(len(c.fleet.Members))]; n.Running() {
			return n
		}
	}
}

// advice is what a refusal must have: what to do.
var (
	advice  = regexp.MustCompile(`\b(ask|start|run|bring|give|put|move|wait|name|stop|look|retry|check|contact|restore|use)\b`)
	numbers = regexp.MustCompile(`[0-9]+([.:][0-9]+)*`)
)

// refused judges a refusal.
func (c *memberChange) refused(s fleet.Said) {
	line, rest, _ := strings.Cut(s.Errors, "\n")
	plain := numbers.ReplaceAllString(line, "N")
	c.ops.refusals[plain]++
	what := ""
	switch {
	case c.victim == "":
		c.unlessStoodStill(c.began, fmt.Sprintf("%s (%s): refused, and nobody was killed: %v: %q", s.Command.Words, changeNames[c.kind], s.Err, s.Errors))
	case line == "" || rest != "":
		what = "its refusal is not one line"
	case !advice.MatchString(line):
		what = "its refusal does not say what to do"
	}
	if what != "" {
		c.result.failures = append(c.result.failures, fmt.Sprintf("%s (%s): %s: %v: %q", s.Command.Words, changeNames[c.kind], what, s.Err, s.Errors))
	}
}

// strike kills, in half of the rounds, the leader or the newcomer while the command is at work, and starts it again. Never
// two of three: that is the loss of a majority.
func (c *memberChange) strike() error {
	bears := len(c.fleet.Members) == 5 || c.kind == moveFollower || c.kind == moveLeader // the death of the leader
	if c.rnd.IntN(2) == 0 || c.kind == takeOut && !bears {
		return nil
	}
	c.moment()
	leader := c.fleet.Leader()
	victim := leader
	if victim == nil || c.kind != takeOut && (!bears || c.rnd.IntN(2) == 0) {
		victim = c.in
	}
	if victim == nil { // a removal, and nobody led just then
		return nil
	}
	c.name(victim, leader)
	if err := c.kill(victim, victim == leader); err != nil {
		return err
	}
	c.pause(0, 500*time.Millisecond)
	// Who was about to be moved is lost with its machine, or started by its supervisor.
	if victim != c.old || c.kind == takeOut || c.rnd.IntN(2) == 0 {
		if err := victim.Start(); err != nil {
			return err
		}
	}
	c.calm = time.Now()
	return nil
}

// moment waits until somebody is to be killed: at any time, soon after the command, or at one of the three changes that a
// replacement takes, which follow one another within a tenth of a second.
func (c *memberChange) moment() {
	switch at := c.rnd.IntN(6); at {
	case 0:
		c.pause(0, strikeWithin)
	case 1, 2:
		c.pause(0, strikeSoon)
	default:
		witness := c.others(c.old)[0] // the leader, or who hears of it from the leader soon
		seen := witness.Seats()
		for end := time.Now().Add(strikeWithin); at > 2 && time.Now().Before(end); time.Sleep(time.Millisecond) {
			if now := witness.Seats(); now != seen && now != "" {
				seen = now
				at--
			}
		}
		c.pause(0, strikeAmid)
	}
}

func (c *memberChange) name(victim, leader *fleet.Node) {
	c.victim = "leader"
	switch {
	case victim == c.in && victim == leader:
		c.victim = "newcomer, leading"
	case victim == c.in:
		c.victim = "newcomer"
	case victim == c.old:
		c.victim = "leader, the one to go"
	}
	c.ops.struck[c.victim]++
}

// kill kills a node, a leader among requests.
func (c *memberChange) kill(n *fleet.Node, leads bool) error {
	if !leads {
		n.Kill()
		return nil
	}
	volley, err := c.crew.Aim(n.Place)
	if err == nil { // else it leads no longer
		volley.Fire(1 + c.rnd.IntN(volley.Size()*3/4))
	}
	from := c.rec.Now()
	n.Kill()
	if err := c.outage(from); err != nil || volley == nil {
		return err
	}
	return c.account(volley)
}

// outage waits until somebody leads again.
func (c *memberChange) outage(from time.Duration) error {
	took, _, err := c.served(from)
	if err != nil {
		return c.broken(err)
	}
	c.result.outages = append(c.result.outages, took)
	if took > killOutage {
		c.unlessStoodStill(c.began, fmt.Sprintf("%s: first grant %v after a kill, want %v", changeNames[c.kind], took, killOutage))
	}
	return nil
}

// end stops a member that is out, sometimes only when it knows that. Clients may ask it until then.
func (c *memberChange) end(old *fleet.Node) error {
	if !old.Running() {
		return nil
	}
	if c.victim == "" && c.rnd.IntN(4) == 0 {
		if !eventually(removedWithin, old.Removed) {
			return c.broken(fmt.Errorf("slot %d is out, and does not know it after %v", old.Slot, removedWithin))
		}
	}
	c.pause(0, 300*time.Millisecond)
	return old.Stop()
}

// whole waits until every slot has its one voter, which has applied what was committed when it was first looked at; and
// judges how the lead went.
func (c *memberChange) whole() error {
	took, err := c.ready()
	if err != nil {
		return c.broken(err)
	}
	c.result.rejoins = append(c.result.rejoins, took)
	var commit uint64
	flaw := "no table"
	for end := time.Now().Add(wholeWithin); flaw != ""; time.Sleep(50 * time.Millisecond) {
		t, err := c.fleet.Table()
		if err != nil {
			flaw = err.Error()
		} else {
			if commit == 0 {
				commit = t.Commit
			}
			flaw = c.flaw(&t, commit)
		}
		if flaw != "" && time.Now().After(end) {
			return c.broken(errors.New(flaw))
		}
	}
	return c.lead()
}

// flaw is what is wrong with a table of members; empty: nothing.
func (c *memberChange) flaw(t *fleet.Table, commit uint64) string {
	leaders := 0
	if len(t.Members) != len(c.fleet.Members) {
		return fmt.Sprintf("%d seats for %d slots: %+v", len(t.Members), len(c.fleet.Members), t)
	}
	for slot, s := range t.Members { // in the order of slots
		switch {
		case s.Slot != slot || s.State != "voter" || s.Client != c.fleet.Members[slot].Addr:
			return fmt.Sprintf("slot %d: want one voter, %s: %+v", slot, c.fleet.Members[slot].Addr, t)
		case !s.Live || s.Applied < commit:
			return fmt.Sprintf("slot %d: want all up to %d applied: %+v", slot, commit, t)
		case s.Leader:
			leaders++
		}
	}
	if leaders != 1 {
		return fmt.Sprintf("%d leaders: %+v", leaders, t)
	}
	return ""
}

// lead judges what clients saw of the lead: it stays where the leader does, and else is handed over in no time.
func (c *memberChange) lead() error {
	if c.victim != "" || c.kind == moveDead {
		return nil
	}
	now, err := c.drill.leader()
	switch {
	case err != nil:
		return err
	case c.old != c.leader && now != c.leader:
		c.unlessStoodStill(c.began, fmt.Sprintf("%s, slot %d: place %d led, and then place %d", changeNames[c.kind], c.old.Slot,
			c.leader.Place, now.Place))
	case c.old == c.leader:
		gap := longestHandOver(c.rec.History(), c.began)
		c.ops.gaps = append(c.ops.gaps, gap)
		if gap > handOverGap {
			c.unlessStoodStill(c.began, fmt.Sprintf("%s: %v without a grant when the lead was handed over, want %v", changeNames[c.kind], gap,
				handOverGap))
		}
	}
	return nil
}

// longestHandOver is the longest time since an instant between the last grant of one process and the first of the next.
func longestHandOver(h *history.History, since time.Duration) (longest time.Duration) {
	grants := slices.DeleteFunc(grantsOf(h), func(op *history.Op) bool { return op.Return <= since })
	for i := 1; i < len(grants); i++ {
		if grants[i].Node != grants[i-1].Node {
			longest = max(longest, grants[i].Return-grants[i-1].Return)
		}
	}
	return longest
}

// broken counts as a violation: what this drill is for.
func (c *memberChange) broken(err error) error {
	c.result.violations++
	return fmt.Errorf("%w: %w", errNotWhole, err)
}

// notMoved is broken for a move that was reported too early.
func (c *memberChange) notMoved(err error) error {
	c.result.violated(slotNotMoved)
	return fmt.Errorf("%w: %w", errNotWhole, err)
}

// notes are for the report.
func (o *operating) notes() (lines []string) {
	var parts []string
	for kind, n := range o.made {
		parts = append(parts, fmt.Sprintf("%d × %s", n, changeNames[kind]))
	}
	lines = append(lines, "changes: "+strings.Join(parts, ", "), "killed in the middle: "+counted(o.struck, ", "))
	if len(o.refusals) > 0 {
		lines = append(lines, "refusals of the command line: "+counted(o.refusals, "; "))
	}
	for what, ds := range map[string][]time.Duration{"command to success": o.took, "hand-over, grant to grant": o.gaps} { // order does not matter: sorted below
		if s := spread(what, ds); s != "" {
			lines = append(lines, strings.TrimSpace(s))
		}
	}
	slices.Sort(lines)
	return lines
}

func counted(what map[string]int, between string) string {
	var parts []string
	for text, n := range what { // order does not matter: sorted below
		parts = append(parts, fmt.Sprintf("%d × %s", n, text))
	}
	slices.Sort(parts)
	return strings.Join(parts, between)
}
