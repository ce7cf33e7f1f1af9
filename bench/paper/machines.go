package paper

import (
	"regexp"
	"strings"
)

const sameMachine = "the same machine"

// captionStart matches the command and the machine of a Head.
var captionStart = regexp.MustCompile("(?m)^(`[^`\n]+`: )(.+)(, load )")

// nameEveryMachine makes each caption of a document independent of the previous one, so that any can be replaced.
func nameEveryMachine(document string) string {
	previous := sameMachine
	return mapMachines(document, func(machine string) string {
		if machine != sameMachine {
			previous = machine
		}
		return previous
	})
}

// nameMachinesOnce undoes nameEveryMachine.
func nameMachinesOnce(document string) string {
	previous := ""
	return mapMachines(document, func(machine string) string {
		if machine == previous {
			return sameMachine
		}
		previous = machine
		return machine
	})
}

func mapMachines(document string, change func(machine string) string) string {
	return captionStart.ReplaceAllStringFunc(document, func(caption string) string {
		parts := captionStart.FindStringSubmatch(caption)[1:]
		parts[1] = change(parts[1])
		return strings.Join(parts, "")
	})
}
