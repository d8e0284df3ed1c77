package keybackup

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
)

func newRecoveryKey() (*age.X25519Identity, Recipients) {
	key := must(age.GenerateX25519Identity())
	return key, must(ParseRecipients([]byte(key.Recipient().String())))
}

// opens reports whether one key restores everything.
func (f *fixture) opens(place Place, key age.Identity) bool {
	r, err := Restore(f.ctx, f.ledgerCopy(base.Options{}).Vault, place, Identities{key})
	return err == nil && len(r.Problems) == 0 && r.Added == 2
}

func TestOneKeyOpensTheBackupAtEveryPointOfAReplacement(t *testing.T) {
	f := newFixture(t)
	f.save()
	key, to := newRecoveryKey()
	var points []*memory
	f.place.beforeReplace = func(string) { points = append(points, &memory{files: maps.Clone(f.place.files)}) }
	if to = to.Replacing(); !must(Save(f.ctx, f.Vault, f.place, to)).DroppedRecoveryKey || len(points) < 8 || len(recovery.Unfinished(f.Vault)) > 0 {
		t.Fatalf("the replacement is not complete after %d writes", len(points))
	}
	for i, place := range append(points, f.place) {
		if !f.opens(place, f.key) && !f.opens(place, key) {
			t.Errorf("after %d writes, neither key restores the backup", i)
		}
		if must(Save(f.ctx, f.Vault, place, to)); !f.opens(place, key) || strings.Contains(strings.Join(slices.Collect(maps.Values(place.files)), ""), f.to.ids) {
			t.Errorf("the replacement is not resumed after %d writes", i)
		}
	}
}

func TestAReplacementThatCannotReadAKeyChangesNone(t *testing.T) {
	for _, earlierKeyKnown := range []bool{true, false} {
		t.Run("", func(t *testing.T) {
			f := newFixture(t)
			f.save()
			f.shred("ann")
			if !earlierKeyKnown {
				f.Must(f.dir().Replace("meta/host/recovery-keys", nil))
			}
			f.Must(f.dir().Discard(datakeys.Folder + "/master"))
			f.Options.ReadOnly = true
			f.Reopen()
			_, to := newRecoveryKey()
			saved, err := Save(f.ctx, f.Vault, f.place, to.Replacing())
			if err == nil || saved.DroppedRecoveryKey || len(recovery.Unfinished(f.Vault)) != 1 || f.place.marks() != 1 {
				t.Errorf("it gives %v, and leaves %d marks", err, f.place.marks())
			}
			f.expectAll("bob")
		})
	}
}

func TestAServerThatStopsDuringAReplacementFails(t *testing.T) {
	f := newFixture(t)
	f.save()
	_, to := newRecoveryKey()
	o := f.options(time.Hour)
	o.Recipients = to.Replacing()
	stop := func() error {
		keys := Follow(f.Store, *o)
		keys.Close()
		return keys.Unfinished()
	}
	f.Must(recovery.NoteRecipients(f.Vault, f.place.String(), recovery.Recipients{PublicKeys: f.to.PublicKeys(), Replacing: to.ids}))
	f.place.down = base.ErrUnavailable
	if err := stop(); err == nil || !strings.Contains(err.Error(), "replacement of the recovery key is unfinished") {
		t.Errorf("while the place is down, the server ends with %v", err)
	}
	f.place.down = nil
	f.Must(stop())
}

func TestAServerLooksAtItsKeyBackupWhenItStops(t *testing.T) {
	f := newFixture(t)
	o := f.options(time.Hour)
	stop := func(meanwhile func()) error {
		keys := Follow(f.Store, *o)
		keys.BeforeIndex(f.ctx, f.Vault, f.Vault.View().Size())
		meanwhile()
		keys.Close()
		return keys.Unfinished()
	}
	f.Must(stop(func() { clear(f.place.files) }))
	f.expectAll("ann", "bob")
	fail := func() { f.place.down = base.ErrUnavailable }
	if err := stop(fail); err == nil || !strings.Contains(err.Error(), "the keys of vault main may not be saved") {
		t.Errorf("while the place is down, the server ends with %v", err)
	}
	o.Leads = func(string) bool { return true }
	f.Must(stop(fail))
}
