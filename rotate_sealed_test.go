package graven

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"graven/internal/fsx"
	"graven/internal/tally"
)

// TestBackupsOfSealedKeysFollowARotation backs up, with its encrypted keys, whatever a power cut
// leaves of a rotation. Nobody reads these keys on the way, and yet what is restored can be written.
func TestBackupsOfSealedKeysFollowARotation(t *testing.T) {
	ctx, locked := context.Background(), toyLock("pass").options()
	mem, target := fsx.NewMem(), fsx.NewMem()
	store, err := Create(ctx, scriptHost(mem, 1), CreateOptions{}, locked)
	if err != nil {
		t.Fatal(err)
	}
	v, err := store.Vault(ctx, "main")
	if err != nil {
		t.Fatal(err)
	}
	s := &script{t: t, store: store, vault: v}
	s.backup(target, BackupOptions{WithKeys: true})
	mem.Record()
	s.rotate()
	if err := v.publisher.settle(); err != nil {
		t.Fatal(err)
	}
	if r := s.backup(target, BackupOptions{}); r.Keys || len(r.Notes) != 2 {
		t.Errorf("the old signing keys are still listed: %+v", r)
	}
	s.close()
	var took, busy atomic.Int32
	n := eachCut(t, mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: tally.Cases(1, 4, 40), Seed: 2}), func(state *fsx.CrashState, _ int) error {
		reader, err := Open(ctx, scriptHost(state.Disk, 2), readingOptions())
		if err != nil {
			return err
		}
		copied, restored := fsx.NewMem(), fsx.NewMem()
		_, err = reader.Backup(ctx, "main", copied, BackupOptions{WithKeys: true})
		if err = errors.Join(err, reader.Close()); errors.Is(err, ErrBusy) {
			busy.Add(1)
			return nil
		}
		if err != nil {
			return err
		}
		took.Add(1)
		again, err := OpenForRestore(ctx, scriptHost(restored, 3), locked)
		if err != nil {
			return err
		}
		if _, err = again.Restore(ctx, BackupIn(copied), RestoreOptions{}); err == nil {
			_, err = again.Adopt(ctx, "main", AdoptOptions{NothingNewer: true})
		}
		if err = errors.Join(err, again.Close()); err != nil {
			return fmt.Errorf("restored: %w", err)
		}
		return putOnce(restored, locked)
	})
	if took.Load() == 0 || busy.Load() == 0 {
		t.Errorf("of %d states %d could be backed up, %d were between two keys", n, took.Load(), busy.Load())
	}
}

// TestNoKeyIsLeftBehind: whatever ends a rotation, the next open leaves no second copy of the key in
// force. Who takes the keys away from a vault takes all of them. And the keys can be encrypted
// before that open.
func TestNoKeyIsLeftBehind(t *testing.T) {
	ctx, locked := context.Background(), toyLock("pass").options()
	mem := fsx.NewMem()
	s := newScript(t, mem, small)
	mem.Record()
	s.rotate()
	s.close()
	var changed atomic.Int32
	eachCut(t, mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: tally.Cases(1, 4, 40), Seed: 3}), func(state *fsx.CrashState, n int) error {
		o := scriptOptions()
		if n%2 == 0 {
			o = locked
			store, err := Open(ctx, scriptHost(state.Disk, 2), o)
			if err != nil {
				return err
			}
			_, err = store.RewriteKeys(ctx, "main")
			if err = errors.Join(err, store.Close()); err != nil {
				return fmt.Errorf("encrypting: %w", err)
			}
		}
		if err := putOnce(state.Disk, o); err != nil {
			return err
		}
		if readAll(state.Disk, "vaults/main/"+successionFile) == nil {
			return nil // new keys may wait for their record
		}
		changed.Add(1)
		for _, name := range []string{nextLogKey, nextCosignerKey} {
			if readAll(state.Disk, "vaults/main/"+name) != nil {
				return fmt.Errorf("%s is still there", name)
			}
		}
		return nil
	})
	if changed.Load() == 0 {
		t.Error("no crash came behind the record")
	}
}

// TestNewKeysAreSealedToo: who can open the keys of a vault, and encrypts nothing, makes no plain
// ones for it.
func TestNewKeysAreSealedToo(t *testing.T) {
	ctx, locked := context.Background(), toyLock("pass").options()
	mem := fsx.NewMem()
	store, err := Create(ctx, scriptHost(mem, 1), CreateOptions{}, locked)
	if err != nil {
		t.Fatal(err)
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	locked.SealKey = nil
	if store, err = Open(ctx, scriptHost(mem, 2), locked); err != nil {
		t.Fatal(err)
	}
	v, err := store.Vault(ctx, "main")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := v.ProposeAuthority(AuthorityChange{NewKeys: true}); !errors.Is(err, ErrPassphrase) {
		t.Errorf("new keys: %v", err)
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	if names := plainKeys(t, mem); len(names) > 0 {
		t.Errorf("%q hold a key as text", names)
	}
}

// TestNewestOfALaterKey: a vault restored from before a rotation does not know who has signed the
// newest checkpoint. That must not look as if the checkpoint were bad.
func TestNewestOfALaterKey(t *testing.T) {
	ctx, mem, target := context.Background(), fsx.NewMem(), fsx.NewMem()
	s := newScript(t, mem, small)
	s.backup(target, BackupOptions{WithKeys: true})
	s.rotate()
	newest := s.vault.View().Checkpoint()
	s.close()
	store, err := OpenForRestore(ctx, scriptHost(fsx.NewMem(), 3), scriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := store.Restore(ctx, BackupIn(target), RestoreOptions{}); err != nil {
		t.Fatal(err)
	}
	if _, err := store.Adopt(ctx, "main", AdoptOptions{Newest: newest}); err == nil || !strings.Contains(err.Error(), "restore a newer backup") {
		t.Errorf("adopted: %v", err)
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
}
