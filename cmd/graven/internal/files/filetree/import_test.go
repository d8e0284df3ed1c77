package filetree

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// memoryVault is a vault in memory with hooks for faults.
type memoryVault struct {
	values  map[string][]byte
	refuses map[string]bool
	midway  func() // runs after the first byte of each value is read
	commits int
	gets    int
}

type memoryContent []byte

func (c memoryContent) ID() record.ID { return record.IDOf(c) }
func (c memoryContent) Size() uint64  { return uint64(len(c)) }
func (c memoryContent) Discard()      {}

func (v *memoryVault) Get(key []byte) (ledger.Entry, error) {
	v.gets++
	return v.entry(key)
}

func (v *memoryVault) entry(key []byte) (ledger.Entry, error) {
	value, ok := v.values[string(key)]
	if !ok {
		return ledger.Entry{}, base.ErrNotFound
	}
	return ledger.Entry{Key: key, Seq: 1, Live: true, Size: uint64(len(value)), Value: record.IDOf(value)}, nil
}

func (v *memoryVault) List(q ledger.Query) iter.Seq2[ledger.Entry, error] {
	return func(yield func(ledger.Entry, error) bool) {
		for _, key := range slices.Sorted(maps.Keys(v.values)) {
			if strings.HasPrefix(key, string(q.Prefix)) && !yield(v.entry([]byte(key))) {
				return
			}
		}
	}
}

func (v *memoryVault) ListToRead(q ledger.Query) iter.Seq2[ledger.Entry, error] { return v.List(q) }

func (v *memoryVault) WriteValue(w io.Writer, e ledger.Entry) error {
	_, err := w.Write(v.values[string(e.Key)])
	return err
}

func (v *memoryVault) Keeps(ledger.Entry) (bool, error) { return true, nil }

func (v *memoryVault) Admits(context.Context, []Change) error { return nil }

func (v *memoryVault) WriteOnce([]byte) bool                   { return false }
func (v *memoryVault) EverHeld([]byte, record.ID, uint64) bool { return false }

func (v *memoryVault) Stage(_ context.Context, _ []byte, r io.Reader, progress func(int)) (Content, error) {
	first, err := io.ReadAll(io.LimitReader(r, 1))
	if progress(len(first)); v.midway != nil {
		v.midway()
	}
	rest, err2 := io.ReadAll(r)
	return memoryContent(append(first, rest...)), errors.Join(err, err2)
}

func (*memoryVault) ErasedSince([]byte, time.Time) ([]ledger.Entry, *ledger.Entry) { return nil, nil }

func (*memoryVault) StateOf(ledger.Entry) retention.State { return retention.Readable }

func (*memoryVault) Committed(uint64) bool { return false }

func (v *memoryVault) Commit(_ context.Context, changes []Change) error {
	v.commits++
	if slices.ContainsFunc(changes, func(c Change) bool { return v.refuses[string(c.Key)] }) {
		return &RefusedError{base.ErrLimit}
	}
	for _, c := range changes {
		if delete(v.values, string(c.Key)); c.Value != nil {
			v.values[string(c.Key)] = c.Value.(memoryContent)
		}
	}
	return nil
}

// numberedFiles makes n files of four bytes.
func numberedFiles(t *testing.T, n int) string {
	dir := t.TempDir()
	for i := range n {
		name := fmt.Sprintf("%04d", i)
		if err := os.WriteFile(filepath.Join(dir, name), []byte(name), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func importInto(t *testing.T, v Vault, dir string, o ImportOptions) (r ImportResult, skipped []string) {
	t.Helper()
	o.Skipped = func(path, why string) { skipped = append(skipped, filepath.Base(path)+": "+why) }
	tree, err := Scan(t.Context(), dir, o)
	if err != nil {
		t.Fatal(err)
	}
	defer tree.Close()
	if r, err = tree.Import(t.Context(), v); err != nil {
		t.Fatal(err)
	}
	return r, skipped
}

func TestRefusalsDoNotStopOthers(t *testing.T) {
	v := &memoryVault{values: map[string][]byte{}, refuses: map[string]bool{"0007": true, "0299": true}}
	r, skipped := importInto(t, v, numberedFiles(t, 300), ImportOptions{})
	if r.Stored != 298 || len(v.values) != 298 || !slices.Equal(skipped, []string{"0007: over the limit", "0299: over the limit"}) {
		t.Errorf("%+v, %d keys, skipped %q", r, len(v.values), skipped)
	}
	if v.commits > 2*(2*8+1) {
		t.Errorf("%d commits to find two refusals", v.commits)
	}
}

// TestChangingFile rewrites a file during the read, and keeps its size and modification time.
func TestChangingFile(t *testing.T) {
	dir := numberedFiles(t, 2)
	path := filepath.Join(dir, "0000")
	v := &memoryVault{values: map[string][]byte{"0000": []byte("earlier")}}
	v.midway = func() {
		v.midway = nil
		info, err := os.Stat(path)
		if err != nil || os.WriteFile(path, []byte("torn"), 0o666) != nil || os.Chtimes(path, info.ModTime(), info.ModTime()) != nil {
			t.Fatal("cannot rewrite the file")
		}
	}
	r, skipped := importInto(t, v, dir, ImportOptions{Delete: true})
	if r.Stored != 1 || r.Failed != 1 || string(v.values["0000"]) != "earlier" || !slices.Equal(skipped, []string{"0000: it changed while it was read"}) {
		t.Errorf("%+v, values %q, skipped %q", r, v.values, skipped)
	}
}

func TestProgressHasTrueTotal(t *testing.T) {
	var files int
	var done int64
	progress := func(f int, d, total int64) {
		if total != 12 || d < done || d > total {
			t.Errorf("%d of %d bytes after %d", d, total, done)
		}
		files, done = f, d
	}
	last, err := ParsePattern("0003")
	if err != nil {
		t.Fatal(err)
	}
	v := &memoryVault{values: map[string][]byte{"0000": []byte("0000"), "0001": []byte("diff")}}
	importInto(t, v, numberedFiles(t, 4), ImportOptions{Progress: progress, Exclude: []Pattern{last}})
	if files != 3 || done != 12 {
		t.Errorf("the import ended at %d files, %d bytes", files, done)
	}
	files, done = 0, 0
	if _, err := Export(t.Context(), v, t.TempDir(), ExportOptions{Progress: progress}); err != nil || files != 3 || done != 12 {
		t.Errorf("the export ended at %d files, %d bytes, %v", files, done, err)
	}
}

func TestListingReplacesLookups(t *testing.T) {
	for _, c := range []struct{ files, keys, gets int }{
		{singleLookups, singleLookups, singleLookups},
		{singleLookups + 1, singleLookups + 1, singleLookups},
		{40, 40 * keysPerFile, singleLookups},
		{40, 40*keysPerFile + 1, 40},
	} {
		v := &memoryVault{values: map[string][]byte{}}
		for i := range c.keys {
			v.values[fmt.Sprintf("%04d", i)] = fmt.Appendf(nil, "%04d", i)
		}
		v.values[fmt.Sprintf("%04d", c.files-1)] = []byte("diff")
		r, _ := importInto(t, v, numberedFiles(t, c.files), ImportOptions{})
		if r.Stored != 1 || r.Unchanged != c.files-1 || v.gets != c.gets {
			t.Errorf("%+v: %d lookups, %+v", c, v.gets, r)
		}
	}
}
