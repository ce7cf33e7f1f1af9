package manual_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// The first command of the example shop's README serves the shop at the address that the page gives.
func TestExampleShopStartsAsItsReadmeSays(t *testing.T) {
	slow.Test(t) // builds the shop
	needsNamespaces(t)
	page, err := markdown.Read("../examples/shop/README.md")
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(page.Blocks, func(b markdown.Block) bool { return b.Language == "sh" })
	if i < 0 {
		t.Fatal("the README has no command")
	}
	bash(t, nil, "go -C examples/shop mod download")
	shop := "{\n" + page.Blocks[i].Code + "} &\n"
	out := bash(t, isolated, prelude+shop+"await_port 8080; curl --fail --silent --show-error --location http://127.0.0.1:8080")
	if !strings.Contains(out, "<h1>Midnight Quorum</h1>") {
		t.Errorf("the shop serves no page:\n%s", out)
	}
}
