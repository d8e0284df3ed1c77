package ledger_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync/atomic"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

const (
	prefixesFile = "vaults/main/" + ledger.PrefixesFile
	mainBlock    = "vaults/main/blocks/open/main-00000000.blk"
	runValues    = 10 // values that end a run
)

func bigValue(i int) string { return fmt.Sprintf("%04d", i) + strings.Repeat("v", 7996) }

// putValues writes values from one number up to another in one transaction.
func putValues(from, to int) *vault.Tx {
	var pairs []string
	for i := from; i < to; i++ {
		pairs = append(pairs, fmt.Sprint("k", i), bigValue(i))
	}
	return vaulttest.Put(pairs...)
}

// withPrefix returns a closed vault whose open block has some runs of values. The block is full after two more runs.
func withPrefix(t *testing.T, d fsx.Disk, runs int) *vaulttest.Script {
	s := vaulttest.NewScript(t, d, func(g *record.Genesis) {
		g.RunOps, g.BlockBytes = runValues, uint64(runs+2)*runValues*8000
	})
	for i := range runs {
		s.Group(putValues(i*runValues, (i+1)*runValues))
	}
	s.Close()
	return s
}

// fillBlock writes until the block of withPrefix is due to be sealed, and that is recorded.
func fillBlock(v *vault.Vault) error {
	for i := range 4 {
		if _, err := vaulttest.CommitGroup(v, putValues(1000+i*runValues, 1000+(i+1)*runValues)); err != nil {
			return err
		}
		if err := v.Publisher().Settle(); err != nil {
			return err
		}
	}
	return nil
}

// blockBytesRead is how much of the open blocks one open and close of the vault reads.
func blockBytesRead(t *testing.T, d fsx.Disk, o base.Options) int64 {
	var n atomic.Int64
	store, _ := vaulttest.OpenMain(t, fsx.Fault(d, func(c fsx.Call) error {
		if c.Op == "read" && c.Name == mainBlock {
			n.Add(int64(c.Len))
		}
		return nil
	}), o)
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	return n.Load()
}

func TestOpenSkipsIndexedFrames(t *testing.T) {
	small, large, saved := fsx.NewMem(), fsx.NewMem(), fsx.NewMem()
	withPrefix(t, small, 1)
	s := withPrefix(t, large, 10)
	for _, o := range []base.Options{vaulttest.ReadingOptions(), vaulttest.ScriptOptions()} {
		if few, many := blockBytesRead(t, small, o), blockBytesRead(t, large, o); many > few {
			t.Errorf("read-only %v: %d bytes were read of the large block, and %d of the small one", o.ReadOnly, many, few)
		}
	}
	skipping := blockBytesRead(t, large, vaulttest.ReadingOptions())

	vaulttest.Remove(t, large, ledger.PrefixesFile)
	if n := blockBytesRead(t, large, vaulttest.ScriptOptions()); n < 10*skipping {
		t.Errorf("%d bytes were read without the file, and %d with it", n, skipping)
	}
	if n := blockBytesRead(t, large, vaulttest.ReadingOptions()); n != skipping {
		t.Errorf("%d bytes were read after a writer closed the vault, expected %d", n, skipping)
	}

	s.Reopen()
	s.Backup(saved, backup.Options{})
	s.Close()
	restored, err := vaulttest.Restored(backup.In(saved), false)
	if err != nil {
		t.Fatal(err)
	}
	if n := blockBytesRead(t, restored, vaulttest.ReadingOptions()); n != skipping {
		t.Errorf("%d bytes were read of a restored vault, expected %d", n, skipping)
	}
}

// Whatever the file says, the vault goes on to write the same log, blocks and index as without it.
func TestPrefixesAreNotTrusted(t *testing.T) {
	live := func(change func(vault record.VaultID, p block.Prefix) []byte) map[string]string {
		mem := fsx.NewMem()
		s := withPrefix(t, mem, 2)
		s.Reopen()
		// After the prefix comes a repeat of its last value, which is not stored again.
		s.Group(vaulttest.Put("again", bigValue(19), "new", bigValue(20)))
		id := s.Vault.Ledger().Genesis.Vault
		s.Close()
		prefixes, err := block.ParsePrefixes(vaulttest.ReadAll(mem, prefixesFile), id)
		if err != nil || len(prefixes) != 1 {
			t.Fatal(prefixes, err)
		}
		vaulttest.SetFile(t, mem, prefixesFile, change(id, prefixes[0]))
		s.Reopen()
		if st := s.Vault.Status(); len(st.Notes) > 0 {
			t.Errorf("notes: %q", st.Notes)
		}
		if err := fillBlock(s.Vault); err != nil {
			t.Fatal(err)
		}
		if _, _, sealed := s.Vault.Ledger().Blocks.SealedOf("main", 0); !sealed {
			t.Error("the block was not sealed")
		}
		files := vaulttest.ValuesOf(t, s.Vault)
		s.Close()
		maps.Copy(files, vaulttest.LedgerOf(t, mem))
		return files
	}
	edit := func(f func(p *block.Prefix)) func(record.VaultID, block.Prefix) []byte {
		return func(id record.VaultID, p block.Prefix) []byte {
			f(&p)
			return block.AppendPrefixes(nil, id, []block.Prefix{p})
		}
	}
	frame := int64(len(block.AppendFrameHeader(nil, record.ID{}, 8000)) + 8001)
	move := func(p *block.Prefix, frames int) {
		p.End, p.Last = p.End+int64(frames)*frame, record.IDOf([]byte(bigValue(19+frames)))
	}
	want := live(func(record.VaultID, block.Prefix) []byte { return []byte("nothing") })
	for name, change := range map[string]func(record.VaultID, block.Prefix) []byte{
		"intact":               edit(func(*block.Prefix) {}),
		"older":                edit(func(p *block.Prefix) { move(p, -runValues); p.Count -= runValues }),
		"another count":        edit(func(p *block.Prefix) { p.Count-- }),
		"another artifact":     edit(func(p *block.Prefix) { p.Last[0]++ }),
		"inside a frame":       edit(func(p *block.Prefix) { p.End-- }),
		"after the file's end": edit(func(p *block.Prefix) { p.End *= 2 }),
		"one frame early":      edit(func(p *block.Prefix) { move(p, -1) }),
		"one frame late":       edit(func(p *block.Prefix) { move(p, 1) }),
	} {
		if got := live(change); !maps.Equal(got, want) {
			t.Errorf("%s: the vault differs from one without the file", name)
		}
	}
}

