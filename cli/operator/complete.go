package operator

import (
	"context"
	"flag"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/admin/answer"
)

const (
	// completeTime bounds how long a shell waits for names of keys: who types on needs none.
	completeTime = time.Second
	// maxCompleted is how many of them it is told, those with the most waiters first.
	maxCompleted = 100
)

// Flags are those of a command, for its documentation and for shells that complete them.
func (c *Command) Flags() *flag.FlagSet { return c.flags }

// Long returns the full description, for manual pages.
func (c *Command) Long() string { return strings.TrimSpace(c.long) }

// special are characters that a shell reads as more than themselves.
const special = "\"'`$&;|<>()[]{}*?!#~\\^"

// ActiveKeys are keys that begin with prefix and are held now, for a shell that completes one; none where no node can be asked.
// Clients choose what keys are called, and bash inserts what several have in common as it is: so those that could be a command or a
// flag are not offered.
func ActiveKeys(ctx context.Context, w *World, prefix string) (names []string) {
	ctx, cancel := context.WithTimeout(ctx, completeTime)
	defer cancel()
	p, err := w.anyPages("", false)
	if err != nil {
		return nil
	}
	keys, err := p.keys(ctx, prefix, "waiters", maxCompleted)
	if err != nil {
		return nil
	}
	for i := range keys.Keys {
		if k := keys.Keys[i].Key; safeInShell(k) {
			names = append(names, k)
		}
	}
	return names
}

// SemaphoreNames returns the names of the busiest semaphores with a prefix, under the same rules as ActiveKeys.
func SemaphoreNames(ctx context.Context, w *World, prefix string) (names []string) {
	ctx, cancel := context.WithTimeout(ctx, completeTime)
	defer cancel()
	p, err := w.anyPages("", false)
	if err != nil {
		return nil
	}
	var all answer.Semaphores
	query := url.Values{"prefix": {prefix}, "limit": {strconv.Itoa(maxCompleted)}}
	if err := p.get(ctx, "/semaphores?"+query.Encode(), &all); err != nil {
		return nil
	}
	for i := range all.Semaphores {
		if name := all.Semaphores[i].Name; safeInShell(name) {
			names = append(names, name)
		}
	}
	return names
}

func safeInShell(word string) bool {
	return printable(word) == word && !strings.HasPrefix(word, "-") && !strings.ContainsAny(word, special)
}
