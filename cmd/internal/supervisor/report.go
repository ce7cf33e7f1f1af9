package supervisor

import (
	"cmp"
	"path/filepath"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/cmd/internal/startrule"
	"github.com/ticketing-go/ticketing/internal/adminclient"
	"github.com/ticketing-go/ticketing/internal/input"
)

const (
	decisionRunbook = "docs/RUNBOOK.md#a-door-waits-for-a-decision"
	// unknownAdmin stands for an address that only the operator knows. It has no valid port, so an unedited command sends nothing.
	unknownAdmin = "MEMBER:ADMIN_PORT"
)

// reportSchedule follows the server's acceptance of plan.Schedule.
func (s *Supervisor) reportSchedule(name string, plan *startrule.Plan) {
	s.warn(name, plan.ScheduleNotes)
	if !plan.Countdown.IsZero() {
		s.cfg.Log.Info("the sale is scheduled", "open_at", plan.Countdown.Format(time.RFC3339), "shuffle", plan.IsDraw)
	}
}

// reportOutcome prints the notes of a plan that has been carried out, and the operator's choices. door is as the start has found it.
func (s *Supervisor) reportOutcome(name string, door *reservation.Sale, plan *startrule.Plan) {
	warnf := s.cfg.Warnf
	s.warn(name, plan.Notes)
	switch {
	case plan.Conflict == "":
		s.reportPendingDecision(door)
	case startrule.IsShut(door):
		warnf("the door stays %s, and waits for a decision: %s", door.State, plan.Conflict)
	default:
		warnf("the door is paused, and waits for a decision: %s", plan.Conflict)
	}
	s.warn(name, plan.Choices)
}

// reportPendingDecision tells of the conflict of an earlier start. It offers no reset, because the
// flags have not changed, and a crowd may have gathered since.
func (s *Supervisor) reportPendingDecision(door *reservation.Sale) {
	if door == nil || door.Decision == "" {
		return
	}
	s.cfg.Warnf("the door is still %s, and waits for a decision: %s; see %s", door.State, door.Decision, decisionRunbook)
}

func (s *Supervisor) warn(door string, notes []startrule.Note) {
	for _, note := range notes {
		text := note.Text
		if len(note.Command) > 0 {
			text += ": " + s.commandFor(door, note.Command[0], note.Command[1:]...)
		}
		s.cfg.Warnf("%s", text)
	}
}

// commandFor spells a semaphore command for the gate's server, with the variables that it needs. The caller quotes the values of flags.
func (s *Supervisor) commandFor(door, verb string, flags ...string) string {
	cfg := &s.cfg
	if cfg.Cluster == "" && s.dir != nil {
		return adminclient.SemaphoreCommand(verb, door, slices.Concat([]string{"--data-dir", input.ShellWord(s.dir.Path)}, flags)...)
	}
	variables := ""
	if cfg.TLS != "" {
		variables += "TICKETING_TLS=" + input.ShellWord(cfg.TLS) + " "
	}
	if path, err := filepath.Abs(cfg.AdminTokenFile); err == nil && canReread(path) && s.expectsAdmin() {
		variables += "ADMIN_TOKEN_FILE=" + input.ShellWord(path) + " "
	}
	admin := cmp.Or(append(input.List(cfg.Admin), s.Dashboard(), unknownAdmin)...)
	return variables + adminclient.SemaphoreCommand(verb, door, slices.Concat([]string{"--admin", input.ShellWord(admin)}, flags)...)
}
