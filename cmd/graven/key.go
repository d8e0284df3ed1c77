package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"graven"
	"graven/local"
)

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

func (a *app) keyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "key [rotate | handover | encrypt | decrypt]",
		Short: "Print the vault's verifier keys, or manage its signing keys",
		Long: "Print the vault's verifier keys, one per line: the log's Ed25519 key, then the ML-DSA-44 key of its\n" +
			"cosigner. \"graven verify\" needs the first. Send it through a channel that both sides trust, because\n" +
			"every proof is checked against it.",
		Example: "  graven key >ledger.vkey\n  graven verify proof --vkey @ledger.vkey",
		Args:    args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withLedger(cmd.Context(), true, func(v ledger) error {
				keys := v.VKeys()
				out := map[string]any{"origin": v.Origin(), "log": keys[0], "cosigners": keys[1:]}
				return a.print(out, func(w io.Writer) { fmt.Fprintln(w, strings.Join(keys, "\n")) })
			})
		},
	}
	cmd.AddCommand(a.keyRotateCommand(), a.keyHandoverCommand(), a.keyEncryptCommand(), a.keyDecryptCommand())
	for _, c := range cmd.Commands() {
		c.DisableFlagsInUseLine = true
	}
	return cmd
}
