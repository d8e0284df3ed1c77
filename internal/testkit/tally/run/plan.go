package main

import (
	"errors"
	"fmt"
	"go/build"
	"go/parser"
	"go/token"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"graven/internal/testkit/tally"
)

// A plan says which tests some runs would reach. Its lines have the form of outcomes, with one of these words for
// the outcome. It may also have the real outcomes of make test.
const (
	plannedShort   = "short"
	plannedFull    = "full"
	plannedRelease = "release" // .ci/run puts this in place of plannedFull for the targets of a release
)

// planName names a test as in an outcome, but takes the package from its folder, also in a nested module.
func planName(folder, test string) string { return path.Join("graven", folder) + " " + test }

// plan returns a line for each test that these options would run. It compiles nothing.
func plan(o options) ([]string, error) {
	flags, patterns, err := o.split()
	if err != nil {
		return nil, err
	}
	packages, err := list(o, patterns)
	if err == nil && o.selection != "" && o.selection != "shallow" {
		packages, err = choose(o, packages)
	}
	only, onlyErr := regexp.Compile(flagValue(flags, "-run"))
	skip, skipErr := regexp.Compile(flagValue(flags, "-skip"))
	if err := errors.Join(err, onlyErr, skipErr); err != nil {
		return nil, err
	}
	depth := plannedFull
	if slices.Contains(flags, "-short") {
		depth = plannedShort
	}
	var lines []string
	for _, p := range packages {
		for _, t := range p.tests {
			skipped := skip.String() != "" && skip.MatchString(t.name)
			if only.MatchString(t.name) && !skipped {
				lines = append(lines, depth+"\t"+planName(path.Join(o.dir, p.folder), t.name)+"\t")
			}
		}
	}
	return lines, nil
}

// checkPlan returns an error for each test below top that a plan does not reach. A sweep, or a test that make test
// leaves out, requires a run without -short.
func checkPlan(w io.Writer, top, planFile string) error {
	text, err := os.ReadFile(planFile)
	if err != nil {
		return err
	}
	short, full, release, left := map[string]bool{}, map[string]bool{}, map[string]bool{}, map[string]bool{}
	for line := range strings.SplitSeq(string(text), "\n") {
		outcome, rest, _ := strings.Cut(line, "\t")
		name, detail, _ := strings.Cut(rest, "\t")
		switch {
		case outcome == plannedShort:
			short[name] = true
		case outcome == plannedFull:
			full[name] = true
		case outcome == plannedRelease:
			release[name] = true
		case outcome == "left" && detail == tally.CICommand:
			pkg, subtest, _ := strings.Cut(name, " ")
			test, _, _ := strings.Cut(subtest, "/")
			left[pkg+" "+test] = true
		}
	}
	marked, err := find(os.DirFS(top), sweep, deeper)
	if err != nil {
		return err
	}
	var lost []error
	count := 0
	err = eachTest(top, func(file string, t test) {
		test := t.name
		name := planName(path.Dir(file), test)
		needsFull := left[name] || slices.Contains(marked[path.Dir(file)], test)
		switch {
		case isForAnotherPlatform(filepath.Join(top, file)):
			fmt.Fprintf(w, "not checked, because it is for another platform: %s in %s\n", test, file)
		case t.leftTo == tally.ReleaseCommand && release[name]:
			count++
		case t.leftTo == tally.ReleaseCommand:
			lost = append(lost, fmt.Errorf("%s in %s is in no part of a release; add its target of make to .ci/release, and to the step depths in .ci/slices", test, file))
		case full[name], short[name] && !needsFull:
			count++
		case short[name]:
			lost = append(lost, fmt.Errorf("%s in %s is in no slice; add its package to an existing line of sweeps in .ci/slices", test, file))
		default:
			lost = append(lost, fmt.Errorf("%s in %s is in no slice; add a target of make that runs its module or build tag with $(TEST), and a step for it in .ci/slices", test, file))
		}
	})
	fmt.Fprintf(w, "%d tests are in a step, and %d in none\n", count, len(lost))
	return errors.Join(err, errors.Join(lost...))
}

// eachTest visits the tests of all modules below top, whatever their build tags.
func eachTest(top string, visit func(file string, t test)) error {
	return fs.WalkDir(os.DirFS(top), ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && isIgnored(d.Name()):
			return fs.SkipDir
		case !strings.HasSuffix(name, "_test.go"):
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(top, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, t := range testsIn(file) {
			visit(name, t)
		}
		return nil
	})
}

// isForAnotherPlatform reports whether a file is not built here, but on another platform without any build tag.
func isForAnotherPlatform(file string) bool {
	isBuiltOn := func(platform string) bool {
		c := build.Default
		c.GOOS, c.GOARCH, _ = strings.Cut(platform, "/")
		matches, err := c.MatchFile(filepath.Split(file))
		return matches && err == nil
	}
	others := []string{"linux/amd64", "linux/arm64", "linux/arm", "darwin/arm64", "freebsd/amd64", "windows/amd64"}
	return !isBuiltOn(build.Default.GOOS+"/"+build.Default.GOARCH) && slices.ContainsFunc(others, isBuiltOn)
}
