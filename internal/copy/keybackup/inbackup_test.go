package keybackup

import (
	"errors"
	"slices"
	"testing"

	"filippo.io/age"

	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/base"
	"graven/internal/storage/fsx"
)

// Keys that are saved after the ledger was read cover it, also if a writer has come between.
func TestKeysCoverAnEarlierLedger(t *testing.T) {
	f := newFixture(t)
	copied, size := f.ledgerCopy(base.Options{}), f.Vault.View().Size()
	f.add("cy")
	f.shred("bob")
	must(SaveInBackup(f.ctx, f.Vault, f.place, f.to, size))
	if r := copied.restore(f.place); len(r.Problems) > 0 || r.SigningKeys[0].State != KeyInstalled {
		t.Errorf("the restore says %q", r.Lines())
	}
	copied.expect("ann", nil)
}

func TestARestoreLearnsOnlyItsOwnRecoveryKeys(t *testing.T) {
	f := newFixture(t)
	second, unused := must(age.GenerateX25519Identity()), must(age.GenerateX25519Identity())
	f.to = must(ParseRecipients([]byte(f.key.Recipient().String() + "\n" + second.Recipient().String())))
	f.save()
	ids := Identities{f.key, unused}
	to, err := RecipientsOf(f.ctx, f.place, ids, must(Vaults(f.ctx, f.place, ids)))
	if want := []string{f.key.Recipient().String()}; err != nil || !slices.Equal(to.PublicKeys(), want) {
		t.Errorf("got %q, %v; expected %q", to.PublicKeys(), err, want)
	}
}

func TestNoteOfTheRecoveryKey(t *testing.T) {
	f := newFixture(t)
	const key = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"
	top := fsx.NewDir(f.Disk, fsx.Rules{{Pattern: recovery.KeyFile, Verbs: fsx.Replace}})
	_, _, err := Remember(f.Store, must(ParseRecipients([]byte(key))))
	f.Must(err)
	const stored = `{"version":1,"publicKeys":["` + key + `"]}` + "\n"
	if got := string(must(top.ReadFile(recovery.KeyFile, MaxKeyFile))); got != stored {
		t.Errorf("the note is %s", got)
	}
	for text, want := range map[string]error{
		stored:                          nil,
		"":                              base.ErrDamaged,
		"{}":                            base.ErrDamaged,
		stored[:60]:                     base.ErrDamaged,
		stored[:60] + "x" + stored[61:]: base.ErrDamaged,
		`{"version":1,"publicKeys":[]}`: base.ErrDamaged,
		`{"version":2}`:                 base.ErrUnsupported,
	} {
		f.Must(top.Replace(recovery.KeyFile, []byte(text)))
		if _, err := Known(f.Store); !errors.Is(err, want) {
			t.Errorf("%q: got %v, expected %v", text, err, want)
		}
	}
}
