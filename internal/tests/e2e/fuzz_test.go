package e2e_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestFuzzTargetsHaveSeeds: an ordinary run feeds each fuzz target its seeds, and one
// without any would pass without having run.
func TestFuzzTargetsHaveSeeds(t *testing.T) {
	targets := 0
	err := filepath.WalkDir("../../..", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !strings.HasSuffix(name, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			return err
		}
		// adds says whether a function adds a seed, itself or through another one of the file.
		var adds func(f *ast.FuncDecl, depth int) bool
		adds = func(f *ast.FuncDecl, depth int) (found bool) {
			ast.Inspect(f.Body, func(n ast.Node) bool {
				call, ok := n.(*ast.CallExpr)
				if !ok {
					return true
				}
				switch fun := call.Fun.(type) {
				case *ast.SelectorExpr:
					on, ok := fun.X.(*ast.Ident)
					found = found || ok && on.Name == "f" && fun.Sel.Name == "Add"
				case *ast.Ident:
					if object := file.Scope.Lookup(fun.Name); object != nil && depth == 0 {
						if helper, ok := object.Decl.(*ast.FuncDecl); ok {
							found = found || adds(helper, 1)
						}
					}
				}
				return true
			})
			return found
		}
		for _, d := range file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok || f.Recv != nil || !strings.HasPrefix(f.Name.Name, "Fuzz") {
				continue
			}
			targets++
			corpus, _ := os.ReadDir(filepath.Join(filepath.Dir(name), "testdata", "fuzz", f.Name.Name))
			if len(corpus) == 0 && !adds(f, 0) {
				t.Errorf("%s: %s has no seed", name, f.Name.Name)
			}
		}
		return nil
	})
	if err != nil || targets < 30 {
		t.Errorf("%d fuzz targets, %v", targets, err)
	}
}
