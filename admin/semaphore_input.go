package admin

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/ticketing-go/ticketing/admin/answer"
	"github.com/ticketing-go/ticketing/locktable"
)

// readSemaphoreRequest completes q, which has its Op and Name, from a request body. The lock table checks the ranges.
func readSemaphoreRequest(body io.Reader, q *locktable.SemaphoreRequest) error {
	if len(q.Name) > locktable.MaxSemaphoreNameBytes || !utf8.ValidString(q.Name) || strings.ContainsAny(q.Name, " \n") {
		return fmt.Errorf("name must be 1 to %d bytes of UTF-8 without spaces or line feeds", locktable.MaxSemaphoreNameBytes)
	}
	switch q.Op {
	case locktable.SetSemaphore:
		return readSemaphoreChange(body, q)
	case locktable.CloseSemaphore:
		var given answer.SemaphoreClose
		err := decodeOptional(body, &given)
		if q.Reason = given.Reason; strings.ContainsFunc(q.Reason, unicode.IsControl) {
			return errors.New("reason must not contain control characters")
		}
		return err
	default:
		return decodeOptional(body, &struct{}{})
	}
}

func readSemaphoreChange(body io.Reader, q *locktable.SemaphoreRequest) error {
	var given answer.SemaphoreChange
	if err := decodeOptional(body, &given); err != nil {
		return err
	}
	if given == (answer.SemaphoreChange{}) {
		return errors.New("body must name capacity, rate, open_at or shuffle")
	}
	q.Capacity, q.Shuffle = given.Capacity, given.Shuffle
	if given.Rate != nil {
		rate, err := parseRate(*given.Rate)
		if err != nil {
			return err
		}
		q.Rate = &rate
	}
	if given.OpenAt != nil {
		at, err := parseOpenAt(*given.OpenAt, time.Now())
		if err != nil {
			return err
		}
		q.OpenAt = &at
	}
	return nil
}

// decodeOptional decodes a body that is either empty or one JSON object without unknown fields.
func decodeOptional(body io.Reader, into any) error {
	text, err := io.ReadAll(body)
	if err != nil || len(text) == 0 {
		return err
	}
	if !utf8.Valid(text) || !json.Valid(text) {
		return errors.New("body must be one JSON object in UTF-8")
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	err = decoder.Decode(into)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Field != "" {
		return fmt.Errorf("%s must be of type %v, not %s", wrong.Field, wrong.Type, wrong.Value)
	}
	return err
}

var rateUnits = map[string]time.Duration{"s": time.Second, "sec": time.Second, "m": time.Minute, "min": time.Minute}

// parseRate rejects 0/s, which reads as a pause and would mean no limit.
func parseRate(text string) (locktable.Rate, error) {
	if text == "off" {
		return locktable.Rate{}, nil
	}
	count, unit, _ := strings.Cut(text, "/")
	grants, err := strconv.Atoi(count)
	if err != nil || grants < 1 || grants > locktable.MaxSemaphoreRate || rateUnits[unit] == 0 {
		return locktable.Rate{}, fmt.Errorf("rate %.40q must be N/s or N/m with N from 1 to %d, or off", text, locktable.MaxSemaphoreRate)
	}
	return locktable.Rate{Grants: grants, Per: rateUnits[unit]}, nil
}

// maxOpenYears keeps a countdown within the range of time.Duration.
const maxOpenYears = 100

// parseOpenAt returns the zero time for "now", which opens the semaphore whatever the clock shows.
func parseOpenAt(text string, now time.Time) (time.Time, error) {
	if text == "now" {
		return time.Time{}, nil
	}
	at, err := time.Parse(time.RFC3339, text)
	if strings.HasPrefix(text, "+") {
		var delay time.Duration
		delay, err = time.ParseDuration(text)
		at = now.Add(delay).Truncate(time.Millisecond)
	}
	if err != nil {
		return at, fmt.Errorf("open_at %.40q must be RFC 3339 with a zone (2027-01-10T10:00:00+01:00), a delay (+10m) or now", text)
	}
	if at.After(now.AddDate(maxOpenYears, 0, 0)) {
		return at, fmt.Errorf("open_at %.40q is more than %d years ahead", text, maxOpenYears)
	}
	return at, nil
}
