package admin

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
)

// adviseAdoptCommands does not offer --nothing-newer for a vault of which the restore has seen a newer checkpoint.
func adviseAdoptCommands(a *cli.App, intro string, names []string) {
	var behind, others []string
	for _, name := range names {
		if _, err := os.Stat(vaultFile(a, name, "meta/host/newest")); !errors.Is(err, fs.ErrNotExist) {
			behind = append(behind, name)
		} else {
			others = append(others, name)
		}
	}
	when, store := "If anything may have been written after the backup", cli.Quote(cli.OneLine(a.Conf.Store))
	if len(behind) > 0 {
		when = "A signed checkpoint shows that newer records of " + strings.Join(behind, ", ") + " existed. Unless you find a newer backup"
	}
	// This command is not indented, because a script may run all that are.
	a.Talk("%s\n%s, run: %s", intro, when, notice.Run("graven adopt --store %s --new-origin --reason TEXT", store))
	if len(others) == 0 {
		return
	}
	a.Talk("If nothing newer than the backup was ever given out, keep the origin:")
	for _, name := range others {
		a.Talk("  %s", notice.Run("graven adopt --store %s --vault %s --nothing-newer", store, name))
	}
	a.Talk("To have that checked, pass the vault's newest checkpoint with --newest FILE in place of --nothing-newer.")
}

// reportAdopted says what an adopted vault can read and what remains to be done, and adds that to its JSON. The adoption
// is durable, so an error is only a warning.
func reportAdopted(ctx context.Context, a *cli.App, s *store.Store, name string, out map[string]any) {
	err := withReader(ctx, a, base.Options{}, name, func(v *vault.Vault) error {
		for _, command := range recovery.TakeOverCommands(v) {
			a.Talk("Unless this is a test copy, let its erasures reach the backup's keys once all vaults are adopted: %s", command.Map(cli.OneLine))
		}
		rules, err := retentionadmin.New(v).Overview(ctx)
		if err != nil || !slices.ContainsFunc(rules.Classes, func(c retention.Class) bool { return c.Encrypt || c.Expires() }) {
			return err
		}
		if v, err = s.Vault(ctx, name); err != nil { // this store has the passphrase and the master key
			return err
		}
		inv, err := target.QuickInventory(ctx, disposal.RetentionOf(v))
		if err != nil {
			return err
		}
		target.TellInventory(a, inv, name, false)
		unconfirmed, err := vault.HoldsUnconfirmed(v.View())
		if out["inventory"], out["holdsUnconfirmed"] = inv, unconfirmed; unconfirmed && !a.JSON() {
			a.Talk("Scheduled expiry and disposal are off. Place again the legal holds that came after the backup, then run: %s", notice.Run("graven hold confirm --store %s --vault %s", cli.Quote(cli.OneLine(a.Conf.Store)), name))
		}
		return errors.Join(err, s.Release(name))
	})
	if err != nil {
		a.Talk("warning: vault %s: its data keys could not be counted: %s", name, cli.OneLine(err.Error()))
	}
}
