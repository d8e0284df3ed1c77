//go:build !wasip1

package signer

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/storage/fsx"
)

func headOf(origin string, size uint64) proof.Checkpoint {
	return proof.Checkpoint{Origin: origin, Size: size, Root: merkle.LeafHash(fmt.Appendf(nil, "%s %d", origin, size))}
}

// TestMemoryCrash: after a power cut at any point the memory has whatever was signed, or more.
func TestMemoryCrash(t *testing.T) {
	mem := fsx.NewMem()
	m, err := openMemory(fsx.NewDir(mem, folderRules), 500)
	if err != nil {
		t.Fatal(err)
	}
	mem.Record()
	for n := range uint64(12) { // the file is full and replaced on the way
		head := headOf([]string{"a.example/log", "b.example/log", "c.example/log"}[n%3], n+1)
		if err := m.remember(head); err != nil {
			t.Fatal(err)
		}
		mem.Mark(head)
	}
	states := 0
	for c := range mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: 60}) {
		states++
		now, err := openMemory(fsx.NewDir(c.Disk, folderRules), 500)
		if err != nil {
			t.Fatalf("%s: %v", c.Desc, err)
		}
		for _, e := range c.Events {
			signed := e.(proof.Checkpoint)
			if last, _ := now.of(signed.Origin); last.Size < signed.Size {
				t.Fatalf("%s: size %d of %s was signed, remembered is %d", c.Desc, signed.Size, signed.Origin, last.Size)
			}
		}
	}
	if states < 80 {
		t.Errorf("%d states", states)
	}
}

// TestMemoryRot: a flipped bit in what others follow is damage, and never an older checkpoint.
func TestMemoryRot(t *testing.T) {
	mem := fsx.NewMem()
	dir := fsx.NewDir(mem, folderRules)
	m, err := openMemory(dir, headsRoom)
	if err != nil {
		t.Fatal(err)
	}
	for n := range uint64(5) {
		if err := m.remember(headOf(fmt.Sprint("log", n), n+1)); err != nil {
			t.Fatal(err)
		}
	}
	text, err := dir.ReadFile(headsFile, maxHeads)
	if err != nil {
		t.Fatal(err)
	}
	text = []byte(strings.TrimRight(string(text), "\x00"))
	newest := strings.Index(string(text), "log4")
	for at := range newest {
		text[at] ^= 1
		if last, err := parseHeads(text); err == nil {
			t.Errorf("byte %d: taken for %v", at, last)
		}
		text[at] ^= 1
	}
	if last, err := parseHeads(text); err != nil || len(last) != 5 {
		t.Errorf("%v: %v", last, err)
	}
}

// TestMemoryTogether: many logs share writes, and each caller returns when his own is durable.
func TestMemoryTogether(t *testing.T) {
	mem := fsx.NewMem()
	syncs := 0
	disk := fsx.Fault(mem, func(c fsx.Call) error {
		if c.Op == "sync" {
			syncs++
		}
		return nil
	})
	m, err := openMemory(fsx.NewDir(disk, folderRules), headsRoom)
	if err != nil {
		t.Fatal(err)
	}
	const logs, rounds = 16, 20
	var all sync.WaitGroup
	for i := range logs {
		all.Go(func() {
			for n := range uint64(rounds) {
				head := headOf(fmt.Sprint("log", i), n+1)
				if err := m.remember(head); err != nil {
					t.Error(err)
				}
				if last, _ := m.of(head.Origin); last != head {
					t.Errorf("it has %v, wanted %v", last, head)
				}
			}
		})
	}
	all.Wait()
	again, err := openMemory(fsx.NewDir(mem.Clone(), folderRules), headsRoom)
	if err != nil || len(again.last) != logs {
		t.Fatalf("%d logs: %v", len(again.last), err)
	}
	for origin, last := range again.last {
		if last.Size != rounds {
			t.Errorf("%s ends at %d", origin, last.Size)
		}
	}
}

// TestMemoryFails: behind a sync that failed nothing is signed any more.
func TestMemoryFails(t *testing.T) {
	broken := false
	disk := fsx.Fault(fsx.NewMem(), func(c fsx.Call) error {
		if broken && c.Mutates() {
			return fs.ErrInvalid
		}
		return nil
	})
	m, err := openMemory(fsx.NewDir(disk, folderRules), headsRoom)
	if err != nil {
		t.Fatal(err)
	}
	broken = true
	if err := m.remember(headOf("log", 1)); !errors.Is(err, fs.ErrInvalid) {
		t.Errorf("a failed write: %v", err)
	}
	broken = false
	if err := m.remember(headOf("log", 2)); err == nil {
		t.Error("it went on behind a failed write")
	}
	if _, known := m.of("log"); known {
		t.Error("it remembers what the disk may not have")
	}
	bad := fsx.NewMem()
	if err := fsx.NewDir(bad, folderRules).Replace(headsFile, []byte("graven heads 2\n")); err != nil {
		t.Fatal(err)
	}
	if _, err := openMemory(fsx.NewDir(bad, folderRules), headsRoom); !errors.Is(err, base.ErrDamaged) {
		t.Errorf("another version: %v", err)
	}
}
