package backup_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// TestCrashOfABackup: whatever a cut in an incremental backup leaves, the
// newest that ended can be restored, and the next goes on.
func TestCrashOfABackup(t *testing.T) {
	tally.FromCI(t)
	crashOfABackup(t, backup.Run)
}

func crashOfABackup(t *testing.T, run runner) {
	mem := fsx.NewMem()
	vaulttest.Folders(t, mem, "s", "b")
	s := vaulttest.BackedUpVault(t, fsx.Under(mem, "s"))
	mem.Record()
	first := run.must(s, fsx.Under(mem, "b"), backup.Options{WithKeys: true})
	mem.Mark(vaulttest.BackupDone{Size: first.Size})
	s.Grow(2)
	second := run.must(s, fsx.Under(mem, "b"), backup.Options{})
	mem.Mark(vaulttest.BackupDone{Size: second.Size})
	vaulttest.EachCrash(t, mem, 2, func(state *fsx.CrashState, n int) error {
		d, done := state.Disk, uint64(0)
		for _, e := range state.Events {
			done = e.(vaulttest.BackupDone).Size
		}
		to := fsx.Under(d, "b")
		if done > 0 {
			store, err := vaulttest.OpenForRestore(context.Background(), vaulttest.ScriptHost(fsx.NewMem(), 3), vaulttest.ScriptOptions())
			if err != nil {
				return err
			}
			r, err := backup.Restore(context.Background(), store, backup.In(to), backup.RestoreOptions{})
			if err != nil {
				return fmt.Errorf("a backup of size %d had ended and cannot be restored: %w", done, err)
			}
			if r.Size < done {
				return fmt.Errorf("a backup of size %d had ended, one of %d is restored", done, r.Size)
			}
		}
		if n%5 != 0 {
			return nil
		}
		store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(fsx.Under(d, "s"), 2), vaulttest.ScriptOptions())
		if err != nil {
			return err
		}
		if _, err = run(context.Background(), store, "main", to, backup.Options{}); err != nil {
			return fmt.Errorf("the next backup: %w", err)
		}
		if err := vaulttest.Leftovers(to, "."); err != nil {
			return err
		}
		_, err = vaulttest.Restored(backup.In(to), false)
		return errors.Join(err, store.Close())
	})
}

