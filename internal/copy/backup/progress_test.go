package backup_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/copy/repair"
	"graven/internal/engine/base"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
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
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	for i := range 60 { // so that rescue.sh, which is one step, is a small part
		s.Group(vaulttest.Put(fmt.Sprint("k", i), fmt.Sprint("value ", i)))
	}
	var large strings.Builder // stored in chunks, which a check reads twice
	for i := range 6000 {
		fmt.Fprintln(&large, i)
	}
	s.Group(s.Stage("large", large.String()))
	s.Close()
	store, err := vaulttest.Open(ctx, vaulttest.ScriptHost(mem, 4), vaulttest.ScriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	info := store.Describe("main")
	size := info.LogBytes + info.BlockBytes

	mend := &progressLog{}
	if _, err := repair.Run(ctx, store, "main", fsx.Under(mem.Clone(), vaulttest.MainVault), repair.Options{Progress: mend}); err != nil {
		t.Fatal(err)
	}
	mend.verify(t, "repair", size)

	for name, o := range map[string]check.Options{"check": {}, "quick check": {Quick: true}, "rebuild": {Rebuild: true}} {
		w, total := &progressLog{}, size
		if o.Progress = w.Progress; o.Quick {
			total = info.LogBytes
		}
		if _, err := check.Run(ctx, store, "main", o); err != nil {
			t.Fatal(err)
		}
		w.verify(t, name, total)
		if w.total[0] != total {
			t.Errorf("%s began with a total of %d bytes, expected %d", name, w.total[0], total)
		}
	}

	target, w := fsx.NewMem(), &progressLog{}
	report, err := backup.Run(ctx, store, "main", target, backup.Options{Progress: w.Progress})
	if err != nil {
		t.Fatal(err)
	}
	w.verify(t, "backup", report.Bytes)
	saved, err := backup.Describe(target)
	if err != nil {
		t.Fatal(err)
	}
	w = &progressLog{}
	if _, err := backup.Run(ctx, store, "main", target, backup.Options{Progress: w.Progress}); err != nil {
		t.Fatal(err)
	}
	w.verify(t, "second backup", saved.Bytes-saved.SealedBytes)

	into, err := vaulttest.OpenForRestore(ctx, vaulttest.ScriptHost(fsx.NewMem(), 5), vaulttest.ScriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	defer into.Close()
	w = &progressLog{}
	if _, err := backup.Restore(ctx, into, backup.In(target), backup.RestoreOptions{Progress: w.Progress}); err != nil {
		t.Fatal(err)
	}
	w.verify(t, "restore", saved.Bytes)
}

func TestManifestSavedByAnEditor(t *testing.T) {
	s := vaulttest.BackedUpVault(t, fsx.NewMem())
	defer s.Close()
	target := fsx.NewMem()
	s.Backup(target, backup.Options{})
	text := string(vaulttest.ReadAll(target, backup.ManifestFile))
	want, err := backup.ParseManifest([]byte(text))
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
		if got, err := backup.ReadSavedManifest(strings.NewReader(saved)); err != nil || !got.Equal(want) {
			t.Errorf("%s: %v", name, err)
		}
	}
	for name, saved := range map[string]string{
		"edited":              strings.Replace(crlf, "# length 1", "# length 2", 1),
		"inner blank line":    strings.Replace(crlf, "# length", "\r\n# length", 1),
		"endless blank lines": text + string(bytes.Repeat([]byte{'\n'}, 1<<16)),
		"binary":              strings.Repeat("\x00", 1<<17),
	} {
		if _, err := backup.ReadSavedManifest(strings.NewReader(saved)); !errors.Is(err, base.ErrDamaged) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
