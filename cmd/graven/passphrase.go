package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"

	"golang.org/x/term"

	"graven"
	"graven/local"
	"graven/signer"
	"graven/textfile"
)

// withKeys adds to a store's options what opens encrypted signing keys and encrypts new ones, and
// the signer that has those that are not there.
func (a *app) withKeys(ctx context.Context, o graven.Options) (graven.Options, error) {
	if a.conf.SignerSocket != "" {
		o.Signer = signer.NewClient(a.conf.SignerSocket)
	}
	if a.conf.PassphraseFile == "" {
		if !o.ReadOnly { // who reads is asked nothing
			typed := &typedPassphrase{app: a, ctx: ctx}
			o.OpenKey, o.SealKey = typed.openKey, typed.sealKey
		}
		return o, nil
	}
	pass, err := readPassphrase("--passphrase-file", a.conf.PassphraseFile)
	if err != nil {
		return o, err
	}
	if long := (*textfile.LimitError)(nil); errors.As(pass.CanSeal(), &long) && !o.ReadOnly {
		a.talk("note: --passphrase-file %s: %v; only the first %d can open keys that are already encrypted", oneLine(a.conf.PassphraseFile), long, long.Limit)
	}
	o.OpenKey = pass.OpenKey
	o.SealKey = func(text []byte) ([]byte, error) {
		if err := pass.CanSeal(); err != nil {
			return nil, usage("--passphrase-file %s: %w", a.conf.PassphraseFile, err)
		}
		return pass.SealKey(text)
	}
	return o, nil
}

// readPassphrase reads a file with a passphrase.
func readPassphrase(flag, name string) (*local.PassphraseFile, error) {
	f, err := openSecret(flag, name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	pass, err := local.ReadPassphrase(f)
	if errors.Is(err, local.ErrEmptyPassphrase) {
		err = usage("%s %s is empty: expected a passphrase", flag, name)
	}
	return pass, err
}

// typedPassphrase is asked for once, on a terminal, when a key is to be opened.
type typedPassphrase struct {
	app *app
	ctx context.Context

	mu   sync.Mutex // a server opens several vaults at a time
	pass local.Passphrase
	good bool // it has opened a key
}

func (p *typedPassphrase) openKey(name string, file []byte) (text []byte, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pass == "" {
		if p.pass, err = p.app.ask(p.ctx, "Passphrase of the signing keys: "); err != nil {
			return nil, err
		}
	}
	text, err = p.pass.OpenKey(name, file)
	p.good = p.good || err == nil
	return text, err
}

// sealKey encrypts new keys as the old ones were; they stay plain where none was encrypted.
func (p *typedPassphrase) sealKey(text []byte) ([]byte, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.good {
		return text, nil
	}
	return p.pass.SealKey(text)
}

// ask asks for a passphrase on the terminal, where it is not shown.
func (a *app) ask(ctx context.Context, what string) (local.Passphrase, error) {
	in, ok := a.in.(*os.File)
	if !ok || !term.IsTerminal(int(in.Fd())) {
		return "", errors.New("there is no terminal to ask for the passphrase; put it in a file and use --passphrase-file")
	}
	before, err := term.GetState(int(in.Fd()))
	if err != nil {
		return "", err
	}
	fmt.Fprint(a.err, what)
	defer fmt.Fprintln(a.err)
	type answer struct {
		text []byte
		err  error
	}
	answered := make(chan answer, 1)
	go func() { // it may outlive an interrupt, and ends with the process
		text, err := term.ReadPassword(int(in.Fd()))
		answered <- answer{text, err}
	}()
	select {
	case got := <-answered:
		if got.err == nil && len(got.text) == 0 {
			got.err = errors.New("no passphrase was given")
		}
		return local.Passphrase(got.text), got.err
	case <-ctx.Done():
		return "", errors.Join(ctx.Err(), term.Restore(int(in.Fd()), before))
	}
}
