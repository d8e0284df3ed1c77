package vault_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// TestBackupsOfSealedKeysFollowARotation backs up, with its encrypted keys, whatever a power cut
// leaves of a rotation. Nobody reads these keys on the way, and yet what is restored can be written.
func TestBackupsOfSealedKeysFollowARotation(t *testing.T) {
	ctx, locked := context.Background(), toyLock("pass").options()
	mem, target := fsx.NewMem(), fsx.NewMem()
	store, err := vaulttest.Create(ctx, vaulttest.ScriptHost(mem, 1), base.CreateOptions{}, locked)
	if err != nil {
		t.Fatal(err)
	}
	v, err := store.Vault(ctx, "main")
	if err != nil {
		t.Fatal(err)
	}
	s := &vaulttest.Script{T: t, Store: store, Vault: v}
	s.Backup(target, backup.Options{WithKeys: true})
	mem.Record()
	s.Rotate()
	if err := v.Publisher().Settle(); err != nil {
		t.Fatal(err)
	}
	if r := s.Backup(target, backup.Options{}); r.Keys || len(r.Notes) != 2 {
		t.Errorf("the old signing keys are still listed: %+v", r)
	}
	s.Close()
	var took, busy atomic.Int32
	n := vaulttest.EachCut(t, mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: tally.Cases(1, 4, 40), Seed: tally.Seed(2)}), func(state *fsx.CrashState, _ int) error {
		reader, err := vaulttest.Open(ctx, vaulttest.ScriptHost(state.Disk, 2), vaulttest.ReadingOptions())
		if err != nil {
			return err
		}
		copied, restored := fsx.NewMem(), fsx.NewMem()
		_, err = backup.Run(ctx, reader, "main", copied, backup.Options{WithKeys: true})
		if err = errors.Join(err, reader.Close()); errors.Is(err, base.ErrBusy) {
			busy.Add(1)
			return nil
		}
		if err != nil {
			return err
		}
		took.Add(1)
		again, err := vaulttest.OpenForRestore(ctx, vaulttest.ScriptHost(restored, 3), locked)
		if err != nil {
			return err
		}
		if _, err = backup.Restore(ctx, again, backup.In(copied), backup.RestoreOptions{}); err == nil {
			_, err = again.Adopt(ctx, "main", vault.AdoptOptions{NothingNewer: true})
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
	tally.FromCI(t)
	ctx, locked := context.Background(), toyLock("pass").options()
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	mem.Record()
	s.Rotate()
	s.Close()
	var changed atomic.Int32
	vaulttest.EachCut(t, mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: tally.Cases(1, 4, 40), Seed: tally.Seed(3)}), func(state *fsx.CrashState, n int) error {
		o := vaulttest.ScriptOptions()
		if n%2 == 0 {
			o = locked
			store, err := vaulttest.Open(ctx, vaulttest.ScriptHost(state.Disk, 2), o)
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
		if vaulttest.ReadAll(state.Disk, "vaults/main/"+vaultdir.SuccessionFile) == nil {
			return nil // new keys may wait for their record
		}
		changed.Add(1)
		for _, name := range []string{vaultdir.NextLogKey, vaultdir.NextCosignerKey} {
			if vaulttest.ReadAll(state.Disk, "vaults/main/"+name) != nil {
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
	store, err := vaulttest.Create(ctx, vaulttest.ScriptHost(mem, 1), base.CreateOptions{}, locked)
	if err != nil {
		t.Fatal(err)
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	locked.SealKey = nil
	if store, err = vaulttest.Open(ctx, vaulttest.ScriptHost(mem, 2), locked); err != nil {
		t.Fatal(err)
	}
	v, err := store.Vault(ctx, "main")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := v.ProposeAuthority(rules.AuthorityChange{NewKeys: true}); !errors.Is(err, base.ErrPassphrase) {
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
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	s.Backup(target, backup.Options{WithKeys: true})
	s.Rotate()
	newest := s.Vault.View().Checkpoint()
	s.Close()
	store, err := vaulttest.OpenForRestore(ctx, vaulttest.ScriptHost(fsx.NewMem(), 3), vaulttest.ScriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := backup.Restore(ctx, store, backup.In(target), backup.RestoreOptions{}); err != nil {
		t.Fatal(err)
	}
	if _, err := store.Adopt(ctx, "main", vault.AdoptOptions{Newest: newest}); err == nil || !strings.Contains(err.Error(), "restore a newer backup") {
		t.Errorf("adopted: %v", err)
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
}
