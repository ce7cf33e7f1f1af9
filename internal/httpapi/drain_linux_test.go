package httpapi

import (
	"io"
	"sync"
	"testing"
	"time"
)

func TestDrainServesTheNextRequestOfAKeptConnection(t *testing.T) {
	inEachWay(t, func(w way) {
		a := w.start(parkForever)
		kept := w.send(a, bare("GET /readyz"))
		wantResponse(w.T, kept, 200, false)
		var stopping sync.WaitGroup
		stopping.Go(func() { // ends with the connection
			a.Drain(time.Hour)
			a.Stop(w.Context())
		})
		eventually(w.T, "the API drains", a.draining.Load)
		_, err := io.WriteString(kept, bare("GET /readyz"))
		must(w.T, err)
		wantResponse(w.T, kept, 200, true)
		stopping.Wait()
	})
}
