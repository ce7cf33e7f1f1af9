package sitecheck

import (
	"context"
	"testing"

	"github.com/ticketing-go/ticketing/client/clienttest"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate"
	"github.com/ticketing-go/ticketing/internal/presale"
)

// markedDoors is for doors that have their marks already.
type markedDoors struct{}

func (markedDoors) MarkPresale(context.Context, string) error { return nil }
func (markedDoors) PublicCommand(string) string               { return "" }
func (markedDoors) PresaleCommand(string) string              { return "" }

func TestCodesMustFitTheDoor(t *testing.T) {
	marked := func(message string) func(*testing.T, *clienttest.Server) {
		return func(t *testing.T, s *clienttest.Server) {
			must(t, s.Admin().SetSemaphore(t.Context(), presale.Mark("door"), reservation.Controls{Capacity: new(0), Message: &message}))
		}
	}
	isPresale, isPublic := marked(""), marked(presale.PublicMessage)
	withoutCodes := func(_ *testing.T, cfg *gate.Config) { cfg.Doors, cfg.Codes = markedDoors{}, "" }
	withCodes := func(t *testing.T, cfg *gate.Config) { cfg.Doors, cfg.Codes = markedDoors{}, writeFile(t, presaleCode) }
	const cure = "`ticketing semaphore set door --public`"
	runAll(t, map[string]scenario{
		"presale":              {prepare: isPresale, gates: withCodes},
		"public":               {prepare: isPublic, gates: withoutCodes},
		"no codes":             {prepare: isPresale, gates: withoutCodes, fails: cure},
		"no codes at one gate": {prepare: isPresale, gates: withCodes, secondGate: withoutCodes, fails: cure},
		"stray codes":          {prepare: isPublic, gates: withoutCodes, secondGate: withCodes, warns: "is public, but a gate asks for codes"},
	})
}
