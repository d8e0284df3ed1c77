package faults

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"graven/internal/testkit/tally"
)

// A test that has caught nothing proves nothing. So here are defects, each with the test
// that must fail because of it: see planted in the other file.
//
// None of them is in what is shipped. The sources are changed on the way to the compiler
// only (go build -overlay), all in one build; in place of the word BUG stands there a call
// that is true if the environment names the defect.

// row is a defect, or one more change that the defect of the row above needs.
type row struct {
	what string // empty: it belongs to the row above
	test string // package and name of the test that must catch it, in its short form
	file string // in which
	old  string // what stands there, exactly once,
	new  string // and what stands there instead
}

// hook is the file that every changed package gets.
const hook = `package %s

import "os"

var plantedBug = os.Getenv("GRAVEN_PLANTED")

func planted(what string) bool { return what == plantedBug }
`

// TestPlantedListMatchesTheSource finds every quoted text and every named test. It compiles nothing.
func TestPlantedListMatchesTheSource(t *testing.T) {
	t.Parallel()
	plant(t)
	for pkg, names := range testsOf(planted) {
		files, _ := filepath.Glob(filepath.Join("..", pkg, "*_test.go")) // the pattern is valid
		var source strings.Builder
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			source.Write(text)
		}
		for _, name := range names {
			if !strings.Contains(source.String(), "\nfunc "+name+"(") {
				t.Errorf("%s has no %s", pkg, name)
			}
		}
	}
}

// testsOf returns the tests that rows name, by package.
func testsOf(rows []row) map[string][]string {
	tests := map[string][]string{}
	for _, r := range rows {
		if pkg, test, ok := strings.Cut(r.test, " "); ok && !slices.Contains(tests[pkg], test) {
			tests[pkg] = append(tests[pkg], test)
		}
	}
	return tests
}

// plantedPackages matches the tests whose bugs this run plants. Compiling the packages a second time is most of the cost,
// so the layers above the engine are left to make test-release.
func plantedPackages() *regexp.Regexp {
	switch {
	case testing.Short():
		return regexp.MustCompile(`^merkle `)
	case tally.Release():
		return regexp.MustCompile(``)
	}
	return regexp.MustCompile(`^(merkle|record|state|proof|internal/(wal|fsx|storage|engine))\b`)
}

// TestPlantedBugs plants one defect after the other.
func TestPlantedBugs(t *testing.T) {
	selected := plantedPackages()
	bugs := slices.DeleteFunc(slices.Clone(planted), func(r row) bool { return r.what == "" || !selected.MatchString(r.test) })
	b := &plantedBuild{overlay: plant(t), dir: t.TempDir(), built: map[string]error{}}
	t.Run("none", func(t *testing.T) {
		for pkg, names := range testsOf(bugs) {
			t.Run(pkg, func(t *testing.T) {
				t.Parallel()
				out := b.run(t, pkg, "", names...)
				for _, name := range names {
					if !strings.Contains(out, "--- PASS: "+name+" ") {
						t.Errorf("%s does not pass without a bug, so it can catch none:\n%s", name, tail(out))
					}
				}
			})
		}
	})
	t.Run("bug", func(t *testing.T) {
		for _, r := range bugs {
			t.Run(r.what, func(t *testing.T) {
				t.Parallel()
				pkg, test, _ := strings.Cut(r.test, " ")
				out := b.run(t, pkg, r.what, test)
				if !strings.Contains(out, "--- FAIL: "+test+" ") && !strings.Contains(out, "\npanic: ") {
					t.Errorf("%s of %s does not see it:\n%s", test, pkg, tail(out))
				}
			})
		}
	})
	if !t.Failed() {
		tally.Add(t, tally.PlantedBugs, len(bugs))
	}
}

// plantedBuild builds the tests of a package, with all defects, when they are first needed.
type plantedBuild struct {
	overlay, dir string

	mu    sync.Mutex       // held during a build, so that shared packages are compiled once
	built map[string]error // by package
}

// binary is the file of a package's tests.
func (b *plantedBuild) binary(pkg string) (string, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	file := filepath.Join(b.dir, strings.ReplaceAll(pkg, "/", "-")+".test")
	if _, done := b.built[pkg]; !done {
		// Vet and debug information would take longer than most of the tests.
		out, err := exec.Command("go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay", b.overlay, "-o", file, path.Join("graven", pkg)).CombinedOutput()
		if err != nil {
			err = fmt.Errorf("the planted bugs do not build: %w\n%s", err, out)
		}
		b.built[pkg] = err
	}
	return file, b.built[pkg]
}

// run runs tests of a package, with a bug or without, and returns what they print.
func (b *plantedBuild) run(t *testing.T, pkg, bug string, names ...string) string {
	t.Helper()
	file, err := b.binary(pkg)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(file, "-test.v", "-test.short", "-test.timeout=10m", fmt.Sprint("-test.failfast=", bug != ""), "-test.run", "^("+strings.Join(names, "|")+")$")
	cmd.Dir = filepath.Join("..", pkg)
	cmd.Env = append(os.Environ(), "GRAVEN_PLANTED="+bug, "GRAVEN_TALLY=", "GRAVEN_DEEP=", "GRAVEN_RELEASE=")
	out, _ := cmd.CombinedOutput() // it says what failed
	if strings.Contains(string(out), "panic: test timed out") {
		t.Fatalf("it does not end:\n%s", tail(string(out)))
	}
	return string(out)
}

// tail is the end of what a test printed.
func tail(out string) string { return out[max(0, len(out)-2000):] }

// plant writes the changed sources, and returns the file that tells the compiler of them.
func plant(t *testing.T) string {
	t.Helper()
	root, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	replace := map[string]string{}
	write := func(name, text string) {
		temp := filepath.Join(dir, strings.ReplaceAll(name, "/", "_"))
		if err := os.WriteFile(temp, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		replace[filepath.Join(root, name)] = temp
	}
	type change struct {
		from, to int // of the file's text
		text     string
	}
	changes, texts := map[string][]change{}, map[string]string{}
	what := ""
	for _, r := range planted {
		what = cmp.Or(r.what, what)
		if texts[r.file] == "" {
			b, err := os.ReadFile(filepath.Join(root, r.file))
			if err != nil {
				t.Fatal(err)
			}
			texts[r.file] = string(b)
		}
		if n := strings.Count(texts[r.file], r.old); n != 1 {
			t.Errorf("%q: %s has %d times, and not once: %s\nThe list of planted bugs must follow the code.", what, r.file, n, r.old)
			continue
		}
		from := strings.Index(texts[r.file], r.old)
		changes[r.file] = append(changes[r.file], change{from, from + len(r.old), strings.ReplaceAll(r.new, "BUG", fmt.Sprintf("planted(%q)", what))})
	}
	if t.Failed() {
		t.FailNow()
	}
	for name, list := range changes {
		text := texts[name]
		slices.SortFunc(list, func(a, b change) int { return cmp.Compare(b.from, a.from) })
		for i, c := range list {
			if i > 0 && c.to > list[i-1].from {
				t.Fatalf("%s: two planted bugs change the same text: %s", name, text[c.from:c.to])
			}
			text = text[:c.from] + c.text + text[c.to:]
		}
		write(name, text)
		write(filepath.Join(filepath.Dir(name), "planted.go"), fmt.Sprintf(hook, packageLine.FindStringSubmatch(text)[1]))
	}
	b, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		t.Fatal(err)
	}
	overlay := filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(overlay, b, 0o600); err != nil {
		t.Fatal(err)
	}
	return overlay
}

var packageLine = regexp.MustCompile(`(?m)^package (\w+)$`)
