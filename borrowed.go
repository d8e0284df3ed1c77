package graven

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"graven/merkle"
	"graven/proof"
	"graven/record"
)

// The keys of a vault may be in another process, which signs only what is of one history with what it
// signed before (package signer). A group is durable before it is signed, so that process may be gone
// just then:
//
//	before the group's first byte   refused whole, with ErrNoSigner; nothing was written
//	behind its sync                 it waits for its signature and is seen by nobody; its callers hear
//	                                ErrUnknown after a while, who comes later ErrNoSigner
//	when the signer is back         it is signed, and writing goes on
//	if the vault ends before that   the next open signs it, as after a crash

// Signer signs with keys of vaults that are not in their folders. Its methods may be called at any
// time, also at once. An error that wraps [ErrNoSigner] may pass, one that wraps [ErrRefused] will not.
type Signer interface {
	// Ready says that somebody would answer now.
	Ready() error
	// VKeys returns the verifier keys of all keys that it has.
	VKeys() ([]string, error)
	// SignCheckpoint returns the key's signature under a checkpoint, as it stands in a note behind
	// the key's id. The time in POSIX seconds is for keys that cosign. prove shows that the log of
	// one size is a prefix of that of a greater one; it fails if the vault is not that long.
	SignCheckpoint(key proof.VKey, head proof.Checkpoint, seconds uint64, prove func(old, size uint64) ([]merkle.Hash, error)) ([]byte, error)
	// SignDocument returns the key's signature under the message of a [record.Document].
	SignDocument(key proof.VKey, message []byte) (record.Sig, error)
}

var (
	// ErrNoSigner: the process that has the vault's keys cannot be reached. It is [ErrBusy] too:
	// nothing was written.
	ErrNoSigner = fmt.Errorf("%w: the signer cannot be reached", ErrBusy)
	// ErrRefused: the process that has the vault's keys will not sign this. It is [ErrReadOnly] too.
	ErrRefused = fmt.Errorf("%w: the signer refuses", ErrReadOnly)
)

// borrowed is a key that a Signer has.
type borrowed struct {
	v   *Vault
	key proof.VKey
}

// borrowKeys finds the vault's keys at the signer.
func (k *keyring) borrowKeys() error {
	var have []string
	err := k.patiently(func() (err error) {
		have, err = k.ledger.opts.Signer.VKeys()
		return err
	})
	if err != nil {
		return err
	}
	for _, name := range []string{logPub, cosignerPub} {
		text, err := publicKey(k.ledger.dir, name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err != nil || !slices.Contains(have, text) {
			if name == logPub {
				return fmt.Errorf("%w: %s is missing, and the signer does not have the key %s", ErrReadOnly, logKey, text)
			}
			k.ledger.note("%s is missing, and the signer does not have that key; checkpoints are published without a cosignature", cosignerKey)
			return nil
		}
		key, err := parseVKey(text)
		if err != nil {
			return err
		}
		if b := (&borrowed{k.vault, key}); name == logPub {
			k.signer, k.author = b, b
		} else {
			k.cosigner = b
		}
	}
	return nil
}

func (b *borrowed) VKey() string { return b.key.String() }

// sign returns a signature that was verified: what is published must not hang on another process.
func (b *borrowed) sign(head proof.Checkpoint, seconds uint64) (proof.NoteSignature, error) {
	sig := proof.NoteSignature{Name: b.key.Name(), ID: b.key.ID()}
	var err error
	sig.Sig, err = b.v.ledger.opts.Signer.SignCheckpoint(b.key, head, seconds, func(old, size uint64) ([]merkle.Hash, error) {
		// What is to be signed is in the tiles already; the newest view may be older.
		return merkle.ConsistencyProof(old, size, b.v.ledger.newestHashes())
	})
	return sig, err
}

// SignCheckpoint is that of [proof.Signer].
func (b *borrowed) SignCheckpoint(head proof.Checkpoint) ([]byte, error) {
	sig, err := b.sign(head, 0)
	if err != nil {
		return nil, err
	}
	note := proof.Note{Text: head.Text(), Sigs: []proof.NoteSignature{sig}}.Bytes()
	if _, err := proof.OpenCheckpoint(note, b.key); err != nil {
		return nil, fmt.Errorf("%w: its signature does not verify: %w", ErrRefused, err)
	}
	return note, nil
}

// Cosign is that of [proof.Cosigner].
func (b *borrowed) Cosign(note []byte, seconds uint64) ([]byte, error) {
	n, err := proof.ParseNote(note)
	if err != nil {
		return nil, err
	}
	head, err := proof.ParseCheckpointText(n.Text)
	if err != nil {
		return nil, err
	}
	sig, err := b.sign(head, seconds)
	if err != nil {
		return nil, err
	}
	if err := b.key.CheckCosignature(head, sig); err != nil {
		return nil, fmt.Errorf("%w: its signature does not verify: %w", ErrRefused, err)
	}
	n.Sigs = append(n.Sigs, sig)
	return n.Bytes(), nil
}

// Sign is that of [proof.MessageSigner], for documents alone. Who reads the record verifies it.
func (b *borrowed) Sign(message []byte) (record.Sig, error) {
	return b.v.ledger.opts.Signer.SignDocument(b.key, message)
}

// patiently tries again for two seconds what fails because the signer is away: most of all it is
// being started again.
func (k *keyring) patiently(try func() error) error {
	err := try()
	if !errors.Is(err, ErrNoSigner) || k.ledger.host.After == nil {
		return err
	}
	for end := k.ledger.host.After(2 * time.Second); errors.Is(err, ErrNoSigner); err = try() {
		select {
		case <-k.ledger.host.After(50 * time.Millisecond):
		case <-end:
			return err
		case <-k.vault.stop:
			return err
		}
	}
	return err
}

// reachSigner finds out, before a group's first byte, if nobody would sign it.
func (k *keyring) reachSigner() error {
	if _, is := k.signer.(*borrowed); !is {
		return nil
	}
	if err := k.patiently(k.ledger.opts.Signer.Ready); err != nil {
		return fmt.Errorf("vault %q: %w", k.ledger.name, err)
	}
	return nil
}

// signed makes the view of a group that is durable. While the signer is away it waits, but nobody
// waits with it for longer than a try takes.
func (c *committer) signed(g *group) (*View, error) {
	for {
		view, err := c.newView(g.after, g.commit)
		if err == nil && g.before.next > 0 {
			view.rememberEarlier(&g.before)
		}
		if !errors.Is(err, ErrNoSigner) || c.ledger.opts.scripted || c.ledger.host.After == nil {
			return view, err
		}
		select {
		case <-c.vault.stop:
			return nil, err
		default:
		}
		c.ledger.opts.Logger.Error("the last write could not be signed; the vault accepts no more writes", "vault", c.ledger.name, "err", err)
		g.refuse(fmt.Errorf("vault %q: %w: the last write is durable but not signed yet: %w", c.ledger.name, ErrUnknown, err))
		g.waiting = nil
		poke(c.unsigned)
	}
}
