package main

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load"
)

var (
	queueRate      = &definition{load: "3 nodes, 1,000,000 waiting reservations", figure: "creations/s", absolute: true}
	queueMemory    = &definition{load: queueRate.load, figure: "peak RSS per node, MiB", absolute: true}
	queueFailover  = &definition{load: queueRate.load, figure: "leader killed → first grant, ms", absolute: true}
	queueCatchUp   = &definition{load: queueRate.load, figure: "empty replacement started → ready, under polls and grants, s", absolute: true, digits: 1}
	queueElections = &definition{load: queueRate.load, figure: "unforced elections", absolute: true}
)

// reservations fills a queue, kills the leader while it grants, and replaces it with an empty member under load. It fails if a
// reservation is lost.
func (c *command) reservations(r *report, _ int) error {
	return c.withSale(func(s *sale) error {
		count, began := c.scale.reservations, time.Now()
		if err := s.enqueue(count); err != nil {
			return err
		}
		r.add(queueRate, float64(count)/time.Since(began).Seconds(), 0)
		granting := s.control(http.MethodPatch, "door", fmt.Sprintf(`{"capacity":%d,"rate":"200/s"}`, min(50_000, count/2)))
		filled, unread := s.peakMiB()
		early, err := s.elections()
		if err := errors.Join(granting, unread, err); err != nil {
			return err
		}
		killed, began := s.leader, time.Now()
		killed.Kill()
		if err := s.awaitGrant(); err != nil {
			return err
		}
		r.add(queueFailover, float64(time.Since(began).Milliseconds()), 0)

		h := &load.HTTP{Status: http.StatusAccepted, Request: func(n int) (string, string, string) {
			return http.MethodPost, buyerPath(count-1-n%(count/10)) + "/wait", ""
		}}
		talk, err := h.Connect(s.target(s.leader.HTTP), pollConns)
		if err != nil {
			return err
		}
		defer func() { _ = talk.Close() }()
		began = time.Now()
		if err := killed.Start(); err != nil {
			return err
		}
		if err := h.Advance(patience, func(int) bool { return killed.Ready() == nil }); err != nil {
			return err
		}
		r.add(queueCatchUp, time.Since(began).Seconds(), 0)
		replaced, unread := s.peakMiB()
		late, err := s.elections()
		if err := errors.Join(unread, err); err != nil {
			return err
		}
		r.add(queueMemory, max(filled, replaced), 0)
		r.add(queueElections, early+late, 0)
		return retry(func() error {
			door, err := s.leader.Semaphore(http.MethodGet, "door", "")
			if err == nil && door.Waiting+int(door.Granted) != count {
				err = fmt.Errorf("of %d reservations, %d wait and %d were granted", count, door.Waiting, door.Granted)
			}
			return err
		})
	})
}

var errNoGrant = errors.New("the new leader grants nothing")

// awaitGrant waits until the count of grants rises on a new leader, which excludes those that its predecessor proposed.
func (s *sale) awaitGrant() error {
	if _, err := s.elections(); err != nil {
		return err
	}
	lowest := ^uint64(0)
	return retry(func() error {
		door, err := s.leader.Semaphore(http.MethodGet, "door", "")
		if err != nil || door.Granted > lowest {
			return err
		}
		lowest = door.Granted
		return errNoGrant
	})
}

// peakMiB returns the highest resident memory that any node has had since its start.
func (s *sale) peakMiB() (peak float64, _ error) {
	for _, n := range s.Nodes {
		bytes, err := (&daemon.Process{PID: n.PID()}).PeakRSS()
		if err != nil {
			return 0, err
		}
		peak = max(peak, float64(bytes)/(1<<20))
	}
	return peak, nil
}
