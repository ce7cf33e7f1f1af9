package browser

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/webdriver"
	"github.com/ticketing-go/ticketing/gate"
)

// roomLasts is the length of the presale "members", and of the sale "door" that follows it.
// It is too short for the waiters that never poll to count as away.
const roomLasts = time.Second

func presaleThenSale(t *testing.T) func(*gate.Config) {
	return func(c *gate.Config) {
		handover, end := c.Now().Add(roomLasts).Format(time.RFC3339Nano), c.Now().Add(2*roomLasts).Format(time.RFC3339Nano)
		rows := fmt.Sprintf("room,paths,from,until\nmembers,/buy,,%s\ndoor,/buy,%[1]s,%s\n", handover, end)
		c.Rooms = filepath.Join(t.TempDir(), "rooms.csv")
		if err := os.WriteFile(c.Rooms, []byte(rows), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// shortenLongPolls saves the wait for the end of a long poll, which the test's clock cannot bring about.
func shortenLongPolls(w http.ResponseWriter, req *http.Request, gate http.Handler) {
	if req.URL.RawQuery == "wait" {
		<-time.After(50 * time.Millisecond)
		req.URL.RawQuery = ""
	}
	gate.ServeHTTP(w, req)
}

func TestScriptFollowsTheCalendar(t *testing.T) {
	t.Parallel()
	page := webdriver.Open(t, "about:blank")
	for _, origin := range []string{"another site", "the gate's site"} {
		for name, scenario := range map[string]func(*room){
			"a waiter at the handover": waiterAtHandover,
			"a buyer at the handover":  buyerAtHandover,
			"a waiter at the end":      waiterAtEnd,
		} {
			t.Run(origin+"/"+name, func(t *testing.T) {
				r := newRoom(t, page, presaleThenSale(t))
				r.setFront(shortenLongPolls)
				r.queued = true
				r.server.SetSemaphore("members", 0)
				r.enqueue(3)
				r.openStorefront(clients["fetch"])
				if origin == "the gate's site" {
					r.Load(r.url + "/store")
				}
				scenario(r)
			})
		}
	}
}

func waiterAtHandover(r *room) {
	r.post("/buy", "first")
	r.Text(position, `\b1\b`)
	r.get("/")
	r.wantResults("200")
	r.server.Advance(roomLasts)
	r.awaitTurn(position)
	r.wantResults("200")
	r.wantOnly("first")
	r.wantOnePermit()
}

func buyerAtHandover(r *room) {
	r.server.SetSemaphore("members", 1)
	for _, name := range []string{"early", "member"} { // the first may pass as a guest
		r.post("/buy", name)
		r.wantResults("200")
	}
	r.server.Advance(roomLasts)
	r.post("/buy", "public")
	r.Text(position, `\b4\b`)
	r.wantOrders(2)
	r.server.SetSemaphore("door", 5)
	r.wantResults("200")
	r.wantOnly("early member public")
	r.wantOnePermit()
}

func waiterAtEnd(r *room) {
	r.server.Advance(roomLasts)
	r.post("/buy", "late")
	r.Text(position, `\b4\b`)
	r.server.Advance(roomLasts)
	r.wantResults("200")
	r.wantOnly("late")
	r.Await(fmt.Sprintf("!document.querySelector(%q)", dialog))
}
