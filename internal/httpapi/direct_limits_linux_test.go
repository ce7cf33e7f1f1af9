package httpapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// inEachWayInMemory is inEachWay in virtual time.
func inEachWayInMemory(t *testing.T, test func(way)) {
	inEachWay(t, func(w way) {
		synctest.Test(w.T, func(t *testing.T) { test(way{t, w.directly, w.secured, w.standard}) })
	})
}

func (w way) dialInMemory(a *API) net.Conn {
	conn := dialInMemory(a, w.directly)
	w.Cleanup(func() { conn.Close() })
	if w.secured {
		return secure(conn)
	}
	return conn
}

func TestADepartureIsNoticedAfterTheTimeLimitOfItsRequest(t *testing.T) {
	for _, before := range []string{"Accept: */*", "Connection: x"} { // http.Server takes the second
		inEachWayInMemory(t, func(w way) {
			a := w.newAPI(parkForever)
			conn := w.dialInMemory(a)
			io.WriteString(conn, bare("GET /readyz", before))
			wantResponse(w.T, conn, 200, false)
			io.WriteString(conn, longPoll)
			<-time.After(2 * readTimeout)
			if a.Stats().ParkedPolls != 1 {
				w.Fatal("the poll of a connected caller has ended")
			}
			must(w.T, conn.Close())
			synctest.Wait()
			if a.Stats().ParkedPolls != 0 {
				w.Error("the poll has outlived its caller")
			}
		})
	}
}

func TestASilentConnectionIsClosedAfterTheTimeLimit(t *testing.T) {
	inEachWayInMemory(t, func(w way) {
		began := time.Now()
		io.Copy(io.Discard, dialInMemory(w.newAPI(unreachable(w.T)), w.directly))
		if waited := time.Since(began); waited != readTimeout {
			w.Errorf("closed after %v, want %v", waited, readTimeout)
		}
	})
}

// A handler that waited for its context before it had read the body would lose the time limit.
func TestNoRouteWaitsLongerForAStalledBody(t *testing.T) {
	routes := []string{
		putA, getA, "PATCH /v1/reservations/a", "DELETE /v1/reservations/a",
		"POST /v1/reservations/a/wait?wait=1", "POST /v1/reservations/a/renew",
		"POST /v1/keys/lookup", "POST /v1/batch", "GET /v1/semaphores/s", "POST /v1/semaphores/s/load",
		"GET /v1/openapi.json", "PUT /v1/openapi.json", "GET /readyz", "GET /nowhere",
	}
	if testing.Short() {
		routes = routes[:1]
	}
	for _, route := range routes {
		for _, token := range []string{"right", "wrong"} {
			stalled := bare(route, "Authorization: Bearer "+token, "Content-Length: 9") + "{"
			want, got := playStalled(t, stalled, false), playStalled(t, stalled, true)
			if got != want || !strings.HasSuffix(got, "closed at 5s") {
				t.Errorf("%s with the %s token:\ngot  %.300q\nwant %.300q", route, token, got, want)
			}
		}
	}
}

func playStalled(t *testing.T, text string, directly bool) (received string) {
	synctest.Test(t, func(t *testing.T) {
		tr := &transcript{stamp: func() string { return "" }}
		a := newWay(t, false, unreachable(t))
		a.SetClients([]Client{{Token: []byte("right"), Name: "shop"}})
		conn := dialInMemory(a, directly)
		began := time.Now()
		io.WriteString(conn, text)
		io.Copy(tr, conn)
		header, _, _ := strings.Cut(tr.String(), "\r\n\r\n")
		received = fmt.Sprint(header, " closed at ", time.Since(began))
		time.Sleep(time.Second) // http.Server closes its reading side later
	})
	return received
}

func TestAConnectionIsEvictedBetweenRequests(t *testing.T) {
	inEachWay(t, func(w way) {
		a := w.start(unreachable(w.T))
		used := w.send(a, bare("GET /readyz"))
		wantResponse(w.T, used, 200, false)
		eventually(w.T, "the connection is evicted", func() bool {
			for range a.cfg.Connections {
				defer sendRaw(w.T, a, "").Close()
			}
			used.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
			_, err := used.Read(make([]byte, 1))
			return errors.Is(err, io.EOF)
		})
	})
}

func TestAContextThatOutlivesItsRequestTakesNoInput(t *testing.T) {
	inEachWayInMemory(t, func(w way) {
		contexts := make(chan context.Context, 1)
		conn := w.dialInMemory(w.newAPI(func(ctx context.Context, _ *Request) Result {
			contexts <- ctx
			return Result{Outcome: Done}
		}))
		io.WriteString(conn, bare("DELETE /v1/reservations/a"))
		wantResponse(w.T, conn, 204, false)
		began := time.Now()
		synctest.Wait()
		<-(<-contexts).Done()
		io.Copy(io.Discard, conn)
		if waited := time.Since(began); waited != idleTimeout {
			w.Errorf("closed after %v, want %v", waited, idleTimeout)
		}
	})
}

func TestAPanicAbandonsItsCreation(t *testing.T) {
	inEachWayInMemory(t, func(w way) {
		abandoned := make(chan func() bool, 1)
		conn := w.dialInMemory(w.newAPI(func(ctx context.Context, r *Request) Result {
			abandoned <- r.ForTable(ctx).Abandoned
			panic("injected")
		}))
		io.WriteString(conn, withBody(putA, someKey))
		wantClosed(w.T, conn)
		if isAbandoned := <-abandoned; !isAbandoned() {
			w.Error("the creation can still take effect")
		}
	})
}

func TestAnEndlessHeaderIsRejectedAtOnce(t *testing.T) {
	endless := rawPut + "Cookie: " + strings.Repeat("x", 2*maxHeaderBytes)
	inEachWayInMemory(t, func(w way) {
		conn := w.dialInMemory(w.newAPI(unreachable(w.T)))
		began := time.Now()
		go io.WriteString(conn, endless) // ends with the connection
		wantResponse(w.T, conn, 431, true)
		if waited := time.Since(began); waited != 0 {
			w.Errorf("rejected after %v", waited)
		}
		<-time.After(time.Minute) // http.Server lingers
	})
}
