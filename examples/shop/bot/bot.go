// Package bot simulates the shop's buyers, for the demo and for tests. A bot sends the same requests as the page.
package bot

import (
	"bytes"
	"context"
	cryptorand "crypto/rand"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"net/http"
	"time"
)

// MostTickets is the size of the largest order that a bot places.
const MostTickets = 4

// connections is the limit per web server. Further requests wait for a connection, as behind a load balancer.
const connections = 512

var client = &http.Client{
	Transport: &http.Transport{MaxConnsPerHost: connections, MaxIdleConnsPerHost: connections, IdleConnTimeout: 30 * time.Second},
	Timeout:   30 * time.Second,
}

// A View is the part of the shop's response that bots and tests read.
type View struct {
	Stage, Notice, Lost, Reason  string
	Cart, Map                    string
	Seats                        []int
	Free, Standing, StandingLeft int
	PollAfter                    float64 // seconds
}

// A Bot is one buyer in one window. It is not safe for concurrent use.
type Bot struct {
	Cookie   string
	Servers  []string // the URLs of the web servers
	Abandons string   // the stage at which it walks away, if any
	Cart     string   // the version that it last saw
	// AsksForBest makes it ask for the best available seats. It turns to the map after a refusal.
	AsksForBest bool
	// Observe, if set, is called after each request of Send.
	Observe func(action string, sent time.Time, v View, err error)

	server int
	wants  int           // tickets
	stands bool          // prefers standing tickets
	think  time.Duration // mean time per decision
}

// New returns the nth buyer. One in ten abandons the sale: half of those in the queue, if there is one, and the rest with a cart.
// Shop needs a positive time to think.
func New(n int, servers []string, think time.Duration) *Bot {
	abandons := map[int]string{9: "queue", 18: "cart"}[n%20]
	return &Bot{Cookie: cryptorand.Text(), Servers: servers, Abandons: abandons, server: n, wants: 1 + n%MostTickets, stands: n%3 == 1, think: think}
}

// Shop returns the last view, once the bot has bought, abandoned or seen the sale end, or ctx has ended.
func (b *Bot) Shop(ctx context.Context) View {
	v := b.Send(ctx, "join", nil)
	for ctx.Err() == nil {
		switch v.Stage {
		case "bought", "sold-out", b.Abandons:
			return v
		case "welcome":
			v = b.Send(ctx, "join", nil)
		case "seats":
			if b.Abandons != "" && v.Free == 0 {
				return v
			}
			Sleep(ctx, b.think/2+rand.N(b.think))
			v = b.order(ctx, v)
		case "cart":
			if b.Abandons != "" {
				return v
			}
			Sleep(ctx, b.think/2+rand.N(b.think))
			v = b.Send(ctx, "pay", v.Seats)
		default:
			Sleep(ctx, time.Duration(v.PollAfter*float64(time.Second)))
			v = b.Send(ctx, "view", nil)
		}
	}
	return v
}

// order buys standing tickets or reserves seats. A bot that will walk away only reserves.
func (b *Bot) order(ctx context.Context, v View) View {
	wouldStand := b.Abandons == "" && (b.stands || v.Free == 0)
	if wouldStand && v.StandingLeft > 0 {
		return b.Send(ctx, "stand", []int{min(b.wants, v.StandingLeft)})
	}
	if b.AsksForBest && v.Notice == "" {
		return b.Send(ctx, "best", []int{b.wants})
	}
	return b.Send(ctx, "reserve", b.choose(v.Map))
}

// choose picks the next free seats from a random point of the map.
func (b *Bot) choose(seatMap string) (seats []int) {
	for i, start := 0, rand.N(len(seatMap)); i < len(seatMap) && len(seats) < b.wants; i++ {
		if seat := (start + i) % len(seatMap); seatMap[seat] == 'f' {
			seats = append(seats, seat)
		}
	}
	return seats
}

// Send repeats a request, moving to the next web server, until it succeeds or ctx ends.
func (b *Bot) Send(ctx context.Context, action string, seats []int) View {
	for ; ; b.server++ {
		sent := time.Now()
		v, err := b.Post(ctx, action, seats)
		if b.Observe != nil {
			b.Observe(action, sent, v, err)
		}
		if err == nil || !Sleep(ctx, rand.N(time.Second)) {
			return v
		}
	}
}

// Post sends a request once.
func (b *Bot) Post(ctx context.Context, action string, seats []int) (v View, err error) {
	body, _ := json.Marshal(seats)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, b.Servers[b.server%len(b.Servers)]+"/api/"+action, bytes.NewReader(body))
	if err != nil {
		return v, err
	}
	req.AddCookie(&http.Cookie{Name: "buyer", Value: b.Cookie})
	req.Header.Set("Shown-Cart", b.Cart)
	resp, err := client.Do(req)
	if err != nil {
		return v, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return v, errors.New(resp.Status)
	}
	err = json.NewDecoder(resp.Body).Decode(&v)
	if err == nil {
		b.Cart = v.Cart
	}
	return v, err
}

// Sleep waits for d, and returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}
