package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"graven/internal/testkit/tally"
)

// testPackage is a package with tests. The exported fields are those of go list.
type testPackage struct {
	ImportPath, Dir           string
	TestGoFiles, XTestGoFiles []string

	folder string // relative to the top folder
	tests  []test
}

// test is a test, a fuzz target or an example.
type test struct {
	name   string
	leftTo string // the command that its first statement leaves it to, if any
}

// list returns the packages with tests, in the order of the patterns.
func list(o options, patterns []string) ([]testPackage, error) {
	top, err := filepath.Abs(o.dir)
	if err != nil {
		return nil, err
	}
	args := []string{"list", "-find", "-json=ImportPath,Dir,TestGoFiles,XTestGoFiles"}
	if tags := flagValue(o.rest, "-tags"); tags != "" {
		args = append(args, "-tags", tags)
	}
	cmd := exec.Command("go", append(args, patterns...)...)
	cmd.Dir, cmd.Stderr = top, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	var packages []testPackage
	for listed := json.NewDecoder(bytes.NewReader(out)); listed.More(); {
		var p testPackage
		if err := listed.Decode(&p); err != nil {
			return nil, err
		}
		if p.folder, err = filepath.Rel(top, p.Dir); err != nil {
			return nil, err
		}
		for _, name := range slices.Concat(p.TestGoFiles, p.XTestGoFiles) {
			file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				return nil, err
			}
			p.tests = append(p.tests, testsIn(file)...)
		}
		if len(p.tests) > 0 && "./"+p.folder != o.without {
			packages = append(packages, p)
		}
	}
	return packages, nil
}

func testsIn(file *ast.File) []test {
	var tests []test
	for _, decl := range file.Decls {
		f, ok := decl.(*ast.FuncDecl)
		if ok && f.Recv == nil && testName.MatchString(f.Name.Name) && f.Name.Name != "TestMain" {
			tests = append(tests, test{f.Name.Name, depthMarks[firstCall(f.Body)]})
		}
	}
	return tests
}

// depthMarks maps each function that states a depth to the command that runs such a test.
var depthMarks = map[string]string{"tally.FromCI": tally.CICommand, "tally.FromRelease": tally.ReleaseCommand}

// firstCall returns "pkg.F" if the first statement is a call of that function.
func firstCall(body *ast.BlockStmt) string {
	if body == nil || len(body.List) == 0 {
		return ""
	}
	if statement, ok := body.List[0].(*ast.ExprStmt); ok {
		if call, ok := statement.X.(*ast.CallExpr); ok {
			return qualifiedName(call.Fun)
		}
	}
	return ""
}

// shallow returns the packages that have a test for make test, and reports the tests of the others as left.
func shallow(r *report, packages []testPackage) []string {
	var paths []string
	for _, p := range packages {
		if slices.ContainsFunc(p.tests, func(t test) bool { return t.leftTo == "" }) {
			paths = append(paths, p.ImportPath)
			continue
		}
		for _, t := range p.tests {
			r.leave(testID{p.ImportPath, t.name}, t.leftTo)
		}
	}
	return paths
}

// selections maps the values of -select to the markers of which a test must reach one.
var selections = map[string][]string{"all": nil, "sweeps": {sweep}, "deeper": {sweep, deeper}, "concurrent": {goroutines}}

// choose returns the packages that have selected tests, each with only those tests.
func choose(o options, packages []testPackage) ([]testPackage, error) {
	markers, known := selections[o.selection]
	if !known {
		return nil, fmt.Errorf("-select %s: expected shallow, sweeps, deeper, concurrent or all", o.selection)
	}
	var part, parts int
	if _, err := fmt.Sscanf(o.part, "%d/%d", &part, &parts); err != nil || part < 1 || part > parts {
		return nil, fmt.Errorf("-part %s: expected I/N, with I from 1 to N", o.part)
	}
	marked, err := find(os.DirFS(o.dir), markers...)
	if err != nil {
		return nil, err
	}
	var chosen []testPackage
	count := 0
	for _, p := range packages {
		var tests []test
		for _, t := range p.tests {
			if markers != nil && !slices.Contains(marked[p.folder], t.name) {
				continue
			}
			if count%parts == part-1 {
				tests = append(tests, t)
			}
			count++
		}
		if len(tests) > 0 {
			p.tests = tests
			chosen = append(chosen, p)
		}
	}
	if len(chosen) == 0 {
		return nil, fmt.Errorf("-select %s -part %s: these packages have no such test", o.selection, o.part)
	}
	return chosen, nil
}

const patternFile = ".pattern"

// writePatterns returns the import paths of the packages. It writes each one's pattern for -run to
// into/ABSOLUTE FOLDER/patternFile, because one pattern for all would also select namesakes in other packages.
func writePatterns(into string, packages []testPackage) ([]string, error) {
	var paths []string
	for _, p := range packages {
		var names []string
		for _, t := range p.tests {
			names = append(names, t.name)
		}
		folder := filepath.Join(into, p.Dir)
		if err := os.MkdirAll(folder, 0o700); err != nil {
			return nil, err
		}
		if err := os.WriteFile(filepath.Join(folder, patternFile), []byte("^("+strings.Join(names, "|")+")$"), 0o600); err != nil {
			return nil, err
		}
		paths = append(paths, p.ImportPath)
	}
	return paths, nil
}
