package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"graven/internal/testkit/tally"
)

// sampleModule writes a module with tests at each depth, and a copy of package tally.
func sampleModule(t *testing.T) string {
	for _, name := range []string{"GRAVEN_RELEASE", "GRAVEN_DEEP", "GRAVEN_ALL_TESTS"} {
		t.Setenv(name, "")
	}
	t.Setenv("GOFLAGS", strings.ReplaceAll(os.Getenv("GOFLAGS"), "-count=1", ""))
	const head = "package p\nimport (\"testing\"; \"sample/tally\")\n"
	files := fstest.MapFS{
		"go.mod": {Data: []byte("module sample\n\ngo 1.26\n")},
		"mixed/a_test.go": {Data: []byte(head + `func TestPlain(t *testing.T) { tally.SkipCheck(t, "no tape") }
func TestSweep(t *testing.T) { tally.Add(t, tally.Kills, tally.Cases(1, 5, 9)) }
func TestRoot(t *testing.T) { tally.Skip(t, tally.Kills, 2, "no root") }
func TestSlow(t *testing.T) { tally.FromCI(t) }`)},
		"deep/b_test.go": {Data: []byte(head + `func TestPlain(t *testing.T) { tally.FromCI(t) }
func TestHuge(t *testing.T) { tally.FromRelease(t) }`)},
	}
	for _, name := range []string{"tally.go", "depth.go", "release.go"} {
		text, err := os.ReadFile(filepath.Join("..", name))
		if err != nil {
			t.Fatal(err)
		}
		files["tally/"+name] = &fstest.MapFile{Data: text}
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}
	return dir
}

// expectOutcomes runs the tests of the sample, and returns the report and its text.
func expectOutcomes(t *testing.T, dir, args string, expected ...string) (*report, string) {
	t.Helper()
	var out strings.Builder
	r := newReport(&out)
	err := run(r, append([]string{"-C", dir}, strings.Fields(args+" -vet=off ./...")...))
	var actual []string
	for _, line := range r.outcomes {
		actual = append(actual, strings.Join(strings.Fields(strings.ReplaceAll(line, "sample/", "")), " "))
	}
	slices.Sort(actual)
	if err != nil || !slices.Equal(actual, expected) {
		t.Errorf("%s: %v, outcomes %q, expected %q\n%s", args, err, actual, expected, &out)
	}
	return r, out.String()
}

func TestShallowRunIsCachedWithItsCounts(t *testing.T) {
	tally.FromCI(t)
	dir := sampleModule(t)
	for _, again := range []bool{false, true} {
		r, out := expectOutcomes(t, dir, "-select shallow -short",
			"left deep TestHuge make test-release", "left deep TestPlain .ci/run", "left mixed TestSlow .ci/run",
			"passed mixed TestPlain", "passed mixed TestSweep", "skipped mixed TestPlain (one check) no tape", "skipped mixed TestRoot no kills: no root")
		notes := []string{`{"kind":"kills","test":"TestSweep","n":1}`, `{"kind":"kills","test":"TestRoot","n":2,"skip":"no root"}`}
		if !slices.Equal(r.notes, notes) {
			t.Errorf("notes %q, expected %q", r.notes, notes)
		}
		if !strings.HasSuffix(out, "2 passed, 0 failed, 2 skipped, 2 left to .ci/run, 1 left to make test-release\n") {
			t.Errorf("wrong last line:\n%s", out)
		}
		if strings.Contains(out, "sample/deep") {
			t.Errorf("a package with only deeper tests ran:\n%s", out)
		}
		if again && !strings.Contains(out, "(cached)") {
			t.Errorf("the second run was not cached:\n%s", out)
		}
	}
}

func TestSelections(t *testing.T) {
	tally.FromCI(t)
	dir := sampleModule(t)
	expectOutcomes(t, dir, "-select sweeps", "passed mixed TestSweep", "skipped mixed TestRoot no kills: no root")
	// Together the parts have each deeper test once, and not the namesake of one.
	expectOutcomes(t, dir, "-select deeper -part 1/2", "passed deep TestPlain", "passed mixed TestSlow", "passed mixed TestSweep")
	expectOutcomes(t, dir, "-select deeper -part 2/2", "left deep TestHuge make test-release", "skipped mixed TestRoot no kills: no root")
	t.Setenv("GRAVEN_ALL_TESTS", "1")
	expectOutcomes(t, dir, "-select all -without ./mixed -short", "left deep TestHuge make test-release", "passed deep TestPlain")

	for _, args := range []string{"-select all", "-select some ./...", "-select all -part 3/2 ./...", "-select concurrent ./..."} {
		if run(newReport(t.Output()), append([]string{"-C", dir}, strings.Fields(args)...)) == nil {
			t.Errorf("%s was accepted", args)
		}
	}
}
