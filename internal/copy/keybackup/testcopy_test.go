package keybackup

import (
	"context"
	"errors"
	"strings"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/storage/fsx"
)

// bucketWith is a destination that has a backup of a vault's present size, or answers with an error.
func bucketWith(v *vault.Vault, answer error) Destination {
	info := backup.Info{ID: v.ID().String(), Size: v.View().Size()}
	return Destination{Name: "s3://records/ledger", describe: func(context.Context, string) (backup.Info, error) { return info, answer }}
}

func expectRefusal(t *testing.T, what string, err error, why string) {
	t.Helper()
	if why == "" && err != nil || why != "" && (!errors.Is(err, ErrTestCopy) || !strings.Contains(err.Error(), why)) {
		t.Errorf("%s: got %v, expected %q", what, err, why)
	}
}

func TestACopiedFolderIsRefusedUnlessItsOriginalIsGone(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		id            fsx.Identity
		keys, archive string
	}{
		"the original":          {id: fsx.Identity{Inode: 1, Path: "/live", Machine: "a", Mounts: "rebooted"}},
		"renamed":               {id: fsx.Identity{Inode: 1, Path: "/new", Machine: "a", Mounts: "rebooted"}},
		"moved to another disk": {id: fsx.Identity{Inode: 2, Path: "/new", Machine: "a", Mounts: "a"}},
		"in another container":  {id: fsx.Identity{Inode: 2, Path: "/new", Mounts: "b"}, keys: "cannot see it", archive: "cannot see it"},
		"on another machine":    {id: fsx.Identity{Inode: 1, Path: "/live", Machine: "b", Mounts: "b"}, keys: "cannot see it", archive: "cannot see it"},
	} {
		t.Run(name, func(t *testing.T) {
			b := shared{fixture: newFixture(t)}
			other, to := b.copied(c.id, fsx.Nothing), bucketWith(b.Vault, nil)
			to.Keys = b.place
			expectRefusal(t, "the key backup", CheckOwner(b.ctx, other.Vault, b.place), c.keys)
			expectRefusal(t, "the archive", to.Check(b.ctx, other.Vault), c.archive)
			b.takeOver(other)
			expectRefusal(t, "after a take-over", errors.Join(CheckOwner(b.ctx, other.Vault, b.place), to.Check(b.ctx, other.Vault)), "")
		})
	}
}

func TestTheNoteOfADestinationTellsACopyOnAnotherMachine(t *testing.T) {
	b := shared{fixture: newFixture(t)}
	other, to := b.copied(fsx.Identity{Inode: 1, Path: "/live", Machine: "b", Mounts: "b"}, fsx.Nothing), bucketWith(b.Vault, nil)
	b.Must(recovery.NoteBackedUp(other.Disk, nil, recovery.Folder{Path: to.Name}.By(b.Disk), false))
	expectRefusal(t, "the copy", to.Check(b.ctx, other.Vault), "on another machine")
	expectRefusal(t, "an empty bucket", bucketWith(b.Vault, base.ErrNotFound).Check(b.ctx, other.Vault), "")
	to.Claim(other.Vault)
	expectRefusal(t, "its own bucket", to.Check(b.ctx, other.Vault), "")
}

func TestARestoredVaultIsRefusedUntilItHasWrittenThere(t *testing.T) {
	f := newFixture(t)
	other := *f
	other.Fixture = f.Restored(f.Backup())
	original := bucketWith(other.Vault, nil)
	expectRefusal(t, "before the adoption", original.Check(f.ctx, other.Vault), "was restored")
	other.Adopt()
	expectRefusal(t, "after the adoption", original.Check(f.ctx, other.Vault), "was restored")
	expectRefusal(t, "a backup with the adoption", bucketWith(other.Vault, nil).Check(f.ctx, other.Vault), "")
	foreign := original
	foreign.describe = func(context.Context, string) (backup.Info, error) { return backup.Info{ID: "another"}, nil }
	expectRefusal(t, "the backup of another vault, which no take-over could continue", foreign.Check(f.ctx, other.Vault), "")
	silent := bucketWith(f.Vault, base.ErrUnavailable)
	if copied, live := silent.Check(f.ctx, other.Vault), silent.Check(f.ctx, f.Vault); !errors.Is(copied, base.ErrUnavailable) || live != nil {
		t.Errorf("while the bucket is down, the copy gets %v, and the original %v", copied, live)
	}
	_, _ = Save(f.ctx, other.Vault, f.place, f.to) // it lacks the data keys, but begins a key backup of its own
	original.Keys = f.place
	expectRefusal(t, "with its own key backup", original.Check(f.ctx, other.Vault), "was restored")
}
