package shop_test

import (
	"bytes"
	"context"
	cryptorand "crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"testing"
	"time"
)

const (
	cookieName   = "buyer"
	maxCartSeats = 4
)

// What the shop tells a buyer.
const (
	noticeUnknownSeat = "That seat does not exist."
	noticeTaken       = "Someone else was faster. Please choose other seats."
	noticeOtherCart   = "Your cart holds different seats, chosen in another window. Please check it."
	noticeExpired     = "Your cart expired, and you were not charged."
	noticeFewStanding = "Not that many standing tickets are left, and you were not charged."
	noticeNoCookie    = "This shop needs cookies. Please allow them, and try again."
	noticeRemoved     = "The organizer removed you from the sale."
)

// A view is the part of the shop's responses that these tests read.
type view struct {
	Stage, Notice, Reason        string
	Cart, Map                    string
	Seats                        []int
	Free, Standing, StandingLeft int
	PollAfter                    float64 // seconds
}

// crowdConnections is the limit per web server. Further requests wait for a connection, as behind a load balancer.
const crowdConnections = 512

var crowdClient = &http.Client{
	Transport: &http.Transport{MaxConnsPerHost: crowdConnections, MaxIdleConnsPerHost: crowdConnections, IdleConnTimeout: 30 * time.Second},
	Timeout:   30 * time.Second,
}

// A bot is a simulated buyer. It sends the same requests as the page. Unlike the demo's bots, it moves between web servers and
// reports each request.
type bot struct {
	cookie   string
	servers  []string
	server   int
	wants    int           // tickets
	stands   bool          // prefers standing tickets
	think    time.Duration // mean time per decision
	abandons string        // the stage at which it walks away, if any
	cart     string        // the version that it last saw
	observe  func(action string, sent time.Time, v view, err error)
}

// newBot returns the nth buyer. One in ten abandons the sale: half of those in the queue, if there is one, and the rest with a cart.
func newBot(n int, servers []string, think time.Duration) *bot {
	abandons := map[int]string{9: "queue", 18: "cart"}[n%20]
	return &bot{
		cookie: cryptorand.Text(), servers: servers, server: n, wants: 1 + n%maxCartSeats, stands: n%3 == 1, think: think, abandons: abandons,
		observe: func(string, time.Time, view, error) {},
	}
}

// id is the buyer's name in the database and in the IDs of its reservations.
func (b *bot) id() string {
	sum := sha256.Sum256([]byte(saleName + "\n" + b.cookie))
	return hex.EncodeToString(sum[:16])
}

// shop returns the last view, once the bot has bought, abandoned or seen the sale end.
func (b *bot) shop(ctx context.Context) view {
	v := b.send(ctx, "join", nil)
	for ctx.Err() == nil {
		switch v.Stage {
		case "bought", "sold-out", b.abandons:
			return v
		case "welcome":
			v = b.send(ctx, "join", nil)
		case "seats":
			if b.abandons != "" && v.Free == 0 {
				return v
			}
			sleep(ctx, b.think/2+rand.N(b.think))
			v = b.order(ctx, v)
		case "cart":
			if b.abandons != "" {
				return v
			}
			sleep(ctx, b.think/2+rand.N(b.think))
			v = b.send(ctx, "pay", v.Seats)
		default:
			sleep(ctx, time.Duration(v.PollAfter*float64(time.Second)))
			v = b.send(ctx, "view", nil)
		}
	}
	return v
}

// order buys standing tickets or reserves seats. A bot that will walk away only reserves.
func (b *bot) order(ctx context.Context, v view) view {
	wouldStand := b.abandons == "" && (b.stands || v.Free == 0)
	if wouldStand && v.StandingLeft > 0 {
		return b.send(ctx, "stand", []int{min(b.wants, v.StandingLeft)})
	}
	return b.send(ctx, "reserve", b.choose(v.Map))
}

// choose picks the next free seats from a random point of the map.
func (b *bot) choose(seatMap string) (seats []int) {
	for i, start := 0, rand.N(len(seatMap)); i < len(seatMap) && len(seats) < b.wants; i++ {
		if seat := (start + i) % len(seatMap); seatMap[seat] == 'f' {
			seats = append(seats, seat)
		}
	}
	return seats
}

// send repeats a request, moving to the next web server, until it succeeds or ctx ends.
func (b *bot) send(ctx context.Context, action string, seats []int) view {
	for ; ; b.server++ {
		sent := time.Now()
		v, err := b.post(ctx, action, seats)
		b.observe(action, sent, v, err)
		if err == nil || !sleep(ctx, rand.N(time.Second)) {
			return v
		}
	}
}

func (b *bot) post(ctx context.Context, action string, seats []int) (v view, err error) {
	body, _ := json.Marshal(seats)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, b.servers[b.server%len(b.servers)]+"/api/"+action, bytes.NewReader(body))
	if err != nil {
		return v, err
	}
	req.AddCookie(&http.Cookie{Name: cookieName, Value: b.cookie})
	req.Header.Set("Shown-Cart", b.cart)
	resp, err := crowdClient.Do(req)
	if err != nil {
		return v, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return v, errors.New(resp.Status)
	}
	err = json.NewDecoder(resp.Body).Decode(&v)
	if err == nil {
		b.cart = v.Cart
	}
	return v, err
}

// sleep waits for d, and returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}

// A visitor is a bot that a test steers.
type visitor struct {
	*bot
	t testing.TB
}

func newVisitor(t testing.TB, urls ...string) visitor { return visitor{newBot(0, urls, 0), t} }

func (v visitor) do(action string, seats ...int) view {
	ctx, cancel := context.WithTimeout(v.t.Context(), patience)
	defer cancel()
	return v.send(ctx, action, seats)
}

func (v visitor) expect(stage, message, action string, seats ...int) {
	v.t.Helper()
	if got := v.do(action, seats...); got.Stage != stage || got.Notice != message {
		v.t.Fatalf("%s %v: got %+v, want stage %q and notice %q", action, seats, got, stage, message)
	}
}

func (v visitor) await(stage, action string, seats ...int) {
	v.t.Helper()
	eventually(v.t, fmt.Sprintf("stage %q", stage), func() bool { return v.do(action, seats...).Stage == stage })
}
