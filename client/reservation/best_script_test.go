package reservation

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

func TestPickTriesAgainIfTheConflictingCartHasEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var methods []string
		c := scripted(t, func(r *http.Request) (int, string) {
			if strings.HasPrefix(r.URL.Path, "/v1/maps") {
				return 200, `{"id":"m","states":"f"}`
			}
			methods = append(methods, r.Method)
			switch len(methods) {
			case 1:
				return 409, `{"code":"conflict"}`
			case 2:
				return 404, `{"code":"not_found"}`
			}
			return 200, heldFor9s
		})
		noneSold := func(context.Context) ([]string, error) { return nil, nil }
		_, err := c.SeatMap([]string{"a"}).Pick(t.Context(), "cart", PickRequest{Count: 1, Rows: [][]string{{"a"}}, Sold: noneSold})
		must(t, err)
		if want := []string{"PUT", "GET", "PUT"}; !slices.Equal(methods, want) {
			t.Errorf("sent %q, want %q", methods, want)
		}
	})
}
