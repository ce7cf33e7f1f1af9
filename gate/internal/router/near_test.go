package router

import (
	"net/http"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

func TestNoSimilarSegmentLeadsToARoom(t *testing.T) {
	r := New([]string{"/club/jazz/"}, []string{"/club/rock/"})
	isRock := func(path string) bool {
		room, _ := r.Path(path)
		return room == 1
	}
	below := []string{"rock/", "rock/x", "rock/x/"}
	seeds.OnlyInAnyCase(t, "the first segment", "club", func(segment string) bool { return isRock("/" + segment + "/rock/") })
	seeds.OnlyInAnyCase(t, "the last segment", "rock", func(segment string) bool { return isRock("/club/" + segment) }, below...)
	seeds.OnlyInAnyCase(t, "an overlap", "rock", func(segment string) bool {
		return Overlap([]string{"/a", "/club/rock/tickets"}, []string{"/b", "/club/" + segment})
	}, "", "rock/", "/rock")
}

func TestEachSpellingAndLineOfARoutingHeaderIsFound(t *testing.T) {
	r := New([]string{"/jazz/"}, []string{"/rock/"})
	for _, name := range []string{"script-name", "x-script-name", "x-original-url", "x-original-uri", "x-rewrite-url", "path-info"} {
		isAmbiguous := func(name string) bool {
			_, err := r.Request("/jazz/", http.Header{name: {"/jazz/", "/rock/", "/jazz/"}})
			return err != nil
		}
		seeds.OnlyInAnyCase(t, "the header", name, isAmbiguous, "script-name", "x.script-name", "x/script-name")
		for _, mark := range []string{"_", "."} {
			if spelling := strings.ReplaceAll(name, "-", mark); !isAmbiguous(spelling) {
				t.Errorf("%s is overlooked", spelling)
			}
		}
	}
}
