package house_test

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/token"
	"go/types"
	"path"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"
)

// rule is one rule about one file; check returns what is wrong, a line each.
type rule struct {
	name  string
	check func(*source) []string
}

var rules = []rule{
	{"imports", importsOutsideTable},
	{"the shop imports only the client", shopImportsBeyondClient},
	{"purity", impurities},
	{"names", bannedNames},
	{"no sleep in tests", sleepsInTests},
	{"no bound on real time", boundsInShortTests},
	{"goroutines end", goWithoutEnd},
}

// permittedFor finds the line of a folder: its own, or that of the nearest folder above.
func permittedFor(dir string) ([]string, bool) {
	list, ok := permitted[lineOf(dir)]
	return list, ok
}

// lineOf returns the key under which the import tables list a folder.
func lineOf(dir string) string {
	for permitted[dir] == nil && strings.Contains(dir, "/") {
		dir = path.Dir(dir)
	}
	return dir
}

// covers says whether an import path is name or lies below it.
func covers(name, imported string) bool {
	return imported == name || strings.HasPrefix(imported, name+"/")
}

func importsOutsideTable(s *source) (bad []string) {
	allowed, _ := permittedFor(s.dir())
	if s.isTest() {
		allowed = slices.Concat(allowed, permittedInTests, permittedInTestsOf[lineOf(s.dir())])
	}
	for _, spec := range s.tree.Imports {
		imported, _ := strconv.Unquote(spec.Path.Value)
		name := strings.TrimPrefix(imported, module)
		standard := !strings.Contains(strings.Split(imported, "/")[0], ".")
		itself := s.isTest() && name == s.dir()
		if standard || itself || slices.ContainsFunc(allowed, func(a string) bool { return covers(a, name) }) {
			continue
		}
		bad = append(bad, s.at(spec.Pos(), "%s may not import %s: see the table in tests/house/house_test.go", s.dir(), name))
	}
	return bad
}

// shopImportsBeyondClient also applies to the example shop's tests, because users copy its whole folder.
func shopImportsBeyondClient(s *source) (bad []string) {
	if !s.in("examples/shop") {
		return nil
	}
	for _, spec := range s.tree.Imports {
		name, isOurs := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module)
		if isOurs && !covers("client", name) && !covers("examples/shop", name) {
			bad = append(bad, s.at(spec.Pos(), "a copy of the shop must not depend on %s: a test that needs it belongs in tests/shop", name))
		}
	}
	return bad
}

// rowsForNothing lists the folders of the project that the table names, as importer or imported, and that are not there.
func rowsForNothing(table map[string][]string, there map[string]bool) (missing []string) {
	for dir, row := range table {
		for _, name := range append([]string{dir}, row...) {
			if !strings.Contains(name, ".") && !there[name] && !slices.Contains(missing, name) {
				missing = append(missing, name)
			}
		}
	}
	sort.Strings(missing)
	return missing
}

// permittedForNothing lists what the table lets a folder import, and no file in it does.
func permittedForNothing(table map[string][]string, all []*source) (needless []string) {
	for dir, row := range table {
		for _, name := range row {
			if !slices.ContainsFunc(all, func(s *source) bool {
				return s.in(dir) && slices.ContainsFunc(s.tree.Imports, func(i *ast.ImportSpec) bool {
					return covers(name, strings.TrimPrefix(strings.Trim(i.Path.Value, `"`), module))
				})
			}) {
				needless = append(needless, dir+" to import "+name)
			}
		}
	}
	sort.Strings(needless)
	return needless
}

// clockCalls are what a pure package may not take from package time.
var clockCalls = []string{"Now", "Since", "Until", "After", "AfterFunc", "Sleep", "Tick", "NewTimer", "NewTicker"}

// worldly are the packages through which anything but the arguments reaches a pure one.
var worldly = []string{"context", "crypto/rand", "math/rand", "math/rand/v2", "net", "os", "sync", "sync/atomic", "syscall", "log", "log/slog"}

func impurities(s *source) (bad []string) {
	if s.isTest() || !s.in("codec") && !s.in("internal/locktable") {
		return nil
	}
	for _, spec := range s.tree.Imports {
		imported, _ := strconv.Unquote(spec.Path.Value)
		if slices.Contains(worldly, imported) {
			bad = append(bad, s.at(spec.Pos(), "a pure package may not import %s", imported))
		}
	}
	ast.Inspect(s.tree, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GoStmt:
			bad = append(bad, s.at(n.Pos(), "a pure package starts no goroutine"))
		case *ast.SelectStmt, *ast.SendStmt, *ast.ChanType:
			bad = append(bad, s.at(n.Pos(), "a pure package has no channels"))
		case *ast.SelectorExpr:
			if x, ok := n.X.(*ast.Ident); ok && x.Name == "time" && slices.Contains(clockCalls, n.Sel.Name) {
				bad = append(bad, s.at(n.Pos(), "time.%s: time is an argument here", n.Sel.Name))
			}
		}
		return true
	})
	return bad
}

