package client

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// similarKeys almost match seat-12.
var similarKeys = []string{"seat-1", "seat-123", "eat-12", "xseat-12", "Seat-12", "seat-13"}

// similarHosts almost match lock.example.com.
var similarHosts = []string{"example.com", "block.example.com", "a.lock.example.com", "lock.example.com.test", "*.lock.example.com"}

// similarFields returns the options of replies that almost match seat-12, and the number n in the given field.
func similarFields(field string, n uint64) []string {
	var options []string
	for _, key := range similarKeys {
		options = append(options, "key="+key)
	}
	for _, other := range []uint64{n - 1, n + 1, n ^ 1<<32, n ^ 1<<63} {
		options = append(options, fmt.Sprintf("%s=%d", field, other))
	}
	return options
}

func TestSimilarReplyAnswersNoAcquire(t *testing.T) {
	const owner = 1000
	for _, reply := range []string{"granted token=77", "timeout", "busy"} {
		for _, option := range similarFields("owner", owner) {
			script := fmt.Sprintf("on acquire: %s %s; delay 1s; cut\non acquire: granted token=5", reply, option)
			onWires(t, wires[:3], script, func(s *stage, acquire func(...AcquireOption) (*Ticket, error)) {
				s.mu.Lock()
				s.owner = owner - 1
				s.mu.Unlock()
				ticket, err := acquire()
				s.doubt(err)
				if ticket != nil && ticket.Token() != 5 {
					s.Errorf("%s %s gave a ticket", reply, option)
				}
			})
		}
	}
}

func TestSimilarReplyRenewsNothing(t *testing.T) {
	replies := []string{"released"}
	for _, option := range similarFields("token", 7) {
		replies = append(replies, "extended "+option, "not-held "+option)
	}
	for _, reply := range replies {
		script := "on acquire: granted token=7\non extend always: " + reply
		onWires(t, renewingWires[:2], script, func(s *stage, acquire func(...AcquireOption) (*Ticket, error)) {
			ticket := s.granted(acquire())
			began := time.Now()
			time.Sleep(10 * time.Second)
			s.is(ticket.Extend(background), ErrIndeterminate)
			s.expectLeft(ticket, 30*time.Second-time.Since(began))
		})
	}
}

func TestSimilarReplyConfirmsNoRelease(t *testing.T) {
	replies := []string{"extended"}
	for _, option := range similarFields("token", 7) {
		replies = append(replies, "released "+option, "not-held "+option)
	}
	for _, reply := range replies {
		script := "on acquire: granted token=7\non release always: " + reply
		onWires(t, wires[:3], script, func(s *stage, acquire func(...AcquireOption) (*Ticket, error)) {
			s.is(s.granted(acquire()).Release(background), ErrReleaseUnconfirmed)
			s.do("forget")
		})
	}
}

// released returns the token and key of each release that a server has seen, sorted.
func (s *stage) released(addr string) []string {
	var all []string
	for _, e := range s.saw(addr, "release") {
		all = append(all, fmt.Sprint(e.Token, " ", e.Key))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// A repeated grant is the ticket's only if both its token and its key match. Any other is released.
func TestSimilarGrantIsReleasedAndTheTicketKept(t *testing.T) {
	const script = "on acquire: granted token=7; delay 1s; granted token=7; granted token=8; granted token=7 key=seat-1"
	onWires(t, renewingWires[:2], script, func(s *stage, acquire func(...AcquireOption) (*Ticket, error)) {
		ticket := s.granted(acquire())
		time.Sleep(2 * time.Second)
		if got, want := s.released("a:1"), []string{"7 seat-1", "8 seat-12"}; !slices.Equal(got, want) {
			s.Errorf("released %q, want %q", got, want)
		}
		s.expectLeft(ticket, 28*time.Second)
	})
}

// The replies come in the reverse order of the requests, some of which are for the same key.
func TestPipelinedRepliesReachTheirOwnCallers(t *testing.T) {
	play(t, "a:1,b:1", "b:1> on connect always: stall", func(s *stage) {
		s.is(s.WaitReady(background))
		keys := slices.Concat(similarKeys, similarKeys)
		var calls []<-chan outcome
		for i, key := range keys {
			s.do(fmt.Sprintf("on acquire: delay %dms; granted token=%d", 1000-2*10*i, i+1))
			calls = append(calls, s.start(background, key))
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(time.Second)
		for i, call := range calls {
			o := <-call
			s.is(o.err)
			if o.ticket.Key() != keys[i] || o.ticket.Token() != uint64(i+1) {
				s.Errorf("call %d for %s got token %d of %s", i, keys[i], o.ticket.Token(), o.ticket.Key())
			}
			s.expectLeft(o.ticket, 29*time.Second-time.Duration(len(keys)-i)*10*time.Millisecond)
		}
	})
}

func TestLeaderIsToldFromSimilarAddresses(t *testing.T) {
	addrs := []string{"node:1", "node:11", "node1:1", "xnode:1"}
	for _, leader := range addrs {
		play(t, "node:1,node:11,node1:1,xnode:1", "", func(s *stage) {
			s.ready()
			s.do("now notice " + leader)
			synctest.Wait()
			for range addrs {
				s.hold("k")
			}
			if n := len(s.saw(leader, "acquire")); n != len(addrs) {
				s.Errorf("the leader %s got %d of %d acquires", leader, n, len(addrs))
			}
		})
	}
}

func TestCertificateOfASimilarHostIsRejected(t *testing.T) {
	const listed, leader = "lock.example.com:1", "leader.example.org:1"
	for _, host := range similarHosts {
		front := &tlsFront{hosts: []string{host}}
		stageIt(t, listed+"+"+leader, "", true, func(s *stage) {
			ctx, cancel := context.WithTimeout(background, time.Second)
			defer cancel()
			s.is(s.WaitReady(ctx), ErrNotConnected)

			front.present(nil, "lock.example.com")
			s.ready()
			front.present(nil, host, "xleader.example.org")
			s.do(listed + "> now notice " + leader)
			time.Sleep(time.Second)
			if len(s.saw(leader, "connect")) < 2 || len(s.saw(leader, "login")) > 0 {
				s.Errorf("with a certificate for %s, the leader saw %+v", host, s.saw(leader, "connect", "login"))
			}
		}, front.option)
	}
}

// Only a server that is not listed may show the certificate of the first listed host.
func TestListedServerNeedsACertificateOfItsOwn(t *testing.T) {
	front := &tlsFront{hosts: []string{"lock.example.com"}}
	stageIt(t, "lock.example.com:1,lock2.example.com:1", "", true, func(s *stage) {
		time.Sleep(time.Second)
		if len(s.saw("lock.example.com:1", "login")) == 0 || len(s.saw("lock2.example.com:1", "login")) > 0 {
			s.Errorf("the second server saw %+v", s.saw("lock2.example.com:1", "connect", "login"))
		}
	}, front.option)
}

func TestForbiddenKeySparesSimilarOnes(t *testing.T) {
	stageIt(t, "a:1", "on acquire seat-12 always: error bad_key", true, func(s *stage) {
		s.ready()
		_, err := s.acquire("seat-12")
		s.is(err, ErrForbidden)
		for _, key := range similarKeys {
			s.hold(key)
		}
	})
}
