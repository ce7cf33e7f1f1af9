package main

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/bench/faults/history"
	"github.com/ticketing-go/ticketing/bench/faults/session"
)

const dialTimeout = time.Second

// locks is the drills' load of lock clients, with its history.
type locks struct {
	crew     *session.Crew
	recorder *history.Recorder
}

func startLocks(route *session.Route, token string, above uint64) (*locks, error) {
	recorder := history.NewRecorder(above)
	dialer := &session.Dialer{
		Token: token, Log: recorder, Hints: route.Told,
		Settle: 250 * time.Millisecond, Patience: dialTimeout, Overdue: 5 * time.Second,
	}
	work := session.Load{
		Prefix: fmt.Sprint("above-", above), // an earlier load may have left its keys held
		Keys:   12, Seats: 3, Workers: 4, Pause: 100 * time.Millisecond, Hot: true,
	}
	l := &locks{crew: session.NewCrew(route, dialer, work), recorder: recorder}
	return l, l.awaitGrant()
}

func (l *locks) awaitGrant() error {
	if _, _, ok := l.crew.FirstGrant(patience); !ok {
		return errors.New("no lock is granted")
	}
	return nil
}

// finish ends the load. It fails if locks are no longer granted, or if the history breaks a rule.
func (l *locks) finish() error {
	err := l.awaitGrant()
	end := l.recorder.Now()
	l.crew.Stop()
	// Kubernetes decides when a member stops, so a late reply is never a violation.
	l.recorder.Unstable(0, l.recorder.Now())
	h := l.recorder.History()
	report := history.Check(h, history.DefaultLimits())
	fmt.Printf("%d grants in %.0f s; longest pause of grants: %d ms\n",
		report.Outcomes[history.Granted], end.Seconds(), longestPause(h.Ops, end).Milliseconds())
	for _, violation := range report.Violations {
		err = errors.Join(err, errors.New(violation.String()))
	}
	return err
}

// longestPause returns the longest time between two consecutive grants, up to end.
func longestPause(ops []history.Op, end time.Duration) (longest time.Duration) {
	var grants []time.Duration
	for i := range ops {
		if ops[i].Outcome == history.Granted && ops[i].Return <= end {
			grants = append(grants, ops[i].Return)
		}
	}
	slices.Sort(grants)
	for i := 1; i < len(grants); i++ {
		longest = max(longest, grants[i]-grants[i-1])
	}
	return longest
}

// routeTo returns a route to the members. The drills' sessions have no TLS, so with roots it leads
// through tunnels.
func routeTo(members []string, roots string) (*session.Route, error) {
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	withTLS := config.RootCAs.AppendCertsFromPEM([]byte(roots))
	route := &session.Route{}
	for slot, member := range members {
		place := session.Place{Addr: member, Name: member, Node: func() int32 { return int32(slot) }}
		if withTLS {
			listener, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				return nil, err
			}
			place.Addr = listener.Addr().String()
			// Ends with the process.
			go tunnel(listener, member, config)
		}
		route.Places = append(route.Places, place)
	}
	return route, nil
}

func tunnel(listener net.Listener, member string, config *tls.Config) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		// Ends when either side closes its connection.
		go relay(client, member, config)
	}
}

func relay(client net.Conn, member string, config *tls.Config) {
	defer func() { _ = client.Close() }()
	server, err := tls.DialWithDialer(&net.Dialer{Timeout: dialTimeout}, "tcp", member, config)
	if err != nil {
		return
	}
	// Ends when client is closed, at the latest by relay.
	go func() {
		_, _ = io.Copy(server, client)
		_ = server.Close()
	}()
	_, _ = io.Copy(client, server)
}
