package nodejs

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// TestExamples runs the manual's programs that need no database. The first one and the permit's run in tests/manual.
func TestExamples(t *testing.T) {
	slow.Test(t)
	page, err := markdown.Read("README.md")
	must(t, err)
	for name, want := range map[string]string{"carts": "sold seat-12,seat-14\n", "lookup": "free\n", "maps": "picked A3,A4\nffhhfff\n"} {
		t.Run(name, func(t *testing.T) {
			code, err := page.Named(name)
			must(t, err)
			s := newShop(t)
			program := filepath.Join(newProject(t), "shop.mjs")
			must(t, os.WriteFile(program, []byte(code), 0o600))
			if out, log := s.Run(program); out != want || log != "" {
				t.Errorf("the program printed %q and %q, want %q", out, log, want)
			}
		})
	}
}
