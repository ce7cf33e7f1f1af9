package cli

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ticketing-go/ticketing/cli/operator"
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

// completeOperator is for commands that read their flags by themselves, so that cobra offers none.
func (w *World) completeOperator(takes string) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, toComplete string) ([]string, cobra.ShellCompDirective) {
		var words []string
		for i := 0; i < len(args); i++ {
			if !strings.HasPrefix(args[i], "-") {
				words = append(words, args[i])
				continue
			}
			flag := c.Flags().Lookup(strings.TrimLeft(args[i], "-"))
			if flag == nil || flag.NoOptDefVal != "" {
				continue // it has its value, or takes none
			}
			if i++; i == len(args) {
				return w.completeValue(c, flag.Name, toComplete)
			}
		}
		switch {
		case takes == "FILE...":
			return nil, cobra.ShellCompDirectiveDefault
		case takes == "KEY" || takes == "PREFIX":
			return w.completeKey(c, words, toComplete)
		case takes == "NAME" && len(words) == 0:
			return operator.SemaphoreNames(c.Context(), w.operators(), toComplete), cobra.ShellCompDirectiveNoFileComp
		}
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
}

// plainFlags takes the marks out of what flags say of themselves, by which help knows the name of their value. Shells show them.
func plainFlags(c *cobra.Command) {
	c.Flags().VisitAll(func(f *pflag.Flag) { f.Usage = strings.ReplaceAll(f.Usage, "`", "") })
	for _, sub := range c.Commands() {
		plainFlags(sub)
	}
}

// completeValue offers values of an operator's flag.
func (w *World) completeValue(c *cobra.Command, flag, toComplete string) ([]string, cobra.ShellCompDirective) {
	switch flag {
	case "semaphore":
		return operator.SemaphoreNames(c.Context(), w.operators(), toComplete), cobra.ShellCompDirectiveNoFileComp
	case "from":
		return []string{"inside", "waiting", "away"}, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveKeepOrder
	case "sort":
		return []string{"waiters", "oldest", "held", "stuck"}, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveKeepOrder
	}
	return nil, cobra.ShellCompDirectiveNoFileComp
}
