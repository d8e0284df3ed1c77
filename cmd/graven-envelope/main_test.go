//go:build linux || darwin || freebsd

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"

	"graven/internal/envelope"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// bin is a temporary folder for the programs, the guest and its cache. The tests share them.
var bin string

func TestMain(m *testing.M) {
	bin = must(os.MkdirTemp("", "graven-envelope-test-"))
	code := m.Run()
	must(0, os.RemoveAll(bin))
	os.Exit(code)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

var build = sync.OnceValue(func() string {
	out, err := exec.Command("go", "build", "-o", bin, ".").CombinedOutput()
	if err == nil {
		_, err = proctest.Build(bin)
	}
	if err == nil {
		out, err = exec.Command(program(), "build-guest", filepath.Join(bin, envelope.GuestFile)).CombinedOutput()
	}
	if err != nil {
		return err.Error() + "\n" + string(out)
	}
	return ""
})

func program() string { return filepath.Join(bin, "graven-envelope") }

// cache is the folder for the compiled guest. TestManual makes it the default one.
func cache() string {
	if runtime.GOOS == "darwin" {
		return filepath.Join(bin, "Library", "Caches", "graven-envelope")
	}
	return filepath.Join(bin, "graven-envelope.cache", "graven-envelope")
}

// needGuest builds graven, graven-envelope and the guest, once.
func needGuest(t *testing.T) {
	t.Helper()
	tally.FromCI(t)
	if failure := build(); failure != "" {
		t.Fatal(failure)
	}
}

// output runs a program of bin, and returns its standard output.
func output(t *testing.T, name string, args ...string) string {
	t.Helper()
	var complaints strings.Builder
	cmd := exec.CommandContext(t.Context(), filepath.Join(bin, name), args...)
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s%s", name, args, err, out, &complaints)
	}
	return string(out)
}

// TestDemo runs a program that has no guest next to it, as go run does.
func TestDemo(t *testing.T) {
	needGuest(t)
	must(0, os.MkdirAll(filepath.Join(bin, "alone"), 0o755))
	must(0, os.WriteFile(filepath.Join(bin, "alone", "graven-envelope"), must(os.ReadFile(program())), 0o755))
	kept := t.TempDir()
	out := output(t, "alone/graven-envelope", "demo", kept, "--cache", cache())
	for _, want := range []string{"verified: trades/3", "overwrite the first record: refused", "are sealed", "sign another history: refused", "intact: 8 records"} {
		if !strings.Contains(out, want) {
			t.Errorf("the output lacks %q:\n%s", want, out)
		}
	}
	if got := output(t, "graven", "--store", filepath.Join(kept, "exported"), "get", "trades/2"); got != "sell 40" {
		t.Errorf("the export has %q", got)
	}
}

// TestManual runs the blocks of docs/operate/envelope.md that are marked "sh test", as one script.
func TestManual(t *testing.T) {
	needGuest(t)
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("curl is not installed")
	}
	script := "trap 'kill $server 2>/dev/null || true' EXIT\n"
	blocks := regexp.MustCompile("(?s)```sh test\n(.*?)```").FindAllSubmatch(must(os.ReadFile("../../docs/operate/envelope.md")), -1)
	for _, block := range blocks {
		script += string(block[1])
	}
	cmd := exec.CommandContext(t.Context(), "sh", "-exc", script)
	cmd.Dir = t.TempDir()
	cmd.Env = append(cmd.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "HOME="+bin, "XDG_CACHE_HOME="+filepath.Dir(cache()))
	if out, err := cmd.CombinedOutput(); err != nil || len(blocks) < 5 {
		t.Errorf("%d blocks: %v\n%s", len(blocks), err, out)
	}
}

func TestMistakes(t *testing.T) {
	t.Chdir(t.TempDir())
	must(0, os.WriteFile("text", []byte("a token that others can read"), 0o600))
	must(0, os.Chmod("text", 0o644))
	for _, c := range []struct {
		line string
		code int
		want string
	}{
		{"init all/a", 0, "graven.local/"},
		{"init all/a", 6, "not empty"},
		{"init all/a", 6, "graven-envelope key all/a"},
		{"key none", 3, "there is no envelope"},
		{"init", 2, "--help"},
		{"init b --size 1G", 2, "requires --image"},
		{"init b --image --size 1K", 2, "at least 64M"},
		{"init b --image --size 99999999999T", 2, "whole number of bytes"},
		{"init b --image --device text", 2, "none of the others"},
		{"init b --origin a+b", 2, "origin"},
		{"init b --device text", 6, "--force"},
		{"serve none", 3, "graven-envelope init"},
		{"serve all", 2, "add --tenants"},
		{"serve all/a/store", 3, "there is no envelope"},
		{"serve all/a --memory 8G", 2, "128M to 4G"},
		{"serve all/a --token-file text", 2, "chmod 600"},
		{"serve all/a --listen :0", 2, "requires --tls-cert"},
		{"serve all/a --listen 127.0.0.1:0 --cache cache --guest text", 2, "not a WebAssembly module"},
		{"export all/a copy", 2, "already an ordinary store"},
		{"export none copy", 3, "no such file"},
	} {
		var out strings.Builder
		if code := run(t.Context(), strings.Fields(c.line), &out, &out); code != c.code || !strings.Contains(out.String(), c.want) {
			t.Errorf("%s: exit code %d and %q, expected %d and %q", c.line, code, &out, c.code, c.want)
		}
	}
}
