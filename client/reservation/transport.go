package reservation

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"time"
)

const (
	// attemptTimeout bounds one request, beyond its long poll. A server waits 5 s for a leader.
	attemptTimeout = 7 * time.Second
	// retryPause is the shortest pause after every address has failed.
	retryPause       = 100 * time.Millisecond
	maxResponseBytes = 1 << 20
)

type call struct {
	method, path string
	body         any
	wait         time.Duration
}

type requestBody struct {
	Keys      []string `json:"keys,omitempty"`
	Semaphore string   `json:"semaphore,omitempty"`
	Queue     *bool    `json:"queue,omitempty"`
	Lease     int64    `json:"lease_seconds,omitempty"`
	Idle      int64    `json:"idle_seconds,omitempty"`
	Claim     int64    `json:"claim_seconds,omitempty"`
}

type responseBody struct {
	Serial    string    `json:"serial"`
	State     State     `json:"state"`
	Keys      []string  `json:"keys"`
	Token     uint64    `json:"token,string"`
	ExpiresIn float64   `json:"expires_in_seconds"`
	Ahead     *int      `json:"ahead"`
	ETA       *float64  `json:"eta_seconds"`
	PollAfter float64   `json:"poll_after_seconds"`
	Blocked   string    `json:"blocked"`
	OpenAt    time.Time `json:"open_at"`
}

// seconds rounds away from zero, so that no duration but zero selects the default.
func seconds(d time.Duration) int64 {
	return int64(math.Copysign(math.Ceil(d.Abs().Seconds()), float64(d)))
}

func duration(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }

// do sends a call until a server decides it, and returns when the deciding attempt was sent. Every call is idempotent.
func (c *Client) do(ctx context.Context, call call, result any) (time.Time, error) {
	deadline, untrusted := time.Now().Add(call.wait+c.retryFor), 0
	for attempt := 1; ; attempt++ {
		index, sent := c.current.Load(), time.Now()
		err := c.send(ctx, c.addresses[index%uint64(len(c.addresses))], call, result)
		if e, ok := errors.AsType[*Error](err); err == nil || ok && e.Status < http.StatusInternalServerError {
			return sent, err
		}
		if errors.Is(ctx.Err(), context.Canceled) {
			return sent, ctx.Err()
		}
		// Also after the caller's deadline: callers with short deadlines would otherwise never leave a silent server.
		c.current.CompareAndSwap(index, index+1)
		if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok || errors.Is(err, http.ErrSchemeMismatch) {
			if untrusted++; untrusted == attempt && attempt == len(c.addresses) {
				return sent, fmt.Errorf("reservation: %w", err)
			}
		}
		if attempt%len(c.addresses) == 0 {
			sleep(ctx, min(backoff(err), time.Until(deadline)))
		}
		if ctx.Err() != nil || !time.Now().Before(deadline) {
			return sent, errors.Join(fmt.Errorf("%w: %w", ErrIndeterminate, err), ctx.Err())
		}
	}
}

func (c *Client) send(ctx context.Context, address string, call call, result any) (err error) {
	ctx, cancel := context.WithTimeout(ctx, call.wait+attemptTimeout)
	defer cancel()
	var body []byte
	if call.body != nil {
		if body, err = json.Marshal(call.body); err != nil {
			return err
		}
	}
	req, err := http.NewRequestWithContext(ctx, call.method, address+call.path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if body, err = io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes)); err != nil {
		return err
	}
	if resp.StatusCode == http.StatusNoContent || resp.StatusCode/100 == 2 && json.Unmarshal(body, result) == nil {
		return nil
	}
	return responseError(resp, body)
}

func responseError(resp *http.Response, body []byte) *Error {
	var problem struct {
		Code, Detail, Reason string
		Keys                 []string
		Errors               []struct{ Location, Message string }
	}
	_ = json.Unmarshal(body, &problem) // a proxy's error page leaves it empty
	e := &Error{Status: resp.StatusCode, Code: problem.Code, Detail: problem.Detail, Keys: problem.Keys, Reason: problem.Reason}
	for _, field := range problem.Errors {
		if !strings.Contains(problem.Detail, field.Message) {
			e.Detail += fmt.Sprintf("; %s: %s", field.Location, field.Message)
		}
	}
	if after, err := strconv.Atoi(resp.Header.Get("Retry-After")); err == nil {
		e.RetryAfter = time.Duration(after) * time.Second
	}
	return e
}

// backoff returns the pause before a retry, with jitter.
func backoff(err error) time.Duration {
	pause := retryPause
	if e, ok := errors.AsType[*Error](err); ok {
		pause = max(pause, e.RetryAfter)
	}
	return pause + rand.N(retryPause)
}

// sleep returns after d, or when ctx ends.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
