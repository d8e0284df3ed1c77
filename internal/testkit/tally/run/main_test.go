package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestRun runs the real go test on a small module, with each way that a test can end.
func TestRun(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"go.mod": "module sample\n\ngo 1.26\n",
		"a_test.go": `package sample
import ("os"; "testing")
func TestPass(t *testing.T) { t.Log("chatter") }
func TestSkip(t *testing.T) { t.Log("first"); t.Skip("no tape drive") }
func TestSkipNow(t *testing.T) { t.Run("sub", func(t *testing.T) { t.SkipNow() }) }
func TestFail(t *testing.T) { t.Error("wrong sum") }
func TestExit(t *testing.T) { t.Log("last words"); os.Exit(3) }
`,
		"broken/b_test.go": "package broken\nvar _ = missing\n",
	} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		args  string
		ok    bool
		shown []string
	}{
		{"-run Pass|Skip", true, []string{
			"ok  \tsample", "s CPU\n", "skipped: sample TestSkip: no tape drive\n", "skipped: sample TestSkipNow/sub: no reason given\n", "2 passed, 0 failed, 2 skipped\n",
		}},
		{"-run Pass|Fail", false, []string{"wrong sum", "1 passed, 1 failed, 0 skipped\n"}},
		{"-run Pass|Exit", false, []string{"last words", "1 passed, 1 failed, 0 skipped\n"}},
		{"-run Nothing", false, []string{"0 passed, 0 failed, 0 skipped\n"}},
		{"-run Pass ./...", false, []string{"undefined: missing", "[build failed]"}},
	} {
		var out strings.Builder
		err := run(newReport(&out), append([]string{"-C", dir, "-vet=off"}, strings.Fields(c.args)...))
		if (err == nil) != c.ok || strings.Contains(out.String(), "chatter") {
			t.Errorf("%s: error %v, output:\n%s", c.args, err, &out)
		}
		for _, text := range c.shown {
			if !strings.Contains(out.String(), text) {
				t.Errorf("%s: the output lacks %q:\n%s", c.args, text, &out)
			}
		}
	}
}

func TestCutTimes(t *testing.T) {
	rest, sum := cutTimes([]string{"PASS\n", "0m0,25s 0m0,00s\n", "1m1.500000s 0m2.250000s\n", "3s\n"})
	if strings.Join(rest, "") != "PASS\n3s\n" || sum != 64*time.Second {
		t.Errorf("got %q and %v", rest, sum)
	}
}
