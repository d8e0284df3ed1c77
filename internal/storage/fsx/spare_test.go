package fsx_test

import (
	"errors"
	"strings"
	"testing"

	"graven/internal/storage/fsx"
	"graven/internal/testkit/fsxtest"
)

func appendTo(t *testing.T, d fsx.Dir, name string) fsx.File {
	t.Helper()
	f, err := d.Append(name, true)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

func expect(t *testing.T, what string, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("%s: got %v, expected %v", what, err, want)
	}
}

// TestSpareCompletesWrites fills the disk after HoldSpare has succeeded.
func TestSpareCompletesWrites(t *testing.T) {
	disk := fsxtest.CopyOnWrite(fsx.NewMem())
	d := fsx.NewDir(disk, fsx.VaultRules())
	data := strings.Repeat("0123456789", 100_000)
	expect(t, "hold", d.HoldSpare(int64(len(data))), nil)
	if there, err := d.Exists("tmp/spare"); there || err != nil {
		t.Errorf("the spare has a name, so a snapshot would share it: %v, %v", there, err)
	}
	for _, name := range []string{"wal/wal-00000000", "log/log-0.jsonl", "blocks/open/main-00000000.blk"} {
		disk.SetFree(7) // the write stops in the middle
		n, err := appendTo(t, d, name).WriteAt([]byte(data), 0)
		if n != len(data) || err != nil || fsxtest.Get(t, disk, name) != data {
			t.Errorf("%s: wrote %d bytes: %v", name, n, err)
		}
	}
	disk.SetFree(0)
	expect(t, "hold on a full disk", d.HoldSpare(int64(len(data))), fsx.ErrNoSpace)
	disk.SetFree(fsxtest.Plenty)
	expect(t, "hold with space again", d.HoldSpare(int64(len(data))), nil)
	expect(t, "drop", d.DropSpare(), nil)
}

// TestSpareIsForGroups checks that writes which can wait leave the spare alone.
func TestSpareIsForGroups(t *testing.T) {
	disk := fsxtest.CopyOnWrite(fsx.NewMem())
	d := fsx.NewDir(disk, fsx.VaultRules())
	expect(t, "hold", d.HoldSpare(100), nil)
	disk.SetFree(0)
	_, err := appendTo(t, d, "blocks/open/new-1").WriteAt([]byte("upload"), 0)
	expect(t, "upload", err, fsx.ErrNoSpace)
	_, err = appendTo(t, d, "blocks/open/main-00000000.blk").WriteAt(make([]byte, 1<<20), 0)
	expect(t, "the ending of a block", err, fsx.ErrNoSpace)
	expect(t, "tile", d.PublishBytes("tile/0/000", []byte("x")), fsx.ErrNoSpace)
	expect(t, "the spare is still complete", d.HoldSpare(100), nil)
}

// TestSpareRunsOut checks that a write ends when others take all that is released.
func TestSpareRunsOut(t *testing.T) {
	for _, cause := range []error{fsx.ErrNoSpace, fsx.ErrIO} {
		writes := 0
		d := fsx.NewDir(fsx.Fault(fsxtest.CopyOnWrite(fsx.NewMem()), func(c fsx.Call) error {
			if c.Op != "write" {
				return nil
			}
			writes++
			return cause
		}), fsx.VaultRules())
		expect(t, "hold", d.HoldSpare(100), nil)
		_, err := appendTo(t, d, "wal/wal-00000000").WriteAt([]byte("x"), 0)
		expect(t, "write", err, cause)
		if repeated := writes > 1; repeated != (cause == fsx.ErrNoSpace) {
			t.Errorf("%v: %d writes", cause, writes)
		}
	}
}

func TestSpareSize(t *testing.T) {
	disk := fsxtest.CopyOnWrite(fsx.NewMem())
	d := fsx.NewDir(disk, fsx.VaultRules())
	disk.SetFree(1 << 20)
	expect(t, "hold", d.HoldSpare(100), fsx.ErrNoSpace)
	if free := disk.Free(); free != 1<<20 {
		t.Errorf("a refusal left %d bytes free, expected all %d", free, 1<<20)
	}
	disk.SetFree(fsxtest.Plenty)
	expect(t, "a large group", d.HoldSpare(20<<20), nil)
	expect(t, "a small group", d.HoldSpare(100), nil)
	if held := fsxtest.Plenty - disk.Free(); held > 37<<20 {
		t.Errorf("%d bytes are still held", held)
	}
	disk.ReportFull()
	expect(t, "no space for metadata", d.HoldSpare(100), fsx.ErrNoSpace)
}

func TestNoSpareWithoutCopyOnWrite(t *testing.T) {
	disk := fsx.Fault(fsx.NewMem(), nil)
	d := fsx.NewDir(fsx.Under(disk, "v"), fsx.VaultRules())
	expect(t, "hold and drop", errors.Join(d.HoldSpare(100), d.DropSpare()), nil)
	if disk.Calls() != 0 {
		t.Errorf("%d calls, expected none", disk.Calls())
	}
}
