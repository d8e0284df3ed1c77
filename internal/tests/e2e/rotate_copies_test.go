package e2e_test

import (
	"context"
	crand "crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"graven/internal/copy/backup"
	"graven/internal/copy/delta"
	"graven/internal/copy/repair"
	"graven/internal/engine/base"
	"graven/internal/engine/prove"
	"graven/internal/engine/rules"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// TestMirrorFollowsARotation syncs a mirror from before a rotation behind it, cuts that off at
// every disk operation, and gives it the old key.
func TestMirrorFollowsARotation(t *testing.T) {
	tally.FromCI(t)
	from, to := fsx.NewMem(), fsx.NewMem()
	s := vaulttest.NewScript(t, from, vaulttest.Small)
	first := s.Vault.VKeys()[0]
	s.Group(vaulttest.Put("a", "1"))
	s.Close()
	old := vaulttest.MustSync(t, from, to).Size
	s.Reopen()
	s.Group(vaulttest.Put("b", "2"))
	s.Rotate()
	s.Group(vaulttest.Put("c", "3"))
	s.Close()
	want := vaulttest.LedgerOf(t, from)
	to.Record()
	if _, err := vaulttest.SyncDisks(from, &vaulttest.Shown{Disk: to, Mem: to}, delta.Options{VKey: first}); err != nil {
		t.Fatal(err)
	}
	vaulttest.SameLedger(t, from, to)
	vaulttest.EachCut(t, vaulttest.Some(tally.Cases(3, 1, 1), to.CrashStates(fsx.CrashOptions{MaxPerPrefix: 3, Seed: 4}), nil), func(state *fsx.CrashState, _ int) error {
		size := uint64(0)
		for _, e := range state.Events {
			size = max(size, e.(uint64))
		}
		return vaulttest.SyncGoesOn(from.Clone(), want, state.Disk, old, size)
	})
	fresh := fsx.NewMem()
	if _, err := vaulttest.SyncDisks(to, fresh, delta.Options{VKey: first}); err != nil { // a mirror of the mirror
		t.Fatal(err)
	}
	vaulttest.SameLedger(t, from, fresh)
	if r := vaulttest.CheckAll(t, fresh, false); len(r.Findings) > 0 {
		t.Errorf("check finds %v", r.Findings)
	}
	_, other := vaulttest.ActorKey(t, "graven.local/other", 1)
	if _, err := vaulttest.SyncDisks(from, fsx.NewMem(), delta.Options{VKey: other}); !errors.Is(err, base.ErrOtherKey) {
		t.Errorf("a key that the log never had: %v", err)
	}
}

// TestBackupsFollowARotation restores backups from before and behind one, and one that a rotation
// and a crash came between.
func TestBackupsFollowARotation(t *testing.T) {
	mem, target := fsx.NewMem(), fsx.NewMem()
	s := vaulttest.BackedUpVault(t, mem)
	first := s.Vault.VKeys()[0]
	s.Backup(target, backup.Options{WithKeys: true})
	s.Rotate()
	s.Grow(2)
	if err := s.Vault.Publisher().Settle(); err != nil {
		t.Fatal(err)
	}
	newest := s.Vault.View().Checkpoint()
	skey := string(vaulttest.ReadAll(mem, "vaults/main/"+vaultdir.LogKey))
	restore := func(name string, from fsx.Disk, keys ...string) *fsx.Mem {
		t.Helper()
		disk := fsx.NewMem()
		store, err := vaulttest.OpenForRestore(context.Background(), vaulttest.ScriptHost(disk, 3), vaulttest.ScriptOptions())
		if err != nil {
			t.Fatal(err)
		}
		if _, err = backup.Restore(context.Background(), store, backup.In(from), backup.RestoreOptions{VKey: first}); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if keys != nil {
			if _, err := store.Adopt(context.Background(), "main", vault.AdoptOptions{Newest: newest, Keys: keys}); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		if r := vaulttest.CheckAll(t, disk, false); len(r.Findings) > 0 {
			t.Errorf("%s: check finds %v", name, r.Findings)
		}
		return disk
	}
	// A second backup that is cut off before its manifest: the first one counts.
	cut := target.Clone()
	trip := errors.New("cut off")
	disk := fsx.Fault(cut, func(c fsx.Call) error {
		if strings.Contains(c.String(), backup.ManifestFile) && strings.Contains(c.String(), "rename") {
			return trip
		}
		return nil
	})
	if _, err := backup.Run(context.Background(), s.Store, "main", disk, backup.Options{}); !errors.Is(err, trip) {
		t.Fatalf("the backup was not cut off: %v", err)
	}
	if string(vaulttest.ReadAll(cut, vaultdir.LogPub)) == first+"\n" {
		t.Error("the backup was cut off before it brought the new key")
	}
	restore("cut off", cut)

	r := s.Backup(target, backup.Options{})
	if r.Keys || len(r.Notes) != 2 {
		t.Errorf("the old signing keys are still listed: %+v", r)
	}
	adopted := restore("the second", target, skey)
	again := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(adopted, 3)}
	again.Reopen()
	again.Group(vaulttest.Put("written", "by the new key"))
	again.Rotate()
	again.Close()
	s.Close()
}

// TestRepairKnowsTheNewKey repairs a vault that lost its checkpoint and part of its log. A copy
// that the old key has signed says nothing about what there must be.
func TestRepairKnowsTheNewKey(t *testing.T) {
	mem := fsx.NewMem()
	vaulttest.Folders(t, mem, "s", "old", "new")
	s := vaulttest.BackedUpVault(t, fsx.Under(mem, "s"))
	first := s.Vault.VKeys()[0]
	s.Backup(fsx.Under(mem, "old"), backup.Options{})
	s.Rotate()
	s.Grow(2)
	if err := s.Vault.Publisher().Settle(); err != nil {
		t.Fatal(err)
	}
	s.Backup(fsx.Under(mem, "new"), backup.Options{})
	s.Close()
	vault := fsx.Under(mem, "s/vaults/main")
	if err := vault.Remove("checkpoint"); err != nil {
		t.Fatal(err)
	}
	vaulttest.Hurt(t, vault, vaultdir.LogName(0))
	before := string(vaulttest.ReadAll(vault, vaultdir.LogName(0)))
	if r, err := vaulttest.Repair(fsx.Under(mem, "s"), fsx.Under(mem, "old")); err == nil && !r.Failed() && len(r.Files) > 0 {
		t.Errorf("a copy that the old key has signed repairs: %+v", r)
	}
	if string(vaulttest.ReadAll(vault, vaultdir.LogName(0))) != before {
		t.Error("the log was changed")
	}
	store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(fsx.Under(mem, "s"), 7), vaulttest.ScriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	// The key that a person has may be the first one.
	r, err := repair.Run(context.Background(), store, "main", fsx.Under(mem, "new"), repair.Options{VKey: first})
	if err = errors.Join(err, store.Close()); err != nil || r.Failed() {
		t.Fatalf("%+v %v", r, err)
	}
	if r := vaulttest.CheckAll(t, fsx.Under(mem, "s"), false); r.Damaged() {
		t.Errorf("check finds %v", r.Findings)
	}
}

// TestReplicasKeepTheirKeys: a replicated log that cannot carry signing keys allows no rotation, and a vault with
// rotated keys cannot be created again from its first records.
func TestReplicasKeepTheirKeys(t *testing.T) {
	r := vaulttest.Replicas(t, 1)[0]
	r.Vault.Lead(true)
	if _, err := r.Vault.Rotate(context.Background()); !errors.Is(err, base.ErrInvalid) || !strings.Contains(err.Error(), "other replicas") {
		t.Errorf("a replica's keys: %v", err)
	}
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	s.Rotate()
	s.Close()
	var err error
	if s.Store, err = vaulttest.Open(context.Background(), s.Host, vaulttest.ScriptOptions()); err != nil {
		t.Fatal(err)
	}
	f, _, err := s.Store.Founded(context.Background(), "main")
	if err != nil || f.Replayable() {
		t.Fatalf("the founding of a vault with new keys: %v", err)
	}
	other, err := vaulttest.OpenForSync(context.Background(), vaulttest.ScriptHost(fsx.NewMem(), 2), vaulttest.ScriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	if err := other.Plant(f); !errors.Is(err, base.ErrInvalid) || !strings.Contains(err.Error(), "keys were rotated") {
		t.Errorf("creating it from its first records: %v", err)
	}
	if err := other.Close(); err != nil {
		t.Error(err)
	}
	s.Close()
}

// TestRotationBesideEverything changes keys while others write, check, scrub and back up: nobody
// finds anything, no write is lost, and each receipt is signed by a key that its writer can come to
// know.
func TestRotationBesideEverything(t *testing.T) {
	tally.FromCI(t)
	mem := fsx.NewMem()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	host := base.Host{Disk: mem, Now: time.Now, Rand: crand.Reader, After: time.After, Owner: "a test"}
	store, err := vaulttest.Create(ctx, host, base.CreateOptions{}, base.Options{PublishEvery: time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	v, err := store.Vault(ctx, "main")
	if err != nil {
		t.Fatal(err)
	}
	first := v.VKeys()[0]
	done := make(chan struct{})
	running := func() bool {
		select {
		case <-done:
			return false
		default:
			return !t.Failed()
		}
	}
	var others sync.WaitGroup
	receipts := make([][]*vault.Receipt, 4)
	for i := range receipts {
		others.Go(func() {
			for n := 0; running(); n++ {
				r, err := v.Commit(ctx, vaulttest.Put(fmt.Sprint(i), fmt.Sprint(n)))
				if err != nil {
					t.Errorf("writer %d: %v", i, err)
					return
				}
				receipts[i] = append(receipts[i], r)
			}
		})
	}
	others.Go(func() {
		for running() {
			r, err := check.Run(ctx, store, "main", check.Options{})
			if err != nil || len(r.Findings) > 0 {
				t.Errorf("check: %v %v", r, err)
				cancel() // nobody waits for writers that have ended
			}
		}
	})
	others.Go(func() {
		for running() {
			if err := vaulttest.ScrubberOf(v).Meta(ctx, ""); err != nil {
				t.Error(err)
			}
		}
	})
	others.Go(func() {
		for running() {
			if _, err := backup.Run(ctx, store, "main", fsx.NewMem(), backup.Options{WithKeys: true}); err != nil && !errors.Is(err, base.ErrBusy) {
				t.Errorf("backup: %v", err)
				cancel()
			}
		}
	})
	for range 8 {
		if _, err := v.Await(ctx, v.View().Size()+100); err != nil {
			t.Fatal(err)
		}
		if _, err := v.Rotate(ctx); err != nil {
			t.Fatal(err)
		}
	}
	close(done)
	others.Wait()
	if found := v.Status().Scrub.Findings; len(found) > 0 {
		t.Errorf("scrub finds %v", found)
	}
	file, err := prove.Handover(v.View())
	if err != nil {
		t.Fatal(err)
	}
	p, err := vaulttest.VerifierOf(t, first).Follow(file)
	if err != nil {
		t.Fatal(err)
	}
	for i := range receipts {
		for _, r := range receipts[i] {
			if _, err := p.OpenKept(r.Checkpoint); err != nil {
				t.Fatalf("writer %d: the receipt of record %d: %v", i, r.Seq, err)
			}
		}
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	if r := vaulttest.CheckAll(t, mem, false); len(r.Findings) > 0 {
		t.Errorf("check finds %v", r.Findings)
	}
}

// TestCosignatureAfterARotation: a checkpoint that lost its second signature is published again,
// also where the keys have changed.
func TestCosignatureAfterARotation(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	s.Rotate()
	s.Close()
	s.Reopen()
	if made := s.Vault.Ledger().Notes.Remade; len(made) > 0 {
		t.Errorf("made again: %v", made)
	}
	alone := s.Vault.View().Checkpoint()
	s.Close()
	dir := fsx.NewDir(fsx.Under(mem, "vaults/main"), fsx.VaultRules())
	if err := dir.Replace("checkpoint", alone); err != nil {
		t.Fatal(err)
	}
	s.Reopen()
	if made := fmt.Sprint(s.Vault.Ledger().Notes.Remade); !strings.Contains(made, vaultdir.NotCosigned) {
		t.Errorf("made again: %v", made)
	}
	s.Close()
	if r := vaulttest.CheckAll(t, mem, true); len(r.Findings) > 0 || !vaultdir.Cosigned(vaulttest.ReadAll(mem, "vaults/main/checkpoint"), s.Vault.VKeys()) {
		t.Errorf("check finds %v", r.Findings)
	}
}

// TestLostLogKey: a vault whose signing keys are lost goes on under new ones that another
// authority key has signed, also if it is a backup, and wherever the power goes.
func TestLostLogKey(t *testing.T) {
	tally.FromCI(t)
	safe, safeKey := vaulttest.ActorKey(t, "safe", proof.TypeEd25519)
	mem, target := fsx.NewMem(), fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	p := s.Propose(rules.AuthorityChange{Add: []string{safeKey}})
	if _, err := s.Enact(p); err != nil {
		t.Fatal(err)
	}
	s.Group(vaulttest.Put("a", "1"))
	if err := s.Vault.Publisher().Settle(); err != nil {
		t.Fatal(err)
	}
	s.Backup(target, backup.Options{})
	s.Group(vaulttest.Put("a", "2"))
	killed := mem.Clone() // with a group that no checkpoint was published over
	killed.Kill()
	s.Close()
	for _, disk := range []*fsx.Mem{mem, killed} {
		for _, name := range []string{vaultdir.LogKey, vaultdir.CosignerKey} {
			if err := disk.Remove("vaults/main/" + name); err != nil {
				t.Fatal(err)
			}
		}
	}
	copied := fsx.NewMem()
	if err := vaulttest.RestoreInto(copied, backup.In(target), false); err != nil {
		t.Fatal(err)
	}
	keys, err := proof.GenerateKeys(s.Vault.Origin(), strings.NewReader(strings.Repeat("n", 64)))
	if err != nil {
		t.Fatal(err)
	}
	for name, disk := range map[string]*fsx.Mem{"lost keys": mem, "killed, and lost keys": killed, "a backup without keys": copied} {
		store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(disk, 3), vaulttest.ReadingOptions())
		if err != nil {
			t.Fatal(err)
		}
		v, err := store.Vault(context.Background(), "main")
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		old := v.View().Size() // what the old key alone may sign
		if disk == killed {
			old = s.Vault.View().Size()
		}
		p, err := v.ProposeAuthority(rules.AuthorityChange{LogKey: keys.Log.VKey, CosignerKey: keys.Cosigner.VKey})
		if err = errors.Join(err, store.Close()); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		o := vault.AdoptOptions{NothingNewer: true, Successor: p, Keys: []string{keys.Log.SKey, keys.Cosigner.SKey}}
		adopt := func(disk fsx.Disk) error {
			store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(disk, 3), vaulttest.ScriptOptions())
			if err != nil {
				return err
			}
			_, err = store.Adopt(context.Background(), "main", o)
			return errors.Join(err, store.Close())
		}
		refused := disk.Clone()
		if err := adopt(refused); !errors.Is(err, base.ErrDenied) {
			t.Errorf("%s: nobody has signed: %v", name, err)
		}
		for _, key := range []string{vaultdir.LogKey, vaultdir.CosignerKey} {
			if len(vaulttest.ReadAll(refused, "vaults/main/"+key)) > 0 {
				t.Errorf("%s: %s is there, though nobody has signed", name, key)
			}
		}
		if err := p.Sign(safe); err != nil {
			t.Fatal(err)
		}
		disk.Record()
		if err := adopt(disk); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		goesOn := func(disk fsx.Disk) error {
			store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(disk, 3), vaulttest.ScriptOptions())
			if err != nil {
				return err
			}
			v, err := store.Vault(context.Background(), "main")
			if err != nil {
				return err
			}
			if _, err := vaulttest.CommitGroup(v, vaulttest.Put("b", "2")); err != nil {
				return err
			}
			if v.VKeys()[0] != keys.Log.VKey {
				return fmt.Errorf("it signs with %s", v.VKeys()[0])
			}
			if err := store.Close(); err != nil {
				return err
			}
			if r := vaulttest.CheckAll(t, disk, false); len(r.Findings) > 0 {
				return fmt.Errorf("check finds %v", r.Findings)
			}
			return nil
		}
		if err := goesOn(disk.Clone()); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		vaulttest.EachCut(t, vaulttest.Some(tally.Cases(3, 1, 1), disk.CrashStates(fsx.CrashOptions{MaxPerPrefix: 2, Seed: 6}), nil), func(state *fsx.CrashState, _ int) error {
			// No checkpoint that the old key would have to sign bears the new one.
			note := vaulttest.ReadAll(state.Disk, "vaults/main/checkpoint")
			if head, err := vaulttest.VerifierOf(t, keys.Log.VKey).OpenCheckpoint(note); err == nil && head.Size <= old {
				return fmt.Errorf("the new key has signed size %d", head.Size)
			}
			if err := adopt(state.Disk); err != nil && !errors.Is(err, vault.ErrNoAdoption) {
				return fmt.Errorf("adopting again: %w", err)
			}
			return goesOn(state.Disk)
		})
	}
}
