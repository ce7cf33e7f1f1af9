package peers

import (
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/ticketing-go/ticketing/internal/peers/memnet"
)

// lossyLeader is a leader whose first reply to a change is lost.
type lossyLeader struct {
	port *Port

	mu       sync.Mutex
	slot     []Incarnation
	removals int
	graces   int
}

var incumbent, successor = Incarnation{1}, Incarnation{2}

// answer loses the reply to the first change. After a removal, the successor joins at once.
func (l *lossyLeader) answer(q *Question) *Reply {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch q.Op {
	case OpIsMember:
		return &Reply{Yes: slices.Contains(l.slot, q.Inc)}
	case OpMembers:
		s := &Status{Formed: true, Role: "leader", Size: 3}
		for _, inc := range l.slot {
			s.Members = append(s.Members, MemberStatus{Slot: 1, Peer: "leader:1", Incarnation: inc.String()})
		}
		return &Reply{Status: s}
	case OpGrace:
		l.graces++
		if l.graces > 1 {
			return &Reply{Error: "nothing to shorten: no grace period is running, or it already ends sooner"}
		}
	case OpRemove:
		l.removals++
		l.slot = []Incarnation{successor}
	}
	l.port.HangUp()
	return &Reply{}
}

func startLossyLeader(t *testing.T, slot ...Incarnation) (*lossyLeader, Admin) {
	t.Helper()
	network := memnet.New()
	l := &lossyLeader{slot: slot}
	port, err := Listen(network.Host("leader"), "leader:1", PortConfig{
		Judge: func(*Preface) Verdict { return Verdict{Code: Welcome} }, Answer: l.answer, Refused: func(net.Addr, Preface, error) {},
	})
	if err != nil {
		t.Fatal(err)
	}
	l.port = port
	port.Serve()
	t.Cleanup(port.Cut)
	return l, Admin{Peer: "leader:1", Network: network.Host("operator")}
}

func TestRemovalSparesTheSuccessorAfterALostReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startLossyLeader(t, incumbent)
		if err := admin.Remove(1); err != nil || l.removals != 1 {
			t.Errorf("%d removals, %v", l.removals, err)
		}
	})
}

func TestRemovalOfAMemberFromTheWrongSlotFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startLossyLeader(t, incumbent)
		_, err := admin.RemoveMember(2, incumbent.String())
		if err == nil || !strings.Contains(err.Error(), "has slot 1, not 2") {
			t.Errorf("a member of another slot: %v", err)
		}
		for _, name := range []string{"", successor.String()} {
			if removed, err := admin.RemoveMember(2, name); removed != nil || err != nil {
				t.Errorf("%q in an empty slot: removed %+v, %v", name, removed, err)
			}
		}
		if l.removals != 0 {
			t.Errorf("%d removals", l.removals)
		}
	})
}

func TestShortenGraceSurvivesALostReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, admin := startLossyLeader(t, incumbent)
		if err := admin.ShortenGrace(5); err != nil {
			t.Errorf("with a lost reply: %v", err)
		}
		if err := admin.ShortenGrace(5); err == nil {
			t.Error("a command that had no effect succeeded")
		}
	})
}
