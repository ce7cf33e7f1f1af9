package operator

import (
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate/calendar"
	"github.com/ticketing-go/ticketing/internal/answer"
	"github.com/ticketing-go/ticketing/internal/presale"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

const (
	openToCodes    = "open to presale codes only"
	openToEveryone = "open to everyone"
)

// gateClient returns a client with a gate's rights.
func (s *sale) gateClient() *reservation.Client {
	client, err := reservation.New(s.api, reservation.Options{Token: s.token})
	noError(s.t, err)
	s.t.Cleanup(client.Close)
	return client
}

func (s *sale) markPresale() { noError(s.t, s.gateClient().MarkPresale(s.t.Context(), "door")) }

// reportUntil reports a disagreement as a gate does, until a command prints the text.
func (s *sale) reportUntil(disagreement int, command, text string) {
	s.t.Helper()
	client, report := s.gateClient(), reservation.LoadReport{Responses: disagreement}
	for deadline := time.Now().Add(realtime.Hang); ; <-time.After(100 * time.Millisecond) {
		_, err := client.ReportLoad(s.t.Context(), presale.Mark("door"), report)
		_, out, errs := s.env.ask("", strings.Fields(command)...)
		if strings.Contains(out, text) {
			return
		}
		if time.Now().After(deadline) {
			s.t.Fatalf("%s: no %q in %s%s; the report's error is %v", command, text, out, errs, err)
		}
	}
}

func (s *sale) wantNot(command, text string) {
	s.t.Helper()
	if out := s.run(command, exitGood); strings.Contains(out, text) {
		s.t.Errorf("%s: %q in %s", command, text, out)
	}
}

func TestOnlyAResetUndoesThePublicWord(t *testing.T) {
	t.Parallel()
	s, _, _ := startSale(t)
	s.run("semaphore set door --public", exitBad, "no such semaphore")
	s.run("semaphore set door --capacity 5", exitGood)
	s.markPresale()
	for _, command := range []string{"pause door", "resume door", "close door --reason over", "purge door --yes --holders", "set door --message="} {
		s.run("semaphore "+command, exitGood, openToCodes)
	}
	s.run("semaphore reset door --open-at +1h", exitUsage, "It stays a presale")
	s.run("semaphore reset door --open-at +1h --yes", exitGood, openToCodes, "ticketing: door is a presale, so only buyers with a code enter")
	s.wantNot("semaphore reset door --open-at +1h --yes", "no longer marked public")
	s.wantNot("semaphore set door --open-at +1h", "warning")

	for _, word := range []string{"set door --public", "set door --open-at +2h --public", "reset door --open-at +2h --public --yes"} {
		s.run("semaphore "+word, exitGood, openToEveryone)
		s.markPresale()
		s.run("semaphore set door --open-at now", exitGood, openToEveryone)

		s.run("semaphore reset door --open-at +1h", exitUsage, "To keep it public, add --public")
		s.run("semaphore reset door --open-at +1h --yes", exitGood, "no longer marked public", "run: ticketing semaphore set door --public")
		s.wantNot("semaphore show door", "open to")
		s.markPresale()
		s.run("semaphore show door", exitGood, openToCodes)
	}
	s.wantNot("semaphore list", "#")
	s.run("status", exitGood, "semaphores: 1")
}

func TestThePublicWordWinsARaceWithGates(t *testing.T) {
	t.Parallel()
	s, _, _ := startSale(t)
	s.run("semaphore set door --capacity 5", exitGood)
	client := s.gateClient()
	for range 10 {
		var gates sync.WaitGroup
		for range 4 {
			gates.Go(func() { // ends with its request
				if err := client.MarkPresale(t.Context(), "door"); err != nil {
					t.Error(err)
				}
			})
		}
		s.run("semaphore set door --public", exitGood)
		gates.Wait()
		s.run("semaphore show door", exitGood, openToEveryone)
		s.run("semaphore reset door --open-at now --yes", exitGood)
	}
}

func TestANewDoorInheritsNoMark(t *testing.T) {
	t.Parallel()
	s, _, _ := startSale(t)
	s.run("semaphore set door --capacity 5", exitGood)
	s.markPresale()
	s.join("anna")
	s.run("semaphore delete door", exitBad, "in use")
	s.run("semaphore purge door --yes --holders", exitGood, openToCodes)

	s.request(http.MethodPut, "squatter", `{"semaphore":"door#presale"}`, `"waiting"`)
	s.run("semaphore delete door", exitGood)
	s.wantNot("semaphore list", "door")
	s.wantNot("semaphore set door --capacity 5", "open to")

	s.run("semaphore set gone#presale --capacity 0", exitGood)
	s.run("semaphore list", exitGood, "gone#presale")
}

func TestStatusAtAFollowerNamesAGateThatDisagrees(t *testing.T) {
	t.Parallel()
	f, _, follower := startThreeMembers(t)
	s := &sale{t, console{"TICKETING_ADMIN_TOKEN": adminToken}, follower.HTTP, f.Token}
	at := " --admin " + follower.Admin
	s.eventually("semaphore set door --capacity 5"+at, "state open")
	s.markPresale()
	s.wantNot("status"+at, "presale")

	cure := "semaphore set door" + at + " --public"
	s.reportUntil(presale.LacksCodes, "status"+at, "a gate without codes lets nobody in; give it the codes, or to admit everyone, run: ticketing "+cure)
	s.run(cure, exitGood, openToEveryone)
	s.wantNot("status"+at, "codes")

	s.reportUntil(presale.StrayCodes, "status"+at, "door is public, but a gate still asks for codes")
}

func TestAFailedPublicWordNamesItsRepeat(t *testing.T) {
	s, _ := scriptedNode(t, reply{200, `{"name":"door","revision":7}`}, reply{200, `{"name":"door"}`}, reply{409, "too many"})
	s.run("semaphore set door --open-at +1h --public", exitBad, "any other change is made", "run: ticketing semaphore set door --public")

	s, _ = scriptedNode(t, reply{200, `{"revision":7}`}, reply{400, `semaphore "door": json: unknown field "public"`})
	s.run("semaphore reset door --open-at +1h --public --yes", exitBad, "nothing was changed", "run: ticketing semaphore set door --public")
}

func TestResetCountsAnUnclaimedOfferAsWaiting(t *testing.T) {
	t.Parallel()
	s, _, _ := startSale(t)
	s.run("semaphore set door --capacity 1", exitGood)
	s.join("inside", "offered", "waiting")
	s.run("semaphore set door --capacity 2", exitGood)
	s.eventually("semaphore show door", "held 1 offered 1 waiting 1")
	s.run("semaphore pause door", exitGood)
	s.run("semaphore set door --open-at +1h", exitGood, "still paused, and will not open until you resume it")
	s.run("semaphore reset door --open-at +1h", exitUsage, "removes 2 waiting and 1 inside")
	s.run("semaphore reset door --open-at +1h --yes", exitGood, "cleared 2 waiting and 1 inside")
}

func TestTheCalendarsCheckComparesCodesWithTheDoor(t *testing.T) {
	now := time.Now()
	check := func(codes string, door answer.Semaphore) *roomReport {
		door.State, door.Capacity, door.Rate, door.OpenAt = "not_open", 5, "5/s", now.Add(time.Hour)
		c := doorCheck{roomReport: new(roomReport), room: &calendar.Room{Name: "rock", Codes: codes}, target: &target{dataDir: "sale"}, now: now}
		c.run(&door)
		return c.roomReport
	}
	for _, c := range []struct {
		codes            string
		door             answer.Semaphore
		problem, warning string
	}{
		{"members.csv", answer.Semaphore{Presale: true}, "", ""},
		{"", answer.Semaphore{Public: true}, "", ""},
		{"", answer.Semaphore{Presale: true}, "ticketing semaphore set rock --data-dir sale --public", ""},
		{"members.csv", answer.Semaphore{Public: true}, "", "ticketing semaphore reset rock --data-dir sale --open-at"},
		{"", answer.Semaphore{Public: true, Held: 1}, "", " --public"},
	} {
		report := check(c.codes, c.door)
		has := func(findings []string, text string) bool {
			return (len(findings) == 0) == (text == "") && strings.Contains(strings.Join(findings, "\n"), text)
		}
		if !has(report.Problems, c.problem) || !has(report.warnings, c.warning) {
			t.Errorf("%+v: problems %q, warnings %q", c, report.Problems, report.warnings)
		}
	}
}
