package peers

import (
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ticketing-go/ticketing/peers/memnet"
)

// listWith returns what Members makes of the only member's reply.
func listWith(t *testing.T, reply Reply) Status {
	t.Helper()
	network := memnet.New()
	port, err := Listen(network.Host("member"), "member:1", PortConfig{
		Judge:   func(*Preface) Verdict { return Verdict{Code: Welcome} },
		Answer:  func(*Question) *Reply { return &reply },
		Refused: func(net.Addr, Preface, error) {},
	})
	if err != nil {
		t.Fatal(err)
	}
	port.Serve()
	defer port.Cut()
	s, err := Admin{Peer: "member:1", Network: network.Host("operator")}.Members()
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestMembersTellsAReplayFromAChange(t *testing.T) {
	const (
		unknown = "the highest token is not known until the log has been replayed\n"
		token   = "highest token issued: 4720\n"
		change  = "not ready: " + ReasonChangePending + "\n"
	)
	for name, c := range map[string]struct {
		role                string
		seen, reportsReplay bool
		replaying           bool
		ending              string
	}{
		"a leader of 1.13 replays":           {role: "leader", replaying: true, ending: unknown + "not ready: replaying the log\n"},
		"a leader of 1.13 changes members":   {role: "leader", seen: true, ending: token + change},
		"a later leader inherits a change":   {role: "leader", reportsReplay: true, ending: token + change},
		"a follower responds in its absence": {role: "follower", ending: token + "that token is not final, because no leader has responded\n" + change},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := listWith(t, Reply{ReportsReplay: c.reportsReplay, Status: &Status{
				Formed: true, Role: c.role, HighestToken: 4720, ChangePending: true, Reason: ReasonChangePending,
				Members: []MemberStatus{{Peer: "member:1", State: "voter", Seen: c.seen}},
			}})
			if s.Replaying != c.replaying || s.ChangePending == c.replaying || !strings.HasSuffix(s.String(), c.ending) {
				t.Errorf("%s: replaying %v, change pending %v:\n%s", name, s.Replaying, s.ChangePending, s.String())
			}
		})
	}
}
