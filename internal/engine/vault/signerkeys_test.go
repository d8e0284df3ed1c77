package vault_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"testing"

	"graven/internal/engine/rules"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// TestSwitchToSignerCrashStates cuts the power at every step of a rotation from key files to a signer's keys.
func TestSwitchToSignerCrashStates(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	keys, _ := proof.GenerateKeys(s.Vault.Origin(), rand.Reader)
	s.Close()
	l, o := &lender{}, vaulttest.ScriptOptions()
	l.log, _ = proof.NewSigner(keys.Log.SKey)
	l.cosigner, _ = proof.NewCosigner(keys.Cosigner.SKey)
	author, err := proof.NewMessageSigner(keys.Log.SKey)
	if o.Signer = l; err == nil {
		s.Store, err = vaulttest.Open(t.Context(), s.Host, o)
	}
	if err != nil {
		t.Fatal(err)
	}
	s.Vault = s.Main()
	p := s.Propose(rules.AuthorityChange{LogKey: keys.Log.VKey, CosignerKey: keys.Cosigner.VKey})
	signErr := p.Sign(author)
	mem.Record()
	if _, err := s.Enact(p); errors.Join(signErr, err) != nil {
		t.Fatal(signErr, err)
	}
	mem.Mark(rotated(1))
	s.Close()
	n := vaulttest.EachCut(t, mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: 2, Seed: 1}), func(state *fsx.CrashState, _ int) error {
		store, err := vaulttest.Open(t.Context(), vaulttest.ScriptHost(state.Disk, 3), o)
		if err != nil {
			return err
		}
		defer store.Close()
		v, err := store.Vault(t.Context(), "main")
		if err != nil {
			return err
		}
		a := v.View().Authority()
		if a.Number == 0 && slices.Contains(state.Events, any(rotated(1))) || a.Hands.Cosigner == nil {
			return fmt.Errorf("authority %d is in force, with the cosigner %v", a.Number, a.Hands.Cosigner)
		}
		for _, name := range []string{vaultdir.LogKey, vaultdir.CosignerKey} {
			if there, _ := store.VaultDir("main").Exists(name); there != (a.Number == 0) {
				return fmt.Errorf("under authority %d, %s exists: %v", a.Number, name, there)
			}
		}
		receipts, err := vaulttest.CommitGroup(v, vaulttest.Put("a", "1"))
		if err == nil {
			_, err = a.Open(receipts[0].Checkpoint)
		}
		return err
	})
	if n < 50 {
		t.Errorf("only %d crash states", n)
	}
}
