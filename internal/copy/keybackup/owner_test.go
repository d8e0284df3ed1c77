package keybackup

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"graven/internal/copy/archive"
	"graven/internal/copy/backupset"
	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/removal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/archivetest"
	"graven/internal/testkit/retentiontest"
)

// shared is one backup of either kind, which several copies of a vault use.
type shared struct {
	*fixture
	plain *fsx.Mem // nil for a key backup
}

func inBothFormats(t *testing.T, test func(*testing.T, shared)) {
	t.Parallel()
	for name, plain := range map[string]*fsx.Mem{"key backup": nil, "plain": fsx.NewMem()} {
		t.Run(name, func(t *testing.T) {
			b := shared{newFixture(t), plain}
			b.saveFrom(b.fixture, nil)
			test(t, b)
		})
	}
}

func (b shared) saveFrom(f *fixture, want error) {
	b.T.Helper()
	var err error
	if b.plain != nil {
		_, err = retentiontest.CopyKeyring(b.ctx, f.Vault, b.plain, b.place.String())
	} else {
		_, err = Save(b.ctx, f.Vault, b.place, b.to)
	}
	if !errors.Is(err, want) {
		b.T.Fatalf("the backup gives %v, expected %v", err, want)
	}
}

func (b shared) takeOver(f *fixture) {
	b.T.Helper()
	f.Vault.Keyring().TakeOver(b.place.String())
	b.saveFrom(f, nil)
}

func (b shared) restoreInto(f *fixture) {
	if b.plain != nil {
		must(f.Vault.Keyring().Restore(b.ctx, b.plain, b.place.String()))
	} else {
		f.restore(b.place)
	}
}

func (b shared) text() string {
	if b.plain != nil {
		return fmt.Sprintf("%s", retentiontest.Files(b.T, b.plain))
	}
	return fmt.Sprint(b.place.files)
}

func (b shared) refuses(f *fixture) {
	b.T.Helper()
	before := b.text()
	b.saveFrom(f, base.ErrConflict)
	if b.text() != before {
		b.T.Error("a refused copy has changed the backup")
	}
}

// onlyAdds is for a copy with a shred of its own, which may be the vault in service after a move.
func (b shared) onlyAdds(f *fixture) {
	b.T.Helper()
	marks := strings.Count(b.text(), " shredded ")
	f.Reopen() // so that the next key is in a new file
	f.add("newcomer")
	b.saveFrom(f, base.ErrConflict)
	b.expectMarks(marks)
	shared{f, b.plain}.restored().expect("newcomer", nil)
}

func (b shared) expectMarks(want int) {
	b.T.Helper()
	if got := strings.Count(b.text(), " shredded "); got != want {
		b.T.Errorf("the backup has %d shred marks, expected %d", got, want)
	}
}

// restored returns a copy of the vault as it is now, with the backup's keys.
func (b shared) restored() *fixture {
	other := *b.fixture
	other.Fixture = b.Restored(b.Backup())
	b.restoreInto(&other)
	return &other
}

func (b shared) adopted() *fixture {
	other := b.restored()
	b.Clock.Pass(time.Second)
	other.Adopt()
	must(retentionadmin.New(other.Vault).ConfirmHolds(b.ctx, retentiontest.By))
	return other
}

// swapOwner replaces the owner's file, or deletes it, and returns the previous one.
func (b shared) swapOwner(text string) string {
	name := b.Vault.ID().String() + "/" + datakeys.OwnerFile
	if b.plain == nil {
		old := b.place.files[name]
		b.place.files[name] = text
		maps.DeleteFunc(b.place.files, func(_, text string) bool { return text == "" })
		return old
	}
	dir := fsx.NewDir(b.plain, fsx.Rules{{Pattern: "**", Verbs: fsx.Replace | fsx.Discard}})
	old, _ := dir.ReadFile(name, MaxFile)
	b.Must(dir.Discard(name))
	if text != "" {
		b.Must(dir.Replace(name, []byte(text)))
	}
	return string(old)
}

