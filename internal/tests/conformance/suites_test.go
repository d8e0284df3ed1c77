package conformance

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"graven/internal/testkit/tally"
)

// checkSummary fails unless a suite's output says that tests ran, and reports skipped ones as missing.
func checkSummary(t *testing.T, output, ran, skipped string) {
	t.Helper()
	count := regexp.MustCompile(ran).FindString(output)
	if count == "" {
		t.Fatalf("the suite ran no test:\n%s", output)
	}
	t.Log(count)
	for _, skip := range regexp.MustCompile(skipped).FindAllString(output, -1) {
		tally.SkipCheck(t, skip)
		// Public test files are not part of the repository, so nothing can install them.
		if !strings.Contains(skip, "not beside the repository") {
			Missing(t, "something that the suite needs")
		}
	}
}

func (c checkout) pythonSuite(t *testing.T) {
	env := []string{"GRAVEN_BINARY=" + c.forSuites(t), "PYTHONDONTWRITEBYTECODE=1"}
	output := run(t, filepath.Join(c.root, "clients/python"), env, Python(t), "-m", "unittest", "discover", "-v", "-s", "tests")
	checkSummary(t, output, `(?m)^Ran [1-9]\d* tests`, `(?m)^.*\bskipped ['\x22].*$`)
}

func (c checkout) typescriptSuite(t *testing.T) {
	dir := filepath.Join(c.root, "clients/typescript")
	files, err := filepath.Glob(filepath.Join(dir, "test/*.test.js"))
	if err != nil || len(files) == 0 {
		t.Fatalf("found no test files in %s: %v", dir, err)
	}
	env := []string{"GRAVEN_BINARY=" + c.forSuites(t), Unpack(t, c.tarballFile(t))}
	output := run(t, dir, env, append([]string{Node(t), "--test", "--test-reporter=tap"}, files...)...)
	checkSummary(t, output, `(?m)^# pass [1-9]\d*`, `(?m)^.* # (SKIP|TODO)\b.*$`)
}
