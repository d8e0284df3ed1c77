package vault

import (
	"errors"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/engine/signingkeys"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// A new authority may list keys that only a signer process has. A vault's keys are never split: once the signer has the
// log's key, it also has the cosigner's, and the vault's own key files are removed.

// PrepareSigner checks that this machine's signer has the keys of a proposed authority, the log's first, and will continue
// this log with them.
func (v *Vault) PrepareSigner(vkeys []string) error {
	return v.keyring.introduce(vkeys, v.View().Head())
}

func (k *keyring) introduce(vkeys []string, head proof.Checkpoint) error {
	if err := k.listed(vkeys...); err != nil {
		return err
	}
	return k.patiently(func() error { return signingkeys.Introduce(k.ledger.Options.Signer, vkeys[0], head, k.prove) })
}

func (k *keyring) listed(vkeys ...string) error {
	return k.patiently(func() error { return signingkeys.Listed(k.ledger.Options.Signer, vkeys...) })
}

func (k *keyring) prove(old, size uint64) ([]merkle.Hash, error) {
	// What is to be signed is in the tiles already; the newest view may be older.
	return merkle.ConsistencyProof(old, size, k.ledger.NewestHashes())
}

// switchToSigner returns the signers for the keys of a new authority.
func (k *keyring) switchToSigner(vkeys []string) (rules.Hands, error) {
	h, err := signingkeys.Borrow(k.ledger.Options.Signer, k.prove, vkeys...)
	h.Moves = map[string]string{} // announce removes the key files
	return h, err
}

// proposedHands returns the signers of a proposed authority, from the key files or else from the signer. The caller must
// check them with [rules.Hands.Fit].
func (k *keyring) proposedHands(now, next *rules.Authority) (rules.Hands, error) {
	h, err := signingkeys.HandsFor(next, now.Hands, k.readSigner)
	if err != nil || k.ledger.Options.Signer == nil {
		return h, err
	}
	if h.Fit(next) == nil && (!signingkeys.IsBorrowed(h.Signer) || !signingkeys.HasNewKeys(now, next)) {
		return h, nil
	}
	if err := k.vault.PrepareSigner(next.Vkeys); err != nil {
		return h, fmt.Errorf("the signing keys of authority %d are not in the vault's folder: %w", next.Number, err)
	}
	return k.switchToSigner(next.Vkeys)
}

// handover is [signingkeys.FromPeers] for keys that may be with this node's signer.
func (rep *replication) handover(now, next *rules.Authority, decided bool) (signingkeys.Handover, error) {
	h, err := signingkeys.FromPeers(rep.keyPeers(), rep.ledger.Dir, &rep.ledger.Options, now, next, decided)
	if h.AtSigner = errors.Is(err, signingkeys.ErrAtSigner); h.AtSigner {
		h.Hands, err = rep.vault.keyring.switchToSigner(next.Vkeys)
	}
	return h, err
}

// resumeSwitch finishes a change to the signer's keys that a crash has interrupted. In every other case it returns a.Hands.
func (k *keyring) resumeSwitch(a *rules.Authority) (rules.Hands, error) {
	interrupted := signingkeys.IsBorrowed(a.Hands.Signer) && !a.IsAnnounced(k.ledger.Dir)
	for old := a.Before; old != nil && a.Hands.Fit(a) != nil; old = old.Before {
		interrupted = interrupted || slices.Contains(old.Vkeys, a.Hands.Signer.VKey()) // an unknown key file is never removed
	}
	if !interrupted {
		return a.Hands, nil
	}
	if err := k.listed(a.Vkeys...); errors.Is(err, base.ErrInvalid) {
		return a.Hands, nil
	} else if err != nil {
		return a.Hands, err
	}
	return k.switchToSigner(a.Vkeys)
}

// switching reports whether the folder's copy of the authority names one of the signer's keys as the log's. A change of
// keys writes that copy first, and the file of the verifier key last.
func (k *keyring) switching(have []string) bool {
	a := vaultdir.AuthorityOf(k.ledger.Dir, k.ledger.Genesis)
	return a != nil && slices.ContainsFunc(proof.KeysOf(a, record.RoleLog), func(key string) bool { return slices.Contains(have, key) })
}

// replacement returns the keys with which an adoption replaces a lost key of the same origin, or nil.
func (k *keyring) replacement() []string {
	a := k.vault.recovery.adopting
	if a == nil || a.next == nil {
		return nil
	}
	lost, _ := vaultdir.PublicKey(k.ledger.Dir, vaultdir.LogPub) // borrowKeys reports a failure
	key, _ := proof.ParseVKey(lost)
	doc, err := record.ParseAuthority(a.next.Text)
	if err != nil || proof.CheckAuthority(key.Name(), doc) != nil || proof.KeysOf(doc, record.RoleLog)[0] == lost {
		return nil
	}
	return append(proof.KeysOf(doc, record.RoleLog), proof.KeysOf(doc, record.RoleCosigner)...)
}

// slowSigner reports whether groups mostly wait for a signer process, so that one large group beats two small ones.
func (c *committer) slowSigner() bool {
	_, process := c.ledger.Options.Signer.(signingkeys.Process)
	return process && c.pace.Slow() && c.ledger.Host.After != nil && signingkeys.IsBorrowed(c.ledger.Tip.Authority.Hands.Signer)
}
