package retentioncmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
)

func shredCommand(a *cli.App) *cobra.Command {
	var r retention.ShredRequest
	cmd := &cobra.Command{
		Use:   "shred (--data-subject SUBJECT [--partial] [--all-vaults] | --expired) [--class CLASS] [--dry-run] [--reason TEXT]",
		Short: "Erase a person's data, or expired values, for good",
		Long: "Only values that were stored encrypted can be erased. A data subject is your name or id for the person\n" +
			"whom a value is about. So create an encrypted class once, and store each value with its subject:\n\n" +
			"  graven retention set people --encrypt\n" +
			"  graven put staff/17/cv.pdf cv.pdf --class people --data-subject c-4711\n\n" +
			"This command destroys the encryption keys of one data subject, or those whose values have all outlived\n" +
			"the period of their class. The values can then no longer be read in this store, its replicas or its\n" +
			"ledger backups. This cannot be undone. Every proof still verifies.\n\n" +
			"To destroy a value that was stored without encryption, see \"graven help dispose\"." +
			cli.Details +
			"Shredding is deletion. If a period or a legal hold covers any value of the subject, or some of its data\n" +
			"would stay readable, nothing is shredded and the exit code is 4. --partial erases the rest. With\n" +
			"--expired, held keys are listed and left alone. --dry-run changes nothing, and exits with 0 even if\n" +
			"keys are blocked.\n\n" +
			"If the vault has a time-stamp authority, a period ends only when a stamp shows it. So the command\n" +
			"takes a stamp first. --dry-run only assumes one.\n\n" +
			"The report says what is gone, what is blocked and why, and where copies of the keys may remain. Run\n" +
			"the command again for a subject to see what is still pending. If other vaults of the store have the\n" +
			"subject too, choose one with --vault, or all with --all-vaults. Without --partial, that shreds in none\n" +
			"if one of them would refuse.\n\n" +
			"Shredding does not erase keys, actors, times, sizes, media types, indexed columns, or values that\n" +
			"were written without encryption.",
		Example: "  graven shred --data-subject c-4711 --dry-run\n  graven shred --data-subject c-4711 --reason 'request 2031-114'\n" +
			"  graven shred --expired --class trades",
		Args: func(cmd *cobra.Command, argv []string) error {
			if len(argv) == 0 {
				return nil
			}
			word := cli.Quote(a.Line(argv[0]))
			return cli.WithUsageHint(cli.Args(cobra.NoArgs)(cmd, argv), cmd, "Nothing was erased. This command erases the data of a person, not a key.\n"+
				"If that is a person, see what would be erased with: ", notice.Run("graven shred --data-subject %s --dry-run", word), "\n"+
				"If it is a key, mark it as deleted with: ", notice.Run("graven delete %s", word), "\n"+
				"See how to destroy a single version with: graven help dispose")
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if r.Expired == (r.DataSubject != "") {
				return cli.Usage("expected either --data-subject SUBJECT or --expired")
			}
			if r.Expired && r.Partial {
				return cli.Usage("--partial applies only to --data-subject; --expired always shreds what is free")
			}
			all := coversAllVaults(cmd)
			if !all && r.DataSubject != "" && !r.DryRun {
				if err := refuseOtherVaults(cmd.Context(), a, r.DataSubject); err != nil {
					return err
				}
			}
			if all && r.DataSubject != "" && !r.Partial && !r.DryRun {
				if err := refuseKeptAnywhere(cmd.Context(), a, r); err != nil {
					return err
				}
			}
			noteRemovedVaults(a, r.DataSubject)
			return inChosenVaults(cmd, a, func(a *cli.App) error {
				if all && !r.DryRun {
					if err := refuseIdleShred(cmd.Context(), a, r); err != nil {
						return target.AcceptUnreached(err, r.Partial)
					}
				}
				return shredVault(cmd.Context(), a, r, all)
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&r.DataSubject, "data-subject", "", "shred the values of this data subject")
	f.BoolVar(&r.Expired, "expired", false, "shred the values whose period has ended")
	f.StringVar(&r.Class, "class", "", "shred only values of this class")
	f.BoolVar(&r.Partial, "partial", false, "shred the subject's values even if some must be kept, or cannot be erased")
	f.BoolVar(&r.DryRun, "dry-run", false, "report what would be shredded and what blocks it, and change nothing")
	allVaultsFlag(cmd)
	reasonFlag(cmd, &r.Reason)
	return cmd
}

// shredVault shreds in the chosen vault, and prints the report. isOneOfAll is set if the other vaults get their turn too.
func shredVault(ctx context.Context, a *cli.App, r retention.ShredRequest, isOneOfAll bool) error {
	return target.WithLedger(ctx, a, r.DryRun, func(v target.Ledger) (err error) {
		if r.Change, err = target.Author(a, v, r.Reason); err != nil {
			return err
		}
		if !r.DryRun {
			stampFirst(ctx, a, v)
		}
		report, err := shred(ctx, v, r)
		err = askApprover(a, err)
		if others := target.OtherVaults(v); others != nil && !isOneOfAll {
			err = others.Annotate(ctx, v.Name(), r.DataSubject, report, err)
		}
		err = notFound(err, "Check the spelling, --class and --vault. Only values that were written with a data subject can be shredded by one.")
		if report == nil {
			return err
		}
		vault := ""
		switch {
		case isOneOfAll:
			vault = v.Name()
			report.Warnings = slices.DeleteFunc(report.Warnings, notice.OtherVault.Is)
		case a.Conf.VaultFlag && !r.DryRun:
			report.Warnings = countOtherVaults(report.Warnings)
		}
		return errors.Join(err, printReport(a, vault, report, r))
	})
}

// countOtherVaults replaces the warnings that name other vaults by one that counts them. With a vault for each customer,
// hundreds may have the same id, and the report goes to one of those customers.
func countOtherVaults(warnings []notice.Notice) []notice.Notice {
	rest := slices.DeleteFunc(slices.Clone(warnings), notice.OtherVault.Is)
	if others := len(warnings) - len(rest); others > 0 {
		return append(rest, notice.OtherVault.Sprintf("the same id stays readable in %s; if it is the same person there, --dry-run says what to do", cli.CountOf(others, "other vault")))
	}
	return rest
}

// refuseOtherVaults makes the caller choose, if another vault has the subject. An equal id there can be another person.
func refuseOtherVaults(ctx context.Context, a *cli.App, subject string) error {
	if a.Conf.VaultFlag {
		return nil
	}
	plan, _ := target.PlanErasure(ctx, a, subject) // the shred meets the same error
	return target.RefuseElsewhere(a, subject, plan)
}

// shred carries out a request. A refusal comes with its report.
func shred(ctx context.Context, v target.Ledger, r retention.ShredRequest) (*retention.Report, error) {
	return v.Retention().Shred(ctx, r)
}

// notErased is what no shred removes.
var notErased = []string{"keys", "actors", "times", "sizes", "media types", "indexed columns", "values written without encryption", "copies that readers have made"}

// printReport names the vault unless that is empty.
func printReport(a *cli.App, vault string, r *retention.Report, request retention.ShredRequest) error {
	out := struct {
		Vault string `json:"vault,omitempty"`
		*retention.Report
		NotErased []string `json:"notErased"`
	}{vault, r, notErased}
	return a.PrintReport(out, func(w io.Writer) {
		if vault != "" {
			field(w, "vault", "%s", vault)
		}
		if r.Pseudonym != "" {
			field(w, "subject", "pseudonym %s", r.Pseudonym)
		}
		printClock(w, r.Now, r.Clock)
		gone := "shredded"
		if r.DryRun {
			gone = "would go"
		}
		printKeys(w, gone, r.Shredded)
		if request.Expired && len(r.Shredded) > 0 {
			var current uint64
			for _, k := range r.Shredded {
				current += k.Current
			}
			printCurrent(w, current, r.DryRun)
		}
		printPlaces(w, r.Places)
		printKeys(w, "earlier", r.Earlier)
		printKeys(w, "blocked", r.Blocked)
		printKeys(w, "waiting", r.Waiting)
		for _, text := range r.Pending {
			field(w, "pending", "%s", text)
		}
		printWarnings(w, r.Warnings)
		if len(r.Shredded)+len(r.Earlier) > 0 {
			field(w, "remains", "%s", strings.Join(notErased, ", "))
		}
		field(w, "result", "%s", reportResult(r, request))
	})
}

// printKeys writes a line for each data key, and below it the keys of its values and what keeps them.
func printKeys(w io.Writer, label string, list []retention.KeyReport) {
	const mostKeys = 10 // the JSON has more
	for _, k := range list {
		by := ""
		if k.Seq != 0 {
			by = fmt.Sprintf(", shredded by record %d", k.Seq)
		}
		field(w, label, "%s of class %s, %s, data key %s%s", cli.CountOf(k.Values, "value"), k.Class, cli.FormatBytes(int64(k.Bytes)), k.DataKey, by)
		if len(k.Keys) > mostKeys {
			field(w, "", "  keys: %s, …", strings.Join(k.Keys[:mostKeys], ", "))
		} else if len(k.Keys) > 0 {
			field(w, "", "  keys: %s", strings.Join(k.Keys, ", "))
		}
		for _, rule := range k.Rules {
			field(w, "", "  %s", rule.Text)
		}
	}
}

func countValues(list []retention.KeyReport) string {
	var n uint64
	for _, k := range list {
		n += k.Values
	}
	return cli.CountOf(n, "value")
}

func reportResult(r *retention.Report, request retention.ShredRequest) string {
	parts := []string{countValues(r.Shredded) + " erased"}
	if r.DryRun {
		parts[0] = "dry run: " + countValues(r.Shredded) + " would be erased"
	}
	if len(r.Earlier) > 0 {
		parts = append(parts, countValues(r.Earlier)+" erased earlier")
	}
	if len(r.Blocked) > 0 {
		parts = append(parts, countValues(r.Blocked)+" blocked")
	}
	if len(r.Waiting) > 0 && len(r.Blocked)+r.Readable > 0 && !request.Partial && !request.Expired {
		parts = append(parts, countValues(r.Waiting)+" that --partial would erase")
	} else if len(r.Waiting) > 0 {
		parts = append(parts, countValues(r.Waiting)+" left because of an error")
	}
	if r.Readable > 0 {
		parts = append(parts, "other data stays readable (see the warnings)")
	}
	if len(r.Pending) > 0 {
		parts = append(parts, cli.CountOf(len(r.Pending), "step")+" pending")
	}
	return strings.Join(parts, ", ")
}
