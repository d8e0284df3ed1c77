package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// users maps a name to the top-level declarations of one folder that mention it.
type users map[string][]string

// Markers stand in users for what a declaration does. They are not identifiers.
const (
	deeper     = "a depth"         // it mentions one of depthMarks
	sweep      = "a sweep"         // it mentions testing.Short, or the sizes or counts of package tally
	goroutines = "many goroutines" // it has a loop that starts goroutines
)

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)`)

// find returns, for each folder of source, the sorted names of the tests that reach one of the markers: directly,
// through other declarations in the folder's test files, or through a package of test helpers that they import.
// Names are matched without type information, which can select too many tests but not too few.
func find(source fs.FS, markers ...string) (map[string][]string, error) {
	folders, fixtures, imports := map[string]users{}, map[string][]*ast.File{}, map[string][]string{}
	err := fs.WalkDir(source, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && isIgnored(d.Name()):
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
	names := map[string][]string{}
	for folder, u := range folders {
		for fixture, files := range fixtures {
			if !slices.Contains(imports[folder], fixture) {
				continue
			}
			for _, file := range files {
				u.addFile(file)
			}
		}
		names[folder] = u.tests(markers)
	}
	return names, err
}

// isIgnored reports whether a folder of this name has no tests of the project.
func isIgnored(folder string) bool {
	return folder == "node_modules" || folder == "testdata" || folder != "." && folder[0] == '.'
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
			switch name := qualifiedName(n); {
			case name == "tally.SkipCheck": // it is the same at every depth
			case depthMarks[name] != "":
				u[deeper] = append(u[deeper], user)
			case name == "testing.Short", strings.HasPrefix(name, "tally."):
				u[sweep] = append(u[sweep], user)
			}
		}
		return true
	})
}

// qualifiedName returns the text of an expression of the form pkg.Name, or "".
func qualifiedName(e ast.Expr) string {
	if selector, ok := e.(*ast.SelectorExpr); ok {
		if pkg, ok := selector.X.(*ast.Ident); ok {
			return pkg.Name + "." + selector.Sel.Name
		}
	}
	return ""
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

// tests returns the tests from which a marker can be reached.
func (u users) tests(markers []string) []string {
	var tests []string
	seen := map[string]bool{}
	for queue := slices.Clone(markers); len(queue) > 0; queue = queue[1:] {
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
	slices.Sort(tests)
	return tests
}
