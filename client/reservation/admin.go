package reservation

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// Admin controls semaphores and their reservations. Its calls return once the change is committed, and are safe to repeat.
type Admin struct{ client *Client }

// NewAdmin is like New, for ADMIN_BIND addresses. Options.Token is the admin token.
func NewAdmin(addresses string, o Options) (*Admin, error) {
	c, err := New(addresses, o)
	if err != nil {
		return nil, err
	}
	c.bindFlag = "--admin-bind"
	return &Admin{c}, nil
}

// Close closes idle connections. It does not affect any semaphore.
func (a *Admin) Close() { a.client.Close() }

// Controls are the settings of a semaphore. A zero field keeps its current value.
type Controls struct {
	// Capacity limits held and offered permits. A new semaphore needs it.
	Capacity *int
	// Rate limits grants, as in "50/s" or "600/m". "off" removes the limit.
	Rate string
	// OpenAt queues buyers until this time on the leader's clock.
	OpenAt time.Time
	// OpenNow opens the semaphore immediately. It overrides OpenAt.
	OpenNow bool
	// Shuffle serves those who arrive before the opening in random order.
	Shuffle *bool
	// Message is shown to those who wait, in every state. new("") removes it.
	Message *string
	// Decision pauses the semaphore unless it is closed, and tells operators why it awaits them. The next
	// pause, closure or resumption removes that. It is one line of at most 255 bytes, and buyers do not see it.
	Decision string
}

type controlsBody struct {
	Capacity *int    `json:"capacity,omitempty"`
	Rate     string  `json:"rate,omitempty"`
	OpenAt   string  `json:"open_at,omitempty"`
	Shuffle  *bool   `json:"shuffle,omitempty"`
	Message  *string `json:"message,omitempty"`
	Decision string  `json:"decision,omitempty"`
}

// SetSemaphore creates a semaphore, or changes the given controls.
func (a *Admin) SetSemaphore(ctx context.Context, name string, c Controls) error {
	body := controlsBody{Capacity: c.Capacity, Rate: c.Rate, Shuffle: c.Shuffle, Message: c.Message, Decision: c.Decision}
	switch {
	case c.OpenNow:
		body.OpenAt = "now"
	case !c.OpenAt.IsZero():
		body.OpenAt = c.OpenAt.UTC().Format(time.RFC3339Nano)
	}
	return a.change(ctx, name, call{method: http.MethodPatch, body: body})
}

// PauseSemaphore stops grants. Waiters keep their positions.
func (a *Admin) PauseSemaphore(ctx context.Context, name string) error {
	return a.change(ctx, name, call{method: http.MethodPost, path: "/pause"})
}

// CloseSemaphore stops grants, and fails waiters and new requests with ErrClosed and the reason. Holders are unaffected.
// A reason also removes the message.
func (a *Admin) CloseSemaphore(ctx context.Context, name, reason string) error {
	return a.change(ctx, name, call{method: http.MethodPost, path: "/close", body: map[string]string{"reason": reason}})
}

// ResumeSemaphore undoes PauseSemaphore or CloseSemaphore.
func (a *Admin) ResumeSemaphore(ctx context.Context, name string) error {
	return a.change(ctx, name, call{method: http.MethodPost, path: "/resume"})
}

// DeleteSemaphore fails with ErrRejected while there are holders or waiters. It succeeds if the semaphore does not exist.
func (a *Admin) DeleteSemaphore(ctx context.Context, name string) error {
	err := a.change(ctx, name, call{method: http.MethodDelete})
	if errors.Is(err, ErrUnknownSemaphore) {
		return nil
	}
	return err
}

func (a *Admin) change(ctx context.Context, name string, call call) error {
	_, err := a.sale(ctx, name, call)
	return err
}

func (a *Admin) sale(ctx context.Context, name string, call call) (Sale, error) {
	if name == "" {
		return Sale{}, errNoName
	}
	call.path = "/semaphores/-" + call.path // a path cannot carry the names . and ..
	call.query = url.Values{"name": {name}}
	call.plainErrors = true
	var body saleBody
	if _, err := a.client.do(ctx, call, &body); err != nil {
		return Sale{}, err
	}
	return body.sale(), nil
}

var adminCodes = map[int]string{
	http.StatusBadRequest:            "invalid",
	http.StatusUnauthorized:          "unauthorized",
	http.StatusForbidden:             "forbidden",
	http.StatusNotFound:              "unknown_route",
	http.StatusMethodNotAllowed:      "method_not_allowed",
	http.StatusConflict:              "rejected",
	http.StatusRequestEntityTooLarge: "too_large",
	http.StatusMisdirectedRequest:    "unknown_host",
	http.StatusTooManyRequests:       "busy",
	http.StatusBadGateway:            "no_leader",
	http.StatusServiceUnavailable:    "no_leader",
}

// readPlain completes e from an error of the admin API, which is one line of text.
func (e *Error) readPlain(header http.Header, text string) {
	if !strings.HasPrefix(contentType(header), "text/plain") {
		return
	}
	e.Code = adminCodes[e.Status]
	e.Detail, _, _ = strings.Cut(text, "\n")
	notFound := e.Status == http.StatusNotFound
	switch {
	case notFound && strings.HasPrefix(text, "semaphore "):
		e.Code = "unknown_semaphore"
	case notFound && strings.HasPrefix(text, "reservation "):
		e.Code = "not_found"
	case notFound, e.Status == http.StatusMethodNotAllowed:
		e.Detail = "check that the address leads to ADMIN_BIND"
	}
}
