package crowd

import (
	"errors"
	"net/http"
	"testing"
	"time"
)

func TestResponsesOfTheAPI(t *testing.T) {
	for _, tc := range []struct {
		status  int
		body    string
		want    Reply
		refused bool
	}{
		{202, `{"state":"waiting","serial":"88","eta_seconds":95,"poll_after_seconds":9}`, Reply{State: Waiting, Serial: 88, ETA: 95 * time.Second, PollAfter: 9 * time.Second}, false},
		{200, `{"state":"held","serial":"88","token":"4711","expires_in_seconds":0.5}`, Reply{State: Held, Serial: 88, Token: 4711, ExpiresIn: time.Second / 2}, false},
		{204, ``, Reply{State: Gone}, false},
		{404, `{"code":"not_found","ended":"idle"}`, Reply{State: Gone, Ended: "idle"}, false},
		{503, `{"code":"no_leader"}`, Reply{Problem: `503 "no_leader"`}, false},
		{404, `{"code":"unknown_semaphore"}`, Reply{}, true},
		{429, `{"code":"busy"}`, Reply{}, true},
		{200, `<html>`, Reply{}, true},
	} {
		got, err := readAPI(&http.Response{StatusCode: tc.status}, []byte(tc.body))
		if got != tc.want || errors.Is(err, ErrRefused) != tc.refused {
			t.Errorf("%d %s: %+v, %v", tc.status, tc.body, got, err)
		}
	}
}
