package retentioncmd

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
)

// What protects a master key, as [retention.Keyring] names it.
const (
	byFile       = "file"
	byPassphrase = "passphrase"
	byExternal   = "external"
)

func keyringCommand(a *cli.App) *cobra.Command {
	status := func(cmd *cobra.Command, _ []string) error { return keyringStatus(cmd.Context(), a) }
	return withSubcommands(&cobra.Command{
		Use:   "keyring [status | backup DIR | restore DIR | forget DIR | rotate | write-off]",
		Short: "Show, protect and restore the data keys of encrypted values",
		Long: "The keyring holds the data keys of a vault's encrypted values. It is in meta/keys/data in the vault's\n" +
			"folder, outside the ledger, so that a key can be destroyed. Losing the keyring loses the encrypted\n" +
			"values. \"graven backup\" saves it once the store knows its recovery key. A mirror does not have it.\n\n" +
			"A master key wraps the data keys. A new keyring protects it with the first of these that is given:\n\n" +
			"  --master-key-file FILE   32 bytes as hex, base64 or raw: openssl rand -hex 32\n" +
			"  --signer-socket FILE     a signer that has the file master.key in its directory\n" +
			"  --passphrase-file FILE   the passphrase of the signing keys\n" +
			"  none of them             only the permissions of its file\n\n" +
			"\"graven keyring rotate\" changes the protection of an existing keyring.",
		Example: "  graven keyring status",
		Args:    cli.Args(cobra.NoArgs),
		RunE:    status,
	}, &cobra.Command{
		Use:   "status",
		Short: "Show the keyring's protection and its backups",
		Long: "Show what protects the master key of the vault's keyring, and which backups of the keyring are known.\n" +
			"Count the data keys that are readable, erased or missing. If any is missing, the whole log is read to\n" +
			"name the affected tables and keys.",
		Example: "  graven keyring status\n  graven keyring status --vault finance -o json",
		Args:    cli.Args(cobra.NoArgs),
		RunE:    status,
	}, keyringBackupCommand(a), keyringRestoreCommand(a), keyringForgetCommand(a), rotateCommand(a))
}

func describeKeyring(k retention.Keyring) string {
	if k.Files == 0 && k.Master == "" {
		return "none on this machine"
	}
	return fmt.Sprintf("%s of data keys, %d without a backup", cli.CountOf(k.Files, "file"), k.Unbacked)
}

func describeMaster(how string) string {
	switch how {
	case byFile:
		return "protected only by the permissions of its file"
	case byPassphrase:
		return "protected by a passphrase"
	case byExternal:
		return "protected by a master key file or the signer"
	}
	return "missing"
}

func keyringStatus(ctx context.Context, a *cli.App) error {
	a.In = strings.NewReader("") // a status does not ask for the passphrase
	return target.WithLedgerAt(ctx, a, "", func(v target.Ledger, _ target.View) error {
		o, err := v.Retention().Overview(ctx)
		if err != nil {
			return err
		}
		a.Unverified("the keyring's status")
		k := o.Keyring
		_, local := v.(target.Stored)
		out := struct {
			Vault string `json:"vault"`
			retention.Keyring
			Warnings  []notice.Notice      `json:"warnings,omitempty"`
			Inventory *retention.Inventory `json:"inventory,omitempty"`
		}{a.Conf.Vault, k, o.Warnings, nil}
		if k.Files == 0 && encrypts(o) {
			out.Warnings = append(out.Warnings, notice.Keyring.Of(`the vault has encrypted classes, but no keyring here; run "`, notice.Run("graven keyring restore DIR --recovery-key PRIVATE_KEY_FILE"), `"`))
		}
		if k.Master != "" && k.Master != byExternal && a.Conf.MasterKey().Given() && local {
			out.Warnings = append(out.Warnings, notice.Keyring.Sprintf("--%s does not protect this keyring yet; run %q", a.Conf.MasterKey().Flag(), target.RotateToMasterKey(a)))
		}
		if encrypts(o) {
			inv, advice := inventoryOf(ctx, v)
			if inv != nil && len(advice) > 0 && local && target.OfNoCluster(a.Conf.Store) != nil {
				advice = []notice.Notice{notice.Keyring.Of("this node may not have received the newest keys yet; ask its cluster with --server")}
			}
			out.Inventory, out.Warnings = inv, append(out.Warnings, advice...)
		}
		return a.PrintReport(out, func(w io.Writer) {
			field(w, "keyring", "%s", describeKeyring(k))
			if k.Files > 0 || k.Master != "" {
				field(w, "master key", "%s", describeMaster(k.Master))
			}
			for _, b := range k.Backups {
				stale := ""
				if b.Shredded < k.Shredded {
					stale = "; it may still have shredded keys, so back up to it again"
				}
				has := cli.CountOf(b.Files, "file")
				if b.Files == 0 {
					has = "outdated, last written"
				}
				field(w, "backup", "%s: %s at %s%s", b.Name, has, formatTime(b.Time), stale)
			}
			if k.Rotated < k.Shredded {
				field(w, "pending", "the master key has not been rotated since record %d shredded keys", k.Shredded)
			}
			if printWarnings(w, out.Warnings); out.Inventory != nil {
				for _, line := range target.InventoryLines(out.Inventory) {
					field(w, "data keys", "%s", line)
				}
			}
		})
	})
}

// inventoryOf makes an error a warning, because a reader may not see the inventory.
func inventoryOf(ctx context.Context, v target.Ledger) (inv *retention.Inventory, warnings []notice.Notice) {
	inv, err := target.QuickInventory(ctx, v.Retention())
	if err != nil {
		return nil, []notice.Notice{notice.Keyring.Of("the data keys were not counted: " + err.Error())}
	}
	if warnings = target.InventoryAdvice(inv, v.Name()); len(warnings) > 0 {
		if status, err := v.Status(); err == nil && status.Mirror != "" {
			return inv, nil
		}
	}
	return inv, warnings
}

func encrypts(o *retention.Overview) bool {
	for _, c := range o.Classes {
		if c.Encrypt {
			return true
		}
	}
	return false
}
