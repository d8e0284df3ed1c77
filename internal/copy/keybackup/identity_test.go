package keybackup

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/store"
	"graven/internal/format/backupwire"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
)

// placedDisk is a disk on some machine. others is what it finds at every path but its own.
type placedDisk struct {
	*fsx.Mem
	id     fsx.Identity
	others fsx.Occupant
}

func (d placedDisk) Identify(string) fsx.Identity { return d.id }

func (d placedDisk) OccupantOf(path, _ string) fsx.Occupant {
	if path == d.id.Path {
		return fsx.Something
	}
	return d.others
}

// copied moves the vault to a known place, and returns a copy of its files at another.
func (b shared) copied(id fsx.Identity, others fsx.Occupant) *fixture {
	files := b.Disk.(*fsx.Mem)
	b.Disk = placedDisk{Mem: files, id: fsx.Identity{Inode: 1, Path: "/live", Machine: "a", Mounts: "a", Created: b.Clock.Now()}}
	b.Reopen()
	b.Vault.Ledger().NoteNodeFolder() // it counts only in a cluster
	b.shred("bob")
	b.saveFrom(b.fixture, nil)
	b.Clock.Pass(time.Hour)
	b.Must(b.Store.Close())
	other := *b.fixture
	id.Created = cmp.Or(id.Created, b.Clock.Now())
	other.Fixture = &retentiontest.Fixture{T: b.T, Disk: placedDisk{files.Clone(), id, others}, Clock: b.Clock, Options: b.Options}
	for _, f := range []*fixture{b.fixture, &other} {
		f.Store = must(store.Open(b.ctx, f.Host(), f.Options, scrub.New))
		f.Vault = must(f.Store.Vault(b.ctx, "main"))
	}
	b.T.Cleanup(func() { b.Must(other.Store.Close()) })
	return &other
}

func TestOnlyTheOriginalFolderRemovesKeys(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		id       fsx.Identity
		others   fsx.Occupant
		original bool
	}{
		"copy":                         {id: fsx.Identity{Inode: 2, Path: "/test", Machine: "a", Mounts: "a"}},
		"same path on another machine": {id: fsx.Identity{Inode: 2, Path: "/live", Machine: "b", Mounts: "b"}},
		"image on another machine":     {id: fsx.Identity{Inode: 1, Path: "/live", Machine: "b", Mounts: "b"}},
		"snapshot":                     {id: fsx.Identity{Inode: 1, Path: "/test", Machine: "a", Mounts: "a"}, others: fsx.Twin},
		"renamed":                      {id: fsx.Identity{Inode: 1, Path: "/new", Machine: "a", Mounts: "a"}, others: fsx.Nothing, original: true},
		"mounted in a container":       {id: fsx.Identity{Inode: 1, Path: "/data", Mounts: "c"}, original: true},
	} {
		t.Run(name, func(t *testing.T) {
			inBothFormats(t, func(_ *testing.T, b shared) {
				other := b.copied(c.id, c.others)
				other.shred("ann")
				if c.original {
					b.saveFrom(other, nil)
				} else {
					if c.others == fsx.Twin { // a snapshot is no move
						b.refuses(other)
					} else {
						b.onlyAdds(other)
					}
					b.saveFrom(b.fixture, nil)
					b.takeOver(other)
				}
				b.expectMarks(2)
			})
		})
	}
}

func TestACopiedFolderDoesNotGetABackupWithoutAnOwner(t *testing.T) {
	inBothFormats(t, func(_ *testing.T, b shared) {
		other := b.copied(fsx.Identity{Inode: 2, Path: "/test"}, fsx.Something)
		b.Must(other.dataKeys().NoteCopy(b.place.String(), func(c *datakeys.Copy) { c.Writer, c.Foreign = datakeys.Writer{}, false })) // as 0.3.0 wrote it
		b.swapOwner("")
		b.saveFrom(other, nil) // that destroys nothing
		other.shred("ann")
		b.saveFrom(other, base.ErrConflict)
		b.expectMarks(1)
		if !other.warns("--take-over") {
			b.T.Error("the copy does not say that its shreds stay pending")
		}
		b.saveFrom(b.fixture, nil)
	})
}

