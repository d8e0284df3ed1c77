package e2e_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// secondReader finds the reader that somebody wrote in another language, from
// docs/format.md alone. Its function reads vaults' folders.
func secondReader(t *testing.T) func(folders ...string) (out, errs string, err error) {
	t.Helper()
	python, err := exec.LookPath("python3")
	if err != nil {
		t.Skip("SKIPPED: there is no python3 on this machine")
	}
	return func(folders ...string) (string, string, error) {
		var out, errs bytes.Buffer
		cmd := exec.Command(python, append([]string{"../../../docs/reader.py"}, folders...)...)
		cmd.Stdout, cmd.Stderr = &out, &errs
		err := cmd.Run()
		return out.String(), errs.String(), err
	}
}

// TestSecondReaderWantsAFolder: without one it says how it is called.
func TestSecondReaderWantsAFolder(t *testing.T) {
	tally.FromCI(t)
	out, errs, err := secondReader(t)()
	var exit *exec.ExitError
	if !errors.As(err, &exit) || exit.ExitCode() != 2 || out != "" || !strings.HasPrefix(errs, "usage: python3 docs/reader.py ") {
		t.Errorf("%v, output %q, errors %q", err, out, errs)
	}
}

// lifeFiles are the files of a vault that a reader of log and blocks looks at.
type lifeFiles map[string][]byte

func lifeFilesOf(t testing.TB, d fsx.Disk) lifeFiles {
	t.Helper()
	files := lifeFiles{}
	others := []string{"vaults/main/checkpoint", "vaults/main/meta/host/clean", "vaults/main/" + signingKey}
	for _, name := range slices.Concat(vaulttest.Walk(t, d, "vaults/main/log"), vaulttest.Walk(t, d, "vaults/main/blocks"), others) {
		files[strings.TrimPrefix(name, "vaults/main/")] = vaulttest.ReadAll(d, name)
	}
	return files
}

func (f lifeFiles) write(t testing.TB, folder string) {
	t.Helper()
	for name, data := range f {
		path := filepath.Join(folder, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o777), os.WriteFile(path, data, 0o666)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.MkdirAll(filepath.Join(folder, "blocks", "open"), 0o777); err != nil { // it may be empty
		t.Fatal(err)
	}
}

// memoryDir is a folder for a test, in memory if there is such a place: of some
// ten small files a history, making them on a disk takes most of the time.
func memoryDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "graven-test-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// lifeSigns are what histories must have between them to be worth a test.
var lifeSigns = map[string]*regexp.Regexp{
	"a second version of a key":   regexp.MustCompile(`"n":2}`),
	"a version with a far link":   regexp.MustCompile(`"skip":[1-9]\d*,"n":(4|7)}`),
	"a delete":                    regexp.MustCompile(`{"op":"delete"`),
	"a put of a deleted key":      regexp.MustCompile(`"op":"put".*"if":{"absent":true},"prev":[1-9]`),
	"an append":                   regexp.MustCompile(`{"op":"append"`),
	"an op of a system space":     regexp.MustCompile(`"space":"00"`),
	"an op of the last space":     regexp.MustCompile(`"space":"ff"`),
	"a key that is no UTF-8":      regexp.MustCompile(`"key64":`),
	"a condition on an absence":   regexp.MustCompile(`"op":"if","key.*"absent":true`),
	"a condition on a seq":        regexp.MustCompile(`"if":{"seq":[1-9]`),
	"a condition on a value":      regexp.MustCompile(`"if":{"value":`),
	"a condition on a range":      regexp.MustCompile(`{"op":"if",("from"|"since")`),
	"a wide transaction":          regexp.MustCompile(`"wide":{`),
	"a chunked value":             regexp.MustCompile(`"chunks":`),
	"a block of chunks":           regexp.MustCompile(`"kind":"block",.*"time":"[^"]*","id"`),
	"a sealed block":              regexp.MustCompile(`"kind":"block",.*"number":[1-9]`),
	"a commit above the tenth":    regexp.MustCompile(`"height":1\d,`),
	"a transaction with an id":    regexp.MustCompile(`"id":"[^"]`),
	"an actor that needs escapes": regexp.MustCompile(`"actor":"ü `),
}

// TestSecondReader lets the second reader recompute tree root and state root of
// many histories. They are dealt out to as many processes as there are processors.
func TestSecondReader(t *testing.T) {
	tally.FromCI(t)
	read := secondReader(t)
	lives := tally.RareCases(100, 250, 2000, 10_000)
	type count struct {
		records, files int
		signs          map[string]bool
	}
	const deal = 100
	counts := make([]count, lives/deal)
	t.Run("lives", func(t *testing.T) {
		for i := range counts {
			t.Run(fmt.Sprint(i*deal), func(t *testing.T) {
				t.Parallel()
				c := &counts[i]
				c.signs = map[string]bool{}
				dir, want := memoryDir(t), ""
				var folders []string
				for life := range deal {
					mem, says := vaulttest.RandomLife(t, uint64(tally.FirstSeed(lives)+i*deal+life))
					files := lifeFilesOf(t, mem)
					folder := filepath.Join(dir, fmt.Sprint(life))
					files.write(t, folder)
					folders, want = append(folders, folder), want+says
					for name, data := range files {
						if strings.HasSuffix(name, ".jsonl") {
							c.files++
							c.records += bytes.Count(data, []byte{'\n'})
							for sign, pattern := range lifeSigns {
								c.signs[sign] = c.signs[sign] || pattern.Match(data)
							}
						}
					}
				}
				if got, errs, err := read(folders...); err != nil || got != want {
					t.Fatalf("%v %s\n%s", err, errs, vaulttest.FirstDifference(got, want))
				}
			})
		}
	})
	var all count
	all.signs = map[string]bool{}
	for _, c := range counts {
		all.records, all.files = all.records+c.records, all.files+c.files
		for sign, seen := range c.signs {
			all.signs[sign] = all.signs[sign] || seen
		}
	}
	t.Logf("%d histories agree, with %d records in %d files", lives, all.records, all.files)
	for sign := range lifeSigns {
		if !all.signs[sign] {
			t.Errorf("no history has %s", sign)
		}
	}
	if all.records < lives*15 || all.files < lives*3/2 {
		t.Errorf("only %d records in %d files", all.records, all.files)
	}
}
