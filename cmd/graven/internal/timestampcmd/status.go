package timestampcmd

import (
	"context"
	"crypto/x509"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/notice"
	"graven/internal/format/proof/tsa"
	"graven/internal/format/record/stamping"
)

func statusCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the authorities, the newest stamp and when to renew",
		Long: "Show the time-stamp settings, the newest stamp, the renewals, and the date before which the evidence\n" +
			"must be renewed. It warns of records that have waited too long for a stamp, and of certificates that\n" +
			"expire within 90 days. No authority is contacted.",
		Example: "  graven timestamp status\n  graven timestamp status -o json",
		Args:    cli.Args(cobra.NoArgs),
		RunE:    func(cmd *cobra.Command, _ []string) error { return printStatus(cmd.Context(), a) },
	}
}

func readStatus(ctx context.Context, a *cli.App) (status *stamping.Status, err error) {
	err = target.WithLedger(ctx, a, true, func(v target.Ledger) error {
		status, err = v.Timestamps().Status(ctx)
		return err
	})
	if err == nil {
		a.Unverified("this account of the time stamps")
	}
	return status, err
}

func printStatus(ctx context.Context, a *cli.App) error {
	s, err := readStatus(ctx, a)
	if err != nil {
		return err
	}
	return a.PrintReport(s, func(w io.Writer) {
		printSettings(w, &s.Settings)
		if s.Newest != nil {
			field(w, "stamped", "records 0 to %d, the newest at %s by %s", s.Newest.To-1, formatTime(s.Newest.Time), s.Newest.Authority)
		} else if len(s.Settings.Authorities) > 0 {
			field(w, "stamped", "nothing yet")
		}
		if !s.Waiting.IsZero() {
			field(w, "waiting", "records since %s", formatTime(s.Waiting))
		}
		for _, renewal := range s.Renewals {
			printStamp(w, renewal)
		}
		if !s.Expires.IsZero() {
			field(w, "renew by", "%s, when a certificate expires", formatTime(s.Expires))
		}
		for _, text := range s.Warnings {
			field(w, "warning", "%s", text)
		}
	})
}

func printSettings(w io.Writer, s *stamping.Settings) {
	if len(s.Authorities) == 0 {
		field(w, "authority", "none; name one with: %s", notice.Run("graven timestamp set --tsa URL --tsa-root FILE"))
		return
	}
	for _, authority := range s.Authorities {
		field(w, "authority", "%s", authority.URL)
		roots, err := authority.Certificates()
		if err != nil {
			field(w, "", "  %v", err)
		}
		for _, root := range roots {
			field(w, "", "  root %s", root.Subject)
		}
		if authority.Policy != "" {
			field(w, "", "  policy %s", authority.Policy)
		}
	}
	field(w, "every", "%s, while a server runs", formatDuration(s.Every()))
	if skew, limited := s.MaxSkew(); limited {
		field(w, "max skew", "%s", formatDuration(skew))
	} else {
		field(w, "max skew", "any")
	}
}

// formatDuration writes 10m for 10m0s.
func formatDuration(d time.Duration) string {
	text := d.String()
	if d%time.Minute == 0 {
		text = strings.TrimSuffix(text, "0s")
	}
	if d%time.Hour == 0 {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

func printStamp(w io.Writer, s stamping.Stamp) {
	label, how := "stamped", ""
	switch s.Kind {
	case stamping.StampRenewal:
		label, how = "renewed", "the "+s.Hash+" stamps of "
	case stamping.HashRenewal:
		label, how = "rehashed", "with "+s.Hash+" "
	}
	field(w, label, "%srecords %d to %d at %s by %s, in record %d", how, s.From, s.To-1, formatTime(s.Time), s.Authority, s.Seq)
}

func rootsCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "roots",
		Short: "Print the root certificates of the vault's authorities",
		Long: "Print, in PEM form, every root certificate that the vault's settings have ever named. Earlier stamps\n" +
			"need the earlier roots.\n\n" +
			"These are the roots that the vault's operator chose. To verify someone else's evidence, get the root\n" +
			"from the authority or from a trusted list instead.",
		Example: "  graven timestamp roots >roots.pem",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			status, err := readStatus(cmd.Context(), a)
			if err != nil {
				return err
			}
			roots, err := rootsOf(status)
			if err != nil {
				return err
			}
			text := string(tsa.EncodeCertificates(roots))
			return a.Print(map[string]string{"pem": text}, func(w io.Writer) { fmt.Fprint(w, text) })
		},
	}
}

// rootsOf returns all roots that a vault has ever named.
func rootsOf(status *stamping.Status) ([]*x509.Certificate, error) {
	if len(status.Roots) == 0 {
		return nil, stamping.ErrNoAuthority
	}
	return (&stamping.Authority{Roots: status.Roots}).Certificates()
}
