package php

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
	"github.com/ticketing-go/ticketing/internal/testkit/proxied"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

func printedProgram(t *testing.T, name string) string {
	page, err := markdown.Read("README.md")
	must(t, err)
	code, err := page.Named(name)
	must(t, err)
	return code
}

// saveProgram puts a program into a project whose vendor/autoload.php loads the package from the checkout.
func saveProgram(t *testing.T, code string) string {
	entry, err := filepath.Abs("hold.php")
	must(t, err)
	dir := t.TempDir()
	must(t, os.Mkdir(filepath.Join(dir, "vendor"), 0o700))
	must(t, os.Symlink(entry, filepath.Join(dir, "vendor/autoload.php")))
	program := filepath.Join(dir, "shop.php")
	must(t, os.WriteFile(program, []byte(code), 0o600))
	return program
}

// TestExamples runs the manual's programs that need no database. Those that start a node are in tests/manual.
func TestExamples(t *testing.T) {
	t.Parallel()
	for _, c := range []programCase{
		{name: "cart", want: "sold seat-12,seat-14"},
		{name: "map", want: "picked A3,A4\nffhhfff"},
		{name: "lookup", want: "seat-12 is held\nseat-13 is free"},
	} {
		t.Run(c.name, func(t *testing.T) { c.check(newShop(t), saveProgram(t, printedProgram(t, c.name))) })
	}
}

func TestExampleOfTimeLimits(t *testing.T) {
	slow.Test(t) // races the printed limits
	t.Parallel()
	const before = "<?php require __DIR__ . '/vendor/autoload.php'; Ticketing\\createCart($id = 'cart', ['seat-12'], 600);"
	s := newShop(t)
	s.Routes.Handle("DELETE /v1/reservations/cart", proxied.Silent(t, 1))
	const after = `echo "left\n"; Ticketing\findCart($id)->change(['seat-13']);`
	programCase{want: "left", log: "not released: no_response"}.check(s, saveProgram(t, before+printedProgram(t, "limits")+after))
}

func TestExampleOfSettings(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	address, caFile := s.serveTLS(s.Routes)
	fragment := strings.NewReplacer("https://tickets.example.com:5290", address, "/etc/shop/ca.crt", caFile).Replace(printedProgram(t, "settings"))
	const before = "<?php require __DIR__ . '/vendor/autoload.php'; $secret = ''; $sell = fn () => 'sold';"
	s.Env = append(s.Env, "TICKETING_URL=unusable://")
	programCase{want: "sold"}.check(s, saveProgram(t, before+fragment+`echo "$result\n";`))
}
