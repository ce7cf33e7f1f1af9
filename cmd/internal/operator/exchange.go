package operator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"syscall"
	"time"
)

const (
	// maxResponseBytes fits 10,000 semaphores whose names and reasons JSON escapes throughout.
	maxResponseBytes = 32 << 20

	leaderRetry  = 100 * time.Millisecond
	failoverTime = 10 * time.Second // how long a request with an unknown outcome is repeated
)

// exchange sends one request and decodes the response into result, unless that is nil. A rejected value is a usage error.
func (p *pages) exchange(ctx context.Context, method, path string, body, result any) error {
	ctx, cancel := context.WithTimeout(ctx, 3*adminTimeout)
	defer cancel()
	response, err := p.sendToLeader(ctx, method, path, body)
	switch {
	case statusOf(err) == http.StatusBadRequest:
		return usage("%v", err)
	case err != nil:
		return err
	}
	defer func() { _ = response.Close() }()
	if result == nil {
		return nil
	}
	if err := json.NewDecoder(io.LimitReader(response, maxResponseBytes)).Decode(result); err != nil {
		return fmt.Errorf("%s: incomplete response from the admin API: %w", p.nodes[0], err)
	}
	return nil
}

// sendToLeader waits out an election: it retries for adminTimeout after the first 503, which means that nothing was changed.
func (p *pages) sendToLeader(ctx context.Context, method, path string, body any) (io.ReadCloser, error) {
	response, err := p.send(ctx, method, path, body)
	giveUp := time.Now().Add(adminTimeout)
	for statusOf(err) == http.StatusServiceUnavailable && time.Now().Before(giveUp) {
		time.Sleep(leaderRetry)
		response, err = p.send(ctx, method, path, body)
	}
	return response, err
}

// exchangeRepeatable is exchange for a request that is safe to repeat. It also retries after an unknown outcome, as in a failover.
func (p *pages) exchangeRepeatable(ctx context.Context, method, path string, body, result any) error {
	if method != http.MethodGet {
		unsure, err := repeatWhileUnknown(func() error { return p.exchange(ctx, method, path, body, result) })
		if unsure && err != nil {
			return p.mayHaveTakenEffect(err)
		}
		return err
	}
	err := p.exchange(ctx, method, path, body, result)
	if !outcomeUnknown(err) {
		return err
	}
	giveUp := time.Now().Add(failoverTime)
	for (outcomeUnknown(err) || statusOf(err) == http.StatusServiceUnavailable) && time.Now().Before(giveUp) {
		time.Sleep(leaderRetry)
		err = p.exchange(ctx, method, path, body, result)
	}
	return err
}

// repeatWhileUnknown sends a change that cannot be applied twice. After a lost response it repeats it for failoverTime, or until a
// leader answers. unsure reports that it did, so that err may describe the effect of an earlier attempt.
func repeatWhileUnknown(send func() error) (unsure bool, err error) {
	err = send()
	if !responseLost(err) {
		return false, err
	}
	for giveUp := time.Now().Add(failoverTime); time.Now().Before(giveUp); {
		time.Sleep(leaderRetry)
		err = send()
		_, unreached := notSent(err)
		if !unreached && !responseLost(err) && statusOf(err) != http.StatusServiceUnavailable {
			break
		}
	}
	return true, err
}

// responseLost is outcomeUnknown, and also true if the response has not come in time.
func responseLost(err error) bool {
	_, unreached := notSent(err)
	late := errors.Is(err, context.DeadlineExceeded) && !unreached
	return late || outcomeUnknown(err)
}

// mayHaveTakenEffect does not wrap the error of a retry, because its kind would say that nothing has changed.
func (p *pages) mayHaveTakenEffect(err error) error {
	return fmt.Errorf("an earlier attempt may have taken effect, and the retry failed: %s", p.orWhere(err).Error())
}

// statusOf returns the HTTP status with which a node rejected a request, or 0.
func statusOf(err error) int {
	if rejected, ok := errors.AsType[*refusal](err); ok {
		return rejected.code
	}
	return 0
}

// outcomeUnknown reports whether the leader or the connection was lost after the request had been sent.
func outcomeUnknown(err error) bool {
	closed := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	reset := errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
	return closed || reset || statusOf(err) == http.StatusBadGateway || statusOf(err) == http.StatusGatewayTimeout
}
