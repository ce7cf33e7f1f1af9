package queue

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/gate/internal/ticket"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

func TestTheFileOfPlacesStaysSmall(t *testing.T) {
	file, from := filepath.Join(t.TempDir(), "places"), netip.MustParsePrefix("127.0.0.1/32")
	lines := func() int {
		content, err := os.ReadFile(file)
		gatetest.Must(t, err)
		return strings.Count(string(content), "\n")
	}
	q, _ := newQueue(t, 0, file)
	q.places.restore()
	defer q.Close()
	waiter := ticket.NewVisitor()
	for range 6 {
		_, waiter = q.Locate(t.Context(), waiter, ShortPoll, from)
	}
	gatetest.Equal(t, "lines after polls", lines(), 1)
	for id := range uint64(spareLines) {
		passing := ticket.Visitor{ID: id, Serial: 1}
		q.places.enter(passing, from)
		q.places.update(passing, Place{State: StateWaiting})
		q.places.update(passing, Place{State: StateAdmitted})
	}
	q.places.sweep()
	if lines() > spareLines {
		t.Errorf("%d lines for one place", lines())
	}
}

func FuzzParsePlace(f *testing.F) {
	f.Add("1 1800000000 203.0.113.1/32\n")
	f.Add("18446744073709551615 0 2001:db8::/64\n")
	f.Fuzz(func(t *testing.T, line string) {
		id, counted, ok := parsePlace(line)
		if !ok {
			return
		}
		sameID, same, ok := parsePlace(formatPlace(id, counted))
		gatetest.Equal(t, "the place survives writing", ok && sameID == id && same == counted, true)
	})
}
