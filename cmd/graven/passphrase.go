package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"syscall"

	"github.com/spf13/cobra"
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

// readSecret reads a small text file that nobody else can read, without its final newline.
func readSecret(flag, name string) (string, error) {
	f, err := openSecret(flag, name)
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := readNamedText(flag+" "+name, f, 8192)
	return strings.TrimRight(string(text), "\r\n"), err
}

// openSecret opens a file that nobody else can read.
func openSecret(flag, name string) (*os.File, error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	others := info.Mode().Perm() & 0o077
	if st, ok := info.Sys().(*syscall.Stat_t); ok && st.Uid == 0 {
		others &^= 0o040 // so systemd and Kubernetes hand a secret of root's to one service
	}
	if others != 0 {
		return nil, usage("%s %s can be read or written by others (%v); fix this with chmod 600", flag, name, info.Mode().Perm())
	}
	return os.Open(name)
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

func (a *app) keyEncryptCommand() *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "encrypt [--new-passphrase-file FILE]",
		Short: "Encrypt the vault's signing keys, or change their passphrase",
		Long: "Encrypt the vault's signing key files, in the same format as \"age -a -p\". The passphrase comes from\n" +
			"--new-passphrase-file, else from --passphrase-file, else from a prompt. Keys that are already\n" +
			"encrypted are first decrypted with --passphrase-file.\n\n" +
			"After this, every command that writes needs the passphrase. Reading, verifying and backups do not.\n" +
			"Keep the passphrase, or an unencrypted copy of the keys, in a safe place: if you lose both, you can\n" +
			"no longer write to the vault.\n\n" +
			"The unencrypted files are replaced, but not securely erased from the disk. To create keys that are\n" +
			"never on disk unencrypted, use \"graven init --passphrase-file FILE\".",
		Example: "  (umask 077; head -c 20 /dev/urandom | base64 >passphrase)\n  graven key encrypt --new-passphrase-file passphrase",
		Args:    args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := refuseEmpty(cmd, "new-passphrase-file"); err != nil {
				return err
			}
			o, err := a.withKeys(cmd.Context(), graven.Options{})
			if err != nil {
				return err
			}
			if file == "" && a.conf.PassphraseFile != "" {
				return a.rewriteKeys(cmd.Context(), o, "encrypted")
			}
			pass, err := a.newPassphrase(cmd.Context(), file)
			if err != nil {
				return err
			}
			before := o.OpenKey
			o.SealKey, o.OpenKey = pass.SealKey, func(name string, file []byte) ([]byte, error) {
				if text, err := pass.OpenKey(name, file); err == nil {
					return text, nil // an earlier run was cut off between the two files
				}
				return before(name, file)
			}
			return a.rewriteKeys(cmd.Context(), o, "encrypted")
		},
	}
	cmd.Flags().StringVar(&file, "new-passphrase-file", "", "file with the new passphrase")
	return cmd
}

// keyCipher encrypts and opens signing keys.
type keyCipher interface {
	SealKey(text []byte) ([]byte, error)
	OpenKey(name string, file []byte) ([]byte, error)
}

// newPassphrase reads the file of --new-passphrase-file, or asks if there is none.
func (a *app) newPassphrase(ctx context.Context, file string) (keyCipher, error) {
	if file == "" {
		return a.askTwice(ctx)
	}
	pass, err := readPassphrase("--new-passphrase-file", file)
	if err != nil {
		return nil, err
	}
	if err := pass.CanSeal(); err != nil {
		return nil, usage("--new-passphrase-file %s: %w", file, err)
	}
	return pass, nil
}

func (a *app) askTwice(ctx context.Context) (local.Passphrase, error) {
	pass, err := a.ask(ctx, "New passphrase: ")
	if err != nil {
		return "", err
	}
	again, err := a.ask(ctx, "Repeat the passphrase: ")
	if err == nil && !bytes.Equal([]byte(pass), []byte(again)) {
		err = usage("the two passphrases differ; nothing was changed")
	}
	return pass, err
}

func (a *app) keyDecryptCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "decrypt",
		Short:   "Remove the passphrase from the vault's signing keys",
		Example: "  graven key decrypt --passphrase-file passphrase",
		Args:    args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			o, err := a.withKeys(cmd.Context(), graven.Options{})
			if err != nil {
				return err
			}
			o.SealKey = nil
			return a.rewriteKeys(cmd.Context(), o, "plain")
		},
	}
}

func (a *app) rewriteKeys(ctx context.Context, o graven.Options, become string) error {
	if a.conf.Server != "" {
		return usage("a server's signing keys are in its store: run this command on the server's machine, with --store DIR")
	}
	o.LockWait = a.conf.LockWait
	s, err := a.openWith(ctx, o)
	if err != nil {
		return err
	}
	files, err := s.RewriteKeys(ctx, a.conf.Vault)
	if err = errors.Join(err, s.Close()); err != nil {
		return err
	}
	return a.print(map[string]any{"vault": a.conf.Vault, "files": files, "now": become}, func(w io.Writer) {
		fmt.Fprintf(w, "ok: %s of vault %s: now %s\n", strings.Join(files, ", "), a.conf.Vault, become)
	})
}
