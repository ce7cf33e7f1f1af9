package cli

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ticketing-go/ticketing/cmd/internal/operator"
)

// completeKey offers the keys that are held now as the first argument. What stands behind it is up to the shell, or nothing.
func (w *World) completeKey(c *cobra.Command, args []string, toComplete string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		if c.ArgsLenAtDash() >= 0 {
			return nil, cobra.ShellCompDirectiveDefault // of the command that runs under the key
		}
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return operator.ActiveKeys(c.Context(), w.operators(), toComplete), cobra.ShellCompDirectiveNoFileComp
}

// plainFlags takes the marks out of what flags say of themselves, by which help knows the name of their value. Shells show them.
func plainFlags(c *cobra.Command) {
	c.Flags().VisitAll(func(f *pflag.Flag) { f.Usage = strings.ReplaceAll(f.Usage, "`", "") })
	for _, sub := range c.Commands() {
		plainFlags(sub)
	}
}
