package main

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/faults/history"
	"github.com/ticketing-go/ticketing/internal/audit"
)

// auditClients are the names under which the clients of the drill come, besides those that have none.
var auditClients = []string{"anna", "ben", "carla"}

// nameless is who has no name, in an audit.
const nameless = "-"

// told is a grant as its client saw it.
type told struct{ key, client string }

func (d *drill) auditDir(n *fleet.Node) string {
	return filepath.Join(d.dir, fmt.Sprintf("audit-%d", n.Place))
}

func (d *drill) remember(h *history.History) {
	for i := range h.Ops {
		if op := &h.Ops[i]; op.Outcome == history.Granted {
			d.told[op.Token] = told{op.Key, cmp.Or(op.Client, nameless)}
		}
	}
	for i := range h.Requests {
		if q := &h.Requests[i]; q.Token != 0 {
			d.told[q.Token] = told{strings.Join(q.Keys, " "), nameless}
		}
	}
}

// audited kills leaders while every node writes an audit.
func audited(d *drill) error { return d.audit(killLeader) }

// audit makes the faults. What the nodes have written together must then say what the clients were told.
func (d *drill) audit(faults func(*drill) error) error {
	d.told = map[uint64]told{}
	err := faults(d)
	if d.crew != nil {
		d.end()
	}
	err = errors.Join(err, d.fleet.Stop()) // what is written by then is all
	var files []string
	for _, n := range d.fleet.Nodes {
		files = append(files, audit.Files(d.auditDir(n))...)
	}
	p, unread := prove(files, d.told)
	d.result.notes = append(d.result.notes, fmt.Sprintf("audit: %d grants and %d ends in %d files; clients were told of %d tokens: %s",
		p.Grants, p.Ends, p.Files, len(d.told), p.verdict()))
	d.result.violations += p.count()
	return errors.Join(err, unread)
}

// proof is how an audit compares with what clients were told.
type proof struct {
	audit.Report
	missing, doubled, wrong int
	first                   []string // of these, in words
}

func (p *proof) count() int {
	return p.missing + p.doubled + p.wrong + len(p.Faults) + len(p.Unproven)
}

func (p *proof) verdict() string {
	if p.count() == 0 {
		return "each is there once, with its key and its holder"
	}
	return fmt.Sprintf("%d missing, %d doubled, %d with another key or holder; %s", p.missing, p.doubled, p.wrong,
		strings.Join(slices.Concat(p.first, p.Faults, p.Unproven), "; "))
}

// say keeps the first few of what is wrong.
func (p *proof) say(count *int, format string, args ...any) {
	if *count++; *count <= 3 {
		p.first = append(p.first, fmt.Sprintf(format, args...))
	}
}

// prove merges audit files and looks for each grant that a client was told of.
func prove(files []string, grants map[uint64]told) (p proof, err error) {
	found := make(map[uint64]bool, len(grants))
	p.Report, err = audit.Read(files, audit.Filter{}, func(e *audit.Event) error {
		want, known := grants[e.Token]
		if !known { // nobody heard of it
			return nil
		}
		if got := (told{strings.Join(e.Keys, " "), e.Client}); got != want {
			p.say(&p.wrong, "%s of token %d: the audit says %q of %q, its client %q of %q", e.Event, e.Token, got.key, got.client, want.key, want.client)
		}
		if e.Event == audit.Grant {
			if found[e.Token] {
				p.say(&p.doubled, "token %d is there twice", e.Token)
			}
			found[e.Token] = true
		}
		return nil
	})
	for token, g := range grants { // order does not matter: which are named is all the same
		if !found[token] {
			p.say(&p.missing, "token %d, granted %q to %q, is not there", token, g.key, g.client)
		}
	}
	return p, err
}
