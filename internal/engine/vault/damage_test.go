package vault_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// neverWrong reads every key. Errors are fine, wrong bytes are not.
func neverWrong(d fsx.Disk, want map[string]string) (readable int, err error) {
	ctx := context.Background()
	o := vaulttest.ScriptOptions()
	o.ReadOnly = true
	store, err := vaulttest.Open(ctx, vaulttest.ScriptHost(d, 3), o)
	if err != nil {
		return 0, nil
	}
	defer store.Close()
	v, err := store.Vault(ctx, "main")
	if err != nil {
		return 0, nil
	}
	w := v.View()
	for key, value := range want {
		e, err := w.Get([]byte(key))
		if err != nil {
			return 0, fmt.Errorf("key %s is gone: %w", key, err)
		}
		val, err := w.Value(e)
		var got bytes.Buffer
		if err == nil {
			_, err = val.WriteTo(&got)
		}
		if err == nil && got.String() != value {
			return 0, fmt.Errorf("key %s: read %q, wanted %q", key, got.String(), value)
		}
		if err == nil {
			readable++
		} else if !errors.Is(err, base.ErrDamaged) {
			return 0, fmt.Errorf("key %s: %w, wanted it to be called damaged", key, err)
		}
	}
	return readable, nil
}

// TestFlippedBitsInTruth flips bits all over log and blocks: check finds each,
// in the file where it is, and no read returns a wrong byte.
func TestFlippedBitsInTruth(t *testing.T) {
	tally.FromCI(t)
	step := tally.RareCases(197, 31, 11, 11)
	mem, want := vaulttest.Settled(t, 12)
	if r := vaulttest.CheckAll(t, mem.Clone(), false); len(r.Findings) > 0 {
		t.Fatalf("check of a whole vault finds %v", r.Findings)
	}
	files := append(vaulttest.Walk(t, mem, "vaults/main/log"), vaulttest.Walk(t, mem, "vaults/main/blocks")...)
	flips, met := 0, map[string]int{}
	for _, file := range files {
		if strings.HasSuffix(file, "/current") {
			continue // a hint
		}
		content := vaulttest.ReadAll(mem, file)
		for off := (flips + tally.Offset(step)) % step; off < len(content); off += step {
			bit := byte(1) << (off % 8)
			disk := mem.Clone()
			vaulttest.Overwrite(t, disk, file, int64(off), []byte{content[off] ^ bit})
			flips++
			met[path.Dir(strings.TrimPrefix(file, "vaults/main/"))]++
			if _, err := neverWrong(disk, want); err != nil {
				t.Errorf("%s, byte %d, bit %08b: %v", file, off, bit, err)
			}
			checked := disk.Clone()
			r := vaulttest.CheckAll(t, checked, flips%2 == 0)
			// The table of contents of a block that no record names yet follows
			// from its frames: it may be mended, and said.
			if mended := len(r.Findings) > 0 && bytes.Equal(vaulttest.ReadAll(checked, file), content); !r.Damaged() && !mended {
				t.Errorf("%s, byte %d, bit %08b: check finds %v", file, off, bit, r.Findings)
				continue
			}
			name := strings.TrimPrefix(file, "vaults/main/")
			if !slices.ContainsFunc(r.Findings, func(f base.Finding) bool { return f.File == name || strings.Contains(f.What, name) }) {
				t.Errorf("%s, byte %d: no finding names the file: %v", file, off, r.Findings)
			}
		}
	}
	t.Logf("%d flips: %v", flips, met)
	if flips < 20 || len(met) < 4 {
		t.Errorf("too few flips to prove anything: %v", met)
	}
}

