package main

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

const (
	crowdConnections = 512             // further requests wait for a connection, as behind a load balancer
	thinkTime        = 2 * time.Second // a bot's mean time per decision
)

var crowdClient = &http.Client{
	Transport: &http.Transport{MaxConnsPerHost: crowdConnections, MaxIdleConnsPerHost: crowdConnections, IdleConnTimeout: 30 * time.Second},
	Timeout:   3 * requestTimeout,
}

// A bot is a simulated buyer. It sends the same requests as the page.
type bot struct {
	cookie   string
	url      string // of the shop
	wants    int    // tickets
	stands   bool   // prefers standing tickets
	abandons string // the stage at which it walks away, if any
	cart     string // the version that it last saw
}

// newBot returns the nth buyer. One in ten abandons the sale: half of those in the queue, if there is one, and the rest with a cart.
func newBot(n int, url string) *bot {
	abandons := map[int]string{9: "queue", 18: "cart"}[n%20]
	return &bot{cookie: cryptorand.Text(), url: url, wants: 1 + n%maxCartSeats, stands: n%3 == 1, abandons: abandons}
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
			sleep(ctx, thinkTime/2+rand.N(thinkTime))
			v = b.order(ctx, v)
		case "cart":
			if b.abandons != "" {
				return v
			}
			sleep(ctx, thinkTime/2+rand.N(thinkTime))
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
		if seat := (start + i) % len(seatMap); seatMap[seat] == seatFree {
			seats = append(seats, seat)
		}
	}
	return seats
}

// send repeats a request until it succeeds or ctx ends.
func (b *bot) send(ctx context.Context, action string, seats []int) view {
	for {
		v, err := b.post(ctx, action, seats)
		if err == nil || !sleep(ctx, rand.N(time.Second)) {
			return v
		}
	}
}

func (b *bot) post(ctx context.Context, action string, seats []int) (v view, err error) {
	body, _ := json.Marshal(seats)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, b.url+"/api/"+action, bytes.NewReader(body))
	if err != nil {
		return v, err
	}
	req.AddCookie(&http.Cookie{Name: cookieName, Value: b.cookie})
	req.Header.Set(cartHeader, b.cart)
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