// shredAsEarlierRelease lets a test copy write its shred into the backup, and leaves the owner's file as it was.
func (b shared) shredAsEarlierRelease(name string) {
	practice := b.adopted()
	practice.shred(name)
	owner := b.swapOwner("")
	b.takeOver(practice)
	b.swapOwner(owner)
}

func (f *fixture) hold(name string) {
	must(retentionadmin.New(f.Vault).PlaceHold(f.ctx, "case", retention.Scope{Kind: retention.OfDataSubject, Value: name}, retentiontest.By))
}

func (f *fixture) warns(text string) bool {
	return strings.Contains(fmt.Sprint(check.Warnings(f.Vault)), text)
}

func TestAPracticeCopyRemovesNoKey(t *testing.T) {
	inBothFormats(t, func(t *testing.T, b shared) {
		rash, late, guest := b.adopted(), b.adopted(), b.adopted()
		if pending := rash.shred("ann"); !strings.Contains(pending, "another copy") || strings.Contains(pending, "destroy it") {
			t.Errorf("the copy's report advises: %s", pending)
		}
		b.refuses(rash)
		guest.add("test")
		b.saveFrom(guest, nil)
		guest.shred("ann")
		b.saveFrom(guest, base.ErrConflict)
		b.expectMarks(0)
		if guest.shred("ann") == "" {
			t.Error("a withheld shred is not pending")
		}

		b.add("cy")
		b.saveFrom(b.fixture, nil)
		b.refuses(late)
		b.takeOver(b.fixture)
		b.refuses(guest)
		again := b.restored()
		again.expect("ann", nil)
		again.expect("cy", nil)
	})
}

func TestAReplacedServerRemovesAndRevivesNoKey(t *testing.T) {
	inBothFormats(t, func(t *testing.T, b shared) {
		old, next := b.fixture, b.adopted()
		b.saveFrom(next, nil)
		old.shred("bob")
		b.saveFrom(old, base.ErrConflict)
		b.expectMarks(0)
		if !next.warns("--take-over") || !old.warns("--take-over") {
			t.Error("a copy does not warn of the other")
		}
		next.shred("ann")
		b.takeOver(next)
		old.hold("ann")
		b.refuses(old)
		b.expectMarks(1)
		if next.warns("--take-over") || next.shred("ann") != "" {
			t.Errorf("the new owner has the warnings %q, and %q pending", check.Warnings(next.Vault), next.shred("ann"))
		}
	})
}

func TestForeignMarksAreRefusedAndUndone(t *testing.T) {
	inBothFormats(t, func(t *testing.T, b shared) {
		b.shredAsEarlierRelease("ann")
		b.restoreInto(b.fixture)
		b.expect("ann", nil)
		if !b.warns("marks were refused") {
			t.Errorf("the warnings are %q", check.Warnings(b.Vault))
		}
		b.hold("ann")
		harmed := b.restored()
		harmed.expect("ann", retention.ErrNoKey)
		b.saveFrom(b.fixture, nil)
		b.saveFrom(harmed, base.ErrConflict)
		b.expectMarks(0)
		b.restoreInto(harmed)
		harmed.expect("ann", nil)
	})
}

func TestARestoredVaultTakesOnlyLostShreds(t *testing.T) {
	inBothFormats(t, func(_ *testing.T, b shared) {
		honest, holding, rewritten := b.restored(), b.adopted(), b.adopted()
		honest.Options.ReadOnly = false
		honest.newOrigin("second.example")
		holding.hold("ann")
		rewritten.add("ann")
		b.shred("ann")
		b.saveFrom(b.fixture, nil)
		for f, want := range map[*fixture]error{honest: retention.ErrErased, holding: nil, rewritten: nil} {
			b.restoreInto(f)
			f.expect("ann", want)
		}
		holding.shred("bob")
		b.takeOver(holding)
		b.restoreInto(honest)
		honest.expect("ann", retention.ErrErased)
		honest.expect("bob", nil)
	})
}

