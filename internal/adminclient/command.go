package adminclient

import (
	"slices"
	"strings"

	"github.com/ticketing-go/ticketing/internal/input"
)

// OwnOpening stands for the time that only the operator knows. A command rejects it unedited.
const OwnOpening = "--open-at 'YYYY-MM-DD HH:MM ZONE'"

// SemaphoreCommand spells `ticketing semaphore VERB NAME FLAGS` for an operator to paste into a
// shell. It quotes the name, and the caller quotes the values of the flags.
func SemaphoreCommand(verb, name string, flags ...string) string {
	word := input.ShellWord(name)
	words := slices.Concat([]string{word}, flags)
	if strings.HasPrefix(name, "-") {
		words = slices.Concat(flags, []string{"--", word})
	}
	return "ticketing semaphore " + verb + " " + strings.Join(words, " ")
}
