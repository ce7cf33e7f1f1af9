package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ticketing-go/ticketing/cli/operator"
	"github.com/ticketing-go/ticketing/client"
)

func (w *World) operators() *operator.World {
	return &operator.World{Environ: w.Environ, In: w.In, Out: w.Out, Errs: w.Errs, Trust: func() (*tls.Config, error) {
		return client.Trust(w.setting("TICKETING_TLS"))
	}}
}

// operate passes a command line on to package operator, which reads it by itself.
func (w *World) operate(ctx context.Context, args []string) error {
	known, err := operator.Run(ctx, w.operators(), args)
	switch {
	case !known:
		return usage("unknown command %q", args[0])
	case errors.Is(err, operator.ErrUsage):
		return exit{err, exitUsage}
	}
	return err
}

// saleCommands are those of package operator, but for its release, which is told apart from ours by its flags: see byForce.
func (w *World) saleCommands() (all []*cobra.Command) {
	for _, c := range operator.Commands(w.operators()) {
		name, takes, _ := strings.Cut(c.Use, " ")
		if name == "release" {
			release := w.releaseCommand()
			release.Flags().AddGoFlagSet(c.Flags())
			all = append(all, release)
			continue
		}
		group := "sale"
		if name == "status" {
			group = "cluster"
		}
		command := &cobra.Command{
			Use: c.Use, Short: strings.ToUpper(c.Short[:1]) + c.Short[1:], GroupID: group, DisableFlagParsing: true, DisableFlagsInUseLine: true,
			RunE: func(c *cobra.Command, args []string) error {
				return w.operate(c.Context(), append([]string{name}, args...))
			},
			Long: c.Long(), ValidArgsFunction: w.completeOperator(takes),
		}
		command.Flags().AddGoFlagSet(c.Flags()) // for shells and manual pages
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
