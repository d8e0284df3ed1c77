package retentioncmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/server/signer"
)

func rotateCommand(a *cli.App) *cobra.Command {
	source, to := cli.SecretSource{Name: "new-master-key"}, ""
	cmd := &cobra.Command{
		Use:   "rotate [--new-master-key-file FILE | --to signer|passphrase|file]",
		Short: "Replace the master key, or change what protects it",
		Long: "Wrap all data keys under a new master key, in every vault or in --vault. No value is encrypted again.\n" +
			"No other process may be writing to the store. In a cluster, stop one node at a time and rotate its\n" +
			"keyring. If the command is interrupted, run it again.\n\n" +
			"The present protection must be given as usual. It stays, unless you choose another:\n\n" +
			"  --new-master-key-file FILE   from then on, pass FILE as --master-key-file\n" +
			"  --new-master-key-command CMD from then on, pass CMD as --master-key-command\n" +
			"  --to signer                  the file master.key of the signer at --signer-socket\n" +
			"  --to passphrase              the passphrase in --passphrase-file\n" +
			"  --to file                    only the permissions of the master key's file\n\n" +
			"Freed disk sectors and earlier backups may hold shredded keys. They become unreadable once you have\n" +
			"rotated and destroyed what protected the old master key. Back up the keyring before you destroy that.",
		Example: "  (umask 077; openssl rand -hex 32 >new.key)\n" +
			"  graven keyring rotate --master-key-file old.key --new-master-key-file new.key\n" +
			"  graven backup /mnt/backup/ledger --master-key-file new.key",
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cli.RefuseEmpty(cmd, "new-master-key-file", "new-master-key-command", "to"); err != nil {
				return err
			}
			next, err := chooseProtection(cmd.Context(), a, source, to)
			if err != nil {
				return err
			}
			k, err := newKeyrings(cmd.Context(), a)
			if err != nil {
				return err
			}
			return k.rotate(cmd.Context(), next)
		},
	}
	source.AddFlags(cmd, "protect the master key with the 32 bytes in this file", "protect the master key with the 32 bytes that this program prints")
	cmd.Flags().StringVar(&to, "to", "", "protect the master key with: signer, passphrase or file")
	return cmd
}

// protection is what is to protect a master key. The zero value keeps what protects it now.
type protection struct {
	kind     string
	external target.MasterKey
}

// makeMasterKey returns the shell command that creates a master key file. It never overwrites one.
func makeMasterKey(file string) string {
	return "(set -C; umask 077; openssl rand -hex 32 >" + file + ")"
}

func chooseProtection(ctx context.Context, a *cli.App, source cli.SecretSource, to string) (protection, error) {
	switch {
	case source.Given() && to != "":
		return protection{}, cli.Usage("--%s and --to cannot be used together", source.Flag())
	case source.Given():
		key, err := target.ReadMasterKey(ctx, a, source)
		if errors.Is(err, fs.ErrNotExist) && source.Command == "" {
			err = cli.WithHint(err, "The file must hold the new key. Create it with: "+makeMasterKey(cli.Quote(cli.OneLine(source.File))))
		}
		return protection{byExternal, key}, err
	case to == "signer" && a.Conf.SignerSocket == "":
		return protection{}, cli.Usage("--to signer requires --signer-socket FILE")
	case to == "signer":
		return protection{byExternal, signer.NewClient(a.Conf.SignerSocket).MasterKey}, nil
	case to == "", to == byPassphrase, to == byFile:
		return protection{kind: to}, nil
	}
	return protection{}, cli.Usage("--to %q: expected signer, passphrase or file", to)
}

func (k *keyrings) rotate(ctx context.Context, next protection) error {
	found := false
	err := k.each(ctx, func(name string) error {
		now, err := k.rotateVault(ctx, name, k.options.MasterKey, next)
		if errors.Is(err, retention.ErrNoKey) && next.external != nil { // an interrupted run may have reached this vault
			if again, err2 := k.rotateVault(ctx, name, next.external, next); err2 == nil {
				now, err = again, nil
			}
		}
		if err != nil || now == "" {
			return err
		}
		found = true
		return k.a.Print(map[string]any{"vault": name, "master": now}, func(w io.Writer) {
			fmt.Fprintf(w, "ok: vault %s has a new master key, %s\n", name, describeMaster(now))
		})
	})
	if found {
		k.a.Talk("Keys that were saved under a recovery key are not affected. Any other copy of the keyring still needs the old\n" +
			"protection, so make that copy again before you destroy the old master key or passphrase.")
	} else if err == nil {
		k.a.Talk("There is no keyring, so nothing was changed. A vault gets one with its first encrypted class.")
	}
	return err
}

// rotateVault returns what protects the new master key, or "" if the vault has no keyring.
func (k *keyrings) rotateVault(ctx context.Context, name string, current target.MasterKey, next protection) (string, error) {
	o := k.options
	o.MasterKey = current
	o.SealKey = func(text []byte) (file []byte, err error) {
		if next.kind == byFile {
			return text, nil
		}
		if file = text; k.options.SealKey != nil {
			file, err = k.options.SealKey(text)
		}
		if err == nil && bytes.Equal(file, text) {
			return nil, cli.Usage("--to passphrase requires --passphrase-file FILE")
		}
		return file, err
	}
	err := k.exclusively(ctx, name, o, func(v *vault.Vault) error {
		ring, err := v.Keyring().Describe()
		if err != nil || ring.Files == 0 && ring.Master == "" {
			next.kind = ""
			return err
		}
		if next.kind == "" {
			if next.kind = ring.Master; ring.Master == byExternal {
				next.external = current
			}
		}
		return v.Keyring().RotateOffline(next.external)
	})
	return next.kind, err
}
