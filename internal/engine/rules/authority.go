package rules

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/util/slicex"
)

// Authority is an authority document from where it is in force, with what this machine
// has of its signing keys. It never changes. Who holds an older key of the log is led to
// the newest one by the records and documents themselves: docs/decisions/0024.
type Authority struct {
	record.Authority
	Text   []byte      // the document
	Number uint64      // 0: that of genesis
	Seq    uint64      // its record; it is in force for the records behind it, and for the checkpoint over them
	Line   []byte      // that record
	Leaf   merkle.Hash // leaf hash of it
	Before *Authority  // nil: this is that of genesis
	Vkeys  []string    // the log's verifier key first, then the cosigner's
	Lacks  string      // why this program cannot apply it; empty if it can
	Hands  Hands
}

// Hands are signing keys. All are nil where nothing is signed.
type Hands struct {
	Signer   Signer        // of checkpoints: the log's key
	Author   MessageSigner // the same key, for documents
	Cosigner Cosigner      // nil too if its key is not here
	// Moves says of files of signing keys which one takes their place when the authority is
	// announced; "": none, they go. nil: all is in its place.
	Moves map[string]string
}

// Succession is how the log came to this authority.
func (a *Authority) Succession() (s proof.Succession) {
	for ; a != nil; a = a.Before {
		s.Records, s.Documents = append(s.Records, a.Line), append(s.Documents, a.Text)
	}
	slices.Reverse(s.Records)
	slices.Reverse(s.Documents)
	return s
}

// Predecessors returns the log's earlier origins, the first one first.
func (a *Authority) Predecessors() (all []record.Predecessor) {
	for ; a != nil; a = a.Before {
		if a.Predecessor != nil {
			all = append(all, *a.Predecessor)
		}
	}
	slices.Reverse(all)
	return all
}

// logKey is the log's key now, for who gives one. Of an older one the succession must
// show what took its place.
func (a *Authority) logKey(known string) (string, error) {
	if known == a.Vkeys[0] {
		return known, nil
	}
	s, err := a.Succession().Verify()
	if err != nil {
		return "", err
	}
	return s.LogKey(known)
}

// IsKnownBy says whether this is the authority of the log that somebody knows by a key;
// empty: he takes any.
func (a *Authority) IsKnownBy(vkey string) error {
	if vkey = strings.TrimSpace(vkey); vkey == "" {
		return nil
	}
	_, err := a.logKey(vkey)
	if errors.Is(err, proof.ErrOrigin) {
		return fmt.Errorf("%w: %w", base.ErrOtherKey, err)
	}
	if err != nil && a.Number > 0 {
		return fmt.Errorf("%w: the log has the verifier key %s, expected %s or a successor of that key: %w", base.ErrOtherKey, a.Vkeys[0], vkey, err)
	}
	if err != nil {
		return fmt.Errorf("%w: the log has the verifier key %s, expected %s", base.ErrOtherKey, a.Vkeys[0], vkey)
	}
	return nil
}

// IDsOf are the short names of verifier keys, one of which alone may have two thousand bytes.
func IDsOf(vkeys []string) string {
	return strings.Join(slicex.Map(vkeys, record.KeyIDOf), ", ")
}

// Fit says whether the keys are those of an authority.
func (h *Hands) Fit(a *Authority) error {
	if len(a.Vkeys) == 0 || h.Signer.VKey() != a.Vkeys[0] {
		return fmt.Errorf("%w: %s holds the key %s, but the authority lists %s; restore the correct key file", base.ErrInvalid, vaultdir.LogKey, record.KeyIDOf(h.Signer.VKey()), IDsOf(a.Vkeys))
	}
	if h.Cosigner != nil && !slices.Contains(a.Vkeys[1:], h.Cosigner.VKey()) {
		return fmt.Errorf("%w: %s holds a key that the authority does not list; restore the correct key file", base.ErrInvalid, vaultdir.CosignerKey)
	}
	return nil
}

// Copies are what meta has of an authority: the document, and how the log came to it, which
// a vault that still has its first one goes without.
func (a *Authority) Copies() map[string][]byte {
	files := map[string][]byte{vaultdir.AuthorityFile: append(slices.Clone(a.Text), '\n')}
	if a.Number > 0 {
		files[vaultdir.SuccessionFile] = a.Succession().Append(nil)
	}
	return files
}

// IsAnnounced reports whether a vault's folder has the verifier keys of this authority, the last
// files that announce changes: then the signing keys there are not those before it.
func (a *Authority) IsAnnounced(dir fsx.Dir) bool {
	for i, name := range []string{vaultdir.LogPub, vaultdir.CosignerPub}[:min(2, len(a.Vkeys))] {
		if key, err := vaultdir.PublicKey(dir, name); err != nil || key != a.Vkeys[i] {
			return false
		}
	}
	return true
}

// Open verifies a checkpoint that was signed while the authority was in force. A false line in
// the name of an earlier key spoils it, as it does for whoever opens the folder.
func (a *Authority) Open(note []byte) (proof.Checkpoint, error) {
	head, err := vaultdir.OpenNote(note, a.Vkeys[:min(len(a.Vkeys), 2)]...)
	if err != nil || a.Before == nil {
		return head, err
	}
	var all []string
	for ; a != nil; a = a.Before {
		all = append(all, a.Vkeys...)
	}
	return vaultdir.OpenNote(note, all...)
}

// Earlier is the authority of a number that came before this one, or this one if none did.
func (a *Authority) Earlier(number uint64) *Authority {
	for a.Number > number {
		a = a.Before
	}
	return a
}

// Signer signs checkpoints with the log's key.
type Signer interface {
	SignCheckpoint(proof.Checkpoint) ([]byte, error)
	VKey() string
}

// Cosigner adds the signature of the vault's second key to signed checkpoints.
type Cosigner interface {
	Cosign(note []byte, seconds uint64) ([]byte, error)
	VKey() string
}

// MessageSigner signs the records of documents.
type MessageSigner interface {
	Sign(message []byte) (record.Sig, error)
}
