// Command sweeps prints a pattern for go test -run that selects the tests which
// make test-faults must run: those that do more without -short, and those that
// count faults.
//
//	go test -run "$(go run ./internal/testkit/tally/sweeps)" ./...
//
// It reads the test files below the current folder, so there is no list to keep
// up to date. A test is selected if it mentions testing.Short or package tally,
// directly or through other declarations in the test files of its folder, or in
// a package of test helpers that they import. Names are
// matched without type information, which can select too many tests but not
// too few.
//
// With -concurrent FOLDER..., it selects the tests of those folders that start
// goroutines in a loop, for make test-concurrent.
package main

import (
	"errors"
	"flag"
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
	concurrent := flag.Bool("concurrent", false, "select the concurrent tests of the folders")
	flag.Parse()
	wanted := marker
	if *concurrent {
		wanted = goroutines
	}
	names, err := find(os.DirFS("."), wanted, flag.Args()...)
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

// goroutines stands likewise for a loop that starts goroutines.
const goroutines = "many goroutines"

var testName = regexp.MustCompile(`^(Test|Fuzz)`)

// find returns the sorted names of the tests that reach a marker, in some folders of source or in all.
func find(source fs.FS, marker string, only ...string) ([]string, error) {
	folders, fixtures, imports := map[string]users{}, map[string][]*ast.File{}, map[string][]string{}
	err := fs.WalkDir(source, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{".git", "node_modules", "testdata"}, d.Name()):
			return fs.SkipDir
		case !strings.HasSuffix(name, "_test.go") && !isFixture(name):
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
		if !strings.HasSuffix(name, "_test.go") {
			fixtures[path.Dir(name)] = append(fixtures[path.Dir(name)], file)
			return nil
		}
		for _, spec := range file.Imports {
			imports[path.Dir(name)] = append(imports[path.Dir(name)], strings.TrimPrefix(strings.Trim(spec.Path.Value, `"`), "graven/"))
		}
		if folders[path.Dir(name)] == nil {
			folders[path.Dir(name)] = users{}
		}
		folders[path.Dir(name)].addFile(file)
		return nil
	})
	var names []string
	for folder, u := range folders {
		if len(only) > 0 && !slices.Contains(only, "./"+folder) {
			continue
		}
		for fixture, files := range fixtures {
			if !slices.Contains(imports[folder], fixture) {
				continue
			}
			for _, file := range files {
				u.addFile(file)
			}
		}
		names = append(names, u.tests(marker)...)
	}
	slices.Sort(names)
	return slices.Compact(names), err
}

// isFixture reports whether a file belongs to a package of test helpers, such as internal/testkit/vaulttest.
func isFixture(name string) bool {
	return strings.HasSuffix(name, ".go") && strings.HasSuffix(path.Dir(name), "test")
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
		case *ast.ForStmt, *ast.RangeStmt:
			if startsGoroutine(n) {
				u[goroutines] = append(u[goroutines], user)
			}
		case *ast.SelectorExpr:
			if pkg, ok := n.X.(*ast.Ident); ok && (pkg.Name == "tally" || pkg.Name == "testing" && n.Sel.Name == "Short") {
				u[marker] = append(u[marker], user)
			}
		}
		return true
	})
}

func startsGoroutine(loop ast.Node) bool {
	for n := range ast.Preorder(loop) {
		_, statement := n.(*ast.GoStmt)
		if method, is := n.(*ast.SelectorExpr); statement || is && method.Sel.Name == "Go" {
			return true
		}
	}
	return false
}

// tests returns the tests from which the marker can be reached.
func (u users) tests(marker string) []string {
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
