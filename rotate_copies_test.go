package graven

import (
	"context"
	crand "crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"graven/internal/fsx"
	"graven/internal/tally"
	"graven/proof"
)

// TestMirrorFollowsARotation syncs a mirror from before a rotation behind it, cuts that off at
// every disk operation, and gives it the old key.
func TestMirrorFollowsARotation(t *testing.T) {
	from, to := fsx.NewMem(), fsx.NewMem()
	s := newScript(t, from, small)
	first := s.vault.VKeys()[0]
	s.group(put("a", "1"))
	s.close()
	old := mustSync(t, from, to).Size
	s.reopen()
	s.group(put("b", "2"))
	s.rotate()
	s.group(put("c", "3"))
	s.close()
	want := ledgerOf(t, from)
	to.Record()
	if _, err := syncDisks(from, &shown{to, to}, SyncOptions{VKey: first}); err != nil {
		t.Fatal(err)
	}
	sameLedger(t, from, to)
	eachCut(t, some(tally.Cases(3, 1, 1), to.CrashStates(fsx.CrashOptions{MaxPerPrefix: 3, Seed: 4}), nil), func(state *fsx.CrashState, _ int) error {
		size := uint64(0)
		for _, e := range state.Events {
			size = max(size, e.(uint64))
		}
		return syncGoesOn(from.Clone(), want, state.Disk, old, size)
	})
	fresh := fsx.NewMem()
	if _, err := syncDisks(to, fresh, SyncOptions{VKey: first}); err != nil { // a mirror of the mirror
		t.Fatal(err)
	}
	sameLedger(t, from, fresh)
	if r := checkAll(t, fresh, false); len(r.Findings) > 0 {
		t.Errorf("check finds %v", r.Findings)
	}
	_, other := actorKey(t, "graven.local/other", 1)
	if _, err := syncDisks(from, fsx.NewMem(), SyncOptions{VKey: other}); !errors.Is(err, ErrOtherKey) {
		t.Errorf("a key that the log never had: %v", err)
	}
}

// TestBackupsFollowARotation restores backups from before and behind one, and one that a rotation
// and a crash came between.
func TestBackupsFollowARotation(t *testing.T) {
	mem, target := fsx.NewMem(), fsx.NewMem()
	s := backedUpVault(t, mem)
	first := s.vault.VKeys()[0]
	s.backup(target, BackupOptions{WithKeys: true})
	s.rotate()
	s.grow(2)
	if err := s.vault.publisher.settle(); err != nil {
		t.Fatal(err)
	}
	newest := s.vault.View().Checkpoint()
	skey := string(readAll(mem, "vaults/main/"+logKey))
	restore := func(name string, from fsx.Disk, keys ...string) *fsx.Mem {
		t.Helper()
		disk := fsx.NewMem()
		store, err := OpenForRestore(context.Background(), scriptHost(disk, 3), scriptOptions())
		if err != nil {
			t.Fatal(err)
		}
		if _, err = store.Restore(context.Background(), BackupIn(from), RestoreOptions{VKey: first}); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if keys != nil {
			if _, err := store.Adopt(context.Background(), "main", AdoptOptions{Newest: newest, Keys: keys}); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		if r := checkAll(t, disk, false); len(r.Findings) > 0 {
			t.Errorf("%s: check finds %v", name, r.Findings)
		}
		return disk
	}
	// A second backup that is cut off before its manifest: the first one counts.
	cut := target.Clone()
	trip := errors.New("cut off")
	disk := fsx.Fault(cut, func(c fsx.Call) error {
		if strings.Contains(c.String(), manifestFile) && strings.Contains(c.String(), "rename") {
			return trip
		}
		return nil
	})
	if _, err := s.store.Backup(context.Background(), "main", disk, BackupOptions{}); !errors.Is(err, trip) {
		t.Fatalf("the backup was not cut off: %v", err)
	}
	if string(readAll(cut, logPub)) == first+"\n" {
		t.Error("the backup was cut off before it brought the new key")
	}
	restore("cut off", cut)

	r := s.backup(target, BackupOptions{})
	if r.Keys || len(r.Notes) != 2 {
		t.Errorf("the old signing keys are still listed: %+v", r)
	}
	adopted := restore("the second", target, skey)
	again := &script{t: t, host: scriptHost(adopted, 3)}
	again.reopen()
	again.group(put("written", "by the new key"))
	again.rotate()
	again.close()
	s.close()
}

// TestRepairKnowsTheNewKey repairs a vault that lost its checkpoint and part of its log. A copy
// that the old key has signed says nothing about what there must be.
func TestRepairKnowsTheNewKey(t *testing.T) {
	mem := fsx.NewMem()
	folders(t, mem, "s", "old", "new")
	s := backedUpVault(t, fsx.Under(mem, "s"))
	first := s.vault.VKeys()[0]
	s.backup(fsx.Under(mem, "old"), BackupOptions{})
	s.rotate()
	s.grow(2)
	if err := s.vault.publisher.settle(); err != nil {
		t.Fatal(err)
	}
	s.backup(fsx.Under(mem, "new"), BackupOptions{})
	s.close()
	vault := fsx.Under(mem, "s/vaults/main")
	if err := vault.Remove("checkpoint"); err != nil {
		t.Fatal(err)
	}
	hurt(t, vault, logName(0))
	before := string(readAll(vault, logName(0)))
	if r, err := repair(fsx.Under(mem, "s"), fsx.Under(mem, "old")); err == nil && !r.Failed() && len(r.Files) > 0 {
		t.Errorf("a copy that the old key has signed repairs: %+v", r)
	}
	if string(readAll(vault, logName(0))) != before {
		t.Error("the log was changed")
	}
	store, err := Open(context.Background(), scriptHost(fsx.Under(mem, "s"), 7), scriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	// The key that a person has may be the first one.
	r, err := store.Repair(context.Background(), "main", fsx.Under(mem, "new"), RepairOptions{VKey: first})
	if err = errors.Join(err, store.Close()); err != nil || r.Failed() {
		t.Fatalf("%+v %v", r, err)
	}
	if r := checkAll(t, fsx.Under(mem, "s"), false); r.Damaged() {
		t.Errorf("check finds %v", r.Findings)
	}
}

// TestReplicasKeepTheirKeys: new signing keys would not reach the other replicas.
func TestReplicasKeepTheirKeys(t *testing.T) {
	r := replicas(t, 1)[0]
	r.vault.Lead(true)
	if _, err := r.vault.Rotate(context.Background()); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), "other replicas") {
		t.Errorf("a replica's keys: %v", err)
	}
	mem := fsx.NewMem()
	s := newScript(t, mem, small)
	s.rotate()
	s.close()
	var err error
	if s.store, err = Open(context.Background(), s.host, scriptOptions()); err != nil {
		t.Fatal(err)
	}
	if _, _, err := s.store.Founded(context.Background(), "main"); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), "keys were rotated") {
		t.Errorf("a vault with new keys goes to a cluster: %v", err)
	}
	s.close()
}

