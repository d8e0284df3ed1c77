//go:build linux || darwin || freebsd

package image

import (
	"errors"
	"maps"
	"strings"
	"testing"

	"graven/internal/storage/fsx"
	"graven/internal/testkit/fsxtest"
	"graven/internal/testkit/simdevice"
	"graven/internal/testkit/tally"
)

func smallStore(t *testing.T) (*Disk, *simdevice.Device) {
	d, dev := fresh(t, MinSize)
	must(t, d.Mkdir("vaults", false))
	must(t, d.Mkdir("vaults/main", true))
	fsxtest.Put(t, d, "vaults/main/log", "record\n")
	fsxtest.Put(t, d, "zone", "sorts after vaults\n")
	sparse := create(t, d, "vaults/main/wal")
	write(t, sparse, "frame", chunkSize+5)
	must(t, sparse.Truncate(3*chunkSize))
	return d, dev
}

func TestExportIsCompleteOrNoStore(t *testing.T) {
	d, _ := smallStore(t)
	want, folder := contents(t, d), fsx.NewMem()
	folder.Record()
	must(t, export(d, folder))
	folder.Mark("done")
	states := 0
	for s := range folder.CrashStates(fsx.CrashOptions{MaxPerPrefix: tally.Cases(8, 64, 512), Seed: tally.Seed(0)}) {
		states++
		if _, err := s.Disk.Stat("vaults"); err != nil && len(s.Events) == 0 {
			continue
		}
		got := contents(t, s.Disk)
		if len(s.Events) == 0 {
			maps.DeleteFunc(got, func(name, _ string) bool { return strings.HasPrefix(name, staging) })
		}
		if !maps.Equal(got, want) {
			t.Fatalf("%s: the export holds %v, want %v", s.Desc, got, want)
		}
	}
	tally.Add(t, tally.CrashStates, states)
}

// unreadable is a device whose reads fail.
type unreadable struct{ Device }

func (unreadable) ReadAt([]byte, int64) (int, error) { return 0, errors.New("bad sector") }

func TestFailedExportLeavesNothing(t *testing.T) {
	d, dev := smallStore(t)
	folder := fsx.NewMem()
	d.dev.raw = unreadable{dev}
	wantError(t, export(d, folder), fsx.ErrIO)
	if got := contents(t, folder); len(got) > 0 {
		t.Errorf("a failed export left %v", got)
	}
	d.dev.raw = dev
	fsxtest.Put(t, folder, ".mine", "keep")
	before := contents(t, folder)
	wantError(t, export(d, folder), fsx.ErrNotEmpty)
	if got := contents(t, folder); !maps.Equal(got, before) {
		t.Errorf("a refused export left %v", got)
	}
}
