package backup_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// TestBackupOfALivingVault: writers go on while backups are made, by the process
// that writes and by one beside it. Each can be restored and is of this history.
func TestBackupOfALivingVault(t *testing.T) {
	ctx := context.Background()
	mem := fsx.NewMem()
	o := vaulttest.ScriptOptions()
	o.Scripted = false
	o.WALBytes = 1 << 16
	store, err := vaulttest.Create(ctx, vaulttest.ScriptHost(mem, 1), base.CreateOptions{Genesis: vaulttest.Small}, o)
	if err != nil {
		t.Fatal(err)
	}
	v, err := store.Vault(ctx, "main")
	if err != nil {
		t.Fatal(err)
	}
	stop, stopped := make(chan struct{}), make(chan error, 1)
	wrote := make(chan struct{}) // now and then
	go func() {
		for i := 0; ; i++ {
			select {
			case <-stop:
				stopped <- nil
				return
			default:
			}
			_, err := v.Commit(ctx, vaulttest.Put(fmt.Sprint("k", i%50), strings.Repeat("v", 40)+fmt.Sprint(i)))
			if err == nil && i%10 == 9 {
				err = v.Publish()
			}
			if err != nil {
				stopped <- err
				close(wrote)
				return
			}
			if i%10 == 9 {
				select {
				case wrote <- struct{}{}:
				default: // a backup is under way
				}
			}
		}
	}()
	targets := []*fsx.Mem{fsx.NewMem(), fsx.NewMem()}
	var sizes [2][]uint64
	for range 4 {
		<-wrote
		r, err := backup.Run(ctx, store, "main", targets[0], backup.Options{})
		if err != nil {
			t.Fatal(err)
		}
		sizes[0] = append(sizes[0], r.Size)
		reader := o
		reader.ReadOnly = true
		beside, err := vaulttest.Open(ctx, vaulttest.ScriptHost(mem, 2), reader)
		if err != nil {
			t.Fatal(err)
		}
		if r, err = backup.Run(ctx, beside, "main", targets[1], backup.Options{}); err != nil {
			t.Fatal(err)
		}
		sizes[1] = append(sizes[1], r.Size)
		if err := beside.Close(); err != nil {
			t.Fatal(err)
		}
	}
	close(stop)
	if err := <-stopped; err != nil {
		t.Fatal(err)
	}
	for i, target := range targets {
		if !slices.IsSorted(sizes[i]) || sizes[i][0] == sizes[i][3] {
			t.Errorf("sizes %v", sizes[i])
		}
		disk, err := vaulttest.Restored(backup.In(target), false)
		if err != nil {
			t.Fatal(err)
		}
		note := vaulttest.ReadAll(disk, "vaults/main/checkpoint")
		head, err := vaultdir.OpenNote(note, v.VKeys()...)
		if err != nil {
			t.Fatal(err)
		}
		line, err := v.View().Record(head.Size - 1)
		if err != nil || !strings.Contains(string(line), `"kind":"commit"`) {
			t.Errorf("the backup's last record: %s %v", line, err)
		}
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestBackupKeepsNobodyOut: while a reader's backup is under way, a writer may take the store.
func TestBackupKeepsNobodyOut(t *testing.T) {
	ctx := context.Background()
	mem := fsx.NewMem()
	s := vaulttest.BackedUpVault(t, mem)
	s.Close()
	o := vaulttest.ScriptOptions()
	o.ReadOnly = true
	reader, err := vaulttest.Open(ctx, vaulttest.ScriptHost(mem, 2), o)
	if err != nil {
		t.Fatal(err)
	}
	wrote := false
	target := fsx.Fault(fsx.NewMem(), func(c fsx.Call) error {
		if !wrote && c.Op == "write" && strings.Contains(c.Name, "sealed") {
			wrote = true
			s.Reopen()
			s.Group(vaulttest.Put("written", "meanwhile"))
			s.Grow(2)
			s.Close()
		}
		return nil
	})
	_, err = backup.Run(ctx, reader, "main", target, backup.Options{})
	if err = errors.Join(err, reader.Close()); err != nil || !wrote {
		t.Errorf("%v, wrote %v", err, wrote)
	}
	if _, err := vaulttest.Restored(backup.In(target), false); err != nil {
		t.Error(err)
	}
}

// TestOneBackupAtATime: two into the same folder would be neither.
func TestOneBackupAtATime(t *testing.T) {
	s := vaulttest.BackedUpVault(t, fsx.NewMem())
	target := fsx.NewMem()
	lock, err := target.Lock(backup.BackupLock, "another")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := backup.Run(context.Background(), s.Store, "main", target, backup.Options{}); !errors.Is(err, base.ErrLocked) {
		t.Errorf("%v", err)
	}
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
	s.Backup(target, backup.Options{})
	s.Close()
}

// FuzzManifest: nothing panics, and what is taken is written again as the same bytes.
func FuzzManifest(f *testing.F) {
	s := vaulttest.BackedUpVault(f, fsx.NewMem())
	target := fsx.NewMem()
	s.Backup(target, backup.Options{})
	f.Add(vaulttest.ReadAll(target, backup.ManifestFile))
	f.Add([]byte(backup.Unfinished))
	f.Add([]byte(backup.ManifestHead + "# end 0 x\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if m, err := backup.ParseManifest(b); err == nil && string(vaulttest.Text(m)) != string(b) {
			t.Errorf("it is written again as\n%s", vaulttest.Text(m))
		}
	})
}

// TestCancelOfABackup ends one in the middle of a file.
func TestCancelOfABackup(t *testing.T) {
	s := vaulttest.NewScript(t, fsx.NewMem(), vaulttest.Small)
	s.Group(s.Stage("big", strings.Repeat("0123456789", 200_000)))
	s.Settle()
	ctx, cancel := context.WithCancel(context.Background())
	writes := 0
	target := fsx.Fault(fsx.NewMem(), func(c fsx.Call) error {
		if c.Op == "write" && strings.Contains(c.Name, "sealed") {
			writes++
			cancel()
		}
		return nil
	})
	if _, err := backup.Run(ctx, s.Store, "main", target, backup.Options{}); !errors.Is(err, context.Canceled) || writes != 1 {
		t.Errorf("%v after %d writes", err, writes)
	}
	s.Close()
}
