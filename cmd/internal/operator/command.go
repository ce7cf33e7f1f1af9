package operator

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ticketing-go/ticketing/cmd/internal/flaghelp"
	"github.com/ticketing-go/ticketing/internal/input"
)

// operatorAnnotation marks the cobra commands of this package.
const operatorAnnotation = "ticketing_operator"

// Command is one command, for one run.
type Command struct {
	Use, Short string // "key KEY", and what it does in a line
	name       string // such as "semaphore set"
	long       string
	takes      []string // names of its arguments; the last one may end in "..."
	flags      *pflag.FlagSet
	run        func(ctx context.Context, args []string) error
}

func newCommand(short, long string, words ...string) *Command {
	return &Command{
		Use: strings.Join(words, " "), Short: short, name: words[0], long: long, takes: words[1:],
		flags: pflag.NewFlagSet(words[0], pflag.ContinueOnError),
	}
}

// Flags returns the command's flags in the form of the standard library.
func (c *Command) Flags() *flag.FlagSet {
	set := flag.NewFlagSet(c.name, flag.ContinueOnError)
	c.flags.CopyToGoFlagSet(set)
	return set
}

// Long returns the full description, for manual pages.
func (c *Command) Long() string { return strings.TrimSpace(c.long) }

// Cobra returns the command for a cobra tree, named by its last word. Shell completion asks the nodes of w.
// Pass the command line through Normalize before executing the tree.
func (c *Command) Cobra(w *World) *cobra.Command {
	command := &cobra.Command{
		Use:               c.Use[strings.LastIndex(c.name, " ")+1:],
		Short:             strings.ToUpper(c.Short[:1]) + c.Short[1:],
		Long:              c.Long(),
		Annotations:       map[string]string{operatorAnnotation: ""},
		Args:              c.checkArgs,
		ValidArgsFunction: w.completeArgs(c.takes),
		RunE:              func(command *cobra.Command, args []string) error { return c.run(command.Context(), args) },
	}
	command.Flags().AddFlagSet(c.flags)
	command.SetFlagErrorFunc(c.explainFlagError)
	w.completeFlags(command)
	return command
}

func (c *Command) checkArgs(_ *cobra.Command, args []string) error {
	many := len(c.takes) > 0 && strings.HasSuffix(c.takes[len(c.takes)-1], "...")
	if len(args) == len(c.takes) || (many && len(args) > len(c.takes)) {
		return nil
	}
	return usage("ticketing %s; got %q", c.Use, args)
}

// explainFlagError prefers the explanation of the surrounding tree, which may suggest a flag.
func (c *Command) explainFlagError(command *cobra.Command, err error) error {
	_, badValue := errors.AsType[*pflag.InvalidValueError](err)
	if command.HasParent() {
		err = command.Parent().FlagErrorFunc()(command, err)
	} else {
		err = usage("%v: see ticketing %s --help", err, c.name)
	}
	if !badValue && slices.Contains(c.takes, "ID") {
		return fmt.Errorf("%w (put -- before an ID that starts with a dash)", err)
	}
	return err
}

// execute runs the command outside a tree.
func (c *Command) execute(ctx context.Context, w *World, args []string) error {
	command := c.Cobra(w)
	command.Annotations[cobra.CommandDisplayNameAnnotation] = "ticketing " + c.name
	command.SilenceErrors = true
	command.SilenceUsage = true
	flaghelp.Install(command)
	command.SetOut(w.Out)
	command.SetErr(w.Errs)
	command.SetArgs(flagsFirst(c.flags, args))
	return command.ExecuteContext(ctx)
}

// Normalize rewrites a command line for root so that the commands of this package accept flags after an argument that --
// protects. The command lines of other commands, and those of shell completion, are returned unchanged.
func Normalize(root *cobra.Command, args []string) []string {
	command, rest, err := root.Find(args)
	if err != nil {
		return args
	}
	if _, ours := command.Annotations[operatorAnnotation]; !ours {
		return args
	}
	path := strings.Fields(command.CommandPath())[1:]
	return append(path, flagsFirst(command.Flags(), rest)...)
}

// flagsFirst returns the flags, then --, then the arguments.
func flagsFirst(known *pflag.FlagSet, words []string) []string {
	var flags, args []string
	for i := 0; i < len(words); i++ {
		word := words[i]
		next := words[i+1 : min(i+2, len(words))]
		name, isLong := strings.CutPrefix(word, "--")
		f := known.Lookup(name)
		switch {
		case word == "--":
			args = append(args, next...)
			i++
		case word == "-" || !strings.HasPrefix(word, "-"):
			args = append(args, word)
		case word == "-h" || word == "--help":
			return append(flags, word)
		case strings.HasPrefix(word, "-test."): // pflag would skip it silently
			flags = append(flags, "-"+word)
		case !isLong || f == nil || f.NoOptDefVal != "":
			flags = append(flags, word)
		case len(next) == 0:
			return append(flags, word) // pflag reports the missing value, and would take -- for it
		default:
			flags = append(flags, word+"="+next[0])
			i++
		}
	}
	return slices.Concat(flags, []string{"--"}, args)
}

// setCount parses a flag as the settings parse numbers. Package pflag would read 010 as 8, and reject 1,000.
func setCount[T int | uint64](value *T) func(string) error {
	return func(s string) error { return input.SetCount(value, s) }
}
