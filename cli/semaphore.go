package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/ticketing-go/ticketing/cli/operator"
)

// semaphoreSynonyms are words that people try in place of a subcommand.
var semaphoreSynonyms = map[string][]string{
	"set": {"create", "add", "new", "update"}, "resume": {"open", "unpause"}, "show": {"get", "status"}, "delete": {"remove", "rm"},
}

// semaphoreCommand groups the semaphore commands of package operator, which parse their own flags.
func (w *World) semaphoreCommand() *cobra.Command {
	group := &cobra.Command{
		Use: "semaphore", Short: "Control admission to a sale: capacity, rate, opening time, pause and close", GroupID: "sale",
		Long: "A semaphore is a FIFO queue of reservations in front of a number of permits. Shops join it through the HTTP API.",
		Args: unknown, SuggestionsMinimumDistance: 2,
		RunE: func(c *cobra.Command, _ []string) error { return exit{c.Help(), exitUsage} },
	}
	for _, c := range operator.SemaphoreCommands(w.operators()) {
		sub := &cobra.Command{
			Use: strings.TrimPrefix(c.Use, "semaphore "), Short: strings.ToUpper(c.Short[:1]) + c.Short[1:], Long: c.Long(),
			DisableFlagParsing: true, DisableFlagsInUseLine: true, ValidArgsFunction: cobra.NoFileCompletions,
			RunE: func(sub *cobra.Command, args []string) error {
				return w.operate(sub.Context(), append([]string{group.Name(), sub.Name()}, args...))
			},
		}
		sub.SuggestFor = semaphoreSynonyms[sub.Name()]
		sub.Flags().AddGoFlagSet(c.Flags()) // for completion and manual pages
		group.AddCommand(sub)
	}
	return group
}
