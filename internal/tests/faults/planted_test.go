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
	"sync/atomic"
	"testing"

	"graven/internal/testkit/tally"
)

// A test that has caught nothing proves nothing. So here are defects, each with the test
// that must fail because of it: see subsystems in planted_list_test.go.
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
	for pkg, names := range testsOf(plantedRows()) {
		files, _ := filepath.Glob(filepath.Join("..", "..", "..", pkg, "*_test.go")) // the pattern is valid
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

// TestPlantedBugs plants one defect after the other.
func TestPlantedBugs(t *testing.T) {
	tally.FromCI(t)
	b := &plantedBuild{overlay: plant(t), dir: t.TempDir(), built: map[string]error{}}
	for _, s := range subsystems {
		all, bugs := bugsOf(s.rows()), bugsOf(s.fromCI)
		if tally.Release() {
			bugs = all
		}
		t.Run(fmt.Sprintf("%s: %d of %d", s.name, len(bugs), len(all)), func(t *testing.T) {
			t.Parallel()
			var caught atomic.Int64
			t.Cleanup(func() { tally.Add(t, tally.PlantedBugs, int(caught.Load())) })
			for _, r := range bugs {
				t.Run(r.what, func(t *testing.T) {
					t.Parallel()
					b.mustCatch(t, r)
					caught.Add(1)
				})
			}
		})
	}
}

// mustCatch requires that a bug's test passes without the bug, and fails with it. A skipped test does neither.
func (b *plantedBuild) mustCatch(t *testing.T, r row) {
	t.Helper()
	pkg, test, _ := strings.Cut(r.test, " ")
	file, err := b.binary(pkg)
	if err != nil {
		t.Fatal(err)
	}
	clean, _ := b.clean.LoadOrStore(r.test, sync.OnceValues(func() (string, error) { return runPlanted(file, pkg, test, "") }))
	out, err := clean.(func() (string, error))()
	if err != nil || !strings.Contains(out, "--- PASS: "+test+" ") {
		t.Fatalf("%s of %s does not pass without a bug, so it can catch none (error: %v):\n%s", test, pkg, err, tail(out))
	}
	out, _ = runPlanted(file, pkg, test, r.what) // it says what failed
	if strings.Contains(out, "panic: test timed out") {
		t.Fatalf("it does not end:\n%s", tail(out))
	}
	if !strings.Contains(out, "--- FAIL: "+test+" ") && !strings.Contains(out, "\npanic: ") {
		t.Fatalf("%s of %s does not see it:\n%s", test, pkg, tail(out))
	}
}

// plantedBuild builds the tests of a package, with all defects, when they are first needed.
type plantedBuild struct {
	overlay, dir string
	clean        sync.Map // by row.test: a function that runs the test once without a bug

	mu    sync.Mutex       // held during a build, so that shared packages are compiled once
	built map[string]error // by package
}

// binary is the file of a package's tests.
func (b *plantedBuild) binary(pkg string) (string, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	file := filepath.Join(b.dir, strings.ReplaceAll(pkg, "/", "-")+".test")
	if _, done := b.built[pkg]; !done {
		// Vet and debug information would take longer than most of the tests, and inlining is a third of the compiler's time.
		out, err := exec.Command("go", "test", "-c", "-vet=off", "-gcflags=graven/...=-l -dwarf=false", "-ldflags=-s -w", "-overlay", b.overlay, "-o", file, path.Join("graven", pkg)).CombinedOutput()
		if err != nil {
			err = fmt.Errorf("the planted bugs do not build: %w\n%s", err, out)
		}
		b.built[pkg] = err
	}
	return file, b.built[pkg]
}

// runPlanted runs a test at its short size, with a bug or without, and returns what it prints.
func runPlanted(binary, pkg, test, bug string) (string, error) {
	cmd := exec.Command(binary, "-test.v", "-test.short", "-test.timeout=10m", "-test.failfast", "-test.run", "^"+test+"$")
	cmd.Dir = filepath.Join("..", "..", "..", pkg)
	cmd.Env = append(os.Environ(), "GRAVEN_PLANTED="+bug, "GRAVEN_ALL_TESTS=1", "GRAVEN_TALLY=", "GRAVEN_DEEP=", "GRAVEN_RELEASE=")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// tail is the end of what a test printed.
func tail(out string) string { return out[max(0, len(out)-2000):] }

// plant writes the changed sources, and returns the file that tells the compiler of them.
func plant(t *testing.T) string {
	t.Helper()
	root, err := filepath.Abs("../../..")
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
	for _, r := range plantedRows() {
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
