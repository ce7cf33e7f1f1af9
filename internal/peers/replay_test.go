package peers

import (
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ticketing-go/ticketing/internal/peers/memnet"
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

func TestMembersReportsAPendingChange(t *testing.T) {
	const (
		token  = "highest token issued: 4720\n"
		change = "not ready: " + ReasonChangePending + "\n"
	)
	for role, ending := range map[string]string{
		"leader":   token + change,
		"follower": token + "that token is not final, because no leader has responded\n" + change,
	} {
		synctest.Test(t, func(t *testing.T) {
			s := listWith(t, Reply{Status: &Status{
				Formed: true, Role: role, HighestToken: 4720, ChangePending: true, Reason: ReasonChangePending,
				Members: []MemberStatus{{Peer: "member:1", State: "voter"}},
			}})
			if s.Replaying || !s.ChangePending || !strings.HasSuffix(s.String(), ending) {
				t.Errorf("%s: replaying %v, change pending %v:\n%s", role, s.Replaying, s.ChangePending, s.String())
			}
		})
	}
}
