package router

import (
	"math/rand/v2"
	"net/url"
	"path"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// habits are the steps by which servers, proxies and frameworks turn a path into a route. The model
// shares no code with the router.
var habits = []func(string) string{
	path.Clean,
	removeDots,
	decodeAgain,
	replacing(`\\`, "/"),
	replacing(`//+`, "/"),
	replacing(`;[^/]*`, ""),     // parameters of each segment
	replacing(`(?s);.*`, ""),    // or of the whole path
	replacing(`(?s)\x00.*`, ""), // a C string
	replacing(`(?s)[?#].*`, ""), // a decoded path that is parsed as a URL again,
	replacing(`[\t\r\n]`, ""),
	replacing(`^//[^/]*`, ""), // or as a reference with a host
}

func replacing(pattern, replacement string) func(string) string {
	compiled := regexp.MustCompile(pattern)
	return func(p string) string { return compiled.ReplaceAllString(p, replacement) }
}

// removeDots follows RFC 3986, for which an empty segment counts.
func removeDots(p string) string {
	var kept []string
	for segment := range strings.SplitSeq(strings.TrimPrefix(p, "/"), "/") {
		switch segment {
		case ".":
		case "..":
			kept = kept[:max(0, len(kept)-1)]
		default:
			kept = append(kept, segment)
		}
	}
	return "/" + strings.Join(kept, "/")
}

func decodeAgain(p string) string {
	var decoded []byte
	for i := 0; i < len(p); i++ {
		c := p[i]
		if c == '%' && i+2 < len(p) {
			if value, err := strconv.ParseUint(p[i+1:i+3], 16, 8); err == nil {
				c, i = byte(value), i+2
			}
		}
		decoded = append(decoded, c)
	}
	return string(decoded)
}

// readings returns what any sequence of habits makes of a decoded path.
func readings(decoded string) []string {
	const most = 2000
	all, seen := []string{decoded}, map[string]bool{decoded: true}
	for i := 0; i < min(len(all), most); i++ {
		for _, habit := range habits {
			if next := habit(all[i]); !seen[next] {
				seen[next] = true
				all = append(all, next)
			}
		}
	}
	return all
}

// servedBy returns the room whose event a shop serves for a route.
func servedBy(route string) int {
	for room, paths := range venue {
		for _, p := range paths {
			if strings.HasPrefix(strings.ToUpper(strings.ToLower(route))+"/", strings.ToUpper(strings.TrimSuffix(p, "/"))+"/") {
				return room
			}
		}
	}
	return NoRoom
}

// checkAgainstModel reports whether the router accepts target.
func checkAgainstModel(t *testing.T, r *Router, target string) bool {
	u, err := url.ParseRequestURI(target)
	if err != nil || !strings.HasPrefix(u.Path, "/") {
		return false
	}
	room, err := r.Path(u.Path)
	all := readings(u.Path)
	if err != nil {
		if len(all) == 1 {
			t.Fatalf("%q is ambiguous, but all servers read it alike", target)
		}
		return false
	}
	isReached := room == NoRoom
	for _, reading := range all {
		served := servedBy(reading)
		if served != NoRoom && served != room {
			t.Fatalf("%q is routed to room %d, but a server can read it as %q, in room %d", target, room, reading, served)
		}
		isReached = isReached || served == room
	}
	if !isReached {
		t.Fatalf("%q is routed to room %d, where no server takes it", target, room)
	}
	return true
}

var pathParts = strings.Fields(`/ / / /club /club /rock /jazz /j /x club rock ROCK ro ck . . .. ; ;a %5C %2F %2e %252e %252F %255C %253B
	%25 %2525 2 e %2572ock %00 %2500 %09 %2509 %3F %23 %25%2532e`)

func TestNoReadingOfAPathLeadsToAnotherRoom(t *testing.T) {
	r, random, accepted := New(venue...), rand.New(rand.NewPCG(1, 2)), 0
	const paths = 5000
	for range paths {
		target := []string{"/", "/club", "/club/jazz/"}[random.IntN(3)]
		for range 1 + random.IntN(6) {
			target += pathParts[random.IntN(len(pathParts))]
		}
		if checkAgainstModel(t, r, target) {
			accepted++
		}
	}
	if accepted < paths/4 {
		t.Errorf("only %d of %d paths were compared", accepted, paths)
	}
}

// FuzzPath also builds a path from pathParts, because a mutation seldom spells a room.
func FuzzPath(f *testing.F) {
	f.Add("/club/jazz/", []byte{16, 0, 10})
	f.Add("/club;a/rock", []byte{})
	f.Add("//static/a.css", []byte{3, 5})
	r := New(venue...)
	f.Fuzz(func(t *testing.T, target string, parts []byte) {
		for _, part := range parts {
			target += pathParts[int(part)%len(pathParts)]
		}
		if len(target) <= 100 {
			checkAgainstModel(t, r, target)
		}
	})
}
