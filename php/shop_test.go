// Package php tests the PHP package against a server. The tests of its fence are in client/fence/databases.
package php

import (
	"os/exec"
	"testing"

	"github.com/ticketing-go/ticketing/client/clienttest"
	"github.com/ticketing-go/ticketing/internal/testkit/proxied"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
	"github.com/ticketing-go/ticketing/internal/testkit/testenv"
)

func TestMain(m *testing.M) {
	testenv.Clear()
	m.Run()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// shop is a proxy to a server, through which a PHP program runs.
type shop struct{ *proxied.Shop }

func newShop(t *testing.T) *shop {
	if exec.CommandContext(t.Context(), "php", "--ri", "curl").Run() != nil {
		t.Skip("needs PHP with curl")
	}
	s := &shop{proxied.NewShop(t, clienttest.NewServer(t).URL(), "php")}
	s.Flags = []string{"-d", "error_reporting=-1", "-d", "display_errors=stderr"}
	s.Env = append(s.Env, "no_proxy=127.0.0.1")
	return s
}

// programCase is one run of a program, which gets the name as its argument. The seat must be free after it.
type programCase struct {
	name    string
	prepare func(*shop)
	want    string
	log     string // a part of the standard error, which otherwise must be empty
	fatal   bool
}

func (c programCase) String() string { return c.name }

func runCases(t *testing.T, program string, cases []programCase, flags ...string) {
	slow.Test(t)
	t.Parallel()
	proxied.RunAtOnce(t, cases, func(t *testing.T, c programCase) {
		s := newShop(t)
		s.Flags = append(s.Flags, flags...)
		c.check(s, program)
	})
}

func (c programCase) check(s *shop, program string) {
	if c.prepare != nil {
		c.prepare(s)
	}
	s.Expect(proxied.Outcome{Output: c.want, Log: c.log, Fails: c.fatal}, program, c.name)
}
