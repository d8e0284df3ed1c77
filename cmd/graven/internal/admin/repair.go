package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/copy/backupset"
	"graven/internal/copy/indir"
	"graven/internal/copy/repair"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/notice"
	"graven/internal/server/reads"
)

func repairCommand(a *cli.App) *cobra.Command {
	var from, vkey string
	cmd := &cobra.Command{
		Use:   "repair --from BACKUP|URL [--vkey KEY|@FILE]",
		Short: "Replace damaged files of a vault from a backup or mirror",
		Long: "Replace a vault's damaged log files, sealed blocks and open blocks with data from another copy.\n" +
			"BACKUP is a backup directory, any other copy of the vault's directory, or a store that contains a\n" +
			"copy, such as a store of mirrors.\n\n" +
			"The exit code is 0 if no file was damaged or all were repaired, and 1 if one is still damaged. After\n" +
			"a repair, run \"graven check\"." +
			cli.Details +
			"Without --vault, every vault that BACKUP has a copy of is repaired, and the others are named. A URL\n" +
			"or --vkey applies to one vault. --vault '' repairs all vaults even if GRAVEN_VAULT or the vault\n" +
			"setting selects one. A vault that is missing from the store needs graven restore instead.\n\n" +
			"Data is used only if it matches the vault's own hashes: log lines must lead to its signed\n" +
			"checkpoint, sealed blocks must have the hashes in its records, and values in open blocks must be\n" +
			"named in its log. Intact data is never changed, whatever the copy contains. Anything that is damaged\n" +
			"or missing and not in the copy is reported.\n\n" +
			"URL is a graven serve or graven mirror that holds a mirror of the vault: https://HOST, or\n" +
			"https://HOST/log/NAME if the vault has a different name there. Only the damaged parts are\n" +
			"downloaded. This requires an access token with the audit role, in --token-file FILE or GRAVEN_TOKEN.\n\n" +
			"If the vault has lost its checkpoint and its log is also damaged, the log is checked against the\n" +
			"copy's checkpoint, which must be signed by the vault's key. That key is read from the vault's first\n" +
			"record. If the record is unreadable, pass the verifier key with --vkey.\n\n" +
			"Repair also brings back the lost checkpoint of a restored vault, and corrects the clean-shutdown\n" +
			"marker if the log and the checkpoint agree. If the marker counted more records than the log has,\n" +
			"some may be lost; run graven adopt to make the vault writable again.\n\n" +
			"Each damaged file is saved under meta/host/cut in the vault's directory.",
		Example: "  graven check\n  graven repair --from /mnt/backup/ledger\n  graven check",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if from == "" {
				return cli.Usage("--from BACKUP is required")
			}
			if err := cli.RefuseEmpty(cmd, "vkey"); err != nil {
				return err
			}
			if !target.IsURL(from) {
				if err := cli.WantDirectory("--from", from); err != nil {
					return cli.WithHint(err, "To repair from a .tar.zst backup, restore it into a new store first:\n"+
						"  ", notice.Run("graven restore %s --store NEWDIR", cli.Quote(cli.OneLine(from))), "\n  ", notice.Run("graven repair --from NEWDIR --store %s", cli.Quote(cli.OneLine(a.Conf.Store))))
				}
			}
			a.Conf.UseOwnKey(vkey)
			key, err := target.GivenKey(cmd.Context(), a)
			if err != nil {
				return err
			}
			if err := refuseNode(a, replicaAdvice); err != nil {
				return err
			}
			for _, name := range damagedVaults(a, func(name string) bool { return name == a.Conf.Vault || !a.Conf.VaultGiven }) {
				nameDamaged(cmd.Context(), a, name)
			}
			return target.WithStore(cmd.Context(), a, false, func(s *store.Store) error {
				return repairStore(cmd.Context(), a, s, from, key)
			})
		},
	}
	cmd.Flags().StringVar(&vkey, "vkey", "", "the log's verifier key, or @FILE; needed if the vault's first record is unreadable")
	cmd.Flags().StringVar(&from, "from", "", "copy to repair from: a backup, a vault directory, a store, or a server URL")
	return cmd
}

