package retentioncmd

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

func disposeCommand(a *cli.App) *cobra.Command {
	var r retention.DisposeRequest
	var versions []string
	var override bool
	cmd := &cobra.Command{
		Use:   "dispose [--class CLASS | --version KEY@N... [--override]] [--dry-run] [--reason TEXT]",
		Short: "Free the disk space of what is shredded, expired or pruned, or destroy one version",
		Long: "Shred the encrypted values that have expired, then remove each block that holds only shredded, expired\n" +
			"or pruned values. A record names each block, and a small stub takes its place. This cannot be undone.\n" +
			"Every proof still verifies. Replicas, mirrors and backups remove the block when they get the record.\n\n" +
			"A period of a class also ends for current values, and the report counts those that go. To free only\n" +
			"old versions, give the class no period, and use graven retention set CLASS --prune-after PERIOD.\n\n" +
			"A block stays while one of its values is under retention or a legal hold, or is\n" +
			"still in use. The report says which blocks stay, and why; the exit code is 0 all the same. A restored\n" +
			"vault destroys nothing until you run graven hold confirm.\n\n" +
			"--version destroys version N of KEY and nothing else. N is the second column of graven history KEY.\n" +
			"It requires a --reason, and an approval if shreds do. A hold, an extension, a lock, a write-once rule\n" +
			"or a period in compliance mode refuses it, with exit code 4. A period in governance mode yields to\n" +
			"--override. The report names the copies that remain.\n\n" +
			"A vault that prunes also frees a block of which a fifth or more may go: it first moves the other values\n" +
			"into files of their own. In any other vault, graven policy set --moves allows that.\n\n" +
			"Freeing values that are not shredded takes a read of the whole log, but a server continues to take\n" +
			"writes. If the vault has a time-stamp authority, the command takes a stamp first. --dry-run only\n" +
			"assumes one.",
		Example: "  graven dispose --dry-run\n  graven dispose --class trades-2026 --reason 'records schedule 12'\n" +
			"  graven dispose --version config/app.env@2 --reason 'it has a password'",
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cli.RefuseEmpty(cmd, "class"); err != nil {
				return err
			}
			var err error
			if r.Versions, err = parseVersions(versions, r, override); err != nil {
				return err
			}
			return target.WithLedger(cmd.Context(), a, r.DryRun, func(v target.Ledger) (err error) {
				if r.Change, err = target.Author(a, v, r.Reason); err != nil {
					return err
				}
				if r.Override = override; !r.DryRun {
					stampFirst(cmd.Context(), a, v)
				}
				if len(r.Versions) > 0 {
					return destroy(cmd.Context(), a, v.Retention(), r)
				}
				report, err := v.Retention().Dispose(cmd.Context(), r)
				if err = notFound(err, "Run ", notice.Run("graven retention list"), " to see the classes."); report == nil {
					return err
				}
				return errors.Join(err, a.PrintReport(report, func(w io.Writer) { printDisposal(w, report, "pending") }), report.Unfinished())
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&r.Class, "class", "", "dispose only of blocks of this class")
	f.StringArrayVar(&versions, "version", nil, "destroy this version, written as `KEY@N`, whether or not it is due; repeatable")
	f.BoolVar(&override, "override", false, "with --version: also within a period in governance mode")
	f.BoolVar(&r.DryRun, "dry-run", false, "report what would go and what stays, and change nothing")
	reasonFlag(cmd, &r.Reason)
	return cmd
}

// printDisposal prints the places where destroyed data may still exist under the label copies.
func printDisposal(w io.Writer, r *retention.DisposeReport, copies string) {
	shredded, disposed, deleted, freed := "shredded", "disposed", "deleted", "%s freed in %s"
	if r.DryRun {
		shredded, disposed, deleted, freed = "to shred", "would go", "to delete", "dry run: %s would be freed in %s"
	}
	printClock(w, r.Now, r.Clock)
	if keys := r.Shred.Shredded; len(keys) > 0 {
		field(w, shredded, "%s under %s", countValues(keys), cli.CountOf(len(keys), "expired data key"))
	}
	printBlocks(w, disposed, r.Disposed)
	if r.Expired > 0 {
		field(w, "expired", "%s and delete markers that S3 no longer lists", cli.CountOf(r.Expired, "old version"))
	}
	if r.Deleted > 0 {
		field(w, deleted, "%s, with a delete marker, by a lifecycle rule", cli.CountOf(r.Deleted, "current object"))
		for _, p := range r.DeletedIn {
			field(w, "", "  %d by the rule for the prefix %q", p.Current, p.Name)
		}
	}
	if len(r.Shred.Shredded)+len(r.Disposed) > 0 {
		printCurrent(w, r.Current, r.DryRun)
	}
	printPlaces(w, r.Places)
	if keys := r.Shred.Blocked; len(keys) > 0 {
		field(w, "blocked", "%s under %s, of which a rule keeps some; see %s", countValues(keys), cli.CountOf(len(keys), "data key"), notice.Run("graven shred --expired --dry-run"))
	}
	printBlocks(w, "stays", r.Kept)
	for _, text := range r.Shred.Pending {
		field(w, copies, "%s", text)
	}
	for _, p := range r.Pending {
		field(w, "pending", "%s: %s", p.File, p.Text)
	}
	printWarnings(w, r.Shred.Warnings)
	parts := []string{fmt.Sprintf(freed, cli.FormatBytes(int64(r.Freed)), cli.CountOf(len(r.Disposed), "block"))}
	if len(r.Kept) > 0 {
		parts = append(parts, cli.CountOf(len(r.Kept), "block")+" kept")
	}
	if len(r.Pending) > 0 {
		parts = append(parts, cli.CountOf(len(r.Pending), "file")+" pending")
	}
	field(w, "result", "%s", strings.Join(parts, ", "))
}

// printCurrent says how many rows and keys lose their present value.
func printCurrent(w io.Writer, current uint64, dryRun bool) {
	if dryRun {
		field(w, "current", "%s would be destroyed", cli.CountOf(current, "current value"))
	} else {
		field(w, "current", "%s destroyed", cli.CountOf(current, "current value"))
	}
}

func printBlocks(w io.Writer, label string, list []retention.BlockReport) {
	const most = 20 // the JSON has all
	for _, b := range list[:min(most, len(list))] {
		name := "the block of a large value"
		if b.Number != nil {
			name = fmt.Sprintf("block %d", *b.Number)
		} else if b.Bytes <= record.DefaultGenesis().ValueLimit {
			name = "the block of a single value"
		}
		text := fmt.Sprintf("%s of class %s, %s, %s", name, b.Class, cli.CountOf(b.Values, "value"), cli.FormatBytes(int64(b.Bytes)))
		if b.Seq != 0 {
			text += fmt.Sprintf(", by record %d", b.Seq)
		}
		if b.Due < b.Values {
			text += fmt.Sprintf(", %d shredded or expired", b.Due)
		}
		if field(w, label, "%s", text); b.Text.Text != "" {
			field(w, "", "  %s", b.Text)
		}
		if b.Moved > 0 {
			field(w, "", "  except for %s, moved to other files", cli.CountOf(b.Moved, "value"))
		}
	}
	if len(list) > most {
		field(w, label, "and %d more; -o json lists all", len(list)-most)
	}
}
