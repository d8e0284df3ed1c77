package keybackup

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"filippo.io/age"

	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
)

func (f *fixture) dir() fsx.Dir { return f.Vault.Ledger().Dir }

func TestRestoreFitsTheLedgerAndTheOptions(t *testing.T) {
	f := newFixture(t)
	f.save()
	old := f.ledgerCopy(base.Options{
		MasterKey: func(record.VaultID) ([32]byte, error) { return [32]byte{1}, nil },
		SealKey:   func(text []byte) ([]byte, error) { return append([]byte("sealed "), text...), nil },
	})
	oldKey := must(f.dir().ReadFile(vaultdir.LogKey, MaxKeyFile))
	must(f.Vault.Rotate(f.ctx))
	if r := f.ledgerCopy(base.Options{}).restore(f.place); r.SigningKeys[0].State != KeyMissing || recovery.Warnings(f.Vault) == nil {
		t.Errorf("an outdated backup gives %q, and the warnings %q", r.Lines(), recovery.Warnings(f.Vault))
	}
	f.shred("ann")
	if f.save(); recovery.Warnings(f.Vault) != nil || check.Warnings(f.Vault) != nil || strings.Contains(fmt.Sprint(f.place.files), "PRIVATE") {
		t.Errorf("a key is in clear text, or warnings remain: %q, %q", recovery.Warnings(f.Vault), check.Warnings(f.Vault))
	}

	writes, r := f.place.writes, old.restore(f.place)
	if r.Added != 2 || r.Newest != f.Vault.View().Size() || !bytes.Equal(must(vaultdir.ReadNewest(old.dir())), f.Vault.View().Checkpoint()) || f.place.writes != writes {
		t.Errorf("the restore gives %+v", r)
	}
	if string(must(old.dir().ReadFile(vaultdir.LogKey, MaxKeyFile))) != "sealed "+string(oldKey) || must(old.Vault.Keyring().Describe()).Master != "external" {
		t.Error("the keys are not those of the older ledger, or not protected as the options say")
	}
	old.expect("ann", retention.ErrErased)
	old.expect("bob", nil)

	again := f.ledgerCopy(base.Options{})
	again.restore(f.place)
	again.adopt(func() error {
		_, err := again.Store.Adopt(f.ctx, "main", vault.AdoptOptions{NothingNewer: true})
		return err
	})
	again.add("cy")
	again.save()
	again.expectAll("bob", "cy")
}

func TestAShreddedKeyNeverReturns(t *testing.T) {
	f := newFixture(t)
	f.save()
	old := f.ledgerCopy(base.Options{})
	old.restore(f.place)
	f.shred("ann")
	f.save()
	other := must(ParseRecipients([]byte(must(age.GenerateX25519Identity()).Recipient().String())))
	damaged, racing := f.place.clone(), &memory{files: map[string]string{}}
	for name, text := range damaged.files {
		damaged.files[name] = text[100:]
	}
	racing.beforeReplace = func(name string) {
		if _, there := racing.files[name]; !there && strings.HasSuffix(name, ".keys") {
			racing.files[name] = f.place.files[name]
		}
	}
	for name, place := range map[string]*memory{"intact": f.place.clone(), "damaged": damaged, "racing": racing} {
		for _, to := range []Recipients{f.to, other} {
			if _, err := Save(f.ctx, old.Vault, place, to); !errors.Is(err, base.ErrConflict) || place.marks() != 1 {
				t.Errorf("saving an older keyring to the %s backup leaves %d marks: %v", name, place.marks(), err)
			}
		}
	}
	old.expect("ann", nil) // only a restore changes the keyring
	old.restore(f.place)
	old.expect("ann", retention.ErrErased)
	if old.save(); old.restore(f.place).Newest != f.Vault.View().Size() {
		t.Error("the older ledger has replaced the newer checkpoint")
	}
}

func TestShredsNeedNoKeyring(t *testing.T) {
	f := newFixture(t)
	f.save()
	if pending := f.shred("ann"); !strings.Contains(pending, "/keys") {
		t.Errorf("pending: %q", pending)
	}
	bare := f.ledgerCopy(base.Options{})
	if bare.save(); f.place.marks() != 1 {
		t.Error("the shred has not reached a batch that the keyring lacks")
	}
	if _, err := Save(f.ctx, bare.Vault, &memory{files: map[string]string{}}, f.to); err == nil {
		t.Error("a new backup without any key succeeds")
	}
	if f.save(); f.shred("ann") != "" {
		t.Errorf("pending: %q", f.shred("ann"))
	}
}

// The status compares numbers of files, and a writer may begin to use a key at any time.
func TestKeysCountAsSavedOnlyIfTheyAre(t *testing.T) {
	f := newFixture(t)
	f.Fixture = retentiontest.New(t, base.Options{MasterKey: func(record.VaultID) ([32]byte, error) { return [32]byte{1}, nil }})
	f.Class("people", "none", retention.Governance, true)
	f.add("ann")
	s := newSaver(f.Vault, f.place, f.to)
	f.Must(s.save(f.ctx))
	unused := datakeys.BatchOf(must(s.keys.Fresh(f.ctx)).ID)
	for s.stored[unused] {
		unused = datakeys.BatchOf(must(s.keys.Fresh(f.ctx)).ID)
	}
	if f.Must(s.save(f.ctx)); f.place.files[s.vault+"/"+batchFile(unused)] == "" {
		t.Error("a later round has left out a file that no record uses yet")
	}

	name := batchFile(datakeys.BatchOf(must(datakeys.New(s.keys.Config).Fresh(f.ctx)).ID))
	f.Options.MasterKey = nil
	f.Reopen()
	if _, err := Save(f.ctx, f.Vault, f.place, f.to); !errors.Is(err, errreason.KeyringLocked) || !strings.Contains(err.Error(), name) {
		t.Errorf("a backup that cannot read a new file gives %v", err)
	}
	if ring := must(f.Vault.Keyring().Describe()); ring.Unbacked != 1 {
		t.Errorf("%d files count as unsaved", ring.Unbacked)
	}
}

