package eventloop

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

func socketOf(c *client) *net.TCPConn {
	if secured, ok := c.Conn.(*tls.Conn); ok {
		return secured.NetConn().(*net.TCPConn)
	}
	return c.Conn.(*net.TCPConn)
}

// hangUp reads until the server has closed its side, and then closes the connection.
func hangUp(c *client) {
	_, _ = io.Copy(io.Discard, c.in) // a reset ends it too
	_ = c.Close()
}

// endings are the ways in which a connection ends while its session keeps input. Their errors do
// not matter, because each test waits for the end.
var endings = map[string]func(r recordedRig, c *client){
	"close": func(_ recordedRig, c *client) { _ = c.Close() },
	"FIN": func(_ recordedRig, c *client) {
		_ = socketOf(c).CloseWrite()
		hangUp(c)
	},
	"reset": func(_ recordedRig, c *client) {
		_ = socketOf(c).SetLinger(0)
		_ = socketOf(c).Close()
	},
	"TLS alert": func(_ recordedRig, c *client) {
		_ = c.Conn.(*tls.Conn).CloseWrite()
		hangUp(c)
	},
	"TLS fault": func(_ recordedRig, c *client) {
		_, _ = socketOf(c).Write([]byte("this is no record"))
		hangUp(c)
	},
	"overflow": func(r recordedRig, _ *client) {
		r.onSession(func(s *session) { s.keep(make([]byte, max(maxKeptSlow, maxKeptPaused))) })
	},
	"too many replies": func(r recordedRig, _ *client) { r.onSession((*session).left) },
	"shutdown": func(r recordedRig, c *client) {
		go hangUp(c) // ends with the connection
		if err := r.e.Finish(r.t.Context()); err != nil {
			r.t.Error(err)
		}
	},
}

// pauseWith has the only session keep frames undecoded, in one of the pauses.
func (r recordedRig) pauseWith(pause string, c *client, frames []byte) {
	r.t.Helper()
	r.await("the authentication", func(s *session) bool { return s.state == authenticated })
	if pause == "blocked" {
		r.h.set(func() { r.h.noRoom = true })
		c.send(r.encode(keyed(anAcquire, "own/k")))
		r.await("the pause", func(s *session) bool { return s.blocked })
	} else {
		pauses[pause](r.rig, c)
	}
	c.send(frames)
	r.await("the frames are kept", func(s *session) bool { return s.kept != nil && bytes.HasSuffix(s.kept.B, frames) })
}

// awaitDisconnect gives the Host room only after the connection has closed.
func (r recordedRig) awaitDisconnect() {
	r.t.Helper()
	if len(r.h.all("disconnected")) == 0 {
		until(r.t, "the close", 5*time.Second, func() bool { return r.e.Stats().Connections == 0 })
		r.makeRoomUntilDisconnected()
	}
}

// lastWords returns requests of every kind, and the releases among them that webClient may send.
func lastWords(d dialect) (all, allowed []codec.Request) {
	all = []codec.Request{keyed(anAcquire, "own/a"), {Op: codec.KeepAlive}}
	if d == placesDialect {
		all = append(all, keyed(aRenewal, "own/a"), keyed(aJoin, "own/a"), keyed(aTimed, "own/a", "own/b"), keyed(aCallOff, "foreign"))
	}
	add := func(isOwn bool, keys ...string) {
		r := keyed(aRelease, keys...)
		r.Token += uint64(len(all))
		all = append(all, r)
		if isOwn {
			allowed = append(allowed, r)
		}
	}
	for _, key := range seeds.Near("own/") {
		if key != "" {
			add(strings.HasPrefix(key, "own/"), key)
		}
	}
	if d.server == codec.V3 {
		add(false, "a", "own/b")
		add(true, "also/a", "own/b")
		add(false, "own/a", "z")
		add(false, "also/a", "b", "own/c")
	}
	add(true, "also/last")
	return all, allowed
}

// tryLastWords ends a paused session of webClient, whose input ends in an unfinished release.
func tryLastWords(t *testing.T, d dialect, secure bool, pause, ending string) {
	t.Parallel()
	r := startRecorded(t, d, secure, Client{Token: twoTokens[1], Name: "first"}, webClient)
	c := r.login(webClient.Token)
	all, allowed := lastWords(d)
	frames := d.encode(append(all, keyed(aRelease, "own/unfinished"))...)
	r.pauseWith(pause, c, frames[:len(frames)-1])
	endings[ending](r, c)
	r.awaitDisconnect()
	r.wantTaken(d.recorded(t, webClient.Name, allowed...))
}

func TestAPausedSessionReleasesUnderItsNameAndPrefixesHoweverItEnds(t *testing.T) {
	for ending := range endings {
		for pause := range pauses {
			// A Host without room could outlast a shutdown.
			if ending == "shutdown" && pause == "blocked" {
				continue
			}
			t.Run(ending+","+pause+",tls", func(t *testing.T) { tryLastWords(t, placesDialect, true, pause, ending) })
			if !strings.HasPrefix(ending, "TLS") {
				t.Run(ending+","+pause, func(t *testing.T) { tryLastWords(t, placesDialect, false, pause, ending) })
			}
		}
	}
}

