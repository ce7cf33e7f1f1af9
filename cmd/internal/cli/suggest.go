package cli

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ticketing-go/ticketing/internal/input"
)

// maxTypos is how many letters of a word may be wrong for a similar one to be suggested.
const maxTypos = 2

// commandHints has the advice for words that people try as a command, by the command before them.
// It precedes similar spellings, which would turn unlock into lock, and stop into top.
var commandHints = map[string][]struct{ words, advice string }{
	"ticketing": {
		{"unlock free", "did you mean release?"},
		{"run exec", "did you mean lock? To run a server, use ticketingd"},
		{"trylock try-lock take", "did you mean acquire or lock? With --wait 0 they try once"},
		{"renew extend refresh", "ticketing lock renews its lease while its command runs"},
		{"list ls locks", "did you mean keys?"},
		{"get show inspect describe holder", "did you mean key?"},
		{"health info ping ready", "did you mean status?"},
		{"bootstrap form", "did you mean init?"},
		{"cluster nodes node peers leader", "did you mean members?"},
		{"join", joinAdvice},
		{"log logs history", "did you mean audit?"},
		{"proxy waiting-room", "did you mean gate?"},
		{"version", "did you mean --version?"},
		{"backup snapshot", "the server program does that: see ticketingd backup --help"},
		{"recover restore", "the server program does that: see ticketingd recover --help"},
		{"server serve start daemon agent", "the server is a separate program: see ticketingd --help"},
		{"stop shutdown restart", "to stop a server, send SIGTERM to ticketingd"},
		{"dashboard ui", "open a node's " + input.AdminPortName + " in a browser"},
	},
	"ticketing members": {
		{"list ls show status", "ticketing members alone lists them"},
		{"delete rm leave", "did you mean remove?"},
		{"add join", joinAdvice},
	},
}

const joinAdvice = "a node joins by itself if the cluster's CLUSTER setting lists it; " +
	`otherwise see "Change members" and "Change the number of nodes" in docs/OPERATIONS.md`

// addressWords are names that people try for the flag with a server's address.
const addressWords = "servers server admin peer peers addr address host port endpoint endpoints url node nodes cluster"

// flagHints has the flags that people mean by other names. The first one that a command has applies.
var flagHints = []struct{ words, flag, note string }{
	{"port bind addr address host", "listen", ""},
	{"servers server endpoint endpoints cluster", "ticketing", "It takes the " + input.HTTPPortName},
	{"upstream backend origin target url", "shop", ""},
	{addressWords, "servers", "It takes HOST:PORT, with a node's " + input.ClientPortName},
	{addressWords, "admin", "It takes HOST:PORT, with a node's " + input.AdminPortName},
	{addressWords, "peer", "It takes HOST:PORT, with a member's " + input.PeerPortName},
	{"ttl expire expires expiry", "lease", ""},
	{"timeout w", "wait", ""},
	{"nonblock nowait no-wait try n", "wait", "--wait 0 tries once"},
	{"token client-token password auth", "client-token-file", "A token on the command line would be visible to other users"},
	{"ca cacert ca-file ssl insecure", "tls", ""},
	{"output format o", "json", ""},
	{"size permits max", "capacity", ""},
	{"reason", "why", ""},
	{"why", "reason", ""},
	{"force y", "yes", ""},
}

func isAmong(word, words string) bool {
	return slices.Contains(strings.Fields(words), strings.ToLower(word))
}

// unknown is for what is no command, and suggests one.
func unknown(c *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	for _, hint := range commandHints[c.CommandPath()] {
		if isAmong(args[0], hint.words) {
			return usage("unknown command %q: %s", args[0], hint.advice)
		}
	}
	if like := c.SuggestionsFor(args[0]); len(like) > 0 {
		return usage("unknown command %q: did you mean %s?", args[0], strings.Join(like, " or "))
	}
	return usage("unknown command %q: see %s --help", args[0], c.CommandPath())
}

// flagErrors explains the flag errors of the command line args.
func flagErrors(args []string) func(*cobra.Command, error) error {
	return func(c *cobra.Command, err error) error { return unknownFlag(c, err, args) }
}

// unknownFlag is for what is no flag, and suggests one.
func unknownFlag(c *cobra.Command, err error, args []string) error {
	no, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return err
	}
	if words := c.Flags().Args(); c.HasSubCommands() && len(words) > 0 { // the flag is one of the command that was meant
		return unknown(c, words)
	}
	name, given := no.GetSpecifiedName(), "--"+no.GetSpecifiedName()
	if short := no.GetSpecifiedShortnames(); short != "" { // -wait, which would be five short ones
		given = asTyped(short, args)
		name, _, _ = strings.Cut(given[1:], "=")
	}
	return usage("unknown flag %s: %s", given, flagAdvice(c, name))
}

// flagAdvice names the flag of c that was probably meant by name.
func flagAdvice(c *cobra.Command, name string) string {
	if c.Flags().Lookup(name) != nil {
		return "did you mean --" + name + "?"
	}
	for _, hint := range flagHints {
		if isAmong(name, hint.words) && c.Flags().Lookup(hint.flag) != nil {
			return strings.TrimSpace("did you mean --" + hint.flag + "? " + hint.note)
		}
	}
	known := &cobra.Command{SuggestionsMinimumDistance: min(maxTypos, len(name)/2)}
	c.Flags().VisitAll(func(f *pflag.Flag) {
		known.AddCommand(&cobra.Command{Use: f.Name, Hidden: f.Hidden, Run: func(*cobra.Command, []string) {}})
	})
	if like := known.SuggestionsFor(name); len(like) > 0 {
		return "did you mean --" + strings.Join(like, " or --") + "?"
	}
	return "see " + c.CommandPath() + " --help"
}

// asTyped returns the word with one dash that ends in rest. Package pflag has taken the v of -version for a flag of its own.
func asTyped(rest string, args []string) string {
	for _, word := range args {
		oneDash := strings.HasPrefix(word, "-") && !strings.HasPrefix(word, "--")
		if oneDash && strings.HasSuffix(word, rest) {
			return word
		}
	}
	return "-" + rest
}
