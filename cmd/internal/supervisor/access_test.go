package supervisor

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/cmd/internal/startrule"
)

// wantRefused requires that the check and the start both fail with a usage error that has the text.
func (s *site) wantRefused(flags, text string) {
	s.t.Helper()
	s.Stop()
	_, checkErr := Check(s.t.Context(), s.config(flags))
	refused, err := New(s.t.Context(), s.config(flags))
	must(s.t, err)
	defer refused.Close()
	defer refused.Stop()
	for _, err := range []error{checkErr, refused.Start(s.t.Context())} {
		if _, isUsage := errors.AsType[UsageError](err); !isUsage || !strings.Contains(err.Error(), text) {
			s.t.Errorf("with %q: got %v, want %q", flags, err, text)
		}
	}
}

func TestChangedControlsNeedAdminAccess(t *testing.T) {
	t.Parallel()
	const cure = "run: ticketing semaphore set door --admin MEMBER:ADMIN_PORT "
	server := newSite(t)
	server.restart("")
	s := newSite(t).on(server)
	s.restart("open-at=+1h shuffle capacity=9")
	s.base.Admin, s.base.AdminToken = "", ""
	s.wantRefused("open-at=+2h shuffle capacity=9", cure+"--open-at '+2h'")
	s.wantSaid("semaphore pause door", true)
	s.wantRefused("open-at=+1h capacity=9", cure+"--shuffle=false")
	s.wantRefused("open-at=+1h shuffle capacity=8", cure+"--capacity 8")

	unchanged := &Supervisor{cfg: s.config("open-at=+60m shuffle capacity=9"), state: s.state}
	unchanged.compareFlags()
	must(t, unchanged.checkChangedControls(time.Now()))
	s.wantSaid("so it cannot apply", true)

	s.restart("")
	server.Stop()
	s.wantRefused("open-at=+2h", cure+"--open-at '+2h'")
	s.base.Controls.Rate = "6/s"
	s.wantRefused("", cure+"--rate 6/s")
}

func TestGateThatCannotPauseItsDoorDoesNotStart(t *testing.T) {
	t.Parallel()
	server := newSite(t)
	server.restart("")
	for _, admin := range []string{"", server.own.admin} {
		s := newSite(t).on(server)
		s.base.Admin, s.base.AdminToken = admin, ""
		s.restart("rooms")
		s.wantRefused("", "without the --rooms of its last start, and the door cannot be paused")
		s.wantRefused("", "semaphore pause door")
		server.want(isOpen, "")

		server.operate("pause")
		s.check("")
		s.restart("")
		server.operate("resume")
		s.restart("")
		server.want(isOpen, "")
	}
}

func TestCheckPromisesNoPauseWithoutAnAdminAddress(t *testing.T) {
	t.Parallel()
	server := newSite(t)
	server.restart("")
	s := newSite(t).on(server)
	s.base.Admin = ""
	s.restart("rooms")
	s.check("")
	s.wantSaid("lets nobody in unless it can pause the door", true)
}

func TestPostponementThatMissesTheDrawPausesTheDoor(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.restart("open-at=+1h shuffle capacity=0")
	s.operate("join")
	beforeDraw := s.sale(t)
	s.operate("open")

	now := time.Now()
	later := reservation.Controls{OpenAt: now.Add(2 * time.Hour)}
	s.change = startrule.Compare(s.state.Flags, startrule.Flags{Semaphore: "door", OwnServer: true, Controls: later, OpenAt: "+2h", Shuffle: true})
	must(t, s.updateDoor(t.Context(), "door", startrule.Stored{Door: &beforeDraw}, now))
	s.want(isPaused, "already opened")
}
