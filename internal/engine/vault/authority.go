package vault

import (
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/engine/signingkeys"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
)

// OpenCheckpoint opens a checkpoint that the log's key has signed, the one of now or one that
// it had before. What an old key has signed proves nothing by itself, since somebody may have
// stolen it: hold it against the log.
func (v *Vault) OpenCheckpoint(note []byte) (proof.Checkpoint, error) {
	var keys []proof.VKey
	for a := v.View().Authority(); a != nil; a = a.Before {
		key, err := vaultdir.ParseVKey(a.Vkeys[0])
		if err != nil {
			return proof.Checkpoint{}, err
		}
		keys = append(keys, key)
	}
	return proof.OpenCheckpoint(note, keys...)
}

// TakeKeys gives the authority in force, once the log is replayed, the signing keys that
// are here.
func (r *recovery) TakeKeys() (err error) {
	if r.vault.keyring.signer == nil {
		return nil
	}
	a := *r.ledger.Tip.Authority
	a.Hands = rules.Hands{Signer: r.vault.keyring.signer, Author: r.vault.keyring.author, Cosigner: r.vault.keyring.cosigner}
	r.ledger.Tip.Authority = &a
	if vkeys := r.vault.keyring.replacement(); vkeys != nil && signingkeys.IsBorrowed(a.Hands.Signer) && a.Hands.Signer.VKey() == vkeys[0] {
		a.Hands.Author = nil // the lost key signs nothing
		return r.vault.keyring.introduce(vkeys, proof.Checkpoint{Size: r.ledger.Tip.Next, Root: r.ledger.Tip.Tree.Root()})
	}
	if a.Lacks != "" || r.adopting != nil && r.adopting.next != nil { // whose keys these are: see succeed
		return nil
	}
	if a.Number > 0 { // a crash may have left new keys beside the old ones
		if a.Hands, err = signingkeys.HandsFor(&a, a.Hands, r.vault.keyring.readSigner); err != nil {
			return err
		}
		if a.Hands, err = r.vault.keyring.resumeSwitch(&a); err != nil {
			return err
		}
	}
	if err = a.Hands.Fit(&a); err != nil && r.vault.replica.shared != nil { // a peer has the right ones
		err = fmt.Errorf("%w: %w", base.ErrDamaged, err)
	}
	return err
}

// announce replaces the published checkpoint, if there is another one, and brings the files
// of keys and authority in step with it. A crash between any two lines, and a reader in
// another process, finds a key that fits to the checkpoint: first it is said which one
// comes, then it signs, then the old one goes.
func (p *publisher) announce(a *rules.Authority, note []byte) error {
	changed := a.Number != p.handed
	if changed {
		for name, text := range a.Copies() {
			if err := vaultdir.ReplaceIfOther(p.ledger.Dir, name, text); err != nil {
				return err
			}
		}
		if a.Hands.Moves != nil && signingkeys.IsBorrowed(a.Hands.Signer) {
			if err := signingkeys.RemoveFiles(p.ledger.Dir, p.ledger.Host.Rand); err != nil {
				return err
			}
		}
		for name, from := range a.Hands.Moves {
			var text []byte // as it is: who reads it may have to open it first
			if from != "" {
				var err error
				if text, err = p.ledger.Dir.ReadFile(from, 64<<10); err != nil {
					return err
				}
			}
			if err := vaultdir.ReplaceIfOther(p.ledger.Dir, name, text); err != nil {
				return err
			}
		}
	}
	if note != nil {
		if err := p.ledger.Dir.Replace("checkpoint", note); err != nil {
			return err
		}
	}
	if !changed {
		return nil
	}
	if a.Hands.Moves != nil || !p.vault.following && !a.IsAnnounced(p.ledger.Dir) { // or a crash came before this line
		if err := vaultdir.DropNextKeys(p.ledger.Dir); err != nil {
			return err
		}
	}
	for i, name := range []string{vaultdir.LogPub, vaultdir.CosignerPub} {
		var text []byte
		if i < len(a.Vkeys) {
			text = []byte(a.Vkeys[i] + "\n")
		}
		if err := vaultdir.ReplaceIfOther(p.ledger.Dir, name, text); err != nil {
			return err
		}
	}
	p.handed = a.Number
	return nil
}