// TestRotationBesideEverything changes keys while others write, check, scrub and back up: nobody
// finds anything, no write is lost, and each receipt is signed by a key that its writer can come to
// know.
func TestRotationBesideEverything(t *testing.T) {
	mem := fsx.NewMem()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	host := Host{Disk: mem, Now: time.Now, Rand: crand.Reader, After: time.After, Owner: "a test"}
	store, err := Create(ctx, host, CreateOptions{}, Options{PublishEvery: time.Millisecond})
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
	receipts := make([][]*Receipt, 4)
	for i := range receipts {
		others.Go(func() {
			for n := 0; running(); n++ {
				r, err := v.Commit(ctx, put(fmt.Sprint(i), fmt.Sprint(n)))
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
			r, err := store.Check(ctx, "main", CheckOptions{})
			if err != nil || len(r.Findings) > 0 {
				t.Errorf("check: %v %v", r, err)
				cancel() // nobody waits for writers that have ended
			}
		}
	})
	others.Go(func() {
		for running() {
			if err := scrubberOf(v).meta(ctx, ""); err != nil {
				t.Error(err)
			}
		}
	})
	others.Go(func() {
		for running() {
			if _, err := store.Backup(ctx, "main", fsx.NewMem(), BackupOptions{WithKeys: true}); err != nil && !errors.Is(err, ErrBusy) {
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
	file, err := v.View().ProveHandover()
	if err != nil {
		t.Fatal(err)
	}
	p, err := verifierOf(t, first).Follow(file)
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
	if r := checkAll(t, mem, false); len(r.Findings) > 0 {
		t.Errorf("check finds %v", r.Findings)
	}
}

// TestCosignatureAfterARotation: a checkpoint that lost its second signature is published again,
// also where the keys have changed.
func TestCosignatureAfterARotation(t *testing.T) {
	mem := fsx.NewMem()
	s := newScript(t, mem, small)
	s.rotate()
	s.close()
	s.reopen()
	if made := s.vault.ledger.notes.remade; len(made) > 0 {
		t.Errorf("made again: %v", made)
	}
	alone := s.vault.View().Checkpoint()
	s.close()
	dir := fsx.NewDir(fsx.Under(mem, "vaults/main"), fsx.VaultRules())
	if err := dir.Replace("checkpoint", alone); err != nil {
		t.Fatal(err)
	}
	s.reopen()
	if made := fmt.Sprint(s.vault.ledger.notes.remade); !strings.Contains(made, notCosigned) {
		t.Errorf("made again: %v", made)
	}
	s.close()
	if r := checkAll(t, mem, true); len(r.Findings) > 0 || !cosigned(readAll(mem, "vaults/main/checkpoint"), s.vault.VKeys()) {
		t.Errorf("check finds %v", r.Findings)
	}
}

// TestLostLogKey: a vault whose signing keys are lost goes on under new ones that another
// authority key has signed, also if it is a backup, and wherever the power goes.
func TestLostLogKey(t *testing.T) {
	safe, safeKey := actorKey(t, "safe", proof.TypeEd25519)
	mem, target := fsx.NewMem(), fsx.NewMem()
	s := newScript(t, mem, small)
	p := s.propose(AuthorityChange{Add: []string{safeKey}})
	if _, err := s.enact(p); err != nil {
		t.Fatal(err)
	}
	s.group(put("a", "1"))
	if err := s.vault.publisher.settle(); err != nil {
		t.Fatal(err)
	}
	s.backup(target, BackupOptions{})
	s.group(put("a", "2"))
	killed := mem.Clone() // with a group that no checkpoint was published over
	killed.Kill()
	s.close()
	for _, disk := range []*fsx.Mem{mem, killed} {
		for _, name := range []string{logKey, cosignerKey} {
			if err := disk.Remove("vaults/main/" + name); err != nil {
				t.Fatal(err)
			}
		}
	}
	copied := fsx.NewMem()
	if err := restoreInto(copied, BackupIn(target), false); err != nil {
		t.Fatal(err)
	}
	keys, err := proof.GenerateKeys(s.vault.Origin(), strings.NewReader(strings.Repeat("n", 64)))
	if err != nil {
		t.Fatal(err)
	}
	for name, disk := range map[string]*fsx.Mem{"lost keys": mem, "killed, and lost keys": killed, "a backup without keys": copied} {
		store, err := Open(context.Background(), scriptHost(disk, 3), readingOptions())
		if err != nil {
			t.Fatal(err)
		}
		v, err := store.Vault(context.Background(), "main")
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		old := v.View().Size() // what the old key alone may sign
		if disk == killed {
			old = s.vault.View().Size()
		}
		p, err := v.ProposeAuthority(AuthorityChange{LogKey: keys.Log.VKey, CosignerKey: keys.Cosigner.VKey})
		if err = errors.Join(err, store.Close()); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		o := AdoptOptions{NothingNewer: true, Successor: p, Keys: []string{keys.Log.SKey, keys.Cosigner.SKey}}
		adopt := func(disk fsx.Disk) error {
			store, err := Open(context.Background(), scriptHost(disk, 3), scriptOptions())
			if err != nil {
				return err
			}
			_, err = store.Adopt(context.Background(), "main", o)
			return errors.Join(err, store.Close())
		}
		refused := disk.Clone()
		if err := adopt(refused); !errors.Is(err, ErrDenied) {
			t.Errorf("%s: nobody has signed: %v", name, err)
		}
		for _, key := range []string{logKey, cosignerKey} {
			if len(readAll(refused, "vaults/main/"+key)) > 0 {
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
			store, err := Open(context.Background(), scriptHost(disk, 3), scriptOptions())
			if err != nil {
				return err
			}
			v, err := store.Vault(context.Background(), "main")
			if err != nil {
				return err
			}
			if _, err := commitGroup(v, put("b", "2")); err != nil {
				return err
			}
			if v.VKeys()[0] != keys.Log.VKey {
				return fmt.Errorf("it signs with %s", v.VKeys()[0])
			}
			if err := store.Close(); err != nil {
				return err
			}
			if r := checkAll(t, disk, false); len(r.Findings) > 0 {
				return fmt.Errorf("check finds %v", r.Findings)
			}
			return nil
		}
		if err := goesOn(disk.Clone()); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		eachCut(t, some(tally.Cases(3, 1, 1), disk.CrashStates(fsx.CrashOptions{MaxPerPrefix: 2, Seed: 6}), nil), func(state *fsx.CrashState, _ int) error {
			// No checkpoint that the old key would have to sign bears the new one.
			note := readAll(state.Disk, "vaults/main/checkpoint")
			if head, err := verifierOf(t, keys.Log.VKey).OpenCheckpoint(note); err == nil && head.Size <= old {
				return fmt.Errorf("the new key has signed size %d", head.Size)
			}
			if err := adopt(state.Disk); err != nil && !errors.Is(err, errNoAdoption) {
				return fmt.Errorf("adopting again: %w", err)
			}
			return goesOn(state.Disk)
		})
	}
}
