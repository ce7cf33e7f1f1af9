package house_test

import (
	"go/parser"
	"go/token"
	"strings"
	"testing"
)

// parseInto parses a file again into a set that it shares with others.
func parseInto(fset *token.FileSet, s *source) (*source, error) {
	tree, err := parser.ParseFile(fset, s.path, s.text, parser.ParseComments|parser.SkipObjectResolution)
	return &source{s.path, s.text, fset, tree}, err
}

// TestRulesHaveTeeth tries each rule on a snippet that breaks it, and on one that is close to it and fine.
func TestRulesHaveTeeth(t *testing.T) {
	const gnet = `import _ "github.com/panjf2000/gnet/v2"`
	for _, c := range []struct {
		rule, path, bad, good string
	}{
		{"imports", "codec/x.go", "package codec\nimport _ \"" + module + "internal/locktable\"", "package codec\nimport _ \"bytes\""},
		{"imports", "internal/locktable/x.go", "package locktable\nimport _ \"golang.org/x/sys/unix\"", "package locktable\nimport _ \"errors\""},
		{"imports", "server/x.go", "package server\nimport _ \"" + module + "bench/load\"", "package server\nimport _ \"" + module + "codec\""},
		{"imports", "server/x.go", "package server\n" + gnet, "package server\nimport _ \"github.com/valyala/bytebufferpool\""},
		{"imports", "bench/load/x.go", "package load\nimport _ \"" + module + "server\"", "package load\nimport _ \"" + module + "bench/daemon\""},
		{"imports", "codec/x_test.go", "package codec\nimport _ \"" + module + "server\"", "package codec_test\nimport _ \"" + module + "codec\""},
		{"imports", "cmd/internal/cli/x.go", "package cli\nimport _ \"" + module + "raftglue\"", "package cli\nimport _ \"" + module + "internal/peers\""},
		{"imports", "eventloop/x.go", "package eventloop\nimport _ \"github.com/panjf2000/gnet/v23\"", "package eventloop\n" + gnet},
		{"the shop imports only the client", "examples/shop/x_test.go", "package main\nimport _ \"" + module + "bench/daemon\"",
			"package main\nimport _ \"" + module + "client/clienttest\""},
		{"purity", "codec/x.go", "package codec\nfunc f() { go f() }", "package codec\nfunc f() { f() }"},
		{"purity", "internal/locktable/x.go", "package locktable\nimport \"time\"\nvar x = time.Now()", "package locktable\nimport \"time\"\nvar x = time.Second"},
		{"purity", "internal/locktable/x.go", "package locktable\nimport _ \"sync\"", "package locktable\nimport _ \"sort\""},
		{"purity", "internal/locktable/x.go", "package locktable\nvar x chan int", "package locktable\nvar x []int"},
		{"names", "p/x.go", "package p\ntype lockManager struct{}", "package p\ntype locks struct{}"},
		{"names", "p/x.go", "package p\nfunc requestHandler() {}", "package p\nfunc request() {}"},
		{"names", "x/x.go", "package util", "package useful"},
		{"no sleep in tests", "p/x_test.go", "package p\nimport \"time\"\nfunc f() { time.Sleep" + "(1) }",
			"package p\nimport (\"time\"; \"testing/synctest\")\nvar _ = synctest.Wait\nfunc f() { time.Sleep" + "(1) }"},
		{"no sleep in tests", "p/x_test.go", "package p\nfunc f() { <-time.After(1) }",
			"package p\nfunc f() { select { case <-done: case <-time.After(1): } }"},
		{"no sleep in tests", "p/x_test.go", "package p\nfunc f() { for range 3 { <-time.After(1) } }",
			"package p\nfunc f() { for !done() { <-time.After(1) } }"},
		{"no sleep in tests", "bench/faults/drill/x_test.go", "package p\nfunc other() { <-time.After(1) }",
			"package p\nfunc request() { <-time.After(1) }"},
		{"no bound on real time", "p/x_test.go", "package p\nfunc f() { if time.Since(x) > limit { t.Error() } }",
			"package p\nfunc f() { if time.Since(x) > realtime.Limit(limit) { t.Error() } }"},
		{"no bound on real time", "p/x_test.go", "package p\nfunc f() { if d := time.Since(x); d < least || d >= most { t.Fatal() } }",
			"package p\nfunc f() { if d := time.Since(x); d < least { t.Fatal() } }"},
		{"no bound on real time", "p/x_test.go", "package p\nfunc f() { select { case <-done: case <-time.After(time.Second): t.Fatal() } }",
			"package p\nfunc f() { select { case <-done: t.Fatal(); case <-time.After(time.Second): } }"},
		{"no bound on real time", "p/x_test.go", "package p\nfunc f() { c.SetDeadline(time.Now().Add(time.Second)) }",
			"package p\nfunc f() { slow.Test(t); c.SetDeadline(time.Now().Add(time.Second)) }"},
		{"no bound on real time", "p/x_test.go", "package p\nfunc f() { for end := time.Now().Add(5 * time.Second); ; {} }",
			"package p\nfunc f() { for end := time.Now().Add(realtime.Hang); ; {} }"},
		{"goroutines end", "p/x.go", "package p\nfunc f() {\n\tgo f()\n}", "package p\nfunc f() {\n\t// Ends with its caller.\n\tgo f()\n}"},
		{"goroutines end", "p/x.go", "package p\nfunc f() {\n\t// Does f.\n\tgo f()\n}", "package p\nfunc f() {\n\tgo f() // until quit\n}"},
	} {
		for _, try := range []struct {
			text string
			want bool
		}{{c.bad, true}, {c.good, false}} {
			s, err := parseSource(c.path, try.text)
			if err != nil {
				t.Fatalf("%s: %v\n%s", c.rule, err, try.text)
			}
			found := false
			for _, r := range rules {
				if r.name == c.rule {
					found = true
					if got := r.check(s); (len(got) > 0) != try.want {
						t.Errorf("%s says %q of\n%.200s", c.rule, got, try.text)
					}
				}
			}
			if !found {
				t.Errorf("no rule is called %q", c.rule)
			}
		}
	}
}