// repairAdvice says what to do where a repair's errors need other advice than
// those of other commands.
func repairAdvice(a *cli.App, err error) error {
	switch {
	case errors.Is(err, base.ErrDenied):
		return cli.WithHint(err, "Pass an access token with the audit role in --token-file FILE or GRAVEN_TOKEN. A mirror accepts the grants of its source vault. If the mirror has a different name, use: --from https://HOST/log/NAME")
	case errors.Is(err, base.ErrInterrupted):
		return cli.WithHint(err, "Check that the server is running, then run the repair again. Files that were not replaced are unchanged.")
	case errors.Is(err, base.ErrNotFound):
		return cli.WithHint(err, "--from must be a backup directory, another copy of the vault's directory, or a store that contains a copy. If the vault has a different name in that store, use: --from DIR/vaults/NAME")
	case errors.Is(err, base.ErrConflict):
		return cli.WithHint(err, "Nothing was changed. Use a different copy of this vault.")
	case errors.Is(err, base.ErrFull):
		return cli.WithHint(err, "Free some disk space for the store and run the repair again. Files that were not replaced are unchanged.")
	case errors.Is(err, base.ErrDamaged):
		return cli.WithHint(err, "Files that were not replaced are unchanged. Try another copy. To salvage the intact data, run: "+a.RescueCommand())
	}
	return target.Answered(err)
}

// repairStore repairs the chosen vault, or else every vault that the source has a copy of.
func repairStore(ctx context.Context, a *cli.App, s *store.Store, from string, key *target.TrustedKey) error {
	var o repair.Options
	if key != nil && a.Conf.LogKeySetting == "" && len(key.Keys) == 1 { // the flag also selects the vault
		o.VKey = key.Keys[0]
	}
	c, err := coverStore(ctx, a, s)
	if err != nil {
		return err
	}
	if !target.IsURL(from) && cli.IsDirectory(from) {
		noteMissingVaults(a, s, from, c.all)
	}
	candidates := c.names
	if target.IsURL(from) || o.VKey != "" {
		candidates = c.names[:1]
	}
	names, copies, err := copiesIn(a, s, from, candidates, c.all)
	if err != nil {
		return repairAdvice(a, err)
	}
	results := &outcomes{a: a, several: len(names) > 1}
	p := a.NewVaultsProgress("verified", names, func(name string) int64 { return c.info[name].LogBytes + c.info[name].BlockBytes })
	defer p.End()
	o.Progress = p
	for _, name := range names {
		p.Begin(name)
		r, err := repairUnderKey(ctx, a, s, key, name, copies[name], o)
		p.End()
		if err = reportRepair(a, r, err, results.several); endsCommand(ctx, err) {
			return err
		}
		results.add(map[string]any{"vault": name}, "") // printed already; counted here
		if err != nil {
			results.fail(name, err)
		}
	}
	if left := slices.DeleteFunc(slices.Clone(c.names), func(name string) bool { return copies[name] != "" }); len(left) > 0 {
		a.Talk("note: %s not examined: %s; repair each from a copy of it, with --vault NAME", cli.CountOf(len(left), "vault"), strings.Join(left, ", "))
	}
	return results.err("repair")
}

// noteMissingVaults names the vaults of a backup that the store lacks, since a repair creates no vault.
func noteMissingVaults(a *cli.App, s *store.Store, from string, all []string) {
	folder, err := backupset.Open(from)
	if err != nil {
		return // copiesIn reports it
	}
	defer folder.Close()
	missing := folder.MissingFrom(s, all)
	for _, name := range missing {
		if of, isLedger := reads.Of(name); isLedger && slices.Contains(missing, of) {
			continue // restored with its vault
		}
		a.Talk("note: the backup has vault %s, which the store lacks; restore it with: %s", name, notice.Run("graven restore %s --store %s --vault %s", cli.Quote(cli.OneLine(from)), cli.Quote(cli.OneLine(a.Conf.Store)), name))
	}
}