// TestEveryDamageIsListed damages several places at once.
func TestEveryDamageIsListed(t *testing.T) {
	mem, _ := vaulttest.Settled(t, 12)
	var broken []string
	for _, file := range vaulttest.Walk(t, mem, "vaults/main/blocks") {
		content := vaulttest.ReadAll(mem, file)
		vaulttest.Overwrite(t, mem, file, int64(len(content)/2), []byte{content[len(content)/2] ^ 1})
		broken = append(broken, strings.TrimPrefix(file, "vaults/main/"))
	}
	r := vaulttest.CheckAll(t, mem, false)
	named := map[string]bool{}
	for _, f := range r.Findings {
		named[f.File] = true
	}
	for _, name := range broken {
		if !named[name] {
			t.Errorf("%s is damaged and not listed; listed are %v", name, slices.Sorted(maps.Keys(named)))
		}
	}
	if len(broken) < 4 {
		t.Fatalf("only %d blocks were damaged", len(broken))
	}
}

// TestFlippedBitsInTiles flips bits in tiles: found, mended, and never in the
// way of a reader.
func TestFlippedBitsInTiles(t *testing.T) {
	tally.FromCI(t)
	mem, want := vaulttest.Settled(t, 150)
	tiles := vaulttest.Walk(t, mem, "vaults/main/tile")
	if len(tiles) == 0 {
		t.Fatal("the vault has no full tile")
	}
	step := 211
	if testing.Short() {
		step = 1999
	}
	for _, file := range tiles {
		content := vaulttest.ReadAll(mem, file)
		for off := 0; off < len(content); off += step {
			disk := mem.Clone()
			vaulttest.Overwrite(t, disk, file, int64(off), []byte{content[off] ^ 1})
			if n, err := neverWrong(disk, want); err != nil || n != len(want) {
				t.Errorf("%s, byte %d: %d of %d keys can be read: %v", file, off, n, len(want), err)
			}
			if r := vaulttest.CheckAll(t, disk.Clone(), true); !r.Damaged() {
				t.Errorf("%s, byte %d: a check that may not mend finds nothing", file, off)
			}
			r := vaulttest.CheckAll(t, disk, false)
			if r.Damaged() || len(r.Findings) == 0 {
				t.Errorf("%s, byte %d: not found and mended: %v", file, off, r.Findings)
			}
			if got := vaulttest.ReadAll(disk, file); !bytes.Equal(got, content) {
				t.Errorf("%s, byte %d: the tile is not what it was", file, off)
			}
			if r := vaulttest.CheckAll(t, disk, false); len(r.Findings) > 0 {
				t.Errorf("%s, byte %d: after mending check finds %v", file, off, r.Findings)
			}
		}
	}
}

// TestLostFiles removes each file of a vault: derived ones are made again,
// truth is missed, and nothing is ever answered wrongly.
func TestLostFiles(t *testing.T) {
	tally.FromCI(t)
	mem, want := vaulttest.Settled(t, 150)
	derived := func(name string) bool {
		for _, p := range []string{"tile/", "checkpoint", "log/current", "wal/", "README.txt", "rescue.sh", "meta/authority/", "meta/policy/"} {
			if strings.HasPrefix(name, p) {
				return true
			}
		}
		return false
	}
	n := 0
	every, files := tally.Cases(4, 1, 1), vaulttest.Walk(t, mem, "vaults/main")
	for i := 0; i < len(files); i += every {
		file := files[i]
		name := strings.TrimPrefix(file, "vaults/main/")
		disk := mem.Clone()
		if err := disk.Remove(file); err != nil {
			t.Fatal(err)
		}
		n++
		readable, err := neverWrong(disk.Clone(), want)
		if err != nil {
			t.Errorf("without %s: %v", name, err)
		}
		if derived(name) && readable != len(want) {
			t.Errorf("without %s: %d of %d keys can be read, though it is derived", name, readable, len(want))
		}
		r := vaulttest.CheckAll(t, disk, false)
		truth := strings.HasPrefix(name, "log/log-") || strings.HasPrefix(name, "blocks/")
		if truth && !r.Damaged() && vaulttest.ReadAll(disk, file) == nil {
			t.Errorf("without %s: check finds nothing", name)
		}
	}
	if n < 40/every {
		t.Fatalf("only %d files were removed", n)
	}
}
