package backup_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"strings"
	"testing"
	"testing/iotest"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// wire connects Send to Receive. Its functions may change the request and the response.
type wire struct {
	request, response func([]byte) []byte
	sent              int // bytes of the last response
}

func (w *wire) run(s *vaulttest.Script, to fsx.Disk, o backup.Options) (*backup.Report, error) {
	ask := func(ctx context.Context, request []byte) (io.ReadCloser, error) {
		if w.request != nil {
			request = w.request(request)
		}
		held, err := backup.ParseHeld(request)
		if err != nil {
			return nil, err
		}
		var out bytes.Buffer
		err = backup.Send(ctx, s.Vault, held, &out)
		response := out.Bytes()
		if w.sent = len(response); w.response != nil {
			response = w.response(response)
		}
		return io.NopCloser(bytes.NewReader(response)), err
	}
	return backup.ReceiveResuming(context.Background(), backup.Source{Name: "main", Ask: ask}, to, o)
}

func (w *wire) must(s *vaulttest.Script, to fsx.Disk, o backup.Options) *backup.Report {
	s.T.Helper()
	r, err := w.run(s, to, o)
	if err != nil {
		s.T.Fatal(err)
	}
	return r
}

func TestAReceivedBackupEqualsALocalOne(t *testing.T) {
	var w wire
	s, to := vaulttest.BackedUpVault(t, fsx.NewMem()), fsx.NewMem()
	for round := range 12 {
		for i := range round % 3 {
			s.Group(vaulttest.Put(fmt.Sprint(round, "/", i), strings.Repeat(fmt.Sprint(round, i), 5)))
		}
		if round%4 == 3 {
			s.Grow(round)
		}
		if round%5 == 4 { // the two kinds extend each other
			resuming.must(s, to, backup.Options{})
			continue
		}
		w.must(s, to, backup.Options{Verify: round == 7})
		sameAsAFirstBackup(t, s, to)
	}
	vaulttest.MustRestore(t, to)

	full := (&wire{}).must(s, fsx.NewMem(), backup.Options{})
	s.Group(vaulttest.Put("one", "more"))
	sentBytes := func(to fsx.Disk) int {
		w.must(s, to, backup.Options{})
		return w.sent
	}
	if all, added := sentBytes(fsx.NewMem()), sentBytes(to); int64(all-added) < full.Bytes*3/4 {
		t.Errorf("of %d bytes, %d were sent for a first backup and %d after one more record", full.Bytes, all, added)
	}
}

func TestWhatAReceivedBackupRepairs(t *testing.T) {
	tally.FromCI(t)
	var w wire
	s, intact := vaulttest.BackedUpVault(t, fsx.NewMem()), fsx.NewMem()
	w.must(s, intact, backup.Options{})
	s.Group(vaulttest.Put("one", "more"))
	for name, text := range retentiontest.Files(t, intact) {
		if name == backup.ManifestFile || name == backup.BackupLock {
			continue
		}
		flipped := bytes.Clone(text)
		flipped[len(text)/2] ^= 1
		for i, left := range [][]byte{nil, text[:len(text)-1], append(bytes.Clone(text), "more"...), flipped} {
			to := intact.Clone()
			if left != nil {
				vaulttest.RewriteFile(t, to, name, left)
			} else if err := to.Remove(name); err != nil {
				t.Fatal(err)
			}
			if _, err := w.run(s, to, backup.Options{Verify: i == 3}); err != nil {
				t.Fatalf("%s with %d of %d bytes: %v", name, len(left), len(text), err)
			}
			sameAsAFirstBackup(t, s, to)
		}
	}
}

// A response that is cut off or changed leaves the earlier backup, and the next one completes it.
func TestABrokenTransferLosesNothing(t *testing.T) {
	tally.FromCI(t)
	var honest wire
	s, earlier := vaulttest.BackedUpVault(t, fsx.NewMem()), fsx.NewMem()
	before := honest.must(s, earlier, backup.Options{})
	s.Grow(2)
	honest.must(s, earlier.Clone(), backup.Options{})
	const places = 16
	for i := range places {
		at := honest.sent * i / places
		for _, change := range []func([]byte) []byte{
			func(b []byte) []byte { return b[:at] },
			func(b []byte) []byte { b[at] ^= 0x80; return b },
		} {
			to := earlier.Clone()
			if _, err := (&wire{response: change}).run(s, to, backup.Options{}); err != nil {
				if r, err := vaulttest.Restored(backup.In(to), false); err != nil {
					t.Fatalf("broken at %d: the backup of size %d is lost: %v, %v", at, before.Size, r, err)
				}
				honest.must(s, to, backup.Options{})
			}
			sameAsAFirstBackup(t, s, to)
		}
	}
}

func TestAReceivedBackupRefusesAnotherHistory(t *testing.T) {
	disk, to := fsx.NewMem(), fsx.NewMem()
	s := vaulttest.BackedUpVault(t, disk)
	s.Close()
	fork := disk.Clone()
	s.Reopen()
	s.Group(vaulttest.Put("history", "one"))
	(&wire{}).must(s, to, backup.Options{})
	before := retentiontest.Files(t, to)

	store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(fork, 2), vaulttest.ScriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	other := &vaulttest.Script{T: t, Store: store}
	other.Vault = other.Main()
	other.Group(vaulttest.Put("history", "two"))
	other.Grow(2)
	if _, err := (&wire{}).run(other, to, backup.Options{}); !errors.Is(err, base.ErrConflict) {
		t.Errorf("a backup of another history: %v", err)
	}
	if !maps.EqualFunc(before, retentiontest.Files(t, to), bytes.Equal) {
		t.Error("the earlier backup was changed")
	}
	// A source that ignores the earlier backup cannot replace it either.
	if _, err := (&wire{request: func([]byte) []byte { return nil }}).run(other, to, backup.Options{}); err == nil {
		t.Error("another history has replaced the backup")
	}
	vaulttest.MustRestore(t, to)
}

func FuzzParseHeld(f *testing.F) {
	f.Add([]byte(`{"version":1,"manifest":"# graven-backup 2\n# unfinished\n","states":{"a":"AA=="},"lacks":["a"],"extra":["b"]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		if _, err := backup.ParseHeld(text); err != nil && !errors.Is(err, base.ErrInvalid) {
			t.Fatal(err)
		}
	})
}

func TestABackupWaitsForTheEndOfItsSource(t *testing.T) {
	s, late := vaulttest.BackedUpVault(t, fsx.NewMem()), errors.New("the server fails after its last file")
	for _, end := range []error{io.EOF, late} {
		_, err := backup.ReceiveResuming(t.Context(), backup.Source{Name: "main", Ask: func(ctx context.Context, request []byte) (io.ReadCloser, error) {
			held, err := backup.ParseHeld(request)
			var out bytes.Buffer
			if err == nil {
				err = backup.Send(ctx, s.Vault, held, &out)
			}
			return io.NopCloser(io.MultiReader(&out, iotest.ErrReader(end))), err
		}}, fsx.NewMem(), backup.Options{})
		if failed := errors.Is(end, late); failed != (err != nil) || failed != errors.Is(err, late) {
			t.Errorf("a source that ends with %q gives %v", end, err)
		}
	}
}
