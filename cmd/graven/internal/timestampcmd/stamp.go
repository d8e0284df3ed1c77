package timestampcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/notice"
	"graven/internal/format/record/stamping"
)

func nowCommand(a *cli.App) *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "now [--timeout DURATION]",
		Short: "Stamp all records that have no time stamp yet",
		Long: "Get one token for all records and values since the previous stamp, verify it, and store it in the\n" +
			"ledger. The authorities are asked in order. Each one that fails is a warning. If none gives a valid\n" +
			"token, nothing is written and the exit code is 5.\n\n" +
			"Other processes can write to the store while this command waits for an authority.",
		Example: "  graven timestamp now\n  graven timestamp now --timeout 1m",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("timeout") && timeout <= 0 {
				return cli.Usage("--timeout %v: expected more than 0", timeout)
			}
			report, err := target.Stamp(cmd.Context(), a, timeout)
			return printReport(a, report, err)
		},
	}
	cmd.Flags().DurationVar(&timeout, "timeout", 0, "how long each authority has to answer (default 10s); with --server, how long the server has")
	return cmd
}

// printReport prints what a call has written, also if it then failed with err. report may be nil.
func printReport(a *cli.App, report *stamping.Report, err error) error {
	if errors.Is(err, stamping.ErrUnavailable) { // it names every failure
		err = cli.WithHint(err, "The records are safe, and the next stamp covers them. See the settings with: ", notice.Run("graven timestamp status"))
	} else if report != nil {
		warnOfFailures(a, report.Failures)
	}
	if report == nil || err != nil && len(report.Stamps) == 0 {
		return err
	}
	for _, text := range report.Warnings {
		a.Talk("warning: %s", text.Map(cli.OneLine))
	}
	return errors.Join(err, a.Print(report, func(w io.Writer) {
		if report.Resumed > 0 {
			field(w, "resumed", "after %s of an interrupted renewal", cli.CountOf(report.Resumed, "record"))
		}
		for _, s := range report.Stamps {
			printStamp(w, s)
		}
		if len(report.Stamps) == 0 {
			field(w, "stamped", "nothing; another stamp has just covered these records")
		}
		if report.Disposed > 0 {
			field(w, "left out", "%s, disposed of earlier", cli.CountOf(report.Disposed, "value"))
		}
	}))
}

func renewCommand(a *cli.App) *cobra.Command {
	var request stamping.RenewRequest
	cmd := &cobra.Command{
		Use:   "renew [--hash sha512]",
		Short: "Renew the evidence before a certificate expires or a hash weakens",
		Long: "Stamp what is new, and then get a token over all earlier tokens (RFC 4998 time-stamp renewal). Do this\n" +
			"before the date that graven timestamp status shows. No value is read.\n\n" +
			"With --hash sha512, every stored value and record that only SHA-256 protects is read and hashed again\n" +
			"with its evidence (hash-tree renewal). No data key is needed.\n\n" +
			"You can interrupt a renewal; the same command resumes it. On a local store it holds the lock until it\n" +
			"ends, so other processes cannot write. Through a server, writes continue.",
		Example: "  graven timestamp renew\n  graven timestamp renew --hash sha512",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("hash") && request.Hash != stamping.SHA512 {
				return cli.Usage("--hash %q: expected sha512; without --hash, the tokens are renewed with the hash that they have", request.Hash)
			}
			return renew(cmd.Context(), a, request)
		},
	}
	cmd.Flags().StringVar(&request.Hash, "hash", "", "also hash all values again, with sha512")
	return cmd
}

// longRenewal is how long a local renewal runs before it says that it holds the store.
const longRenewal = 2 * time.Second

func renew(ctx context.Context, a *cli.App, request stamping.RenewRequest) error {
	return target.WithLedger(ctx, a, false, func(v target.Ledger) error {
		bar, start, told := a.NewProgress(""), time.Now(), target.Served(a)
		report, err := v.Timestamps().Renew(ctx, request, func(p stamping.Progress) {
			if !told && time.Since(start) > longRenewal {
				told = true
				a.Talk("note: this renewal holds the store, so other processes cannot write. A renewal through a server (--server) does not " +
					"have that limit. Ctrl-C stops it, and the same command resumes it.")
			}
			bar.ShowText(progressText(p))
		})
		bar.End()
		if err != nil && ctx.Err() != nil {
			a.Talk("The renewal is not complete. Run the same command again to resume it.")
		}
		return printReport(a, report, err)
	})
}

func progressText(p stamping.Progress) string {
	if p.Kind == stamping.HashRenewal {
		return fmt.Sprintf("hashed %d of %d records again, %s read", p.Done, p.Total, cli.FormatBytes(int64(p.Bytes)))
	}
	return fmt.Sprintf("renewed the stamps of %d of %d records", p.Done, p.Total)
}
