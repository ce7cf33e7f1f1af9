package operator

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/ticketing-go/ticketing/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/adminclient"
	"github.com/ticketing-go/ticketing/internal/input"
)

// target holds the flags that say which server a command asks.
type target struct {
	admin   string
	dataDir string
	json    bool
}

func targetFlags(c *Command) *target {
	t := new(target)
	c.flags.StringVar(&t.admin, "admin", "", "admin API address, `host:port` (default ADMIN_BIND or "+adminDefault+")")
	c.flags.StringVar(&t.dataDir, "data-dir", "", "data `directory` of a running gate, for its own server; needs no address or token")
	c.flags.BoolVar(&t.json, "json", false, "print JSON")
	return t
}

// target returns the flags that targetFlags has defined, once they are parsed.
func (c *Command) target() *target {
	return &target{admin: c.flags.Lookup("admin").Value.String(), dataDir: c.flags.Lookup("data-dir").Value.String()}
}

// command spells a semaphore command for the same server. The caller quotes the values of flags.
func (t *target) command(verb, name string, flags ...string) string {
	var server []string
	switch {
	case t.dataDir != "":
		server = []string{"--data-dir", input.ShellWord(t.dataDir)}
	case t.admin != "":
		server = []string{"--admin", input.ShellWord(t.admin)}
	}
	command := adminclient.SemaphoreCommand(verb, name, slices.Concat(server, flags)...)
	if strings.ContainsFunc(command, func(r rune) bool { return !unicode.IsGraphic(r) }) {
		return printable(command)
	}
	return command
}

func (w *World) targetPages(t *target) (*pages, error) {
	if t.dataDir == "" {
		return w.anyPages(t.admin, t.json)
	}
	if t.admin != "" {
		return nil, usage("use --admin or --data-dir, not both")
	}
	access, err := gatedir.ReadAccess(t.dataDir)
	if err != nil {
		return nil, fmt.Errorf("--data-dir: %w", err)
	}
	p := w.pages(access.Admin, t.json)
	p.ofGate = true
	p.setTransport(p.transport)
	p.token = func() (string, error) { return access.Token, nil }
	return p, nil
}
