package keybackup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record/retention"
	"graven/internal/testkit/retentiontest"
)

func TestARotationDirectlyAfterTheCopiedLedger(t *testing.T) {
	f := newFixture(t)
	copied := f.Vault.View().Size()
	must(f.Vault.Rotate(f.ctx))
	at := f.Vault.View().Authority().Seq
	if at != copied {
		t.Fatalf("the rotation is record %d, expected %d", at, copied)
	}
	for size, want := range map[uint64]error{at: ErrRotated, at + 1: nil} {
		if _, err := SaveInBackup(f.ctx, f.Vault, f.place, f.to, size); !errors.Is(err, want) {
			t.Errorf("a ledger of size %d: got %v, expected %v", size, err, want)
		}
	}
}

func TestUnsavedKeys(t *testing.T) {
	f := newFixture(t)
	place := must(Open(t.TempDir(), nil))
	save := func() { must(Save(f.ctx, f.Vault, place, f.to)) }
	expect := func(signingCopied bool, want string) {
		t.Helper()
		if got := must(Unsaved(f.ctx, f.Vault, signingCopied, false)); got != want {
			t.Errorf("the unsaved keys are %q, expected %q", got, want)
		}
	}
	expect(false, "data keys and signing keys")
	expect(true, "data keys")
	save()
	expect(false, "")
	for pattern, want := range map[string]string{"data/*": "data keys", "signing/*": "signing keys", "state": "data keys and signing keys", "..": "data keys and signing keys"} {
		f.Must(os.RemoveAll(must(filepath.Glob(filepath.Join(place.String(), f.Vault.ID().String(), pattern)))[0]))
		expect(false, want)
		if signing, data := Vanished(f.ctx, f.Vault, nil, func(string) Place { return nil }, true); signing || data {
			t.Errorf("without %s, a place that cannot be reached has lost signing keys %v, data keys %v", pattern, signing, data)
		}
		save()
		expect(false, "")
	}
	for pattern, want := range map[string]string{"data/*": "data keys", "signing/*": "signing keys"} {
		for _, file := range must(filepath.Glob(filepath.Join(place.String(), f.Vault.ID().String(), pattern))) {
			f.Must(os.Truncate(file, 0))
			expect(false, want)
			save()
			f.Must(os.Remove(file))
			expect(false, want)
			save()
			expect(false, "")
		}
	}
	must(f.Vault.Rotate(f.ctx))
	expect(false, "signing keys")
	save()
	f.Reopen() // a run of the process begins a file of its own
	f.add("dan")
	expect(false, "data keys")

	// A vault without its keyring has nothing unsaved to count, but its values are lost.
	if got := must(Unsaved(f.ctx, f.ledgerCopy(base.Options{}).Vault, true, false)); got != "data keys" {
		t.Errorf("without a keyring, the unsaved keys are %q", got)
	}
}

// unreadableFile is a place that cannot read one file.
type unreadableFile struct {
	Place
	name string
}

func (p unreadableFile) Read(ctx context.Context, name string) ([]byte, string, error) {
	if name == p.name {
		return nil, "", syscall.EIO
	}
	return p.Place.Read(ctx, name)
}

func TestOneBadKeyFileAmongMany(t *testing.T) {
	f := newFixture(t)
	for i := range 2 * surveyed {
		f.Reopen()
		f.add(fmt.Sprint("person", i))
	}
	f.save()
	id := f.Vault.ID().String()
	vanished := func(p Place, readAll bool) [2]bool {
		signing, data := Vanished(f.ctx, f.Vault, p, nil, readAll)
		return [2]bool{signing, data}
	}
	for _, readAll := range []bool{false, true} {
		if got := vanished(f.place, readAll); got != [2]bool{} {
			t.Fatalf("of an intact backup, the signing and data keys have vanished: %v", got)
		}
	}
	names := must(f.place.List(f.ctx, id+"/data"))
	if len(names) <= 2*surveyed {
		t.Fatalf("the backup has only %d files of data keys", len(names))
	}
	for _, name := range names[:8] { // a sample would miss half of them
		damaged := f.place.clone()
		damaged.files[name] += "x"
		for kind, place := range map[string]Place{"damaged": damaged, "unreadable": unreadableFile{f.place, name}} {
			if got := vanished(place, true); got != [2]bool{false, true} {
				t.Errorf("%s is %s, and the signing and data keys have vanished: %v", name, kind, got)
			}
			if ring := must(f.Vault.Ledger().DataKeys.Describe()); ring.Unbacked == 0 {
				t.Errorf("%s is %s, and the keyring has not recorded that", name, kind)
			}
			f.save()
		}
	}
	if got := vanished(unreadableFile{f.place, id + "/" + signingFile(f.Vault.VKeys()[0])}, false); got != [2]bool{true, false} {
		t.Errorf("the signing key is unreadable, and the signing and data keys have vanished: %v", got)
	}
	if got := vanished(unreadableFile{f.place, id + "/" + datakeys.KeyBackupState}, true); got != [2]bool{} {
		t.Errorf("the place does not answer, and the signing and data keys have vanished: %v", got)
	}
}

