package admin

// A command that finds its store already there cannot apply the protections of its settings, so it compares them.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"filippo.io/age/armor"
	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/storepath"
	"graven/internal/server/signer"
)

// compareProtections fails if the chosen vault of a store that exists lacks what init was asked to give it.
func compareProtections(cmd *cobra.Command, a *cli.App, o base.Options, origin string) (err error) {
	ctx := cmd.Context()
	asksSigner := a.Conf.SignerSocket != "" && (origin != "" || cmd.Flags().Changed("signer-socket")) // as in [target.CheckSigner]
	if origin == "" && !a.Conf.VaultFlag && !asksSigner && !a.Conf.Passphrase().Given() && !a.Conf.MasterKey().Given() {
		return nil
	}
	s, err := target.OpenWith(ctx, a, target.ForReading(a, o))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	v, err := s.Vault(ctx, a.Conf.Vault)
	if err != nil {
		return err
	}
	if origin != "" && origin != v.Origin() {
		return cli.WithHint(fmt.Errorf("%w: vault %q has the origin %q, not %q", base.ErrConflict, v.Name(), v.Origin(), origin),
			"To keep this store, leave out --origin.")
	}
	if err := target.CheckMasterKey(a, v); err != nil {
		return err
	}
	if err := comparePassphrase(a, o); err != nil {
		return err
	}
	ring, err := v.Keyring().Describe()
	switch {
	case a.Conf.Passphrase().Given() && ring.Master == "file":
		return errPlainKeys(a)
	case err != nil || !asksSigner:
		return err
	}
	return compareSigner(ctx, a, v, ring.Master)
}

// comparePassphrase fails if the vault has a signing key that the passphrase of the settings does not protect.
func comparePassphrase(a *cli.App, o base.Options) error {
	if !a.Conf.Passphrase().Given() {
		return nil
	}
	file, err := os.ReadFile(filepath.Join(a.Conf.Store, storepath.Vaults, a.Conf.Vault, filepath.FromSlash(storepath.LogKey)))
	switch {
	case errors.Is(err, fs.ErrNotExist): // a signer has the key
		return nil
	case err != nil:
		return err
	case !bytes.Contains(file, []byte(armor.Header)):
		return errPlainKeys(a)
	}
	if _, err := o.OpenKey(storepath.LogKey, file); err != nil {
		return fmt.Errorf("vault %q: %w: %w", a.Conf.Vault, base.ErrPassphrase, err)
	}
	return nil
}

func errPlainKeys(a *cli.App) error {
	return cli.WithHint(cli.Usage("vault %q: --%s does not protect its keys, which were made without it", a.Conf.Vault, a.Conf.Passphrase().Flag()),
		"Nothing was changed. To protect them, stop the store's server if one runs, and run: ", notice.Run("graven key encrypt"))
}

// compareSigner fails unless the signer has the vault's signing key, or the master key of its keyring. master says what
// protects that keyring.
func compareSigner(ctx context.Context, a *cli.App, v *vault.Vault, master string) error {
	remote := signer.NewClient(a.Conf.SignerSocket)
	if err := target.AwaitSigner(ctx, remote); err != nil {
		return err
	}
	keys, err := remote.VKeys()
	if err != nil || slices.Contains(keys, v.VKeys()[0]) || (master == "" || master == "external") && !remote.LacksMasterKey(ctx) {
		return err
	}
	return cli.WithHint(cli.Usage("vault %q: the signer has none of its keys, so --signer-socket does not protect it", v.Name()),
		"Nothing was changed. Leave out --signer-socket, or hand the log over to the signer; see \"graven manual key-devices\".")
}