func TestABackupWithoutAnOwner(t *testing.T) {
	inBothFormats(t, func(_ *testing.T, b shared) {
		b.swapOwner("")
		practice := b.adopted()
		practice.shred("ann")
		b.refuses(practice)
		b.shred("bob")
		b.saveFrom(b.fixture, nil)
		b.expectMarks(1)

		b.swapOwner("")
		b.shredAsEarlierRelease("ann") // which may have been the successor
		b.saveFrom(b.fixture, base.ErrConflict)
		b.expectMarks(2)
		b.takeOver(b.fixture)
		b.expectMarks(1)
	})
}

func TestARunningServerDismissesGuests(t *testing.T) {
	b := shared{fixture: newFixture(t)}
	b.save()
	practice := b.adopted()
	server := newFollowed(b.Vault, b.options(time.Minute), true)
	b.Must(server.save(b.ctx))
	other := must(ParseRecipients([]byte(must(age.GenerateX25519Identity()).Recipient().String())))
	if _, err := Save(b.ctx, practice.Vault, b.place, other); !errors.Is(err, datakeys.ErrProtection) {
		t.Errorf("a guest with another recovery key gets %v", err)
	}
	b.saveFrom(practice, nil)
	b.shred("ann")
	b.Must(server.save(b.ctx))
	b.expectMarks(1)
	b.refuses(practice)
}

func TestAServerNotesRemovals(t *testing.T) {
	f := newFixture(t)
	f.save()
	bucket := archivetest.New(f.Clock.Now)
	records := archive.New(bucket, archive.Place{Bucket: "records"}, archive.Options{Now: f.Clock.Now})
	id := f.Vault.ID().String()
	must(records.Begin(f.ctx, []string{"main"}, map[string]string{"main": id}))
	o := f.options(time.Hour)
	o.Tombstone, o.NoteInArchive = f.Store.Tombstone, records.NoteRemovals
	o.Removed = func() ([]string, error) { return []string{"main"}, nil }
	must(f.Vault.ClosePermanently(f.ctx, ""))
	end := must(removal.Remove(f.ctx, f.Store, "main", retention.RemoveRequest{Change: retentiontest.By}))
	Follow(f.Store, *o).Close()
	inArchive := must(must(archive.Open(f.ctx, bucket, "", time.Time{})).Removal(f.ctx, "main"))
	inKeys := must(Vaults(f.ctx, f.place, Identities{f.key}))[0]
	if inArchive == nil || inArchive.ID != id || inKeys.Removed != end.Removed {
		t.Errorf("the archive says %+v, and the key backup %+v", inArchive, inKeys)
	}
}

func TestVectorsOfOwnerAndRemoval(t *testing.T) {
	t.Parallel()
	const folder = "../../../testdata/format/keybackup/"
	read := file{line: strings.TrimSpace(string(must(os.ReadFile(folder + "owner.json")))), intact: true}
	var written file
	if err := putOwner(&written, ownerOf(read)); err != nil || written != read {
		t.Errorf("the owner is written as %s, %v", written.line, err)
	}
	text := must(os.ReadFile(folder + "removed.txt"))
	if r := must(backupset.ReadRemoval(bytes.NewReader(text))); r.Seq != 23 || !bytes.Equal(r.Text(), text) {
		t.Errorf("the removal is read as %+v", r)
	}
}

func TestAShredAfterTheAdoptionIsNoLostRecord(t *testing.T) {
	inBothFormats(t, func(_ *testing.T, b shared) {
		successor := b.adopted()
		b.Clock.Pass(time.Second)
		b.shred("ann")
		b.saveFrom(b.fixture, nil)
		b.restoreInto(successor)
		successor.expect("ann", nil)
		if !successor.warns("marks were refused") {
			b.T.Error("the successor does not name the refused mark")
		}
	})
}
