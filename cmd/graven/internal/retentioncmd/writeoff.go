package retentioncmd

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/copy/keybackup"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/server/reads"
)

func writeOffCommand(a *cli.App) *cobra.Command {
	var r retention.WriteOffRequest
	cmd := &cobra.Command{
		Use:   "write-off (--reason TEXT | --dry-run)",
		Short: "Record the data keys that are lost, so that the other data can be used",
		Long: "Record in every vault, or in --vault, the data keys that its keyring lacks. Queries, exports and audit\n" +
			"packages then leave out the values under those keys, and say that they are lost. Restore every backup\n" +
			"of the keyring first. Keys that were shredded by a record which a restore has lost are recorded too.\n\n" +
			"A write-off ends no period and no legal hold. If a lost key is restored later, its values can be read\n" +
			"again. With nothing lost, nothing is written.\n\n" +
			"It requires the rights and approvals of a shred. It is refused while the keyring is locked or damaged,\n" +
			"a backup folder has a key, or a node of the cluster does not answer.",
		Example: "  graven keyring write-off --dry-run\n  graven keyring write-off --reason 'lost with the disk, incident 114'",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !r.DryRun && record.IsBlank(r.Reason) {
				return cli.Usage("a write-off requires --reason TEXT; to see what is lost, use --dry-run")
			}
			return (&keyrings{a: a}).each(cmd.Context(), func(name string) error {
				if _, isLedger := reads.Of(name); isLedger && target.Served(a) && !a.Conf.VaultGiven {
					return nil // a server refuses the request for a read ledger
				}
				return writeOff(cmd.Context(), a.InAnyVault(name), r)
			})
		},
	}
	cmd.Flags().BoolVar(&r.DryRun, "dry-run", false, "report what is lost and what covers it, and change nothing")
	reasonFlag(cmd, &r.Reason)
	return cmd
}

// writeOff looks before it writes, so that a vault which has lost nothing need not be writable, nor its verifier key known.
func writeOff(ctx context.Context, a *cli.App, r retention.WriteOffRequest) (err error) {
	report := &retention.WriteOffReport{DryRun: true}
	run := func(dryRun bool) error {
		return target.WithLedger(ctx, a, dryRun, func(v target.Ledger) (err error) {
			q := r
			q.Exists = keybackup.Exists(ctx, os.Getenv)
			if q.DryRun = dryRun; !dryRun {
				if q.Change, err = target.Author(a, v, r.Reason); err != nil {
					return err
				}
			}
			report, err = v.Retention().WriteOff(ctx, q)
			return askApprover(a, err)
		})
	}
	var known *target.Remote
	if !target.Served(a) {
		err = run(true)
	} else if known, err = target.DialIfKnown(ctx, a, a.Conf.Vault); err == nil && known != nil {
		err = run(r.DryRun)
	} else if err == nil {
		err = target.AskNode(ctx, a, http.MethodPut, "/retention/"+a.Conf.Vault+"/write-off", []byte(`{"dryRun":true}`), report)
	}
	if err == nil && report.DryRun && !r.DryRun && hasLoss(report) {
		err = run(false)
	}
	if err != nil {
		return err
	}
	a.Unverified("the list of what is lost")
	report.DryRun = r.DryRun
	out := struct {
		Vault string `json:"vault"`
		*retention.WriteOffReport
	}{a.Conf.Vault, report}
	return a.PrintReport(out, func(w io.Writer) { printWriteOff(w, a.Conf.Vault, report) })
}

func hasLoss(r *retention.WriteOffReport) bool {
	return r.Lost.DataKeys+r.Erased.DataKeys > 0 || r.PseudonymKey
}

func printWriteOff(w io.Writer, vault string, r *retention.WriteOffReport) {
	if !hasLoss(r) {
		fmt.Fprintf(w, "ok: vault %s has no data key to write off\n", cli.OneLine(vault))
		return
	}
	field(w, "vault", "%s", vault)
	printLoss(w, "lost", "", r.Lost)
	printLoss(w, "erased", ", shredded by a record that is lost", r.Erased)
	if r.PseudonymKey {
		field(w, "lost", "the key for the pseudonyms of data subjects, which a new one replaces")
	}
	for _, rule := range r.Rules {
		field(w, string(rule.Kind), "%s", rule.Text)
	}
	printWarnings(w, r.Warnings)
	if r.DryRun {
		field(w, "result", "dry run: nothing was written")
	}
	for _, seq := range r.Records {
		field(w, "result", "written off by record %d", seq)
	}
}

func printLoss(w io.Writer, label, how string, c retention.KeyCount) {
	if c.DataKeys == 0 {
		return
	}
	field(w, label, "%s under %s%s", cli.CountOf(c.Values, "value"), cli.CountOf(c.DataKeys, "data key"), how)
	list := func(what string, names []string) {
		const most = 10 // the JSON has more
		if len(names) > most {
			names = append(slices.Clip(names[:most]), "…")
		}
		if len(names) > 0 {
			field(w, "", "  %s: %s", what, strings.Join(names, ", "))
		}
	}
	list("classes", c.Classes)
	list("tables", c.Tables)
	list("keys", c.Keys)
}