func TestADismissedCopyLeavesNoCheckpoint(t *testing.T) {
	b := shared{fixture: newFixture(t)}
	other := b.copied(fsx.Identity{Inode: 2, Path: "/test"}, fsx.Something)
	other.add("cy")
	b.saveFrom(other, nil)
	root := other.Vault.View().Head().Root.String()
	had := strings.Contains(b.text(), root)
	b.takeOver(b.fixture)
	if !had || strings.Contains(b.text(), root) {
		t.Errorf("expected the copy's root only before the take-over; it was there: %t", had)
	}
}

func TestACopiedNodeRemovesNoKey(t *testing.T) {
	t.Run("copy", func(t *testing.T) { testCopiedNode(t, fsx.Identity{Inode: 2, Path: "/test"}) })
	t.Run("snapshot", func(t *testing.T) { testCopiedNode(t, fsx.Identity{Inode: 1, Path: "/test", Machine: "a"}) })
}

func testCopiedNode(t *testing.T, id fsx.Identity) {
	inBothFormats(t, func(_ *testing.T, b shared) {
		other := b.copied(id, fsx.Something)
		for _, f := range []*fixture{b.fixture, other} {
			b.Must(f.Disk.Mkdir("cluster", true))
		}
		b.Clock.Pass(time.Hour)
		b.saveFrom(b.fixture, nil)
		other.shred("ann")
		b.saveFrom(other, base.ErrConflict)
		b.saveFrom(b.fixture, nil)
		b.expectMarks(1)
		warned := other.warns(backupwire.NodeFolderFile)
		b.Must(other.Disk.Remove("vaults/main/" + backupwire.NodeFolderFile))
		b.saveFrom(other, nil)
		b.expectMarks(2)
		if !warned || other.warns("copied") {
			b.T.Errorf("expected a warning only while the note exists; there was one: %t", warned)
		}
	})
}

func TestARecoveryTakesNoMarkFromTheBackupOfACopy(t *testing.T) {
	b := shared{fixture: newFixture(t)}
	other, own := b.copied(fsx.Identity{Inode: 2, Path: "/test"}, fsx.Something), fsx.NewMem()
	other.shred("ann")
	must(retentiontest.CopyKeyring(b.ctx, other.Vault, own, "/own"))
	for _, f := range []*fixture{b.restored(), b.adopted()} {
		must(f.Vault.Keyring().Restore(b.ctx, own, "/own"))
		f.expect("ann", nil)
	}
}

func (f *fixture) dataKeys() *datakeys.Ring { return f.Vault.Ledger().DataKeys.Ring }

func TestTheOwnBackupOfASnapshotIsForeign(t *testing.T) {
	inBothFormats(t, func(_ *testing.T, b shared) {
		other := b.copied(fsx.Identity{Inode: 1, Path: "/test", Machine: "a", Created: b.Clock.Now()}, fsx.Twin)
		other.shred("ann")
		b.takeOver(other)
		b.restoreInto(b.fixture)
		b.expect("ann", nil)
	})
}

func TestABackupWithoutAnOwnerMovesWithItsStore(t *testing.T) {
	b := shared{newFixture(t), fsx.NewMem()}
	moved := b.copied(fsx.Identity{Inode: 2, Path: "/new"}, fsx.Nothing)
	b.swapOwner("")
	moved.shred("ann")
	must(retentiontest.CopyKeyring(b.ctx, moved.Vault, b.plain, "/new-keys"))
	b.expectMarks(2)
}

func TestACopiedNodeWithAnUnreadableNoteRemovesNoKey(t *testing.T) {
	b := shared{fixture: newFixture(t)}
	other, note := b.copied(fsx.Identity{Inode: 2, Path: "/test"}, fsx.Something), "vaults/main/"+backupwire.NodeFolderFile
	for _, f := range []*fixture{b.fixture, other} {
		b.Must(f.Disk.Mkdir("cluster", true))
	}
	b.Must(other.Disk.Remove(note))
	b.Must(other.Disk.Mkdir(note, false)) // which cannot be read
	b.Clock.Pass(time.Hour)
	b.saveFrom(b.fixture, nil)
	other.shred("ann")
	b.saveFrom(other, base.ErrConflict)
	b.expectMarks(1)
}
