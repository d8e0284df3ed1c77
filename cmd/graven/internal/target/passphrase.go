package target

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"time"

	"golang.org/x/term"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/local"
	"graven/internal/server/signer"
	"graven/internal/util/textfile"
)

// WithKeys adds to a store's options what opens encrypted signing keys and encrypts new ones, and
// the signer that has those that are not there. It also adds the master key of the keyrings.
func WithKeys(ctx context.Context, a *cli.App, o base.Options) (base.Options, error) {
	return WithKeysThrough(ctx, a, o, new(net.Dialer).DialContext)
}

// WithKeysThrough is [WithKeys] for a process that reaches its signer with dial.
func WithKeysThrough(ctx context.Context, a *cli.App, o base.Options, dial func(context.Context, string, string) (net.Conn, error)) (_ base.Options, err error) {
	o = WithMemory(ctx, a, o)
	var remote *signer.Client
	if a.Conf.SignerSocket != "" {
		remote = signer.NewClientThrough(a.Conf.SignerSocket, dial)
		o.Signer = remote
	}
	if o.MasterKey, err = masterKeyOf(ctx, a, remote, o.ReadOnly); err != nil {
		return o, err
	}
	source := a.Conf.Passphrase()
	if !source.Given() {
		typed := &typedPassphrase{app: a, ctx: ctx}
		if o.OpenKey, o.SealKey = typed.openKey, typed.sealKey; o.ReadOnly {
			o = ForReading(a, o)
		}
		return o, nil
	}
	if o.ReadOnly && source.Command != "" {
		lazy := lazyPassphrase(sync.OnceValues(func() (*local.PassphraseFile, error) { return ReadPassphrase(ctx, a, source) }))
		o.OpenKey, o.SealKey = lazy.openKey, lazy.sealKey
		return o, nil
	}
	pass, err := ReadPassphrase(ctx, a, source)
	if err != nil {
		return o, err
	}
	if long := (*textfile.LimitError)(nil); errors.As(pass.CanSeal(), &long) && !o.ReadOnly {
		a.Talk("note: --passphrase-file %s: %v; only the first %d can open keys that are already encrypted", cli.OneLine(a.Conf.PassphraseFile), long, long.Limit)
	}
	o.OpenKey = pass.OpenKey
	o.SealKey = func(text []byte) ([]byte, error) {
		if err := pass.CanSeal(); err != nil {
			return nil, cli.Usage("%v: %w", source, err)
		}
		return pass.SealKey(text)
	}
	return o, nil
}

// ReadPassphrase reads a passphrase from a file or a command.
func ReadPassphrase(ctx context.Context, a *cli.App, source cli.SecretSource) (*local.PassphraseFile, error) {
	f, err := a.OpenSource(ctx, source)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	pass, err := local.ReadPassphrase(f)
	if errors.Is(err, local.ErrEmptyPassphrase) {
		err = cli.Usage("%v is empty: expected a passphrase", source)
	}
	return pass, err
}

// lazyPassphrase is fetched when a key needs it, so that most reads work while the key service is down.
type lazyPassphrase func() (*local.PassphraseFile, error)

func (fetch lazyPassphrase) openKey(name string, file []byte) ([]byte, error) {
	pass, err := fetch()
	if err != nil {
		return nil, err
	}
	return pass.OpenKey(name, file)
}

func (fetch lazyPassphrase) sealKey(text []byte) ([]byte, error) {
	pass, err := fetch()
	if err != nil {
		return nil, err
	}
	return pass.SealKey(text)
}

// typedPassphrase is asked for once, on a terminal, when a key is to be opened.
type typedPassphrase struct {
	app *cli.App
	ctx context.Context

	mu   sync.Mutex // a server opens several vaults at a time
	pass local.Passphrase
	good bool // it has opened a key
}

func (p *typedPassphrase) openKey(name string, file []byte) (text []byte, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pass == "" {
		if p.pass, err = Ask(p.ctx, p.app, "Passphrase of the signing keys: "); err != nil {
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

// Ask asks for a passphrase on the terminal, where it is not shown.
func Ask(ctx context.Context, a *cli.App, what string) (local.Passphrase, error) {
	in, ok := a.In.(*os.File)
	if !ok || !term.IsTerminal(int(in.Fd())) {
		return "", errors.New("there is no terminal to ask for the passphrase; put it in a file and use --passphrase-file")
	}
	before, err := term.GetState(int(in.Fd()))
	if err != nil {
		return "", err
	}
	defer a.PauseProgress()()
	fmt.Fprint(a.Err, what)
	defer fmt.Fprintln(a.Err)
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

// signerStartsWithin is how long a command waits for a signer that is starting.
const signerStartsWithin = 2 * time.Second

// AwaitSigner waits briefly until a signer is ready.
func AwaitSigner(ctx context.Context, remote *signer.Client) error {
	for end := time.Now().Add(signerStartsWithin); ; time.Sleep(lookEvery) {
		if err := remote.Ready(); err == nil || time.Now().After(end) || ctx.Err() != nil {
			return err
		}
	}
}

// CheckSigner is for a command that creates a vault. It refuses if the signer of the settings is down, or would protect
// nothing of a vault for which it was asked.
func CheckSigner(ctx context.Context, a *cli.App, origin string, typed bool) error {
	if a.Conf.SignerSocket == "" {
		return nil
	}
	remote := signer.NewClient(a.Conf.SignerSocket)
	if err := AwaitSigner(ctx, remote); err != nil {
		return cli.WithHint(err, "Nothing was created. Start the signer with graven signer, or leave out --signer-socket to keep the signing keys in the store.")
	}
	if origin == "" && !typed { // the setting is for other vaults, until this one hands its log over
		return nil
	}
	if keys, err := remote.FirstKeys(origin); err != nil || len(keys) > 0 || !remote.LacksMasterKey(ctx) {
		return nil // the engine reports the error
	}
	return cli.WithHint(cli.Usage("the signer has no unused keys named %q, so the vault's signing keys would be files in the store", origin),
		"Nothing was created. Give the name of the signer's keys in --origin, or leave out --signer-socket; see \"graven manual key-devices\".")
}
