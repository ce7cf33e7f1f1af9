package admin

import (
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/ticketing-go/ticketing/internal/answer"
	"github.com/ticketing-go/ticketing/internal/locktable"
)

var errInvalidID = fmt.Errorf("%w: an ID is 1 to %d printable ASCII characters without a space or /",
	locktable.ErrInvalid, locktable.MaxLongReservationIDBytes)

func checkReservationID(id string) error {
	forbidden := func(c rune) bool { return c <= ' ' || c > '~' || c == '/' }
	if id == "" || len(id) > locktable.MaxLongReservationIDBytes || strings.ContainsFunc(id, forbidden) {
		return errInvalidID
	}
	return nil
}

// selector chooses among reservations with equal IDs. A zero field matches all.
type selector struct {
	client string
	serial uint64
}

func (s selector) excludes(v locktable.ReservationView) bool {
	otherClient := s.client != "" && s.client != v.Client
	otherSerial := s.serial != 0 && s.serial != v.Serial
	return otherClient || otherSerial
}

// readSelector parses a query that may have the parameters client and serial, and the others that are named. It rejects any other,
// because a misspelled selector would widen a removal.
func readSelector(rawQuery string, others ...string) (selector, error) {
	query, err := url.ParseQuery(rawQuery)
	if err != nil {
		return selector{}, fmt.Errorf("%w: %w", locktable.ErrInvalid, err)
	}
	known := append([]string{"client", "serial"}, others...)
	for _, name := range slices.Sorted(maps.Keys(query)) {
		if !slices.Contains(known, name) {
			return selector{}, fmt.Errorf("%w: unknown parameter %.40q; use %s", locktable.ErrInvalid, name, strings.Join(known, ", "))
		}
		if len(query[name]) > 1 {
			return selector{}, fmt.Errorf("%w: parameter %s is given twice", locktable.ErrInvalid, name)
		}
	}
	s := selector{client: query.Get("client")}
	if !query.Has("serial") {
		return s, nil
	}
	s.serial, err = strconv.ParseUint(query.Get("serial"), 10, 64)
	if err != nil || s.serial == 0 {
		return selector{}, fmt.Errorf("%w: serial must be a positive whole number", locktable.ErrInvalid)
	}
	return s, nil
}

// readReservationChange returns the operator's reason, which may be empty.
func readReservationChange(body io.Reader) (why string, err error) {
	var given answer.ReservationChange
	if err := decodeOptional(body, &given); err != nil {
		return "", err
	}
	return cleanWhy(given.Why)
}

func cleanWhy(why string) (string, error) {
	why = strings.TrimSpace(why)
	if len(why) > maxWhyBytes || strings.ContainsFunc(why, unicode.IsControl) {
		return "", fmt.Errorf("why must be at most %d bytes of text on one line", maxWhyBytes)
	}
	return why, nil
}

// operatorHost returns the IP address of the operator who sent r.
func operatorHost(r *http.Request) string {
	host, _, _ := net.SplitHostPort(operatorOf(r))
	return host
}

// withReason returns the note that tells the audit log who made a change and, if given, why.
func withReason(by, why string) string {
	if why == "" {
		return by
	}
	return by + ": " + why
}
