package supervisor

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/internal/presale"
)

func (s *site) wantAudience(want presale.State) {
	s.t.Helper()
	got, err := s.readAudience(s.t.Context(), s.cfg.Semaphore)
	if err != nil || got != want {
		s.t.Errorf("the door's audience is %d, %v; want %d\n%s", got, err, want, s.warnings)
	}
}

func (s *site) makePublic() {
	word := reservation.Controls{Capacity: new(0), Message: new(presale.PublicMessage)}
	must(s.t, s.admin.SetSemaphore(s.t.Context(), presale.Mark(s.cfg.Semaphore), word))
}

// forgetMarking leaves the stored flags as a start of 1.21.0 with --codes writes them.
func (s *site) forgetMarking() {
	state, err := s.dir.ReadState()
	must(s.t, err)
	state.Flags.Codes, state.Flags.MarksDoor = true, false
	must(s.t, s.dir.WriteState(state))
}

func TestStartAndCheckCompareCodesWithTheDoor(t *testing.T) {
	t.Parallel()
	const lacks, stray = "a gate without --codes lets nobody in", "only this gate asks for codes"
	server := newSite(t)
	server.restart("")
	s := newSite(t).on(server)
	s.base.Admin, s.base.AdminToken = "", ""
	try := func(flags, warning string, after presale.State) {
		t.Helper()
		checked := s.check(flags)
		s.restart(flags)
		for _, text := range []string{lacks, stray} {
			s.wantSaid(text, text == warning)
			if strings.Contains(checked, text) != (text == warning) {
				t.Errorf("with %q, the check says: %s", flags, checked)
			}
		}
		s.wantAudience(after)
	}
	try("", "", presale.Unmarked)
	try("codes", "", presale.Presale)
	try("", lacks, presale.Presale)
	try("", lacks, presale.Presale)
	server.makePublic()
	try("codes", stray, presale.Public)
	try("", "", presale.Public)
	s.forgetMarking()
	try("", "", presale.Public)

	must(t, server.admin.DeleteSemaphore(t.Context(), presale.Mark("door")))
	try("", "", presale.Unmarked)
	s.forgetMarking()
	try("", lacks, presale.Presale)
}

func TestCodesThatTakeOverASaleWithBuyersWarn(t *testing.T) {
	t.Parallel()
	const takeover = "turn door into a presale"
	for steps, warns := range map[string]bool{"": false, "join": true, "schedule join": true, "join close": false} {
		server := newSite(t)
		server.restart("")
		server.operate(steps)
		server.check("codes")
		server.wantSaid(takeover, warns)

		s := newSite(t).on(server)
		s.base.Admin, s.base.AdminToken = "", ""
		s.check("codes")
		s.wantSaid(takeover, warns)
		server.wantAudience(presale.Unmarked)
		s.restart("codes")
		s.wantSaid(takeover, warns)
		s.wantSaid("run: ticketing semaphore set door --admin MEMBER:ADMIN_PORT --public", warns)
		s.restart("codes")
		s.wantSaid(takeover, false)
	}
}

func TestCheckComparesEachRoomWithItsDoor(t *testing.T) {
	t.Parallel()
	own := newSite(t)
	own.restart("codes")
	for _, s := range []*site{own, newSite(t).on(own)} {
		must(t, os.WriteFile(s.config("rooms").Calendar, []byte("room,paths\ndoor,/\n"), 0o600))
		if said := s.check("rooms"); !strings.Contains(said, "the room door is a presale and has no codes") {
			t.Errorf("the check says: %s", said)
		}
	}
}

func TestAnOlderServerTakesTheMarkOnlyFromAnOperator(t *testing.T) {
	t.Parallel()
	server := newSite(t)
	server.restart("")
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: server.own.api})
	older := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPut || !strings.HasPrefix(r.URL.Path, "/v1/semaphores/") {
			proxy.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusMethodNotAllowed)
		_, _ = w.Write([]byte(`{"code":"method_not_allowed"}`)) // the gate would report a failure
	}))
	t.Cleanup(older.Close)

	s := newSite(t).on(server)
	s.base.Cluster, s.base.AdminToken = older.Listener.Addr().String(), ""
	s.restart("codes")
	s.wantSaid("upgrade the servers", true)
	s.wantAudience(presale.Unmarked)

	s.base.AdminToken = server.cfg.AdminToken
	s.restart("codes")
	s.wantAudience(presale.Presale)
	server.makePublic()
	s.restart("codes")
	s.wantAudience(presale.Public)
}

func TestANameThatLeavesNoRoomForAMark(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.restart("codes semaphore=" + strings.Repeat("d", 112))
	s.wantAudience(presale.Presale)
	s.restart("codes semaphore=" + strings.Repeat("d", 113))
	s.wantSaid("at most 112 bytes", true)
}
