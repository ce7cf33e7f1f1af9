package paths

import (
	"regexp"
	"slices"
	"strings"
)

// asWritten returns the options with the backslashes that systemd has removed from their patterns. Without them, /tickets\b would
// protect only /ticketsb.
func (opts Options) asWritten() Options {
	opts.Open = writtenForms(opts.UnitFlags, "--open", opts.Open)
	opts.Protect = writtenForms(opts.UnitFlags, "--protect", opts.Protect)
	if opts.Done != "" {
		forms := writtenForms(opts.UnitFlags, "--done", []string{opts.Done})
		opts.Done = forms[len(forms)-1]
	}
	return opts
}

// writtenForms returns the values of a flag as their author wrote them in GATE_FLAGS. A value that came from elsewhere is unchanged.
func writtenForms(unitFlags, flag string, received []string) []string {
	if !strings.Contains(unitFlags, `\`) {
		return received
	}
	var forms []string
	for _, value := range received {
		spellings := spellingsOf(unitFlags, flag, value)
		if len(spellings) == 0 {
			spellings = []string{value}
		}
		for _, spelling := range spellings {
			if !slices.Contains(forms, spelling) {
				forms = append(forms, spelling)
			}
		}
	}
	return forms
}

// spellingsOf finds the values of a flag that systemd turns into received. When it splits GATE_FLAGS, it removes each backslash and
// keeps the next character, even between quotes. That is intended only before another backslash, a quote or a space.
func spellingsOf(unitFlags, flag, received string) []string {
	var word strings.Builder
	for _, c := range received {
		word.WriteString(`\\?` + regexp.QuoteMeta(string(c)))
	}
	search, err := regexp.Compile(flag + `[=\s'"]+(` + word.String() + `)['"]?(?:$|\s)`)
	if err != nil {
		return nil
	}
	var spellings []string
	for _, found := range search.FindAllStringSubmatch(unitFlags, -1) {
		spellings = append(spellings, intendedEscapes.Replace(found[1]))
	}
	return spellings
}

var intendedEscapes = strings.NewReplacer(`\\`, `\`, `\ `, ` `, `\'`, `'`, `\"`, `"`)
