package local

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"graven/internal/util/textfile"
)

// MaxPassphraseFile is the greatest length of a passphrase file, in bytes.
const MaxPassphraseFile = 8192

// ErrEmptyPassphrase reports a passphrase file without a passphrase.
var ErrEmptyPassphrase = errors.New("the file is empty: expected a passphrase")

// PassphraseFile encrypts and opens signing keys with the passphrase in a file, as [Passphrase] does.
// It is safe for concurrent use.
//
// The passphrase is the file's text as package textfile reads it, without the final newline, so it
// stays the same when an editor saves the file in another form. If the file is not text, the
// passphrase is its bytes without line endings at the end. Version 0.1.0 read every file in the second
// way, and only its first [MaxPassphraseFile] bytes. OpenKey therefore tries that passphrase too, and
// SealKey keeps to the one that has opened a key.
type PassphraseFile struct {
	mu       sync.Mutex
	readings []Passphrase // SealKey uses the first
	unfit    error        // why the file must not encrypt; nil once it has opened a key
	binary   bool         // the file is not UTF-8, which is right for random bytes, and wrong for words in a code page
}

// ReadPassphrase reads a passphrase file. It returns [ErrEmptyPassphrase] if the file holds nothing
// but line endings.
func ReadPassphrase(r io.Reader) (*PassphraseFile, error) {
	raw, err := io.ReadAll(io.LimitReader(r, MaxPassphraseFile+1))
	if err != nil {
		return nil, err
	}
	exact := Passphrase(bytes.TrimRight(raw[:min(len(raw), MaxPassphraseFile)], "\r\n"))
	if exact == "" {
		return nil, ErrEmptyPassphrase
	}
	p := &PassphraseFile{readings: []Passphrase{exact}}
	if len(raw) > MaxPassphraseFile {
		p.unfit = &textfile.LimitError{Limit: MaxPassphraseFile}
		return p, nil
	}
	text, err := textfile.Read(bytes.NewReader(raw), 2*MaxPassphraseFile) // UTF-8 can be longer than UTF-16
	switch clean := Passphrase(strings.TrimRight(string(text), "\r\n")); {
	case errors.Is(err, textfile.ErrEncoding):
		p.unfit = err
	case err == nil && !utf8.Valid(text):
		p.binary = true
	case err != nil || clean == exact:
	case clean == "":
		p.unfit = ErrEmptyPassphrase
	default:
		p.readings = []Passphrase{clean, exact}
	}
	return p, nil
}

// CanSeal returns the reason why SealKey would refuse, or nil: [ErrEmptyPassphrase] for a blank file,
// a [*textfile.LimitError], or [textfile.ErrEncoding]. Such a file is accepted only for keys that it has
// encrypted before.
func (p *PassphraseFile) CanSeal() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.unfit
}

// SealKey encrypts a signing key.
func (p *PassphraseFile) SealKey(text []byte) ([]byte, error) {
	p.mu.Lock()
	pass, unfit := p.readings[0], p.unfit
	p.mu.Unlock()
	if unfit != nil {
		return nil, fmt.Errorf("passphrase: %w", unfit)
	}
	return pass.SealKey(text)
}

// OpenKey decrypts the file of a signing key.
func (p *PassphraseFile) OpenKey(name string, file []byte) (text []byte, err error) {
	p.mu.Lock()
	readings, unfit := slices.Clone(p.readings), p.unfit
	p.mu.Unlock()
	for i, pass := range readings {
		if text, err = pass.OpenKey(name, file); err == nil {
			readings[0], readings[i] = pass, readings[0]
			p.mu.Lock()
			p.readings, p.unfit = readings, nil
			p.mu.Unlock()
			return text, nil
		}
	}
	if errors.Is(unfit, textfile.ErrEncoding) {
		err = fmt.Errorf("%w (the passphrase file: %v)", err, unfit)
	} else if p.binary {
		err = fmt.Errorf("%w (the passphrase file is not UTF-8; if it has text, save it as UTF-8)", err)
	}
	return nil, err
}
