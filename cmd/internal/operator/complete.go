package operator

import (
	"context"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ticketing-go/ticketing/internal/answer"
)

const (
	// completeTime bounds how long a shell waits for names of keys: who types on needs none.
	completeTime = time.Second
	// maxCompleted is how many of them it is told, those with the most waiters first.
	maxCompleted = 100
)

// completeArgs completes a command's arguments by their name in its usage line.
func (w *World) completeArgs(takes []string) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		switch {
		case slices.Contains(takes, "FILE..."), slices.Contains(takes, "FILE") && len(args) == 0:
			return nil, cobra.ShellCompDirectiveDefault
		case len(args) >= len(takes):
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		switch takes[len(args)] {
		case "KEY", "PREFIX":
			return ActiveKeys(c.Context(), w, prefix), cobra.ShellCompDirectiveNoFileComp
		case "NAME":
			return SemaphoreNames(c.Context(), w, prefix), cobra.ShellCompDirectiveNoFileComp
		}
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
}

// completeFlags completes the values of a command's flags. None of them names a file.
func (w *World) completeFlags(c *cobra.Command) {
	const inOrder = cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveKeepOrder
	c.CompletionOptions.SetDefaultShellCompDirective(cobra.ShellCompDirectiveNoFileComp)
	for name, complete := range map[string]cobra.CompletionFunc{
		"semaphore": w.completeArgs([]string{"NAME"}),
		"from":      cobra.FixedCompletions([]string{"inside", "waiting", "away"}, inOrder),
		"sort":      cobra.FixedCompletions([]string{"waiters", "oldest", "held", "stuck"}, inOrder),
	} {
		_ = c.RegisterFlagCompletionFunc(name, complete) // fails if the command has no such flag
	}
}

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
	keys, err := p.keys(ctx, prefix, "waiters", maxCompleted, nil)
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
