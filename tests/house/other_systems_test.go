package house_test

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// listedPackage is the part of `go list -json` that type checking needs.
type listedPackage struct {
	ImportPath, Dir string
	GoFiles         []string
	ImportMap       map[string]string
	checked         map[string]*types.Package // by ImportPath
}

func (p *listedPackage) Import(path string) (*types.Package, error) {
	if mapped, ok := p.ImportMap[path]; ok {
		path = mapped
	}
	if path == "unsafe" {
		return types.Unsafe, nil
	}
	return p.checked[path], nil
}

// All code and tests type-check on the other supported systems. Cross-compiling would take minutes, for it rebuilds every dependency.
func TestTypesOnOtherSystems(t *testing.T) {
	if testing.Short() {
		t.Skip("parses every dependency")
	}
	for _, system := range []string{"darwin", "freebsd"} {
		t.Run(system, func(t *testing.T) {
			list := exec.Command("go", "list", "-deps", "-test", "-json=ImportPath,Dir,GoFiles,ImportMap", "./...")
			list.Env = append(list.Environ(), "GOOS="+system, "CGO_ENABLED=0")
			list.Stderr = t.Output()
			out, err := list.Output()
			if err != nil {
				t.Fatal(err)
			}
			files := token.NewFileSet()
			checked := map[string]*types.Package{}
			packages := json.NewDecoder(bytes.NewReader(out))
			for packages.More() { // dependencies come first
				p := listedPackage{checked: checked}
				if err := packages.Decode(&p); err != nil {
					t.Fatal(err)
				}
				if !strings.HasSuffix(p.ImportPath, ".test") { // generated
					checked[p.ImportPath] = p.typeCheck(t, files)
				}
			}
		})
	}
}

func (p *listedPackage) typeCheck(t *testing.T, files *token.FileSet) *types.Package {
	var parsed []*ast.File
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(files, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		parsed = append(parsed, file)
	}
	path, _, _ := strings.Cut(p.ImportPath, " ") // a test variant is "PATH [PATH.test]"
	ours := strings.HasPrefix(path, strings.TrimSuffix(module, "/"))
	config := types.Config{Importer: p, IgnoreFuncBodies: !ours}
	checked, err := config.Check(path, files, parsed, nil)
	if err != nil {
		t.Fatal(err)
	}
	return checked
}
