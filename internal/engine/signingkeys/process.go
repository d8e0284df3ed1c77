package signingkeys

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// Process has the optional methods of a [base.Signer]. signer.Client implements and documents them.
type Process interface {
	ReadyFor(key proof.VKey) error
	FirstKeys(origin string) ([]string, error)
	Begin(head proof.Checkpoint) error
}

// FirstKeys returns the verifier keys that a signer holds for a new log. They are empty if it has none, or is nil.
func FirstKeys(signer base.Signer, origin string) (keys proof.Keys, err error) {
	p, ok := signer.(Process)
	if !ok {
		return keys, nil
	}
	listed, err := p.FirstKeys(origin)
	if errors.Is(err, base.ErrRefused) {
		return keys, fmt.Errorf("%w: %v", base.ErrInvalid, err)
	}
	if err != nil || len(listed) == 0 {
		return keys, err
	}
	for _, text := range listed {
		switch key, err := proof.ParseVKey(text); {
		case err != nil || key.Name() != origin:
		case key.Type() == proof.TypeEd25519:
			keys.Log.VKey = text
		case key.Type() == proof.TypeMLDSA44:
			keys.Cosigner.VKey = text
		}
	}
	if len(listed) != 2 || keys.Log.VKey == "" || keys.Cosigner.VKey == "" {
		return proof.Keys{}, fmt.Errorf("%w: a new vault requires one Ed25519 key and one ML-DSA-44 key with the name %q, but the signer has %s; create a missing key in its folder (see graven keygen --help), or remove extra keys and restart it", base.ErrInvalid, origin, rules.IDsOf(listed))
	}
	return keys, nil
}

// Borrow returns the signers for keys that a signer process holds: the log's key, and the cosigner's if it follows.
func Borrow(signer base.Signer, prove func(old, size uint64) ([]merkle.Hash, error), vkeys ...string) (h rules.Hands, err error) {
	for i, text := range vkeys {
		key, err := vaultdir.ParseVKey(text)
		if err != nil {
			return h, err
		}
		if b := (&Borrowed{Key: key, Signer: signer, Prove: prove}); i == 0 {
			h.Signer, h.Author = b, b
		} else {
			h.Cosigner = b
		}
	}
	return h, nil
}

// NoProof is the prove function of a log that has only its first records.
func NoProof(_, _ uint64) ([]merkle.Hash, error) { return nil, base.ErrNotFound }

// Listed returns nil if a signer has all of the keys. Otherwise the error is [base.ErrInvalid], or the signer's own.
func Listed(signer base.Signer, vkeys ...string) error {
	if signer == nil {
		return fmt.Errorf("%w: there is no signer; pass --signer-socket", base.ErrInvalid)
	}
	have, err := signer.VKeys()
	if err != nil {
		return err
	}
	for _, key := range vkeys {
		if !slices.Contains(have, key) {
			return fmt.Errorf("%w: the signer does not list the key %s; put its .skey or .keyref file into the signer's folder", base.ErrInvalid, record.KeyIDOf(key))
		}
	}
	return nil
}

// Introduce makes sure that a signer will continue a log from head with a new key. If the signer has never signed the
// origin, the log begins there. The trial signature finds every refusal before a record depends on the key.
func Introduce(signer base.Signer, vkey string, head proof.Checkpoint, prove func(old, size uint64) ([]merkle.Hash, error)) error {
	key, err := vaultdir.ParseVKey(vkey)
	if err != nil {
		return err
	}
	head.Origin = key.Name()
	if p, ok := signer.(Process); ok {
		if err := p.Begin(head); err != nil {
			return err
		}
	}
	_, err = (&Borrowed{Key: key, Signer: signer, Prove: prove}).SignCheckpoint(head)
	return err
}

// Ready returns nil if the signer could sign with this key now.
func (b *Borrowed) Ready() error {
	if p, ok := b.Signer.(Process); ok {
		return p.ReadyFor(b.Key)
	}
	return b.Signer.Ready()
}

// RemoveFiles durably removes the key files of a vault whose keys in force are with a signer.
//
// It leaves an unused key in the "next" file, for [vaultdir.DropNextKeys]. That file tells a tenant's keeper that a
// rotation is under way, and the folder is synced through it.
func RemoveFiles(dir fsx.Dir, rand io.Reader) error {
	var names []string
	for _, name := range []string{vaultdir.CosignerKey, vaultdir.LogKey} { // the keeper requires this order
		if there, err := dir.Exists(name); err != nil {
			return err
		} else if there {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	unused, err := proof.GenerateKey("unused", proof.TypeEd25519, rand)
	if err != nil {
		return err
	}
	if err := dir.Replace(vaultdir.NextLogKey, []byte(unused.SKey+"\n")); err != nil {
		return err
	}
	for _, name := range names {
		if err := dir.Discard(name); err != nil {
			return err
		}
	}
	return dir.Sync(vaultdir.NextLogKey)
}
