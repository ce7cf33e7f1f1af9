package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/internal/answer"
)

// change is one change of a semaphore. It is sent with the revision that was read just before, so that a repeat never applies it
// twice, and learns whether it has been applied.
type change struct {
	name           string
	method, action string
	body           any
	condition      *answer.Condition             // in body
	confirm        func(*answer.Semaphore) error // nil: nobody is asked

	before         *answer.Semaphore // what it relies on
	appliedEarlier bool              // by an attempt whose response was lost
}

// errOutdated says that a change has not been applied, and can be sent again with a newer revision.
var errOutdated = errors.New("the semaphore keeps changing; nothing was changed")

// change applies c once, and returns the state afterwards.
func (p *pages) change(ctx context.Context, c *change) (*answer.Semaphore, error) {
	giveUp := time.Now().Add(failoverTime)
	for {
		if err := p.prepare(ctx, c); err != nil {
			return nil, err
		}
		after, err := p.attempt(ctx, c)
		mayRetry := c.confirm != nil || time.Now().Before(giveUp)
		if !errors.Is(err, errOutdated) || !mayRetry {
			return after, err
		}
	}
}

// prepare reads the revision for c, and asks for any confirmation.
func (p *pages) prepare(ctx context.Context, c *change) error {
	s, err := p.readSemaphore(ctx, c.name)
	if statusOf(err) == http.StatusNotFound && c.method == http.MethodPatch {
		var all answer.Semaphores
		err = p.exchangeRepeatable(ctx, http.MethodGet, "/semaphores?"+url.Values{"prefix": {c.name}, "limit": {"1"}}.Encode(), nil, &all)
		s = &answer.Semaphore{Revision: all.Revision}
	}
	if err != nil {
		return err
	}
	askedBefore := c.before != nil
	c.before, c.condition.IfRevision = s, s.Revision
	if c.confirm == nil {
		return nil
	}
	if askedBefore {
		fmt.Fprintf(p.errs, "%s has changed, so this was not applied. Now: %s.\n", printable(c.name), describeControls(s))
	}
	return c.confirm(s)
}

// attempt sends c with its revision, and finds out what became of it.
func (p *pages) attempt(ctx context.Context, c *change) (*answer.Semaphore, error) {
	after, unsure, err := p.sendChange(ctx, c)
	switch {
	case err == nil:
		return after, nil
	case unsure:
		return p.settle(ctx, c, err)
	case statusOf(err) == http.StatusPreconditionFailed:
		return nil, errOutdated
	case statusOf(err) == http.StatusNotFound && c.method == http.MethodPatch:
		return nil, errOutdated // set also creates
	}
	return nil, err
}

// complete sends c again after a response that has left work to do.
func (p *pages) complete(ctx context.Context, c *change) (*answer.Semaphore, error) {
	after, _, err := p.sendChange(ctx, c)
	if err != nil {
		return p.settle(ctx, c, err)
	}
	return after, nil
}

// sendChange sends c, with the results of repeatWhileUnknown.
func (p *pages) sendChange(ctx context.Context, c *change) (after *answer.Semaphore, unsure bool, err error) {
	path, _ := semaphorePath(c.name) // prepare has found any error
	unsure, err = repeatWhileUnknown(func() error {
		after = new(answer.Semaphore)
		if c.method == http.MethodDelete {
			return p.exchange(ctx, c.method, path, c.body, nil)
		}
		return p.exchange(ctx, c.method, path+c.action, c.body, after)
	})
	return after, unsure, err
}

// settle interprets the error of a request that an earlier attempt may have applied.
func (p *pages) settle(ctx context.Context, c *change, err error) (*answer.Semaphore, error) {
	applied := appliedOf(err)
	deletes := c.method == http.MethodDelete
	switch {
	case deletes && (statusOf(err) == http.StatusNotFound || applied == answer.Applied):
		return new(answer.Semaphore), nil
	case applied == answer.Applied:
		c.appliedEarlier = true
		return p.readApplied(ctx, c)
	case applied == answer.NotApplied:
		return nil, p.explainNotApplied(ctx, c)
	}
	return nil, fmt.Errorf("outcome unknown; check it with ticketing semaphore show before you repeat this: %s", p.orWhere(err).Error())
}

// readApplied returns the state after a change whose response was lost. The change is done even if that read fails.
func (p *pages) readApplied(ctx context.Context, c *change) (*answer.Semaphore, error) {
	fmt.Fprintln(p.errs, "ticketing: the response was lost, but the change was applied")
	after, err := p.readSemaphore(ctx, c.name)
	if err != nil {
		fmt.Fprintln(p.errs, "ticketing: warning: the semaphore's state is unknown:", p.orWhere(err))
		return &answer.Semaphore{Name: c.name, State: "unknown"}, nil
	}
	return after, nil
}

// explainNotApplied returns errOutdated unless somebody has changed the controls during the retries, which c must not overwrite.
func (p *pages) explainNotApplied(ctx context.Context, c *change) error {
	now, err := p.readSemaphore(ctx, c.name)
	if err != nil {
		return fmt.Errorf("this was not applied: %w", err)
	}
	if controlsOf(now) == controlsOf(c.before) {
		return errOutdated
	}
	return fmt.Errorf("%s has changed, so this was not applied; now: %s", printable(c.name), describeControls(now))
}

func (p *pages) readSemaphore(ctx context.Context, name string) (*answer.Semaphore, error) {
	path, err := semaphorePath(name)
	if err != nil {
		return nil, err
	}
	s := new(answer.Semaphore)
	return s, p.exchangeRepeatable(ctx, http.MethodGet, path, nil, s)
}

// appliedOf returns the answer.AppliedHeader with which a node rejected a request, or "".
func appliedOf(err error) string {
	if rejected, ok := errors.AsType[*refusal](err); ok {
		return rejected.applied
	}
	return ""
}

// controlsOf returns only the fields that operators set.
func controlsOf(s *answer.Semaphore) answer.Semaphore {
	return answer.Semaphore{
		State: s.State, Reason: s.Reason, Message: s.Message, Capacity: s.Capacity, Rate: s.Rate, OpenAt: s.OpenAt.UTC(), Shuffle: s.Shuffle,
		Decision: s.Decision,
	}
}

func describeControls(s *answer.Semaphore) string {
	facts := []string{printable(s.State)}
	if s.Reason != "" {
		facts = append(facts, fmt.Sprintf("reason %q", s.Reason))
	}
	if s.Decision != "" {
		facts = append(facts, fmt.Sprintf("waits for a decision %q", s.Decision))
	}
	facts = append(facts, fmt.Sprint("capacity ", s.Capacity), "rate "+cmp.Or(s.Rate, "unlimited"))
	if s.OpenAt.After(time.Now()) {
		facts = append(facts, "opening "+describeOpening(s, time.Now()))
	}
	if s.Message != "" {
		facts = append(facts, fmt.Sprintf("message %q", s.Message))
	}
	return strings.Join(facts, ", ")
}
