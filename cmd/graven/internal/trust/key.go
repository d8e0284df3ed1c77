package trust

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/local"
)

func keyEncryptCommand(a *cli.App) *cobra.Command {
	source := cli.SecretSource{Name: "new-passphrase"}
	cmd := &cobra.Command{
		Use:   "encrypt [--new-passphrase-file FILE]",
		Short: "Encrypt the vault's signing keys, or change their passphrase",
		Long: "Encrypt the vault's signing key files, in the same format as \"age -a -p\". The passphrase comes from\n" +
			"--new-passphrase-file, else from --passphrase-file, else from a prompt. Keys that are already\n" +
			"encrypted are first decrypted with --passphrase-file.\n\n" +
			"After this, every command that writes needs the passphrase. Reading, verifying and backups do not.\n" +
			"The passphrase also protects the keyring, unless a master key file or the signer does. Reading an\n" +
			"encrypted value then needs it, and losing it loses those values.\n\n" +
			"Keep the passphrase, or an unencrypted copy of the keys, in a safe place: if you lose both, you can\n" +
			"no longer write to the vault.\n\n" +
			"The unencrypted files are replaced, but not securely erased from the disk. To create keys that are\n" +
			"never on disk unencrypted, use \"graven init --passphrase-file FILE\".",
		Example: "  (umask 077; head -c 20 /dev/urandom | base64 >passphrase)\n  graven key encrypt --new-passphrase-file passphrase",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cli.RefuseEmpty(cmd, "new-passphrase-file", "new-passphrase-command"); err != nil {
				return err
			}
			o, err := target.WithKeys(cmd.Context(), a, base.Options{})
			if err != nil {
				return err
			}
			if !source.Given() && a.Conf.Passphrase().Given() {
				return rewriteKeys(cmd.Context(), a, o, "encrypted")
			}
			pass, err := newPassphrase(cmd.Context(), a, source)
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
			return rewriteKeys(cmd.Context(), a, o, "encrypted")
		},
	}
	source.AddFlags(cmd, "file with the new passphrase", "program, with its arguments, that prints the new passphrase")
	return cmd
}

// keyCipher encrypts and opens signing keys.
type keyCipher interface {
	SealKey(text []byte) ([]byte, error)
	OpenKey(name string, file []byte) ([]byte, error)
}

// newPassphrase reads the new passphrase from its source, or asks if there is none.
func newPassphrase(ctx context.Context, a *cli.App, source cli.SecretSource) (keyCipher, error) {
	if !source.Given() {
		return askTwice(ctx, a)
	}
	pass, err := target.ReadPassphrase(ctx, a, source)
	if err != nil {
		return nil, err
	}
	if err := pass.CanSeal(); err != nil {
		return nil, cli.Usage("%v: %w", source, err)
	}
	return pass, nil
}

func askTwice(ctx context.Context, a *cli.App) (local.Passphrase, error) {
	pass, err := target.Ask(ctx, a, "New passphrase: ")
	if err != nil {
		return "", err
	}
	again, err := target.Ask(ctx, a, "Repeat the passphrase: ")
	if err == nil && !bytes.Equal([]byte(pass), []byte(again)) {
		err = cli.Usage("the two passphrases differ; nothing was changed")
	}
	return pass, err
}

func keyDecryptCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:     "decrypt",
		Short:   "Remove the passphrase from the vault's signing keys",
		Example: "  graven key decrypt --passphrase-file passphrase",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			o, err := target.WithKeys(cmd.Context(), a, base.Options{})
			if err != nil {
				return err
			}
			o.SealKey = nil
			return rewriteKeys(cmd.Context(), a, o, "plain")
		},
	}
}

func rewriteKeys(ctx context.Context, a *cli.App, o base.Options, become string) error {
	o.LockWait = a.Conf.LockWait
	if err := cli.WantDirectory("--store", a.Conf.Store); err != nil {
		return err
	}
	if err := target.CompareStore(ctx, a); err != nil {
		return err
	}
	s, err := local.Open(ctx, a.Conf.Store, o) // no vault is opened, so this may be the store of a stopped node
	if err != nil {
		return err
	}
	files, err := s.RewriteKeys(ctx, a.Conf.Vault)
	if err = errors.Join(err, s.Close()); err != nil {
		return err
	}
	return a.Print(map[string]any{"vault": a.Conf.Vault, "files": files, "now": become}, func(w io.Writer) {
		fmt.Fprintf(w, "ok: %s of vault %s: now %s\n", strings.Join(files, ", "), a.Conf.Vault, become)
		a.Talk("Copies of these files are now outdated, because they keep their old protection. Keys that were saved under a recovery key " +
			"are not affected. If you keep other copies, make them again.")
	})
}

func keyCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "key [rotate | handover | encrypt | decrypt]",
		Short: "Print the vault's verifier keys, or manage its signing keys",
		Long: "Print the vault's verifier keys, one per line: the log's Ed25519 key, then the ML-DSA-44 key of its\n" +
			"cosigner. \"graven verify\" needs the first. Send it through a channel that both sides trust, because\n" +
			"every proof is checked against it.",
		Example: "  graven key >ledger.vkey\n  graven verify proof --vkey @ledger.vkey",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return target.WithLedger(cmd.Context(), a, true, func(v target.Ledger) error {
				keys := v.VKeys()
				if remote, is := v.(*target.Remote); is { // it knows only the log's key
					h, err := remote.Client.Documents().Authority(cmd.Context())
					if err != nil {
						return target.Answered(err)
					}
					keys = target.KeysOf(&h.Authority)
				}
				out := map[string]any{"origin": v.Origin(), "log": keys[0], "cosigners": keys[1:]}
				return a.Print(out, func(w io.Writer) { fmt.Fprintln(w, strings.Join(keys, "\n")) })
			})
		},
	}
	cmd.AddCommand(keyRotateCommand(a), keyHandoverCommand(a), keyEncryptCommand(a), keyDecryptCommand(a))
	for _, c := range cmd.Commands() {
		c.DisableFlagsInUseLine = true
	}
	return cmd
}
