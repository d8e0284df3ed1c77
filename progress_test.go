package graven

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/fsx"
)

// progressLog records what an operation reports as its progress.
type progressLog struct{ done, total []int64 }

func (w *progressLog) Progress(done, total int64) {
	w.done, w.total = append(w.done, done), append(w.total, total)
}

// verify requires steady progress from the start up to exactly the total.
func (w *progressLog) verify(t *testing.T, what string, total int64) {
	t.Helper()
	if len(w.done) == 0 {
		t.Fatalf("%s reported no progress", what)
	}
	before := int64(0)
	for i, done := range w.done {
		if done < before || done > w.total[i] || done-before > total/2 {
			t.Fatalf("%s: %d of %d bytes after %d", what, done, w.total[i], before)
		}
		before = done
	}
	if last := w.total[len(w.total)-1]; before != last || last < total*99/100 || last > total*101/100 {
		t.Errorf("%s ended at %d of %d bytes, expected a total of %d", what, before, last, total)
	}
}

func TestProgressHasATrueTotal(t *testing.T) {
	mem, ctx := fsx.NewMem(), t.Context()
	s := newScript(t, mem, small)
	for i := range 30 {
		s.group(put(fmt.Sprint("k", i), fmt.Sprint("value ", i)))
	}
	var large strings.Builder // stored in chunks, which a check reads twice
	for i := range 6000 {
		fmt.Fprintln(&large, i)
	}
	s.group(s.stage("large", large.String()))
	s.close()
	store, err := Open(ctx, scriptHost(mem, 4), scriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	info := store.Describe("main")
	size := info.LogBytes + info.BlockBytes

	repair := &progressLog{}
	if _, err := store.Repair(ctx, "main", fsx.Under(mem.Clone(), mainVault), RepairOptions{Progress: repair}); err != nil {
		t.Fatal(err)
	}
	repair.verify(t, "repair", size)

	for name, o := range map[string]CheckOptions{"check": {}, "quick check": {Quick: true}, "rebuild": {Rebuild: true}} {
		w, total := &progressLog{}, size
		if o.Progress = w.Progress; o.Quick {
			total = info.LogBytes
		}
		if _, err := store.Check(ctx, "main", o); err != nil {
			t.Fatal(err)
		}
		w.verify(t, name, total)
		if w.total[0] != total {
			t.Errorf("%s began with a total of %d bytes, expected %d", name, w.total[0], total)
		}
	}

	target, w := fsx.NewMem(), &progressLog{}
	report, err := store.Backup(ctx, "main", target, BackupOptions{Progress: w.Progress})
	if err != nil {
		t.Fatal(err)
	}
	w.verify(t, "backup", report.Bytes)
	backup, err := DescribeBackup(target)
	if err != nil {
		t.Fatal(err)
	}
	w = &progressLog{}
	if _, err := store.Backup(ctx, "main", target, BackupOptions{Progress: w.Progress}); err != nil {
		t.Fatal(err)
	}
	w.verify(t, "second backup", backup.Bytes-backup.SealedBytes)

	into, err := OpenForRestore(ctx, scriptHost(fsx.NewMem(), 5), scriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	defer into.Close()
	w = &progressLog{}
	if _, err := into.Restore(ctx, BackupIn(target), RestoreOptions{Progress: w.Progress}); err != nil {
		t.Fatal(err)
	}
	w.verify(t, "restore", backup.Bytes)
}

func TestManifestSavedByAnEditor(t *testing.T) {
	s := backedUpVault(t, fsx.NewMem())
	defer s.close()
	target := fsx.NewMem()
	s.backup(target, BackupOptions{})
	text := string(readAll(target, manifestFile))
	want, err := parseManifest([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	wide := []byte{0xff, 0xfe}
	for _, r := range text {
		wide = append(wide, byte(r), byte(r>>8))
	}
	crlf := strings.ReplaceAll(text, "\n", "\r\n")
	for name, saved := range map[string]string{
		"CRLF": crlf, "byte order mark": "\ufeff" + text, "UTF-16": string(wide),
		"no final newline": strings.TrimSuffix(text, "\n"), "blank lines": text + "\n \n",
	} {
		if got, err := readSavedManifest(strings.NewReader(saved)); err != nil || !got.equal(want) {
			t.Errorf("%s: %v", name, err)
		}
	}
	for name, saved := range map[string]string{
		"edited":              strings.Replace(crlf, "# length 1", "# length 2", 1),
		"inner blank line":    strings.Replace(crlf, "# length", "\r\n# length", 1),
		"endless blank lines": text + string(bytes.Repeat([]byte{'\n'}, 1<<16)),
		"binary":              strings.Repeat("\x00", 1<<17),
	} {
		if _, err := readSavedManifest(strings.NewReader(saved)); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
