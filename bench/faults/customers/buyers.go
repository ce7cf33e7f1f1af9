package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/bench/load/crowd"
	"github.com/ticketing-go/ticketing/internal/visitor"
)

const (
	shoppers   = 8
	orderPause = 100 * time.Millisecond

	// More arrive than the manual's door admits, so that some always wait.
	arrivalsPerSecond   = 6
	admissionsPerSecond = 5
	longestSale         = 30 * time.Minute
)

// buyer is a browser at a gate.
type buyer struct {
	visitor.Browser
	gate string
}

func newBuyer(gate string, transport *http.Transport) *buyer {
	client := &http.Client{Transport: transport, Timeout: 30 * time.Second}
	return &buyer{Client: client, gate: gate}
}

// reloadUntil loads the gate's page until it is the wanted one.
func (b *buyer) reloadUntil(wanted func(visitor.Response) bool) error {
	return await(func() error {
		request, err := http.NewRequest(http.MethodGet, b.gate, http.NoBody)
		if err != nil {
			return err
		}
		page, err := b.Navigate(request)
		if err == nil && !wanted(page) {
			return fmt.Errorf("%s responds with %d and the place %+v", b.gate, page.Status, page.Place())
		}
		return err
	})
}

func (b *buyer) join() error {
	return b.reloadUntil(func(page visitor.Response) bool { return page.Place().Ahead != nil })
}

func (b *buyer) enter() error {
	return b.reloadUntil(func(page visitor.Response) bool { return page.Body == shopPage })
}

// post sends a form to a path below the gate's page. The client does not repeat it.
func (b *buyer) post(path string, form url.Values) (visitor.Response, error) {
	request, err := http.NewRequest(http.MethodPost, b.gate+path, strings.NewReader(form.Encode()))
	if err != nil {
		return visitor.Response{}, err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	return b.Send(request)
}

func (b *buyer) order() error {
	response, err := b.post("", url.Values{"seat": {"12"}})
	if err == nil && response.Body != shopPage {
		return fmt.Errorf("status %d", response.Status)
	}
	return err
}

// sale is a crowd that waits at a gate, and a few admitted shoppers who keep ordering.
type sale struct {
	running sync.WaitGroup
	cancel  context.CancelFunc

	admitted, orders, failed atomic.Int64

	// These are valid once running has ended.
	result *crowd.Result
	err    error
}

func startSale(gate string) (*sale, error) {
	page, err := url.Parse(gate)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	s := &sale{cancel: cancel}
	for range shoppers {
		b := newBuyer(gate, &http.Transport{})
		if err := b.enter(); err != nil {
			cancel()
			return nil, err
		}
		// Ends when finish cancels ctx.
		s.running.Go(func() { s.keepOrdering(ctx, b) })
	}

	options := crowd.Options{
		Buyers:   arrivalsPerSecond * int(longestSale.Seconds()),
		Pace:     admissionsPerSecond,
		Over:     longestSale,
		Duration: longestSale,
		Progress: func(sample crowd.Sample) { s.admitted.Store(int64(sample.Admitted())) },
	}
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64}, Timeout: time.Minute}
	browsers := crowd.NewBrowsers(client, options.Buyers)
	browsers.Pages = []*url.URL{page}
	// Ends when finish cancels ctx.
	s.running.Go(func() { s.result, s.err = crowd.Run(ctx, browsers, options) })
	return s, s.awaitAdmissions()
}

func (s *sale) keepOrdering(ctx context.Context, b *buyer) {
	for ctx.Err() == nil {
		s.orders.Add(1)
		sent := time.Now()
		if err := b.order(); err != nil {
			s.noteFailure(sent, err)
		}
		time.Sleep(orderPause)
	}
}

func (s *sale) noteFailure(sent time.Time, err error) {
	count := s.failed.Add(1)
	if count == 1 {
		fmt.Printf("the first failed request was sent at %s, and took %v: %v\n", sent.Format(time.TimeOnly), time.Since(sent), err)
	}
}

// awaitAdmissions returns once more buyers are admitted than a late sample could explain.
func (s *sale) awaitAdmissions() error {
	want := s.admitted.Load() + 3*admissionsPerSecond
	return await(func() error {
		if s.admitted.Load() < want {
			return errors.New("the gates admit nobody")
		}
		return nil
	})
}

// finish ends the sale. It fails if the gates no longer admit, or if a buyer has lost a place.
func (s *sale) finish() error {
	err := s.awaitAdmissions()
	s.cancel()
	s.running.Wait()
	if !errors.Is(s.err, context.Canceled) {
		return errors.Join(errors.New("the crowd ended early"), s.err)
	}
	fmt.Printf("%d admissions; %d of %d requests of admitted buyers failed\n", s.admitted.Load(), s.failed.Load(), s.orders.Load())
	if lost := s.result.Count()[crowd.Attentive][crowd.Lost]; lost > 0 {
		return fmt.Errorf("%d buyers lost their places", lost)
	}
	return err
}