func TestMapOrderRuleHasTeeth(t *testing.T) {
	for text, want := range map[string]int{
		"package p\nfunc f(m map[int]int) {\n\tfor range m {\n\t}\n}":                                                            1,
		"package p\ntype set map[int]bool\nfunc f(s struct{ m set }) {\n\tfor k := range s.m {\n\t\t_ = k\n\t}\n}":               1,
		"package p\nimport \"maps\"\nfunc f(m map[int]int) {\n\tfor range maps.Keys(m) {\n\t}\n}":                                1,
		"package p\nfunc f(m map[int]int) {\n\t// " + orderMark + " they are counted.\n\tfor range m {\n\t}\n}":                  0,
		"package p\nfunc f(m []int) {\n\tfor range m {\n\t}\n}":                                                                  0,
		"package p\nfunc f(m map[int]int) int { return m[1] }":                                                                   0,
		"package p\nfunc f(m map[int]int) {\n\t// Something else.\n\tfor range m {\n\t}\n\tfor range 3 {\n\t}\n}":                1,
		"package p\nfunc f(m map[int]int) {\n\tfor range 3 { // " + orderMark + " not about a map\n\t}\n\tfor range m {\n\t}\n}": 1,
	} {
		s, err := parseSource("p/x.go", text)
		if err != nil {
			t.Fatal(err)
		}
		got, err := mapRanges([]*source{s})
		if err != nil || len(got) != want {
			t.Errorf("%q, %v; want %d complaints of\n%s", got, err, want, text)
		}
	}
}

func TestOtherRulesHaveTeeth(t *testing.T) {
	for text, want := range map[string]int{
		"cd /" + "work/x": 1, "see \"/" + "home/me/x\"": 1, "=/" + "root/go": 1, "a/" + "work/x": 0, "the /" + "work of": 0, "/usr/bin": 0,
	} {
		if got := machinePaths("x", text); len(got) != want {
			t.Errorf("paths in %q: %q, want %d", text, got, want)
		}
	}
	table := map[string][]string{"a": {"b", "example.org/x"}, "c": {"a"}, ".": {}}
	if got := rowsForNothing(table, map[string]bool{"a": true}); strings.Join(got, " ") != "b c" {
		t.Errorf("rows for nothing: %q, want b and c", got)
	}
	importer, _ := parseSource("a/x.go", "package a\nimport _ \"example.org/x/y\"")
	if got := permittedForNothing(table, []*source{importer}); strings.Join(got, ", ") != "a to import b, c to import a" {
		t.Errorf("permitted for nothing: %q, want b and a", got)
	}
	if _, ok := permittedFor("nowhere"); ok {
		t.Error("a folder without a line has one")
	}
	if list, ok := permittedFor("bench/load/deep"); !ok || len(list) == 0 {
		t.Error("a folder does not fall under the line of the folder above")
	}
}