// copiesIn finds the copies of vaults in a directory: a store, a backup of one or more vaults, or a
// vault's folder. If it finds none, it returns the first candidate, whose repair then says why.
func copiesIn(a *cli.App, s *store.Store, from string, candidates, all []string) (names []string, copies map[string]string, err error) {
	copies = map[string]string{}
	if !target.IsURL(from) && cli.IsDirectory(from) {
		folder, err := backupset.Open(from)
		if err != nil {
			return nil, nil, err
		}
		defer folder.Close()
		owner, _ := folder.Owner(s, all)
		for _, name := range candidates {
			switch inStore := filepath.Join(from, "vaults", name); {
			case folder.Has(name):
				copies[name] = folder.Dir(name)
			case !cli.IsBackup(from) && cli.IsDirectory(inStore):
				copies[name] = inStore
			case name == owner:
				copies[name] = from
			default:
				continue
			}
			if cli.Same(copies[name], filepath.Join(a.Conf.Store, "vaults", name)) {
				return nil, nil, cli.Usage("--from %s is the vault itself; use a backup or another copy of the vault", copies[name])
			}
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		if cli.Same(from, filepath.Join(a.Conf.Store, "vaults", candidates[0])) {
			return nil, nil, cli.Usage("--from %s is the vault itself; use a backup or another copy of the vault", from)
		}
		names, copies[candidates[0]] = candidates[:1], from
	}
	return names, copies, nil
}

// repairFrom repairs from a directory or a server.
func repairFrom(ctx context.Context, a *cli.App, s *store.Store, vault, from string, o repair.Options) (*repair.Report, error) {
	if !target.IsURL(from) {
		return indir.Repair(ctx, s, vault, from, o)
	}
	server, name := target.CutVault(from)
	remote, err := target.Reach(a, server, cmp.Or(name, vault))
	if err != nil {
		return nil, err
	}
	return repair.Run(ctx, s, vault, remote.Disk(ctx), o)
}

// reportRepair prints the result of one vault's repair, and returns its error with advice.
func reportRepair(a *cli.App, r *repair.Report, err error, several bool) error {
	if r != nil {
		for _, f := range r.Files {
			item := map[string]any{"file": f.File, "what": f.What, "replaced": f.Err == nil}
			text := fmt.Sprintf("%s: %s: replaced", f.File, f.What)
			if f.Kept != "" {
				item["kept"] = f.Kept
				text += "; the damaged file was saved as " + f.Kept
			}
			if f.Err != nil {
				item["why"] = f.Err.Error()
				text = fmt.Sprintf("%s: %s: NOT REPLACED: %v", f.File, f.What, f.Err)
				if errors.Is(f.Err, fs.ErrPermission) {
					text += "; a server with --tenants makes such files immutable; undo that with: chattr -R -i " + cli.Quote(a.Conf.Store)
				}
			}
			if several {
				item["vault"] = r.Vault
				text += " (vault " + r.Vault + ")"
			}
			if err := a.Print(item, func(w io.Writer) { fmt.Fprintln(w, cli.OneLine(text)) }); err != nil {
				return err
			}
		}
	}
	if err != nil {
		return repairAdvice(a, cli.FullAt(a.Conf.Store, err))
	}
	sum := map[string]any{"ok": !r.Failed(), "vault": r.Vault, "size": r.Size, "files": r.Checked, "damaged": r.Damaged()}
	words := "ok"
	if r.Failed() {
		words = "DAMAGE IS LEFT"
	}
	if err := a.Print(sum, func(w io.Writer) {
		fmt.Fprintf(w, "%s: vault %s, %d files looked at, %d were damaged\n", words, r.Vault, r.Checked, r.Damaged())
	}); err != nil {
		return err
	}
	if r.Failed() {
		return cli.WithHint(cli.ErrDamage, "Try another backup: each run of graven repair fixes what its source can supply. To salvage the intact data, run: "+a.RescueCommand())
	}
	if len(r.Files) > 0 {
		a.Talk("Confirm that the vault is intact with: %s", notice.Run("graven check"))
	}
	warnOfDamage(a, func(name string) bool { return name == r.Vault })
	return nil
}
