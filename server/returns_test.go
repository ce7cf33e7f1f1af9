package server

import (
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/settings"
)

type lastReply struct{ kind locktable.Kind }

func (l *lastReply) Reply(r *locktable.Reply) { l.kind = r.Kind }

func TestOnlyANewClusterLeaderWaitsForReturningClients(t *testing.T) {
	const wall = 24 * time.Hour
	members := []string{"a:5225", "b:5225", "c:5225"}
	for _, c := range []struct {
		name    string
		cluster []string
		at      time.Duration // since the start of the epoch
		want    locktable.Kind
	}{
		{"new leader", members, 0, locktable.Queued},
		{"leader after its first second", members, time.Second, locktable.Granted},
		{"standalone node", nil, 0, locktable.Granted},
	} {
		s := &Server{settings: settings.Settings{Cluster: c.cluster, MaxKeys: 10, MaxWaiters: 10, MaxTotalWaiters: 10}}
		var got lastReply
		table := locktable.New(s.limits(), 1, &got)
		table.CommitsAtOnce(true)
		table.SetWallClock(0, wall)
		table.Commit(0, table.Begin(0, locktable.Proposer{Stint: 1}, locktable.StartTerms{}))
		table.Acquire(c.at, &locktable.Acquire{
			Session: 1, ID: 1, Keys: locktable.KeySet("\x01k"), Flags: locktable.Idempotent | locktable.Placed,
			Wait: time.Minute, Lease: time.Minute, Place: uint64((wall - time.Minute).Microseconds()),
		})
		if got.kind != c.want {
			t.Errorf("%s: a resumed acquire of a free key got reply kind %d, want %d", c.name, got.kind, c.want)
		}
	}
}
