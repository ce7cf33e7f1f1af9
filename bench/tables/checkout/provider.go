package main

import (
	"crypto/rand"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	providerPage = "The provider asks for a payment."
	// webhookPatience is how long the provider waits for the shop. It does not repeat a webhook.
	webhookPatience = 10 * time.Second
)

// States of a payment, as shop/measured_django.py reads them.
const (
	paymentOpen     = "open"
	paymentPaid     = "paid"
	paymentCanceled = "canceled"
)

type payment struct{ order, returnURL, state string }

// provider is the Django shop's payment provider. It is a server of its own, as a real one is.
type provider struct {
	transport    http.RoundTripper
	delay        atomic.Int64 // of each answer to the shop, as a time.Duration
	webhooks     sync.WaitGroup
	lateWebhooks atomic.Int64 // that failed or timed out

	mu       sync.Mutex
	payments map[string]*payment
}

func newProvider(transport http.RoundTripper) *provider {
	return &provider{transport: transport, payments: map[string]*payment{}}
}

func (p *provider) routes() http.Handler {
	routes := http.NewServeMux()
	routes.HandleFunc("POST /api/start", p.answer(p.start))
	routes.HandleFunc("POST /api/state", p.answer(p.state))
	routes.HandleFunc("GET /pay/{id}", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, providerPage) })
	routes.HandleFunc("POST /pay/{id}", p.pay)
	return routes
}

// answer serves a call of the shop, after the delay.
func (p *provider) answer(call func(*http.Request) string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(time.Duration(p.delay.Load()))
		_, _ = io.WriteString(w, call(r))
	}
}

func (p *provider) start(r *http.Request) string {
	id := rand.Text()
	created := &payment{order: r.FormValue("order"), returnURL: r.FormValue("return"), state: paymentOpen}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.payments[id] = created
	return id
}

func (p *provider) state(r *http.Request) string {
	next := paymentOpen
	if r.FormValue("cancel") == "True" {
		next = paymentCanceled
	}
	return p.advance(r.FormValue("id"), next).state
}

// advance gives an open payment the next state, and returns a copy. An unknown payment has no state.
func (p *provider) advance(id, next string) payment {
	p.mu.Lock()
	defer p.mu.Unlock()
	found := p.payments[id]
	if found == nil {
		return payment{}
	}
	if found.state == paymentOpen {
		found.state = next
	}
	return *found
}

// pay charges the buyer. Its webhook races with the buyer's return.
func (p *provider) pay(w http.ResponseWriter, r *http.Request) {
	charged := p.advance(r.PathValue("id"), paymentPaid)
	if charged.state != paymentPaid {
		http.NotFound(w, r)
		return
	}
	p.webhooks.Go(func() { p.notify(charged) }) // ends within webhookPatience
	http.Redirect(w, r, charged.returnURL, http.StatusSeeOther)
}

func (p *provider) notify(charged payment) {
	shop, _, _ := strings.Cut(charged.returnURL, "/orders/")
	client := http.Client{Transport: p.transport, Timeout: webhookPatience}
	response, err := client.Post(shop+"/webhook", "text/plain", strings.NewReader(charged.order))
	if err == nil {
		_ = response.Body.Close()
	}
	if err != nil || response.StatusCode != http.StatusOK {
		p.lateWebhooks.Add(1)
	}
}

// charges returns how often each order was charged.
func (p *provider) charges() map[string]int {
	p.mu.Lock()
	defer p.mu.Unlock()
	counts := map[string]int{}
	for _, payment := range p.payments {
		if payment.state == paymentPaid {
			counts[payment.order]++
		}
	}
	return counts
}
