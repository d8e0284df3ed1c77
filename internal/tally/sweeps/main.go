// Command sweeps prints a pattern for go test -run that selects the tests which
// make test-faults must run: those that do more without -short, and those that
// count faults.
//
//	go test -run "$(go run ./internal/tally/sweeps)" ./...
//
// It reads the test files below the current folder, so there is no list to keep
// up to date. A test is selected if it mentions testing.Short or package tally,
// directly or through other declarations in the test files of its folder. Names
// are matched without type information, which can select too many tests but not
// too few.
package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

func main() {
	names, err := find(os.DirFS("."))
	if err == nil && len(names) == 0 {
		err = errors.New("found no sweeps; run this in the top folder of the source")
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "sweeps:", err)
		os.Exit(1)
	}
	fmt.Printf("^(%s)$\n", strings.Join(names, "|"))
}

// users maps a name to the top-level declarations of one folder that mention it.
type users map[string][]string

// marker stands in users for a mention of testing.Short or package tally. It is not an identifier.
const marker = "a sweep"

var testName = regexp.MustCompile(`^(Test|Fuzz)`)

// find returns the sorted names of the sweeps in all folders of source.
func find(source fs.FS) ([]string, error) {
	folders := map[string]users{}
	err := fs.WalkDir(source, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{".git", "node_modules", "testdata"}, d.Name()):
			return fs.SkipDir
		case !strings.HasSuffix(name, "_test.go"):
			return nil
		}
		text, err := fs.ReadFile(source, name)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		if folders[path.Dir(name)] == nil {
			folders[path.Dir(name)] = users{}
		}
		folders[path.Dir(name)].addFile(file)
		return nil
	})
	var names []string
	for _, u := range folders {
		names = append(names, u.tests()...)
	}
	slices.Sort(names)
	return slices.Compact(names), err
}

func (u users) addFile(file *ast.File) {
	for _, decl := range file.Decls {
		switch decl := decl.(type) {
		case *ast.FuncDecl:
			u.add(decl.Name.Name, decl)
		case *ast.GenDecl:
			for _, spec := range decl.Specs {
				if values, ok := spec.(*ast.ValueSpec); ok {
					for _, name := range values.Names {
						u.add(name.Name, values)
					}
				}
			}
		}
	}
}

// add records the names that the declaration of user mentions.
func (u users) add(user string, decl ast.Node) {
	ast.Inspect(decl, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.Ident:
			u[n.Name] = append(u[n.Name], user)
		case *ast.SelectorExpr:
			if pkg, ok := n.X.(*ast.Ident); ok && (pkg.Name == "tally" || pkg.Name == "testing" && n.Sel.Name == "Short") {
				u[marker] = append(u[marker], user)
			}
		}
		return true
	})
}

// tests returns the tests from which the marker can be reached.
func (u users) tests() []string {
	var tests []string
	seen := map[string]bool{}
	for queue := []string{marker}; len(queue) > 0; queue = queue[1:] {
		for _, user := range u[queue[0]] {
			if seen[user] {
				continue
			}
			seen[user], queue = true, append(queue, user)
			if testName.MatchString(user) {
				tests = append(tests, user)
			}
		}
	}
	return tests
}
