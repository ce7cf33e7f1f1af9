package operator

import (
	"fmt"

	"github.com/ticketing-go/ticketing/gate/gatedir"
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
	p.token = func() (string, error) { return access.Token, nil }
	return p, nil
}
