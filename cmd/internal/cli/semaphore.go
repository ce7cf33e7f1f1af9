package cli

import (
	"github.com/spf13/cobra"

	"github.com/ticketing-go/ticketing/cmd/internal/operator"
)

// subcommandSynonyms are words that people try in place of a subcommand.
var subcommandSynonyms = map[string][]string{
	"semaphore set":       {"create", "add", "new", "update"},
	"semaphore list":      {"ls"},
	"reservation list":    {"ls"},
	"semaphore pause":     {"stop"},
	"semaphore resume":    {"open", "unpause"},
	"semaphore show":      {"get", "status"},
	"semaphore delete":    {"remove", "rm"},
	"semaphore purge":     {"clear", "empty", "flush", "drain"},
	"semaphore reset":     {"schedule"},
	"reservation show":    {"get", "status", "find", "trace"},
	"reservation promote": {"admit"},
	"reservation remove":  {"delete", "rm", "cancel", "kick"},
}

func (w *World) semaphoreCommand() *cobra.Command {
	return w.operatorGroup(&cobra.Command{
		Use: "semaphore", Short: "Control admission to a sale: capacity, rate, opening time, pause, close, purge and reset",
		Long: "A semaphore is a FIFO queue of reservations in front of a number of permits. Shops join it through the HTTP API.",
	}, operator.SemaphoreCommands(w.operators()))
}

func (w *World) reservationCommand() *cobra.Command {
	return w.operatorGroup(&cobra.Command{
		Use: "reservation", Short: "Trace, list, promote and remove the buyers of a sale",
		Long: "A reservation is a buyer's place in a queue, permit or cart. The shop chooses its ID when it creates it through the HTTP API.",
	}, operator.ReservationCommands(w.operators()))
}

// operatorGroup completes group with subcommands of package operator.
func (w *World) operatorGroup(group *cobra.Command, commands []*operator.Command) *cobra.Command {
	group.GroupID = "sale"
	group.Args = unknown
	group.SuggestionsMinimumDistance = maxTypos
	group.RunE = func(c *cobra.Command, _ []string) error { return exit{c.Help(), exitUsage} }
	for _, c := range commands {
		sub := c.Cobra(w.operators())
		sub.SuggestFor = subcommandSynonyms[group.Name()+" "+sub.Name()]
		group.AddCommand(sub)
	}
	return group
}
