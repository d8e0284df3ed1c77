package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/testkit/tally"
)

// TestGoTree takes the Go toolchain's own source, over 10,000 files, in and out
// again: identical, now and as it was before a change; a second import writes
// nothing.
func TestGoTree(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	src, least := filepath.Join(goroot(t), "src"), 10_000
	if !tally.Release() {
		src, least = partOfTree(t, src, "fmt", "os", "net"), 500
	}
	store := filepath.Join(t.TempDir(), "store")
	mustRun(t, store, "init")
	mustRun(t, store, "import", src, "--prefix", "src/")
	if n := strings.Count(mustRun(t, store, "list"), "\n"); n < least {
		t.Fatalf("%d keys, want over %d", n, least)
	}
	sameExport(t, store, src, "src/")
	before := mustRun(t, store, "-o", "json", "status")
	if out := mustRun(t, store, "import", src, "--prefix", "src/"); out != "" {
		t.Errorf("the second import wrote %s", out)
	}
	if after := mustRun(t, store, "-o", "json", "status"); after != before {
		t.Errorf("the second import changed the vault: %s, was %s", after, before)
	}

	size := strings.Split(mustRun(t, store, "checkpoint"), "\n")[1]
	change := t.TempDir()
	for _, name := range []string{"fmt/print.go", "a new file", "os/exec/exec.go"} {
		name = filepath.Join(change, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o777); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte("changed\n"), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	first := parseReceipt(t, strings.TrimSpace(mustRun(t, store, "import", change, "--prefix", "src/")))
	if size != uintText(first.seq) {
		t.Fatalf("the change is record %d, the size before it was %s", first.seq, size)
	}
	mustRun(t, store, "delete", "src/go.mod")
	sameExport(t, store, src, "src/", "--at", uintText(first.seq-1))
	for _, c := range []struct{ prefix, name string }{{"src/fmt/", "print.go"}, {"src/a", " new file"}, {"src/os/exec/", "exec.go"}} {
		now := t.TempDir()
		mustRun(t, store, "export", now, "--prefix", c.prefix)
		if b, err := os.ReadFile(filepath.Join(now, c.name)); string(b) != "changed\n" {
			t.Errorf("%s%s: %q, %v", c.prefix, c.name, b, err)
		}
	}
	if out := mustRun(t, store, "list", "src/go.mod"); out != "" {
		t.Errorf("a deleted key is listed: %s", out)
	}
}

// partOfTree copies go.mod and some folders of the Go source into a temporary folder.
func partOfTree(t *testing.T, src string, folders ...string) string {
	t.Helper()
	part := t.TempDir()
	for _, name := range folders {
		if err := os.CopyFS(filepath.Join(part, name), os.DirFS(filepath.Join(src, name))); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(part, "go.mod"), readFile(t, filepath.Join(src, "go.mod")), 0o666); err != nil {
		t.Fatal(err)
	}
	return part
}
