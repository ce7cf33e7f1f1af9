// Command publish implements --write for the benchmark scripts that only print a table. It runs the script without that flag, shows its
// output, and puts the table between the marks "NAME: written by SCRIPT" in FILE. It first waits for an idle machine.
//
//	publish NAME SCRIPT --write FILE [ARGUMENT...]
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/tables/internal/idle"
	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

var (
	errUsage   = errors.New("--write needs a FILE")
	errNoTable = errors.New("the benchmark printed no table")
)

func main() {
	if err := publish(os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "the table was not written:", err)
		os.Exit(1)
	}
}

func publish(args []string, shown io.Writer) error {
	if len(args) < 4 || args[2] != "--write" {
		return errUsage
	}
	script := args[1]
	file := args[3]
	place := args[0] + ": written by " + script
	if err := paper.CheckMarks(file, place); err != nil {
		return err
	}
	if err := idle.Require(context.Background()); err != nil {
		return err
	}
	caption := paper.Head(strings.Join(args[1:], " "), time.Now())
	var printed strings.Builder
	benchmark := exec.Command(script, args[4:]...)
	benchmark.Stdout = io.MultiWriter(shown, &printed)
	benchmark.Stderr = os.Stderr
	if err := benchmark.Run(); err != nil {
		return fmt.Errorf("%s: %w", script, err)
	}
	table := tableOf(printed.String())
	if table == "" {
		return errNoTable
	}
	return paper.Replace(file, place, caption+table)
}

func tableOf(output string) string {
	var table strings.Builder
	for line := range strings.Lines(output) {
		if strings.HasPrefix(line, "|") {
			table.WriteString(line)
		} else if strings.HasPrefix(line, "Rounds: ") && table.Len() == 0 {
			table.WriteString(line + "\n")
		} else if strings.HasPrefix(line, "Versions: ") && table.Len() > 0 {
			table.WriteString("\n" + line)
		}
	}
	return table.String()
}
