package admin

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/ticketing-go/ticketing/internal/answer"
	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/locktable"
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
		q.Reason, q.IfRevision = given.Reason, given.IfRevision
		if strings.ContainsFunc(q.Reason, unicode.IsControl) {
			return errors.New("reason must not contain control characters")
		}
		return err
	case locktable.PurgeSemaphore:
		return readSemaphorePurge(body, q)
	default:
		var given answer.Condition
		err := decodeOptional(body, &given)
		q.IfRevision = given.IfRevision
		return err
	}
}

// readSemaphorePurge appends the operator's reason to q.Note.
func readSemaphorePurge(body io.Reader, q *locktable.SemaphoreRequest) error {
	var given answer.SemaphorePurge
	if err := decodeOptional(body, &given); err != nil {
		return err
	}
	q.IfRevision = given.IfRevision
	why, err := cleanWhy(given.Why)
	q.Holders, q.Note = given.Holders, withReason(q.Note, why)
	return err
}

// typedValue is a JSON string, or the text of another JSON value, so that 1000 and "1,000" are parsed alike.
type typedValue string

// UnmarshalJSON implements json.Unmarshaler.
func (v *typedValue) UnmarshalJSON(text []byte) error {
	if text[0] == '"' {
		return json.Unmarshal(text, (*string)(v))
	}
	*v = typedValue(text)
	return nil
}

// typedChange is answer.SemaphoreChange as people write it.
type typedChange struct {
	answer.Condition
	Capacity *typedValue `json:"capacity"`
	Rate     *string     `json:"rate"`
	OpenAt   *string     `json:"open_at"`
	Shuffle  *typedValue `json:"shuffle"`
	Message  *string     `json:"message"`
	Decision string      `json:"decision"`
}

func readSemaphoreChange(body io.Reader, q *locktable.SemaphoreRequest) error {
	var given typedChange
	if err := decodeOptional(body, &given); err != nil {
		return err
	}
	q.IfRevision = given.IfRevision
	if given == (typedChange{Condition: given.Condition}) {
		return errors.New("body must name capacity, rate, open_at, shuffle, message or decision")
	}
	if given.Capacity != nil {
		q.Capacity = new(int)
		if err := input.SetCount(q.Capacity, string(*given.Capacity)); err != nil {
			return fmt.Errorf("capacity %w", err)
		}
	}
	if given.Shuffle != nil {
		on, err := input.Bool(string(*given.Shuffle))
		if err != nil {
			return fmt.Errorf("shuffle %w", err)
		}
		q.Shuffle = &on
	}
	if given.Rate != nil {
		rate, err := parseRate(*given.Rate)
		if err != nil {
			return err
		}
		q.Rate = &rate
	}
	if given.OpenAt != nil {
		at, err := input.Opening(*given.OpenAt, time.Now())
		if err != nil {
			return fmt.Errorf("open_at %w", err)
		}
		q.OpenAt = &at
	}
	if given.Message != nil {
		q.Message = new(strings.TrimSpace(*given.Message))
		if strings.ContainsFunc(*q.Message, unicode.IsControl) {
			return errors.New("message must be one line without control characters")
		}
	}
	q.Decision = given.Decision
	if strings.ContainsFunc(q.Decision, unicode.IsControl) {
		return errors.New("decision must be one line without control characters")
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

func parseRate(text string) (locktable.Rate, error) {
	grants, per, err := input.Rate(text, locktable.MaxSemaphoreRate)
	return locktable.Rate{Grants: grants, Per: per}, err
}