func TestRoundsCostWhatChangedAndRepair(t *testing.T) {
	f := newFixture(t)
	s := newSaver(f.Vault, f.place, f.to)
	for range 5 * sample {
		must(datakeys.New(s.keys.Config).Fresh(f.ctx))
	}
	f.Must(s.save(f.ctx))
	for i := range 4 { // the last ones need a new batch
		f.add(fmt.Sprint(i))
	}
	f.shred("ann")
	f.place.reads, f.place.writes = 0, 0
	if f.Must(s.save(f.ctx)); f.place.reads > sample+8 || f.place.writes != 4 || f.place.marks() != 1 {
		t.Errorf("a round made %d reads and %d writes", f.place.reads, f.place.writes)
	}
	for _, harm := range []func(name string){
		func(name string) { delete(f.place.files, name) },
		func(name string) { f.place.files[name] = f.place.files[name][:len(f.place.files[name])-9] },
	} {
		for _, part := range []string{"/data/", "/signing/", "/state", ""} {
			for name := range maps.Clone(f.place.files) {
				if strings.Contains(name, part) {
					harm(name)
				}
			}
			if f.Must(s.save(f.ctx)); s.saved.Repaired == 0 {
				t.Errorf("the repair of %q was not reported", part)
			}
			f.expectAll("bob", "3")
		}
	}
	one := s.vault + "/" + batchFile(must(s.keys.Batches())[7])
	delete(f.place.files, one)
	for range 12 {
		f.Must(s.save(f.ctx))
	}
	if f.place.files[one] == "" {
		t.Error("the samples never reach a deleted file")
	}
}

func TestAnUnmountedDiskStaysPending(t *testing.T) {
	f := newFixture(t)
	f.save()
	disk := f.place
	f.place = &memory{files: map[string]string{}}
	f.shred("ann")
	if f.save(); !strings.Contains(f.shred("ann"), "vanished") {
		t.Errorf("pending: %q", f.shred("ann"))
	}
	f.place = disk
	if f.save(); f.shred("ann") != "" || disk.marks() != 1 {
		t.Errorf("pending after the disk has returned: %q", f.shred("ann"))
	}
	backups := must(f.Vault.Keyring().Describe()).Backups
	for _, b := range backups {
		f.Must(f.Vault.Keyring().ForgetBackup(b.Name))
	}
	if len(backups) != 2 || f.shred("bob") != "" {
		t.Errorf("after forgetting %v, pending: %q", backups, f.shred("bob"))
	}
}

func TestChangingTheRecoveryKey(t *testing.T) {
	f := newFixture(t)
	f.save()
	a, b := must(age.GenerateX25519Identity()), must(age.GenerateX25519Identity())
	f.to = must(ParseRecipients(fmt.Appendf(nil, "\ufeff# two keys\r\n %v \r\nPublic key: %v", a.Recipient(), b.Recipient())))
	f.to = f.to.Replacing()
	f.save()
	if _, err := Vaults(f.ctx, f.place, Identities{f.key}); !errors.Is(err, ErrWrongKey) {
		t.Errorf("the old key gives %v", err)
	}
	for _, f.key = range []*age.X25519Identity{a, b} {
		f.expectAll("ann")
	}
	for _, text := range []string{"", a.String(), "age1x", fmt.Sprintln(a.Recipient()) + strings.ToLower(a.String())} {
		if _, err := ParseRecipients([]byte(text)); !errors.Is(err, base.ErrInvalid) || strings.Contains(strings.ToUpper(err.Error()), a.String()) {
			t.Errorf("%.20q gives %v", text, err)
		}
	}
}

func TestRestoringIntoAVaultInUse(t *testing.T) {
	f := newFixture(t)
	f.save()
	f.Must(errors.Join(f.dir().Discard(datakeys.Folder+"/master"), f.dir().Discard(vaultdir.LogKey)))
	f.Options.ReadOnly = true
	f.Reopen()
	if r := f.restore(f.place); r.Added != 2 || r.SigningKeys[0].State != KeySaved || must(f.dir().Exists(vaultdir.LogKey)) {
		t.Errorf("the restore gives %+v", r)
	}
	f.expect("ann", nil)
}

// listing is a signer that only lists keys.
type listing struct {
	base.Signer
	vkeys []string
}

func (l listing) VKeys() ([]string, error) { return l.vkeys, nil }

func TestKeysOfASigner(t *testing.T) {
	f := newFixture(t)
	again := f.ledgerCopy(base.Options{})
	f.Must(f.dir().Discard(vaultdir.LogKey))
	f.Options.ReadOnly, f.Options.Signer = true, listing{vkeys: f.Vault.VKeys()[:1]}
	f.Reopen()
	saved, r := f.save(), again.restore(f.place)
	if saved.SigningKeys[0].State != KeyHeld || r.SigningKeys[0].State != KeyHeld || r.SigningKeys[1].State != KeyInstalled {
		t.Errorf("saved %q, restored %q", DescribeKeys(saved.SigningKeys), r.Lines())
	}
}
