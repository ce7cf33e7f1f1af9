// Package flaghelp lists a command's flags in its help: in groups, and each switch by its name alone.
package flaghelp

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// headingKey names the annotation that has a flag's heading.
const headingKey = "heading"

func init() { cobra.AddTemplateFunc("flagSections", sections) }

// Install applies this package's listing to a command and its subcommands.
func Install(c *cobra.Command) {
	template := strings.NewReplacer(
		"Flags:\n{{.LocalFlags.FlagUsages", `{{flagSections .LocalFlags "Flags"`,
		"Global Flags:\n{{.InheritedFlags.FlagUsages", `{{flagSections .InheritedFlags "Global Flags"`,
	)
	c.SetUsageTemplate(template.Replace(c.UsageTemplate()))
}

// Group adds the flags that define creates to set. Help lists them under heading, in that order.
func Group(set *pflag.FlagSet, heading string, define func(*pflag.FlagSet)) {
	group := new(pflag.FlagSet)
	define(group)
	group.VisitAll(func(f *pflag.Flag) {
		_ = group.SetAnnotation(f.Name, headingKey, []string{heading}) // the flag exists
	})
	set.SortFlags = false
	set.AddFlagSet(group)
}

// sections lists the flags under their headings. A flag without one, such as --help, stays in the
// section before it.
func sections(set *pflag.FlagSet, heading string) string {
	var headings []string
	groups := make(map[string]*pflag.FlagSet)
	set.VisitAll(func(f *pflag.Flag) {
		if own := f.Annotations[headingKey]; own != nil {
			heading = own[0]
		}
		if !slices.Contains(headings, heading) {
			headings = append(headings, heading)
			groups[heading] = new(pflag.FlagSet)
		}
		groups[heading].AddFlag(forHelp(*f))
	})
	var texts []string
	for _, heading := range headings {
		texts = append(texts, heading+":\n"+groups[heading].FlagUsages())
	}
	return strings.Join(texts, "\n")
}

// forHelp hides a switch's IsBoolFlag method, for which pflag would append [=true|false].
func forHelp(f pflag.Flag) *pflag.Flag {
	if f.Value.Type() == "bool" {
		f.Value = struct{ pflag.Value }{f.Value}
	}
	return &f
}
