package releases_test

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/format/describe"
	"graven/internal/format/record"
)

// checkDescriptions requires words for every record of every log under dir.
func checkDescriptions(t *testing.T, dir string) {
	t.Helper()
	records := 0
	must(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !strings.HasPrefix(e.Name(), "log-") || filepath.Ext(path) != ".jsonl" {
			return err
		}
		log, err := os.ReadFile(path)
		vault := filepath.Dir(filepath.Dir(path))
		for line := range bytes.Lines(log) {
			r, err := record.Parse(bytes.TrimSuffix(line, []byte("\n")))
			must(t, err)
			d := describe.Record(r, wideOps(t, vault, r), describe.Source{ReadLedger: strings.HasSuffix(vault, ".reads")})
			if d.Unknown || d.What == "" {
				t.Errorf("%s, record %d: %s", path, r.Seq, d)
			}
			records++
		}
		return err
	}))
	if records == 0 {
		t.Errorf("%s has no records", dir)
	}
}

// wideOps finds the op lines of a wide transaction in a vault's blocks. Opening the vault could change its files.
func wideOps(t *testing.T, vault string, r *record.Record) []record.Op {
	t.Helper()
	tx, ok := r.Body.(*record.Tx)
	if !ok || tx.Wide == nil {
		return nil
	}
	for _, pattern := range []string{"blocks/open/log-*.blk", "blocks/sealed/*/*.blk"} {
		files, err := filepath.Glob(filepath.Join(vault, pattern))
		must(t, err)
		for _, file := range files {
			block, err := os.ReadFile(file)
			must(t, err)
			_, frame, _ := bytes.Cut(block, []byte(tx.Wide.Lines.Hex()))
			if start := bytes.Index(frame, []byte(`{"op":`)); start >= 0 {
				ops, _, err := tx.Wide.Open(frame[start:][:tx.Wide.Size])
				must(t, err)
				return ops
			}
		}
	}
	t.Fatalf("%s has no op lines for record %d", vault, r.Seq)
	return nil
}
