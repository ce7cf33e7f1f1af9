package server

import (
	"reflect"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/httpapi"
)

func TestTimeIsChargedToTheStageThatARequestHasReached(t *testing.T) {
	const s, now = time.Second, 10 * time.Second
	for _, c := range []struct {
		progress progress
		wait     time.Duration
		want     *httpapi.Delays
	}{
		{progress{arrived: s}, 0, &httpapi.Delays{Leader: 9 * s}},
		{progress{arrived: s, inTouch: 2 * s}, 0, &httpapi.Delays{Leader: s, Table: 8 * s}},
		{progress{arrived: s, inTouch: 2 * s, submitted: 4 * s}, 0, &httpapi.Delays{Leader: s, Table: 2 * s, Commit: 6 * s}},
		{progress{arrived: s, inTouch: s, submitted: s}, 7 * s, &httpapi.Delays{Commit: 2 * s}},
		{progress{arrived: s, inTouch: s, submitted: s}, 30 * s, nil},
	} {
		if got := c.progress.delays(now, c.wait); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%+v with a wait of %v: got %+v, want %+v", c.progress, c.wait, got, c.want)
		}
	}
}