// orderMark is what the comment over a range over a map must say, with the reason behind it.
const orderMark = "order does not matter:"

// mapRanges finds loops over maps in the files of one package, and calls of the iterators of package maps, that no comment
// excuses.
func mapRanges(files []*source) (bad []string, err error) {
	if len(files) == 0 {
		return nil, fmt.Errorf("no files")
	}
	fset := token.NewFileSet()
	var trees []*ast.File
	for i, s := range files {
		if files[i], err = parseInto(fset, s); err != nil {
			return nil, err
		}
		trees = append(trees, files[i].tree)
	}
	info := &types.Info{Types: make(map[ast.Expr]types.TypeAndValue)}
	cfg := types.Config{Importer: importer.ForCompiler(fset, "source", nil)}
	if _, err := cfg.Check(files[0].dir(), fset, trees, info); err != nil {
		return nil, err
	}
	for _, s := range files {
		excused := commentLines(s)
		ast.Inspect(s.tree, func(n ast.Node) bool {
			found := false
			switch n := n.(type) {
			case *ast.RangeStmt:
				if t := info.TypeOf(n.X); t != nil {
					_, found = t.Underlying().(*types.Map)
				}
			case *ast.SelectorExpr:
				x, ok := n.X.(*ast.Ident)
				found = ok && x.Name == "maps" && slices.Contains([]string{"Keys", "Values", "All"}, n.Sel.Name)
			}
			if found && !strings.Contains(excused[s.line(n.Pos())], orderMark) {
				bad = append(bad, s.at(n.Pos(), "the order of a map: sort, or say over it %q and why", orderMark))
			}
			return true
		})
	}
	return bad, nil
}

// Words that say nothing about what a thing is.
var (
	emptySuffixes = []string{"Manager", "Handler", "Helper", "Helpers", "Util", "Utils", "Service", "Processor"}
	// namedByOthers are methods that an interface of a dependency asks for by this name.
	namedByOthers = []string{"SetHeartbeatHandler"} // raft.Transport
	emptyPackages = []string{"util", "utils", "common", "types", "models", "helpers", "helper", "misc", "base", "pkg", "manager"}
)

func bannedNames(s *source) (bad []string) {
	if name := s.tree.Name.Name; slices.Contains(emptyPackages, name) || slices.Contains(emptyPackages, path.Base(s.dir())) {
		bad = append(bad, s.at(s.tree.Package, "package %s: the name says nothing", name))
	}
	ast.Inspect(s.tree, func(n ast.Node) bool {
		var name *ast.Ident
		switch n := n.(type) {
		case *ast.TypeSpec:
			name = n.Name
		case *ast.FuncDecl:
			name = n.Name
		default:
			return true
		}
		if slices.Contains(namedByOthers, name.Name) {
			return true
		}
		for _, suffix := range emptySuffixes {
			if strings.HasSuffix(strings.ToLower(name.Name), strings.ToLower(suffix)) {
				bad = append(bad, s.at(name.Pos(), "%s: %s says nothing about what it is", name.Name, suffix))
			}
		}
		return true
	})
	return bad
}

var endWord = regexp.MustCompile(`(?i)\b(end|ends|ended|until|stops?|stopped|returns?|closes?|closed|lives|waits?|waited|joined)\b`)

// goWithoutEnd wants to read, on the line over each go statement or behind it, who ends the goroutine. Tests are held to
// it by their leak checks.
func goWithoutEnd(s *source) (bad []string) {
	if s.isTest() {
		return nil
	}
	said := commentLines(s)
	ast.Inspect(s.tree, func(n ast.Node) bool {
		if g, ok := n.(*ast.GoStmt); ok && !endWord.MatchString(said[s.line(g.Pos())]) {
			bad = append(bad, s.at(g.Pos(), "no comment says who ends this goroutine"))
		}
		return true
	})
	return bad
}

// commentLines is what the comments say that end on the line above a line, or stand on it.
func commentLines(s *source) map[int]string {
	said := make(map[int]string)
	for _, g := range s.tree.Comments {
		said[s.line(g.End())+1] += g.Text()
		said[s.line(g.Pos())] += g.Text()
	}
	return said
}

// machinePath is put together so that this file does not hold what it looks for.
var machinePath = regexp.MustCompile(`(^|[\s"'=(` + "`" + `])/(` + "work|root|home|Users" + `)/[A-Za-z0-9]`)

func machinePaths(name, text string) (bad []string) {
	for i, line := range strings.Split(text, "\n") {
		if machinePath.MatchString(line) {
			bad = append(bad, fmt.Sprintf("%s:%d: a path of one machine", name, i+1))
		}
	}
	return bad
}