// TestCrashOfARestore: a restored vault is there whole and marked, or not at all;
// an adopted one has one epoch more, and never takes a write before.
func TestCrashOfARestore(t *testing.T) {
	tally.FromCI(t)
	mem := fsx.NewMem()
	vaulttest.Folders(t, mem, "s", "b", "r")
	s := vaulttest.BackedUpVault(t, fsx.Under(mem, "s"))
	first := s.Backup(fsx.Under(mem, "b"), backup.Options{WithKeys: true})
	s.Close()
	mem.Record()
	ctx := context.Background()
	store, err := vaulttest.OpenForRestore(ctx, vaulttest.ScriptHost(fsx.Under(mem, "r"), 3), vaulttest.ScriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := backup.Restore(ctx, store, backup.In(fsx.Under(mem, "b")), backup.RestoreOptions{}); err != nil {
		t.Fatal(err)
	}
	mem.Mark(vaulttest.RestoreDone{})
	if _, err := store.Adopt(ctx, "main", vault.AdoptOptions{NothingNewer: true}); err != nil {
		t.Fatal(err)
	}
	mem.Mark(vaulttest.AdoptDone{})
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	vaulttest.EachCrash(t, mem, 6, func(state *fsx.CrashState, n int) error {
		return afterRestore(fsx.Under(state.Disk, "r"), fsx.Under(state.Disk, "b"), first.Size, len(state.Events), n%8 == 0)
	})
}

// afterRestore looks at a store in which a restore (done: 1) and an adoption (2)
// may have ended.
func afterRestore(d, saved fsx.Disk, size uint64, done int, deep bool) error {
	ctx := context.Background()
	store, err := vaulttest.OpenForRestore(ctx, vaulttest.ScriptHost(d, 5), vaulttest.ScriptOptions())
	if err != nil {
		return err
	}
	v, err := store.Vault(ctx, "main")
	if done == 0 && err != nil {
		if _, err := backup.Restore(ctx, store, backup.In(saved), backup.RestoreOptions{}); err != nil {
			return fmt.Errorf("the restore cannot be tried again: %w", err)
		}
		v, err = store.Vault(ctx, "main")
	}
	if err != nil {
		return err
	}
	st := v.Status()
	switch {
	case done == 2 && !st.Writable:
		return fmt.Errorf("an adopted vault says %s", st.Why)
	case st.Writable && (st.Epoch != 1 || st.Size <= size):
		return fmt.Errorf("writable in epoch %d at size %d", st.Epoch, st.Size)
	case !st.Writable:
		r, err := store.Adopt(ctx, "main", vault.AdoptOptions{NothingNewer: true})
		if err != nil {
			return fmt.Errorf("the adoption cannot be tried again: %w", err)
		}
		if r.Epoch != 1 || r.Size != size+1 || r.From != size {
			return fmt.Errorf("adopted as %+v", r)
		}
		if v, err = store.Vault(ctx, "main"); err != nil {
			return err
		}
	}
	if _, err := vaulttest.CommitGroup(v, vaulttest.Put("life", "goes on")); err != nil {
		return err
	}
	if err := store.Close(); err != nil || !deep {
		return err
	}
	if store, err = vaulttest.Open(ctx, vaulttest.ScriptHost(d, 6), vaulttest.ScriptOptions()); err != nil {
		return err
	}
	report, err := check.Run(ctx, store, "main", check.Options{})
	if err == nil && len(report.Findings) > 0 {
		err = fmt.Errorf("check finds %v", report.Findings)
	}
	return errors.Join(err, vaulttest.Leftovers(fsx.Under(d, vaultdir.VaultsName), "."), store.Close())
}

// TestEveryCallOfABackupFails: the error is typed, the earlier backup stays, and
// the next one goes on.
func TestEveryCallOfABackupFails(t *testing.T) {
	ctx := context.Background()
	mem := fsx.NewMem()
	vaulttest.Folders(t, mem, "s", "b")
	s := vaulttest.BackedUpVault(t, fsx.Under(mem, "s"))
	first := s.Backup(fsx.Under(mem, "b"), backup.Options{})
	s.Grow(2)
	s.Close()
	run := func(d, faulty fsx.Disk) error {
		store, err := vaulttest.Open(ctx, vaulttest.ScriptHost(fsx.Under(d, "s"), 2), vaulttest.ScriptOptions())
		if err != nil {
			return err
		}
		_, err = backup.Run(ctx, store, "main", faulty, backup.Options{})
		return errors.Join(err, store.Close())
	}
	counting := fsx.Fault(fsx.Under(mem.Clone(), "b"), nil)
	if err := run(mem.Clone(), counting); err != nil {
		t.Fatal(err)
	}
	vaulttest.EachCall(t, 0, counting.Calls(), 1, tally.Cases(23, 1, 1), func(f vaulttest.Failure) error {
		disk := mem.Clone()
		to := fsx.Under(disk, "b")
		failed := run(disk, f.On(to))
		if errors.Is(failed, fsx.ErrNoSpace) && !errors.Is(failed, base.ErrFull) {
			t.Errorf("%v: a full disk gives %v", f, failed)
		}
		disk.Kill()
		if r, err := backup.ManifestIn(fsx.NewDir(to, nil)); err != nil || r.Head().Size < first.Size {
			t.Errorf("%v: the manifest that is left: %v", f, err)
		}
		if _, err := vaulttest.Restored(backup.In(to), false); err != nil {
			t.Errorf("%v: the earlier backup is gone: %v", f, err)
		}
		if err := run(disk, to); err != nil {
			t.Errorf("%v: the next backup: %v", f, err)
		}
		return failed
	})
}

// TestEveryCallOfARestoreFails: nothing is there, or all of it; the next goes well.
func TestEveryCallOfARestoreFails(t *testing.T) {
	tally.FromCI(t)
	mem := fsx.NewMem()
	vaulttest.Folders(t, mem, "s", "b", "r")
	s := vaulttest.BackedUpVault(t, fsx.Under(mem, "s"))
	first := s.Backup(fsx.Under(mem, "b"), backup.Options{WithKeys: true})
	s.Close()
	from := backup.In(fsx.Under(mem, "b"))
	counting := fsx.Fault(fsx.Under(mem.Clone(), "r"), nil)
	if err := vaulttest.RestoreInto(counting, from, true); err != nil {
		t.Fatal(err)
	}
	vaulttest.EachCall(t, 0, counting.Calls(), 1, tally.RareCases(37, 7, 1, 1), func(f vaulttest.Failure) error {
		disk := mem.Clone()
		to := fsx.Under(disk, "r")
		failed := vaulttest.RestoreInto(f.On(to), backup.In(fsx.Under(disk, "b")), true)
		disk.Kill()
		done := 0
		if failed == nil {
			done = 2
		}
		if err := afterRestore(to, fsx.Under(disk, "b"), first.Size, done, f.Call%5 == 0); err != nil {
			t.Errorf("%v: %v", f, err)
		}
		return failed
	})
}
