package damage

import (
	"bytes"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/storage/index"
)

const vectors = "../../../testdata/format/damage/"

var byCheck = Source{By: "check"}

func at(offset int64) base.Finding {
	return base.Finding{File: "blocks/open/main-00000000.blk", Offset: offset, What: "altered"}
}

// diskWith returns a vault's folder with some files.
func diskWith(t *testing.T, files map[string]string) *fsx.Mem {
	t.Helper()
	disk := fsx.NewMem()
	for name, text := range files {
		if err := fsx.NewDir(disk, fsx.Rules{{Pattern: "**", Verbs: fsx.Publish}}).PublishBytes(name, []byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	return disk
}

func newDisk(t *testing.T) *fsx.Mem { return diskWith(t, map[string]string{"meta/host/clean": ""}) }

// process returns the register of a new process, and its log.
func process(disk fsx.Disk) (*Register, *bytes.Buffer) {
	log := new(bytes.Buffer)
	return New("main", fsx.NewDir(disk, fsx.VaultRules()), time.Now, slog.New(slog.NewTextHandler(log, nil))), log
}

func expect(t *testing.T, r *Register, n int) {
	t.Helper()
	if list := r.List(); len(list) != n {
		t.Fatalf("got %d entries, expected %d: %v", len(list), n, list)
	}
}

func TestVectors(t *testing.T) {
	t.Parallel()
	e := Entry{at(123), Source{By: "read", Value: record.IDOf([]byte("v"))}, time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC), 4}
	text, err := os.ReadFile(vectors + path.Base(e.name()))
	if err != nil || !bytes.Equal(text, e.text()) {
		t.Fatalf("the entry differs from its vector: %v\n%s", err, e.text())
	}
	if got, err := parse(text); err != nil || got != e {
		t.Errorf("parsed %+v, %v", got, err)
	}
	next, err := os.ReadFile(vectors + "version-2")
	if err != nil {
		t.Fatal(err)
	}
	for _, bad := range []string{string(next), "", string(text[:60]), "\xff"} {
		r, _ := process(diskWith(t, map[string]string{e.name(): bad}))
		if list := r.List(); len(list) != 1 || !strings.Contains(list[0].What, "cannot be read") {
			t.Errorf("%q is listed as %v", bad, list)
		}
		r.Begin(byCheck).Clear(1)
		expect(t, r, 0)
	}
}

func FuzzParse(f *testing.F) {
	f.Add(Entry{Finding: at(1), Source: byCheck}.text())
	f.Fuzz(func(t *testing.T, text []byte) {
		if e, err := parse(text); err == nil {
			if again, err := parse(e.text()); err != nil || !bytes.Equal(again.text(), e.text()) {
				t.Errorf("%+v became %+v, %v", e, again, err)
			}
		}
	})
}

func TestOtherProcessesLogEachEntryOnce(t *testing.T) {
	t.Parallel()
	disk := newDisk(t)
	server, log := process(disk)
	expect(t, server, 0)
	reader, _ := process(disk)
	reader.Add(byCheck, 4, at(7))
	expect(t, server, 1)
	server.Add(Source{By: "read"}, 4, at(7))
	expect(t, server, 1)
	if strings.Count(log.String(), "\n") != 1 || !strings.Contains(log.String(), "offset 7") {
		t.Errorf("the log: %s", log)
	}
	reader.Begin(byCheck).Clear(4)
	expect(t, server, 0)
}

func TestWhatAPassClears(t *testing.T) {
	t.Parallel()
	r, _ := process(newDisk(t))
	early := r.Begin(byCheck)
	r.Add(byCheck, 4, at(7))
	early.Clear(4)
	r.Begin(byCheck).Clear(3)
	r.Begin(Source{By: "check", Scope: "time stamps"}).Clear(4)
	expect(t, r, 1)
	r.Begin(byCheck).Clear(4)
	expect(t, r, 0)
}

func TestBounded(t *testing.T) {
	t.Parallel()
	r, _ := process(newDisk(t))
	for i := range int64(MaxEntries + 5) {
		r.Add(byCheck, 4, at(i+1))
	}
	expect(t, r, MaxEntries+1)
}

func TestKeptInMemory(t *testing.T) {
	t.Parallel()
	for name, disk := range map[string]fsx.Disk{
		"read-only":  fsx.ReadOnly(newDisk(t)),
		"plain copy": fsx.NewMem(),
		"backup":     diskWith(t, map[string]string{"meta/host/clean": "", "backup.txt": ""}),
	} {
		t.Run(name, func(t *testing.T) {
			r, _ := process(disk)
			r.Add(byCheck, 4, at(7))
			expect(t, r, 1)
			other, _ := process(disk)
			expect(t, other, 0)
			r.Begin(byCheck).Clear(4)
			expect(t, r, 0)
		})
	}
}

func TestNotDamage(t *testing.T) {
	t.Parallel()
	r, _ := process(newDisk(t))
	for _, err := range []error{block.ErrUnavailable, block.ErrMissing, index.ErrDamaged, fs.ErrPermission, fsx.ErrTooManyFiles} {
		r.Add(byCheck, 4, FindingOf(base.WrapDamage(fmt.Errorf("blocks/open/main-00000000.blk: %w", err)), true))
	}
	for _, err := range []error{fs.ErrPermission, fsx.ErrTooManyFiles} {
		if r.Begin(byCheck).Record(4, []base.Finding{at(7), base.Findingf("log", -1, "open: %v", err)}) {
			t.Errorf("a check that met %v is clean", err)
		}
	}
	expect(t, r, 0)
}
