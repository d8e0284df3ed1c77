package retentiontest

import (
	"crypto/rand"
	"strings"
	"testing"
	"time"

	"graven"
	"graven/proof"
	"graven/record"
)

// requireLockWarning commits a transaction whose only warning must contain want.
func (f *Fixture) requireLockWarning(tx *graven.Tx, want string) {
	f.T.Helper()
	r, err := f.Vault.CommitAsync(f.T.Context(), tx)()
	f.Must(err)
	if len(r.Warnings) != 1 || !strings.Contains(r.Warnings[0], want) {
		f.T.Errorf("the warnings are %q, expected one with %q", r.Warnings, want)
	}
}

func TestSignedPutIsLockedOrWarns(t *testing.T) {
	t.Parallel()
	f := New(t, graven.Options{})
	f.mustCommit(defaultTx(lockForADay))
	pair, err := proof.GenerateKey("officer", proof.TypeEd25519, rand.Reader)
	f.Must(err)
	signer, err := proof.NewMessageSigner(pair.SKey)
	f.Must(err)
	signed := func(key string) *graven.Tx {
		tx := putTx(key)
		tx.Actor, tx.ID, tx.Sign = "officer", key, signer.SignRequest
		return tx
	}
	refuseOthers := func(refuse bool) {
		policy, number := f.Vault.Policy()
		policy.Actors, policy.Refuse = []record.PolicyActor{{Actor: "officer", Keys: []string{pair.VKey}}}, refuse
		_, err := f.Vault.SetPolicy(t.Context(), policy, number)
		f.Must(err)
		if all := strings.Join(f.Vault.Warnings(), "\n"); strings.Contains(all, "locks no new value") != refuse {
			t.Errorf("others refused %v: the vault warns of %q", refuse, all)
		}
	}
	refuseOthers(true)
	f.requireLockWarning(signed("early"), "the policy refuses")
	refuseOthers(false)
	first := f.mustCommit(signed("locked"))
	f.requireLockWarning(signed("early"), "NOT locked") // a retry
	refuseOthers(true)
	f.requireLockWarning(signed("late"), "the policy refuses")
	if again := f.mustCommit(signed("locked")); len(first.Warnings)+len(again.Warnings) > 0 {
		t.Errorf("a locked put warns of %q, and its retry of %q", first.Warnings, again.Warnings)
	}
	f.requireLock("early", 0)
	f.requireLock("locked", 24*time.Hour)
	f.requireLock("late", 0)
	f.check()
}

func TestPutWarnsIfOnlyTheAuthorityCanAllowLocks(t *testing.T) {
	t.Parallel()
	pair, err := proof.GenerateKey("board", proof.TypeEd25519, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	for _, threshold := range []uint64{1, 2} {
		f := New(t, graven.Options{})
		f.mustCommit(defaultTx(lockForADay))
		change := graven.AuthorityChange{Add: []string{pair.VKey}, Threshold: threshold}
		if threshold == 1 {
			change.Remove = f.Vault.VKeys()[:1]
		}
		proposal, err := f.Vault.ProposeAuthority(change)
		f.Must(err)
		signer, err := proof.NewMessageSigner(pair.SKey)
		f.Must(err)
		f.Must(proposal.Sign(signer))
		_, err = f.Vault.Enact(t.Context(), proposal)
		f.Must(err)
		f.requireLockWarning(putTx("a"), "could not switch on locks/1")
		f.requireLock("a", 0)
		f.check()
	}
}
