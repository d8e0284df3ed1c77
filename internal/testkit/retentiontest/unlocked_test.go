package retentiontest

import (
	"crypto/rand"
	"errors"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
)

// requireUnlockable commits a put that must be refused for a reason, and write nothing.
func (f *Fixture) requireUnlockable(tx *vault.Tx, want string) {
	f.T.Helper()
	size := f.Vault.View().Size()
	_, err := f.Vault.CommitAsync(f.T.Context(), tx)()
	if !errors.Is(err, base.ErrDenied) || !strings.Contains(err.Error(), want) || f.Vault.View().Size() != size {
		f.T.Errorf("got %v and %d records, expected a refusal with %q and %d", err, f.Vault.View().Size(), want, size)
	}
}

func TestSignedPutIsLockedOrRefused(t *testing.T) {
	t.Parallel()
	f := New(t, base.Options{})
	f.mustCommit(defaultTx(lockForADay))
	pair, err := proof.GenerateKey("officer", proof.TypeEd25519, rand.Reader)
	f.Must(err)
	signer, err := proof.NewMessageSigner(pair.SKey)
	f.Must(err)
	signed := func(key string) *vault.Tx {
		tx := putTx(key)
		tx.Actor, tx.ID, tx.Sign = "officer", key, signer.SignRequest
		return tx
	}
	refuseOthers := func(refuse bool) {
		policy, number := f.Vault.Policy()
		policy.Actors, policy.Refuse = []record.PolicyActor{{Actor: "officer", Keys: []string{pair.VKey}}}, refuse
		_, err := f.Vault.SetPolicy(t.Context(), policy, number)
		f.Must(err)
		if all := strings.Join(notice.Texts(check.Warnings(f.Vault)), "\n"); strings.Contains(all, "puts are refused") != refuse {
			t.Errorf("others refused %v: the vault warns of %q", refuse, all)
		}
	}
	refuseOthers(true)
	f.requireUnlockable(signed("early"), "the policy refuses")
	refuseOthers(false)
	first := f.mustCommit(signed("locked"))
	refuseOthers(true)
	f.requireUnlockable(signed("late"), "the policy refuses")
	if again := f.mustCommit(signed("locked")); len(first.Warnings)+len(again.Warnings) > 0 {
		t.Errorf("a locked put warns of %q, and its retry of %q", first.Warnings, again.Warnings)
	}
	f.requireLock("locked", 24*time.Hour)
	f.check()
}

func TestPutIsRefusedIfOnlyTheAuthorityCanAllowLocks(t *testing.T) {
	t.Parallel()
	pair, err := proof.GenerateKey("board", proof.TypeEd25519, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	for _, threshold := range []uint64{1, 2} {
		f := New(t, base.Options{})
		f.mustCommit(defaultTx(lockForADay))
		change := rules.AuthorityChange{Add: []string{pair.VKey}, Threshold: threshold}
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
		f.requireUnlockable(putTx("a"), "must list the feature locks/1")
		f.check()
	}
}
