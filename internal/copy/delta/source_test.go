package delta_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// TestBadSource lets a source be damaged or forged, one bit or one file at a time. A
// sync from it fails with a typed error, or moves what is true all the same; readers
// of the mirror see the one or the other, and a good source brings it to its end.
func TestBadSource(t *testing.T) {
	tally.FromCI(t)
	from, to := fsx.NewMem(), fsx.NewMem()
	parts := vaulttest.SourceStory(t, from)
	parts[0]()
	old := vaulttest.MustSync(t, from, to).Size
	parts[1]()
	parts[2]()
	want := vaulttest.LedgerOf(t, from)
	flips, every := 2, 1
	if testing.Short() {
		flips, every = 1, 3
	}
	random := rand.New(rand.NewPCG(1, 2))
	refused, moved := 0, 0
	try := func(name string, spoil func(d fsx.Disk) error) {
		t.Helper()
		bad, mirror := from.Clone(), to.Clone()
		if err := spoil(bad); err != nil {
			t.Fatal(err)
		}
		_, err := vaulttest.SyncDisks(bad, mirror, delta.Options{})
		shown := old
		switch {
		case err == nil:
			moved++
			if got := vaulttest.LedgerOf(t, mirror); !equalTruth(want, got) {
				t.Errorf("%s: the sync says nothing, and the mirror is not the source as it was", name)
			}
			shown = 0
		case errors.Is(err, base.ErrFork) || !vaulttest.IsTyped(err) && !errors.Is(err, base.ErrUnsupported):
			t.Errorf("%s: %v", name, err)
		default:
			refused++
		}
		if err := vaulttest.SyncGoesOn(from.Clone(), want, mirror, shown, 0); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	for i, file := range vaulttest.FilesBelow(t, from, "vaults/main") {
		if i%every != 0 {
			continue
		}
		if strings.Contains(file, "/wal/") || strings.Contains(file, "/priv/") || strings.Contains(file, "/state/") || strings.Contains(file, "/index/") {
			continue // not read, or only to find the way
		}
		if strings.Count(file, "/") == 2 && !strings.HasSuffix(file, "checkpoint") {
			continue // for people
		}
		try("without "+file, func(d fsx.Disk) error { return d.Remove(file) })
		content := vaulttest.ReadAll(from, file)
		for range flips {
			at := random.IntN(len(content))
			try(fmt.Sprintf("a bit of %s at %d", file, at), func(d fsx.Disk) error {
				vaulttest.Overwrite(t, d, file, int64(at), []byte{content[at] ^ 1<<random.IntN(8)})
				return nil
			})
		}
	}
	t.Logf("%d syncs were refused, %d moved what is true", refused, moved)
	if refused < 20/every || moved < 5/every {
		t.Error("the damage did not meet what it should")
	}
}

// equalTruth reports whether all that a checkpoint covers is equal.
func equalTruth(want, got map[string]string) bool {
	for name, text := range want {
		if strings.Contains(name, "/log/log-") || strings.Contains(name, "/blocks/") {
			if got[name] != text {
				return false
			}
		}
	}
	return true
}

// TestCheckpointOfAnotherKey: whoever may write in the source's folder can exchange
// the key there, but not the one that genesis names.
func TestCheckpointOfAnotherKey(t *testing.T) {
	from, to := fsx.NewMem(), fsx.NewMem()
	parts := vaulttest.SourceStory(t, from)
	parts[0]()
	old := vaulttest.MustSync(t, from, to).Size
	parts[1]()
	store, v := vaulttest.OpenMain(t, from.Clone(), vaulttest.ReadingOptions())
	head := v.View().Head()
	keys, err := proof.GenerateKeys(v.Origin(), vaulttest.ScriptHost(from, 99).Rand)
	if err := errors.Join(err, store.Close()); err != nil {
		t.Fatal(err)
	}
	signer, err := proof.NewSigner(keys.Log.SKey)
	if err != nil {
		t.Fatal(err)
	}
	note, err := signer.SignCheckpoint(head)
	if err != nil {
		t.Fatal(err)
	}
	bad := from.Clone()
	vaulttest.SetFile(t, bad, "vaults/main/checkpoint", note)
	for _, also := range []bool{false, true} {
		if also {
			vaulttest.SetFile(t, bad, "vaults/main/"+vaultdir.LogPub, []byte(keys.Log.VKey+"\n"))
		}
		for _, fresh := range []bool{false, true} {
			mirror := to.Clone()
			if fresh {
				mirror = fsx.NewMem()
			}
			_, err := vaulttest.SyncDisks(bad, mirror, delta.Options{})
			if !errors.Is(err, base.ErrDamaged) && !errors.Is(err, proof.ErrSignature) {
				t.Errorf("key file exchanged: %v, new mirror: %v: %v", also, fresh, err)
			}
			if files := vaulttest.FilesBelow(t, mirror, "vaults"); fresh && len(files) > 0 {
				t.Errorf("the new mirror was begun: %v", files)
			}
			if !fresh && vaultdir.CheckpointSize(fsx.NewDir(fsx.Under(mirror, "vaults/main"), fsx.VaultRules())) != old {
				t.Error("the mirror's checkpoint was replaced")
			}
		}
	}
}

// TestFullDiskOfAMirror: no room, found at any moment, is said as such, and with room
// the next sync ends it.
func TestFullDiskOfAMirror(t *testing.T) {
	tally.FromCI(t)
	from, to, old := syncStory(t, false)
	want := vaulttest.LedgerOf(t, from)
	needs := []string{"reserve", "write", "create", "mkdir", "link"}
	total := 0
	count := func(full int) (fsx.Disk, *fsx.Mem) {
		mem, n := to.Clone(), 0
		return fsx.Fault(mem, func(c fsx.Call) error {
			if !slices.Contains(needs, c.Op) {
				return nil
			}
			if n++; n > full {
				return fsx.ErrNoSpace
			}
			total = max(total, n)
			return nil
		}), mem
	}
	disk, _ := count(1 << 30)
	vaulttest.MustSync(t, from, disk)
	most := total
	for full := 0; full < most; full += 1 + most/40 {
		disk, mem := count(full)
		_, err := vaulttest.SyncDisks(from, disk, delta.Options{})
		all := err == nil && string(vaulttest.ReadAll(mem, "vaults/main/checkpoint")) == string(vaulttest.ReadAll(from, "vaults/main/checkpoint")) // only a merge behind it had no room
		if !all && !errors.Is(err, base.ErrFull) && !errors.Is(err, fsx.ErrNoSpace) {
			t.Errorf("full after %d of %d: %v", full, most, err)
		}
		if err := vaulttest.SyncGoesOn(from.Clone(), want, mem, old, old); err != nil {
			t.Errorf("full after %d of %d: %v", full, most, err)
		}
	}
}

// TestSyncBesideAWriter: a source that is written and settled while a sync reads it.
func TestSyncBesideAWriter(t *testing.T) {
	from, to := fsx.NewMem(), fsx.NewMem()
	parts := vaulttest.SourceStory(t, from)
	parts[0]()
	parts[1]()
	s := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(from, 8)}
	s.Reopen()
	n := 0
	for range 3 {
		_, err := vaulttest.SyncDisks(from, to, delta.Options{Progress: func(int64, int64) {
			if n++; n%3 == 0 {
				s.Group(vaulttest.Put(fmt.Sprint("beside", n), strings.Repeat("x", 40)+fmt.Sprint(n)))
				if n%2 == 0 {
					if err := s.Vault.Publisher().Settle(); err != nil {
						t.Fatal(err)
					}
				}
			}
		}})
		if err != nil {
			t.Fatal(err)
		}
	}
	s.Close()
	vaulttest.MustSync(t, from, to)
	vaulttest.SameLedger(t, from, to)
}

// TestMirrorWithoutItsCheckpoint: a mirror that lost the published checkpoint still has the
// one that it was synced to.
func TestMirrorWithoutItsCheckpoint(t *testing.T) {
	from, to, _ := syncStory(t, false)
	vaulttest.MustSync(t, from, to)
	want := vaulttest.ReadAll(to, "vaults/main/checkpoint")
	vaulttest.Remove(t, to, "checkpoint")
	store, v := vaulttest.OpenMain(t, to, vaulttest.ScriptOptions())
	if v.View().Size() != v.Published() || !strings.Contains(fmt.Sprint(v.Status().Recovered), "checkpoint: the file was missing") {
		t.Errorf("%+v", v.Status())
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	if got := vaulttest.ReadAll(to, "vaults/main/checkpoint"); string(got) != string(want) {
		t.Errorf("the checkpoint is %q, it was %q", got, want)
	}
}
