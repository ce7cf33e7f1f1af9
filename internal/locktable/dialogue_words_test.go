package locktable_test

import (
	"strconv"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// keysAndFlags tells the words that are flags from those that are keys.
func keysAndFlags(names []string) (keys []string, flags locktable.Flags) {
	for _, w := range names {
		switch w {
		case "by-key":
			flags |= locktable.ByKey
		case "in-order":
			flags |= locktable.InOrder
		case "as-set":
			flags |= locktable.AsSet
		default:
			keys = append(keys, w)
		}
	}
	return keys, flags
}

func options(words []string) (opts map[string]string, names []string) {
	opts = map[string]string{}
	for _, w := range words {
		if k, v, ok := strings.Cut(w, "="); ok {
			opts[k] = v
		} else {
			names = append(names, w)
		}
	}
	return opts, names
}

func number(s string) uint64 {
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil {
		panic(err)
	}
	return n
}

func span(s string) time.Duration {
	d, err := time.ParseDuration(s)
	if err != nil {
		panic(err)
	}
	return d
}
