package sitecheck

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Patterns for at.
const (
	ownRoutes = `^/\.gate/`
	pages     = `^/\w`
)

// at applies a rule to the URIs that match.
func at(pattern string, r rule) rule {
	uris := regexp.MustCompile(pattern)
	return func(x exchange) reply {
		if uris.MatchString(x.RequestURI) {
			return r(x)
		}
		return x.pass()
	}
}

// after applies a rule once some requests have passed.
func after(requests int64, r rule) rule {
	var count atomic.Int64
	return func(x exchange) reply {
		if count.Add(1) > requests {
			return r(x)
		}
		return x.pass()
	}
}

func toShop(x exchange) reply { return x.sendTo(x.shop) }

func setAll(header http.Header, lines []string) {
	for _, line := range lines {
		name, value, _ := strings.Cut(line, ": ")
		header.Set(name, value)
	}
}

func answers(status int, body string, headers ...string) rule {
	return func(exchange) reply {
		r := httptest.NewRecorder()
		r.Code = status
		r.Body.WriteString(body)
		setAll(r.Header(), headers)
		return r
	}
}

// sets replaces headers of the request. A name alone empties one.
func sets(headers ...string) rule {
	return func(x exchange) reply {
		setAll(x.Header, headers)
		return x.pass()
	}
}

// believes passes on the client's own header.
func believes(name string) rule {
	return func(x exchange) reply {
		if sent := x.Context().Value(sentKey{}).(http.Header).Get(name); sent != "" {
			x.Header.Set(name, sent)
		}
		return x.pass()
	}
}

// edits changes a header of the response.
func edits(name, pattern, replacement string) rule {
	return func(x exchange) reply {
		r := x.pass()
		r.Header().Set(name, regexp.MustCompile(pattern).ReplaceAllString(r.Header().Get(name), replacement))
		return r
	}
}

func replaces429(errorPage rule) rule {
	return func(x exchange) reply {
		r := x.pass()
		if r.Code == http.StatusTooManyRequests {
			return errorPage(x)
		}
		return r
	}
}

// late applies a rule after the time of a short timeout.
func late(r rule) rule {
	return func(x exchange) reply {
		pause(x.Context(), minProxyTimeout)
		return r(x)
	}
}

var timesOut = late(answers(http.StatusGatewayTimeout, ""))

// once applies a rule to the first request only.
func once(r rule) rule {
	var count atomic.Int64
	return func(x exchange) reply {
		if count.Add(1) == 1 {
			return r(x)
		}
		return x.pass()
	}
}

// limits lets one request pass per interval.
func limits(interval time.Duration) rule {
	var next atomic.Int64
	return func(x exchange) reply {
		now := time.Now()
		if now.UnixNano() < next.Load() {
			return answers(http.StatusTooManyRequests, "slow down")(x)
		}
		next.Store(now.Add(interval).UnixNano())
		return x.pass()
	}
}

// cache stores the responses with some statuses forever.
type cache struct {
	statuses     []int
	ignoresQuery bool
	obeysPrivate bool
	minUses      int
}

func (c cache) rule() rule {
	var mu sync.Mutex
	stored, uses := map[string]reply{}, map[string]int{}
	return func(x exchange) reply {
		key := x.RequestURI
		if c.ignoresQuery {
			key = x.URL.Path
		}
		mu.Lock()
		r := stored[key]
		mu.Unlock()
		if r != nil {
			return r
		}

		r = x.pass()
		mu.Lock()
		defer mu.Unlock()
		uses[key]++
		isPrivate := c.obeysPrivate && strings.Contains(r.Header().Get("Cache-Control"), "private")
		if slices.Contains(c.statuses, r.Code) && !isPrivate && uses[key] >= c.minUses {
			stored[key] = r
		}
		return r
	}
}

func stores(statuses ...int) rule { return cache{statuses: statuses}.rule() }
