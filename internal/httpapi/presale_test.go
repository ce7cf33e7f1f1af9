package httpapi

import (
	"errors"
	"testing"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/presale"
)

func TestAClientMarksOnlyAnUnmarkedDoorOfItsOwn(t *testing.T) {
	doors := map[string]presale.State{"door": presale.Unmarked, "members": presale.Presale, "general": presale.Public}
	find := func(name string) (locktable.SemaphoreView, bool) {
		state, exists := doors[name]
		return locktable.SemaphoreView{Audience: state}, exists
	}
	for _, c := range []struct {
		name     string
		prefixes []string
		marks    bool
		err      error
	}{
		{"door#presale", nil, true, nil},
		{"door#presale", []string{"door#"}, true, nil},
		{"door#presale", []string{"door#p"}, false, locktable.ErrForbidden},
		{"door", nil, false, locktable.ErrForbidden},
		{"members#presale#presale", nil, false, locktable.ErrForbidden},
		{"members#presale", nil, false, nil},
		{"general#presale", nil, false, nil},
		{"missing#presale", nil, false, nil},
	} {
		change, err := (&Request{Semaphore: c.name, Prefixes: c.prefixes}).MarkChange(find)
		if (change != nil) != c.marks || !errors.Is(err, c.err) {
			t.Errorf("%+v: got %+v, %v", c, change, err)
		}
		if change != nil && change.Message != nil {
			t.Errorf("%+v: the change would overwrite an operator's word that is still in flight", c)
		}
	}
}
