package cli

import (
	"crypto/tls"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/cmd/internal/operator"
)

func (w *World) operators() *operator.World {
	return &operator.World{Environ: w.Environ, In: w.In, Out: w.Out, Errs: w.Errs, Trust: func() (*tls.Config, error) {
		return client.Trust(w.setting("TICKETING_TLS"))
	}}
}

// saleCommands returns the commands of package operator. Two commands are called release: forced selects the operator's, and
// otherwise the holder's lists the flags of both.
func (w *World) saleCommands(forced bool) (all []*cobra.Command) {
	for _, c := range operator.Commands(w.operators()) {
		command := c.Cobra(w.operators())
		command.GroupID = "sale"
		switch {
		case command.Name() == "status":
			command.GroupID = "cluster"
		case command.Name() == "release" && !forced:
			own := w.releaseCommand()
			own.Flags().AddFlagSet(command.Flags())
			command = own
		}
		all = append(all, command)
	}
	return append(all, w.semaphoreCommand(), w.reservationCommand())
}

// byForce says whether an operator takes a key from its holder, which is another matter than to give back one's own.
func byForce(args []string) bool {
	return len(args) > 0 && args[0] == "release" && slices.ContainsFunc(args, func(a string) bool {
		name, _, _ := strings.Cut(strings.TrimLeft(a, "-"), "=")
		return a[:min(1, len(a))] == "-" && slices.Contains([]string{"force", "why", "yes", "token", "admin"}, name)
	})
}
