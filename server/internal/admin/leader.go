package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"strconv"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/server/internal/dashboard"
)

// What only the leader knows is asked of it by the member that was asked, over a connection between members: its listener
// for operators may be on loopback, or off.

// newsPath is what members ask for their dashboards: rows after a time.
const newsPath = "/news"

// leaderProxy asks the leader's pages.
type leaderProxy struct {
	client http.Client
	pass   httputil.ReverseProxy
}

func newLeaderProxy(source Source, failures *log.Logger) *leaderProxy {
	over := &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			c, err := source.Leader(ctx)
			if err != nil {
				err = errNotAsked{err}
			}
			return c, err
		},
		DisableKeepAlives:  true, // the next request may be for another leader
		DisableCompression: true,
	}
	return &leaderProxy{
		client: http.Client{Transport: over},
		pass: httputil.ReverseProxy{
			Transport: over, FlushInterval: -1, ErrorLog: failures,
			Rewrite: func(r *httputil.ProxyRequest) {
				r.Out.URL.Scheme, r.Out.URL.Host, r.Out.Host = "http", "leader", "leader"
				r.Out.Header.Del("Authorization") // was for this member
				r.Out.Header.Set(askedBy, r.In.RemoteAddr)
			},
			ErrorHandler: func(w http.ResponseWriter, r *http.Request, err error) {
				if errors.As(err, new(*http.MaxBytesError)) {
					http.Error(w, fmt.Sprintf("the body exceeds %d bytes", maxBodyBytes), http.StatusRequestEntityTooLarge)
					return
				}
				if !errors.As(err, new(errNotAsked)) && r.Method != http.MethodGet && r.Method != http.MethodHead {
					http.Error(w, "no response from the leader; outcome unknown: check the key or semaphore before retrying: "+err.Error(), statusUnsure)
					return
				}
				http.Error(w, "cannot reach the leader: "+err.Error(), http.StatusServiceUnavailable)
			},
		},
	}
}

// errNotAsked marks the error of a request that has not reached the leader.
type errNotAsked struct{ error }

// askedBy is the header in which a member tells the leader whom it asks for. forOperators takes it from everybody else's requests.
const askedBy = "Ticketing-Asked-By"

// operatorOf is the address of whoever has asked, here or at another member.
func operatorOf(r *http.Request) string {
	return cmp.Or(r.Header.Get(askedBy), r.RemoteAddr)
}

// atLeader answers with h on the leader, and elsewhere with what the leader answers.
func (p *pages) atLeader(h http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p.source.Leads() {
			h(w, r)
			return
		}
		p.leader.pass.ServeHTTP(w, r)
	})
}

// news is GET /news?after=T, for other members.
func (p *pages) news(w http.ResponseWriter, r *http.Request) {
	after, _ := strconv.ParseInt(r.URL.Query().Get("after"), 10, 64) // none: everything
	news, _ := p.feed.After(after)
	writeJSON(w, &news)
}

// maxNewsBytes is above 15 minutes of rows with marks.
const maxNewsBytes = 16 << 20

func (l *leaderProxy) news(ctx context.Context, after int64) (news dashboard.News, err error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("http://leader%s?after=%d", newsPath, after), nil)
	if err != nil {
		return news, err
	}
	resp, err := l.client.Do(r)
	if err != nil {
		return news, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return news, fmt.Errorf("admin: the leader returned %s", resp.Status)
	}
	return news, json.NewDecoder(io.LimitReader(resp.Body, maxNewsBytes)).Decode(&news)
}

// visits is the listener of connections that other members have opened.
type visits struct {
	conns  chan net.Conn // unbuffered: whoever brings one waits until it is taken
	closed chan struct{}
	once   sync.Once
}

func newVisits() *visits { return &visits{conns: make(chan net.Conn), closed: make(chan struct{})} }

func (v *visits) take(c net.Conn) {
	late := time.NewTimer(readTime)
	defer late.Stop()
	select {
	case v.conns <- c:
	case <-v.closed:
		c.Close()
	case <-late.C:
		c.Close()
	}
}

// Accept is net.Listener's.
func (v *visits) Accept() (net.Conn, error) {
	select {
	case c := <-v.conns:
		return c, nil
	case <-v.closed:
		return nil, net.ErrClosed
	}
}

// Close is net.Listener's.
func (v *visits) Close() error {
	v.once.Do(func() { close(v.closed) })
	return nil
}

// Addr is net.Listener's.
func (v *visits) Addr() net.Addr { return &net.TCPAddr{} }
