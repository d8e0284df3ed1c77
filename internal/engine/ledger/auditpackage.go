package ledger

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// WithState returns the view with the state of its last commit attached, so that a series of list proofs about the
// past rebuilds that state once, however large it is.
func (w *View) WithState() (*View, error) {
	commit, _, err := w.CommitAt()
	if err != nil {
		return nil, err
	}
	m, err := w.StateAt(commit)
	if err != nil {
		return nil, err
	}
	other := *w
	other.earlier = PastState{commit, m}
	return &other, nil
}

// ReportSigner returns a function that turns the report of an audit package into a signed note, with the key that
// signed the view's checkpoint.
func (w *View) ReportSigner() (func(text []byte) ([]byte, error), error) {
	key, err := vaultdir.ParseVKey(w.authority.Vkeys[0])
	if err != nil {
		return nil, err
	}
	sign, err := w.messageSigner(key)
	if err != nil {
		return nil, err
	}
	return func(text []byte) ([]byte, error) {
		if !record.IsAuditReport(text) {
			return nil, fmt.Errorf("%w: the text to sign is not the report of an audit package", base.ErrInvalid)
		}
		sig, err := sign(text)
		if err != nil {
			return nil, err
		}
		if err := key.VerifyMessage(text, sig); err != nil {
			return nil, fmt.Errorf("%w: %w", base.ErrRefused, err)
		}
		return proof.Note{Text: text, Sigs: []proof.NoteSignature{{Name: key.Name(), ID: key.ID(), Sig: sig.Sig}}}.Bytes(), nil
	}, nil
}

// messageSigner finds the log's signing key. A vault that was opened for reading has not loaded it.
func (w *View) messageSigner(key proof.VKey) (func([]byte) (record.Sig, error), error) {
	if author := w.authority.Hands.Author; author != nil {
		return author.Sign, nil
	}
	options := &w.ledger.Options
	for _, name := range []string{vaultdir.LogKey, vaultdir.NextLogKey} { // a rotation may be under way
		file, err := w.ledger.Dir.ReadFile(name, 8192)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		skey, err := options.ReadKey(name, file)
		if err != nil {
			return nil, err
		}
		s, err := proof.NewMessageSigner(skey)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		if s.VKey() == key.String() {
			return s.Sign, nil
		}
	}
	if options.Signer != nil {
		have, err := options.Signer.VKeys()
		if err != nil {
			return nil, err
		}
		if slices.Contains(have, key.String()) {
			return func(text []byte) (record.Sig, error) { return options.Signer.SignDocument(key, text) }, nil
		}
	}
	return nil, fmt.Errorf("vault %q: %w: neither %s nor a signer has the log's signing key", w.ledger.Name, base.ErrReadOnly, vaultdir.LogKey)
}