func TestARecoveryKeyIsDroppedOnlyOnRequest(t *testing.T) {
	f := newFixture(t)
	f.save()
	key, other := newRecoveryKey()
	both := must(ParseRecipients([]byte(strings.Join(slices.Concat(f.to.PublicKeys(), other.PublicKeys()), "\n"))))
	if _, err := Save(f.ctx, f.Vault, f.place, other); !errors.Is(err, ErrDropsKey) || !f.opens(f.place, f.key) || f.opens(f.place, key) {
		t.Errorf("another key: %v", err)
	}
	must(Save(f.ctx, f.Vault, f.place, both))
	_, _, err := Remember(f.Store, other)
	f.Must(err)
	if err := CheckRecipients(f.ctx, f.Vault, f.place, must(Known(f.Store))); !errors.Is(err, ErrDropsKey) {
		t.Errorf("the store's key, for a separate place with two: %v", err)
	}
	if must(Save(f.ctx, f.Vault, f.place, other.Replacing())); f.opens(f.place, f.key) || !f.opens(f.place, key) {
		t.Error("the requested replacement did not happen")
	}
}

func TestDropRemoved(t *testing.T) {
	f := newFixture(t)
	f.save()
	before := string(f.Vault.View().Note())
	f.add("cy")
	f.save()
	end := retention.End{Vault: "main", ID: f.Vault.ID().String(), Removed: f.Vault.View().Size(), Checkpoint: string(f.Vault.View().Note())}
	shorter, mirror, other := end, end, end
	other.Checkpoint = "another.example/" + end.Checkpoint
	shorter.Checkpoint, mirror.Removed = before, 0
	for name, c := range map[string]struct {
		end     retention.End
		claim   Claim
		guest   bool
		dropped bool
		want    error
	}{
		"the owner":                 {end: end, claim: Claim{Sole: true}, dropped: true},
		"a copy":                    {end: end, want: base.ErrConflict},
		"a shared place":            {end: end, claim: Claim{Sole: true}, guest: true, want: base.ErrConflict},
		"a shorter history":         {end: shorter, claim: Claim{Sole: true}, want: base.ErrConflict},
		"another origin":            {end: other, claim: Claim{Sole: true}, want: base.ErrConflict},
		"a take-over":               {end: shorter, claim: Claim{TakeOver: true}, guest: true, dropped: true},
		"a mirror without a record": {end: mirror, claim: Claim{Sole: true}},
	} {
		place := f.place.clone()
		if c.guest {
			f.Must(vaultFiles{place, end.ID}.update(f.ctx, datakeys.OwnerFile, func(file *file) error {
				o := ownerOf(*file)
				o.Guests = []datakeys.Guest{{Shared: 2}}
				return putOwner(file, o)
			}))
		}
		err := DropRemoved(f.ctx, place, &c.end, c.claim)
		hasKeys := slices.ContainsFunc(slices.Collect(maps.Values(place.files)), func(text string) bool { return strings.Contains(text, "\nage ") })
		if !errors.Is(err, c.want) || hasKeys == c.dropped {
			t.Errorf("%s: got %v, and keys are left: %v", name, err, hasKeys)
		}
		if c.dropped { // later backups need no claim
			f.Must(DropRemoved(f.ctx, place, &c.end, Claim{}))
		}
	}
}

func TestALaggingNodeAdvisesNoWriteOff(t *testing.T) {
	f := newFixture(t)
	for _, id := range must(f.Vault.Ledger().DataKeys.Batches()) {
		f.Must(f.dir().Discard(id.Path()))
	}
	for _, want := range []error{errNoBatch, errBatchLags} {
		f.Options.ReadOnly = true
		f.Reopen()
		_, err := Save(f.ctx, f.Vault, f.place.clone(), f.to)
		if !errors.Is(err, want) || strings.Contains(err.Error(), "write-off") != errors.Is(want, retention.ErrNoKey) {
			t.Errorf("got %v, expected %v", err, want)
		}
		if _, err := retentiontest.Get(f.Vault.View(), "ann"); !errors.Is(err, retention.ErrNoKey) || strings.Contains(err.Error(), "write-off") != errors.Is(want, retention.ErrNoKey) {
			t.Errorf("a read gives %v", err)
		}
		_ = f.Disk.Mkdir(vaultdir.ClusterName, false) // it exists in the second round
	}
}

func TestOnlyTheStoresKeyReplacesThatOfItsFolder(t *testing.T) {
	f, dir := newFixture(t), t.TempDir()
	place := InFolder(dir)
	f.Must(os.WriteFile(filepath.Join(dir, "backup.txt"), nil, 0o600))
	must(Save(f.ctx, f.Vault, place, f.to))
	_, other := newRecoveryKey()
	if err := CheckRecipients(f.ctx, f.Vault, place, other); !errors.Is(err, ErrDropsKey) {
		t.Errorf("a key that the store does not know gives %v", err)
	}
	_, _, err := Remember(f.Store, other)
	f.Must(errors.Join(err, CheckRecipients(f.ctx, f.Vault, place, must(Known(f.Store)))))
}
