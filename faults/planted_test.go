package faults

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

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

// TestPlantedBugs plants one defect after the other.
func TestPlantedBugs(t *testing.T) {
	overlay := plant(t)
	tests := map[string][]string{} // by package, those that must catch something
	bugs := 0
	for _, r := range planted {
		pkg, test, _ := strings.Cut(r.test, " ")
		if r.what == "" || testing.Short() && pkg != "merkle" {
			continue // short: what is built and run in a moment
		}
		bugs++
		if !slices.Contains(tests[pkg], test) {
			tests[pkg] = append(tests[pkg], test)
		}
	}
	bin := t.TempDir()
	for pkg := range tests {
		// Vet and debug information would take longer than most of the tests.
		out, err := exec.Command("go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay", overlay, "-o", binary(bin, pkg), path.Join("graven", pkg)).CombinedOutput()
		if err != nil {
			t.Fatalf("the planted bugs do not build: %v\n%s", err, out)
		}
	}
	t.Run("none", func(t *testing.T) {
		for pkg, names := range tests {
			t.Run(pkg, func(t *testing.T) {
				t.Parallel()
				out := run(t, bin, pkg, "", names...)
				for _, name := range names {
					if !strings.Contains(out, "--- PASS: "+name+" ") {
						t.Errorf("%s does not pass without a bug, so it can catch none:\n%s", name, tail(out))
					}
				}
			})
		}
	})
	t.Run("bug", func(t *testing.T) {
		for _, r := range planted {
			pkg, test, _ := strings.Cut(r.test, " ")
			if r.what == "" || !slices.Contains(tests[pkg], test) {
				continue
			}
			t.Run(r.what, func(t *testing.T) {
				t.Parallel()
				began := time.Now()
				out := run(t, bin, pkg, r.what, test)
				if !strings.Contains(out, "--- FAIL: "+test+" ") && !strings.Contains(out, "\npanic: ") {
					t.Errorf("%s of %s does not see it:\n%s", test, pkg, tail(out))
					return
				}
				t.Logf("caught by %s of %s in %.1f s", test, pkg, time.Since(began).Seconds())
			})
		}
	})
	if !t.Failed() {
		tally.Add(t, tally.PlantedBugs, bugs)
	}
}

// binary is the file of a package's tests.
func binary(bin, pkg string) string {
	return filepath.Join(bin, strings.ReplaceAll(path.Join("graven", pkg), "/", "-")+".test")
}

// run runs tests of a package, with a bug or without, and returns what they print.
func run(t *testing.T, bin, pkg, bug string, names ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary(bin, pkg), "-test.v", "-test.short", "-test.run", "^("+strings.Join(names, "|")+")$")
	cmd.Dir = filepath.Join("..", pkg)
	cmd.Env = append(os.Environ(), "GRAVEN_PLANTED="+bug, "GRAVEN_TALLY=", "GRAVEN_DEEP=")
	out, _ := cmd.CombinedOutput() // it says what failed
	if ctx.Err() != nil {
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
			t.Fatalf("%q: %s has %d times, and not once: %s\nThe list of planted bugs must follow the code.", what, r.file, n, r.old)
		}
		from := strings.Index(texts[r.file], r.old)
		changes[r.file] = append(changes[r.file], change{from, from + len(r.old), strings.ReplaceAll(r.new, "BUG", fmt.Sprintf("planted(%q)", what))})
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
