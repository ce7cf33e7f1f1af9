package server

import (
	"io"
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/audit"
	"github.com/ticketing-go/ticketing/internal/locktable"
)

// auditedMember is a member without Raft, for virtual time. Its audit log writes nothing while domain blocks.
func auditedMember(t *testing.T, dir string, domain func() string) *member {
	s := &Server{log: slog.New(slog.DiscardHandler), host: newHost(1)}
	s.decider = newDecider(s.host, locktable.Limits{}, 1)
	var err error
	s.audit, err = audit.Open(dir, 0, domain, s.log)
	if err != nil {
		t.Fatal(err)
	}
	m := newMember(s)
	s.decider.start()
	t.Cleanup(func() {
		close(s.decider.quit)
		<-s.decider.ended
	})
	return m
}

func TestSnapshotWaitsForTheAuditLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		m := auditedMember(t, dir, func() string { return "node" })
		defer m.audit.Close(t.Context())
		m.audit.Granted(&locktable.GrantEvent{Token: 1, Keys: locktable.KeySet("\x04seat")})

		write, release := m.CaptureSnapshot()
		defer release()
		if err := write(io.Discard); err != nil {
			t.Fatal(err)
		}
		files := audit.Files(dir)
		if len(files) == 0 {
			t.Fatal("the snapshot is complete, and the audit log has no file")
		}
		if text, err := os.ReadFile(files[0]); err != nil || !strings.Contains(string(text), "seat") {
			t.Errorf("the snapshot is complete, and the audit log lacks an earlier grant: %s %v", text, err)
		}
	})
}

// replayGrants emits more events than the audit log can buffer, as a replay does between calls of Apply.
func replayGrants(t *testing.T, m *member) {
	replay := &auditedReplay{member: m}
	grant := locktable.GrantEvent{Keys: locktable.KeySet("\x04seat"), Client: strings.Repeat("c", 64<<10)}
	for token := range locktable.Token(600) {
		grant.Token = token + 1
		m.audit.Granted(&grant)
		if err := replay.Apply(nil); err != nil {
			t.Fatal(err)
		}
	}
}

func TestReplayDoesNotOverflowTheAuditLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := auditedMember(t, t.TempDir(), func() string { return "node" })
		replayGrants(t, m)
		if err := m.audit.Close(t.Context()); err != nil || m.audit.Stats().Gaps > 0 {
			t.Errorf("%d gaps, %v", m.audit.Stats().Gaps, err)
		}
	})
}

func TestHungAuditLogDelaysReplayAndSnapshotsOnlyBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		recovered := make(chan struct{})
		m := auditedMember(t, t.TempDir(), func() string {
			<-recovered
			return "node"
		})
		defer m.audit.Close(t.Context())
		defer close(recovered)
		begun := time.Now()
		replayGrants(t, m)
		m.syncAudit()
		if waited := time.Since(begun); waited != auditReplayWait+auditSnapshotWait {
			t.Errorf("waited %v, want each limit once", waited)
		}
	})
}
