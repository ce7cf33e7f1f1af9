package house_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const architecture = "docs/ARCHITECTURE.md"

// A layer is one row of the architecture's table of imports.
type layer struct {
	folders   []string
	mayImport []string
}

func TestImportsFollowTheArchitecture(t *testing.T) {
	layers := readLayers(t)
	for _, s := range sources(t) {
		for _, complaint := range importsAgainst(layers, s) {
			t.Error(complaint)
		}
	}
}

func TestEachLayerImportsOnlyLowerOnes(t *testing.T) {
	layers := readLayers(t)
	for i, l := range layers {
		for _, name := range l.mayImport {
			if layerOf(layers, name) <= i {
				t.Errorf("%s lets %v import %s, which is in no lower row", architecture, l.folders, name)
			}
		}
	}
}

func TestImportsAgainstTheArchitectureAreFound(t *testing.T) {
	layers := readLayers(t)
	for _, c := range []struct {
		file, imported string
		allowed        bool
	}{
		{"internal/store/x.go", "codec", false},
		{"internal/store/x.go", "internal/peers", true},
		{"gate/x.go", "client", false},
		{"gate/x.go", "client/reservation", true},
		{"server/x.go", "client", false},
		{"server/x_test.go", "client", true},
		{"server/recovery/x.go", "client", true},
		{"examples/shop/x.go", "internal/input", false},
		{"examples/recipes/x.go", "bench/daemon", false},
		{"deploy/x.go", "internal/input", false},
	} {
		s, err := parseSource(c.file, "package p\nimport _ \""+module+c.imported+"\"")
		if err != nil {
			t.Fatal(err)
		}
		if complaints := importsAgainst(layers, s); (len(complaints) == 0) != c.allowed {
			t.Errorf("%s imports %s: complaints %q, want allowed = %t", c.file, c.imported, complaints, c.allowed)
		}
	}
}

// importsAgainst lists the imports of a source file that its layer does not allow.
func importsAgainst(layers []layer, s *source) (bad []string) {
	if s.isTest() {
		return nil
	}
	allowed := []string{topOf(s.dir())}
	if i := layerOf(layers, s.dir()); i >= 0 {
		allowed = append(allowed, layers[i].mayImport...)
	}
	for _, spec := range s.tree.Imports {
		name, isOurs := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module)
		if isOurs && !anyCovers(allowed, name) {
			bad = append(bad, s.at(spec.Pos(), "%s may not import %s: see %s", s.dir(), name, architecture))
		}
	}
	return bad
}

// layerOf returns the index of the first layer that contains a folder, or -1.
func layerOf(layers []layer, folder string) int {
	return slices.IndexFunc(layers, func(l layer) bool { return anyCovers(l.folders, folder) })
}

func anyCovers(names []string, folder string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return covers(name, folder) })
}

func topOf(folder string) string {
	top, _, _ := strings.Cut(folder, "/")
	return top
}

func readLayers(t *testing.T) (layers []layer) {
	t.Helper()
	rows := regexp.MustCompile("(?m)^\\| (`.*) \\| (.*) \\|$")
	for _, row := range rows.FindAllStringSubmatch(section(t, "The direction of imports"), -1) {
		layers = append(layers, layer{folders: codeSpans(row[1]), mayImport: codeSpans(row[2])})
	}
	if len(layers) == 0 {
		t.Fatalf("%s has no table of imports", architecture)
	}
	return layers
}

func codeSpans(cell string) (names []string) {
	for _, span := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(cell, -1) {
		names = append(names, span[1])
	}
	return names
}

// section returns the text below a heading of the architecture.
func section(t *testing.T, heading string) string {
	t.Helper()
	page, err := os.ReadFile(architecture)
	if err != nil {
		t.Fatal(err)
	}
	_, text, found := strings.Cut(string(page), "\n## "+heading+"\n")
	if !found {
		t.Fatalf("%s has no section %q", architecture, heading)
	}
	text, _, _ = strings.Cut(text, "\n## ")
	return text
}