func TestAPausedSessionReleasesUnderItsNameAndPrefixesOnEveryWire(t *testing.T) {
	for name, d := range dialects {
		t.Run(name, func(t *testing.T) { tryLastWords(t, d, false, "blocked", "FIN") })
	}
}

// To the lock table, an empty name may release anybody's lock.
func TestAPausedSessionEndsUnderItsCurrentCredentials(t *testing.T) {
	own, other := keyed(aRelease, "own/k"), keyed(aRelease, "other/k")
	token := webClient.Token
	for name, c := range map[string]struct {
		before, after []Client
		name          string
		released      []codec.Request
	}{
		"an open server":  {nil, nil, nameless, []codec.Request{own, other}},
		"no name":         {clientsOf(token), clientsOf(token), nameless, []codec.Request{own, other}},
		"no prefixes":     {[]Client{webClient}, []Client{{Token: token, Name: "web"}}, "web", []codec.Request{own, other}},
		"other prefixes":  {[]Client{webClient}, []Client{{Token: token, Name: "web", Prefixes: []string{"other/"}}}, "web", []codec.Request{other}},
		"a retired token": {[]Client{webClient}, []Client{{Token: token, Name: "web", Prefixes: []string{"own/"}, Retired: true}}, "web", []codec.Request{own}},
		"another name":    {before: []Client{webClient}, after: []Client{{Token: token, Name: "web2"}}},
		"another token":   {before: []Client{webClient}, after: []Client{{Token: twoTokens[1], Name: "web"}}},
		"a first token":   {after: clientsOf(token)},
		"no more tokens":  {before: []Client{webClient}},
	} {
		for pause := range pauses {
			t.Run(name+","+pause, func(t *testing.T) {
				t.Parallel()
				r := startRecorded(t, placesDialect, false, c.before...)
				conn := r.login(token)
				r.pauseWith(pause, conn, r.encode(own, other))
				r.e.SetClients(c.after)
				r.settled()
				endings["FIN"](r, conn)
				r.awaitDisconnect()
				r.wantTaken(r.recorded(t, c.name, c.released...))
			})
		}
	}
}

func TestASessionThatEndsUnauthenticatedReleasesNothing(t *testing.T) {
	for name, d := range dialects {
		frames := d.encode(keyed(aRelease, "own/1"), keyed(aRelease, "own/2"))
		for state, enter := range map[string]func(recordedRig){
			"held back": func(r recordedRig) {
				r.holdChallenges()
				r.raw()
				r.onSession(func(s *session) {
					s.arrived(frames)
					s.drop()
				})
			},
			"no answer": func(r recordedRig) {
				c, _ := r.greeted(nil)
				c.send(frames)
				endings["FIN"](r, c)
			},
			"a wrong answer": func(r recordedRig) {
				c, answer := r.greeted(twoTokens[1])
				c.send(slices.Concat(answer, frames))
				endings["FIN"](r, c)
			},
		} {
			t.Run(fmt.Sprint(name, ",", state), func(t *testing.T) {
				t.Parallel()
				r := startRecorded(t, d, false, webClient)
				enter(r)
				until(t, "the close", 5*time.Second, func() bool { return r.e.Stats().Connections == 0 })
				r.settled()
				r.wantTaken(nil)
				if told := r.h.all("disconnected"); len(told) > 0 {
					t.Errorf("the Host was told %v", told)
				}
			})
		}
	}
}

// The sessions of a loop decode into one request, and may all wait for room at their ends.
func TestPausedSessionsThatEndTogetherKeepTheirOwnNames(t *testing.T) {
	app := Client{Token: twoTokens[1], Name: "app", Prefixes: []string{"app/"}}
	r := startRecorded(t, placesDialect, false, webClient, app)
	r.h.set(func() { r.h.noRoom = true })
	ofWeb, ofApp := keyed(aRelease, "own/k"), keyed(aRelease, "app/k")
	for token, frames := range map[string][]byte{
		string(webClient.Token): r.encode(ofWeb, ofApp, ofWeb),
		string(app.Token):       r.encode(ofApp, ofWeb, ofApp),
	} {
		c := r.login([]byte(token))
		c.send(frames)
		endings["FIN"](r, c)
	}
	for taken := range 4 {
		r.h.set(func() { r.h.noRoom, r.h.rationed, r.h.room = false, true, 1 })
		r.awaitTaken(taken + 1)
	}
	until(t, "the disconnects", 5*time.Second, func() bool { return len(r.h.all("disconnected")) == 2 })
	want := slices.Concat(r.recorded(t, "app", ofApp, ofApp), r.recorded(t, "web", ofWeb, ofWeb))
	if got := slices.Sorted(slices.Values(r.host.taken())); !slices.Equal(got, want) {
		t.Errorf("the Host took %q, want %q", got, want)
	}
}