// Damage in a skipped prefix no longer stops startup. It is never served or sealed, and a repair removes it.
func TestDamageInASkippedPrefix(t *testing.T) {
	frameOf := func(i int) []byte {
		value := []byte(bigValue(i))
		return append(block.AppendFrameHeader(nil, record.IDOf(value), int64(len(value))), value...)
	}
	for name, over := range map[string][]byte{"zeros": make([]byte, 4096), "a copy of another frame": frameOf(3)} {
		t.Run(name, func(t *testing.T) {
			mem, saved := fsx.NewMem(), fsx.NewMem()
			s := withPrefix(t, mem, 2)
			s.Reopen()
			s.Backup(saved, backup.Options{})
			s.Close()
			vaulttest.Overwrite(t, mem, mainBlock, int64(bytes.Index(vaulttest.ReadAll(mem, mainBlock), frameOf(5))), over)
			if r := vaulttest.CheckAll(t, mem, true); !r.Damaged() {
				t.Error("a check finds nothing")
			}

			s.Reopen()
			if _, err := s.Vault.Ledger().Artifact(record.IDOf([]byte(bigValue(5)))); !errors.Is(err, base.ErrDamaged) {
				t.Errorf("reading the damaged value: %v", err)
			}
			if _, err := backup.Run(context.Background(), s.Store, "main", fsx.NewMem(), backup.Options{}); !errors.Is(err, base.ErrDamaged) {
				t.Errorf("a backup: %v", err)
			}
			if err := fillBlock(s.Vault); err != nil {
				t.Fatal(err)
			}
			if _, _, sealed := s.Vault.Ledger().Blocks.SealedOf("main", 0); sealed {
				t.Error("the damaged block was sealed")
			}
			s.Close()

			if _, err := vaulttest.Repair(mem, saved); err != nil {
				t.Fatal(err)
			}
			if r := vaulttest.CheckAll(t, mem, false); r.Damaged() {
				t.Errorf("after a repair: %v", r.Findings)
			}
		})
	}
}

// A block that has lost its end is still refused at startup, so nothing is appended at a wrong offset.
func TestShortBlockIsRefusedDespitePrefix(t *testing.T) {
	mem := fsx.NewMem()
	s := withPrefix(t, mem, 2)
	whole := vaulttest.ReadAll(mem, mainBlock)
	for _, size := range []int{len(whole) - 1, bytes.LastIndex(whole, []byte("sha256:"))} {
		vaulttest.SetFile(t, mem, mainBlock, whole[:size])
		store, err := vaulttest.Open(context.Background(), s.Host, vaulttest.ScriptOptions())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := store.Vault(context.Background(), "main"); !errors.Is(err, base.ErrDamaged) {
			t.Errorf("with %d of %d bytes: %v", size, len(whole), err)
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// The power fails while the file is replaced, and while a block with a skipped prefix grows and is sealed.
func TestCrashWithPrefixes(t *testing.T) {
	tally.FromCI(t)
	mem := fsx.NewMem()
	s := withPrefix(t, mem, 1)
	mem.Record()
	s.Reopen()
	s.Group(putValues(runValues, 2*runValues))
	s.Close()
	s.Reopen()
	if err := fillBlock(s.Vault); err != nil {
		t.Fatal(err)
	}
	s.Close()
	vaulttest.EachCrash(t, mem, 3, func(state *fsx.CrashState, _ int) error {
		ctx := context.Background()
		store, err := vaulttest.Open(ctx, vaulttest.ScriptHost(state.Disk, 5), vaulttest.ScriptOptions())
		if err != nil {
			return err
		}
		report, err := check.Run(ctx, store, "main", check.Options{})
		if err == nil && report.Damaged() {
			err = fmt.Errorf("check finds %v", report.Findings)
		}
		return errors.Join(err, store.Close())
	})
}
