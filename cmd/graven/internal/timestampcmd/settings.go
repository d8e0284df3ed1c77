package timestampcmd

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/notice"
	"graven/internal/format/record/stamping"
	"graven/internal/oversight/timestamps"
)

// setFlags are the flags of timestamp set. What is not given stays as it is.
type setFlags struct {
	urls, roots, policies  []string
	every, maxSkew, reason string
}

func setCommand(a *cli.App) *cobra.Command {
	var s setFlags
	cmd := &cobra.Command{
		Use:   "set [--tsa URL]... [--tsa-root FILE]... [--tsa-policy OID]... [--every DURATION] [--max-skew DURATION|any] [--reason TEXT]",
		Short: "Name the time-stamp authorities, or change the schedule",
		Long: "Store the vault's time-stamp settings in its ledger. Settings that you leave out stay as they are.\n\n" +
			"--tsa replaces the list of authorities. They are asked in order until one gives a valid token. Give\n" +
			"--tsa-root and --tsa-policy once for all authorities, or once for each in the same order. An authority\n" +
			"that the vault already has keeps its roots and its policy unless you give new ones.\n\n" +
			"On a local store, the command then asks each authority for a trial token and warns of any that fails.\n" +
			"The settings are stored all the same. Passwords belong in the file of --tsa-credentials, not in the URL.",
		Example: "  graven timestamp set --tsa https://tsa.example.com/tsr --tsa-root ca.pem\n" +
			"  graven timestamp set --tsa https://a.example/tsr --tsa-root a.pem --tsa https://b.example/tsr --tsa-root b.pem\n" +
			"  graven timestamp set --every 1h",
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cli.RefuseEmpty(cmd, "every", "max-skew"); err != nil {
				return err
			}
			return s.run(cmd.Context(), a)
		},
	}
	f := cmd.Flags()
	f.StringArrayVar(&s.urls, "tsa", nil, "URL of an RFC 3161 authority; repeat it for fallbacks")
	f.StringArrayVar(&s.roots, "tsa-root", nil, "file with the root certificates of the authority, in PEM or DER")
	f.StringArrayVar(&s.policies, "tsa-policy", nil, "object identifier of the policy to request, or '' for the authority's default")
	f.StringVar(&s.every, "every", "", "how often a server stamps new records, such as 30s, 1h or 1d (10m at first)")
	f.StringVar(&s.maxSkew, "max-skew", "", "how far a token's time may be from the host's clock, or any (10m at first)")
	reasonFlag(cmd, &s.reason)
	return cmd
}

func reasonFlag(cmd *cobra.Command, reason *string) {
	cmd.Flags().StringVar(reason, "reason", "", "why you make this change; it is stored in clear text, permanently")
}

func (s *setFlags) run(ctx context.Context, a *cli.App) error {
	if len(s.urls)+len(s.roots)+len(s.policies) == 0 && s.every+s.maxSkew == "" {
		return cli.Usage("expected --tsa URL with --tsa-root FILE, or another setting to change")
	}
	roots, err := readRoots(ctx, s.roots)
	if err != nil {
		return err
	}
	var options timestamps.Options
	if a.Conf.Server == "" {
		if options, err = target.StampOptions(a); err != nil {
			return err
		}
	}
	var settings stamping.Settings
	err = change(ctx, a, s.reason, func(current stamping.Settings) (stamping.Settings, error) {
		settings = current
		err := s.apply(&settings, roots)
		return settings, err
	})
	if err != nil || len(s.urls)+len(s.roots)+len(s.policies) == 0 && s.maxSkew == "" {
		return err
	}
	if a.Conf.Server != "" {
		a.Talk("The authorities were not tried. To see whether the server gets a token, run: %s", notice.Run("graven timestamp now"))
		return nil
	}
	failures, err := timestamps.New(nil, options).Try(ctx, settings) // the store is closed by now
	if warnOfFailures(a, failures); len(failures) > 0 {
		a.Talk("The settings are stored all the same. If a URL or a root certificate is wrong, run graven timestamp set again.")
	}
	return err
}

// readRoots returns the certificates of each file, in DER.
func readRoots(ctx context.Context, names []string) ([][][]byte, error) {
	files := make([][][]byte, len(names))
	for i, name := range names {
		certs, err := cli.ReadTSARoots(ctx, name)
		if err != nil {
			return nil, err
		}
		for _, cert := range certs {
			files[i] = append(files[i], cert.Raw)
		}
	}
	return files, nil
}

func (s *setFlags) apply(settings *stamping.Settings, roots [][][]byte) (err error) {
	if settings.Authorities, err = s.authorities(settings.Authorities, roots); err != nil {
		return err
	}
	if s.every != "" {
		if settings.EverySeconds, err = parseSeconds("--every", s.every, ""); err != nil {
			return err
		}
	}
	if s.maxSkew == "any" {
		settings.MaxSkewSeconds = stamping.AnySkew
	} else if s.maxSkew != "" {
		if settings.MaxSkewSeconds, err = parseSeconds("--max-skew", s.maxSkew, ", or any"); err != nil {
			return err
		}
	}
	if err := settings.Check(); err != nil {
		return cli.Usage("%w", err)
	}
	return nil
}

func (s *setFlags) authorities(current []stamping.Authority, roots [][][]byte) ([]stamping.Authority, error) {
	list := current
	if len(s.urls) > 0 {
		list = make([]stamping.Authority, len(s.urls))
		for i, url := range s.urls {
			list[i].URL = url
			if known := slices.IndexFunc(current, func(a stamping.Authority) bool { return a.URL == url }); known >= 0 {
				list[i] = current[known]
			}
		}
	}
	if len(list) == 0 {
		return nil, cli.Usage("the vault has no time-stamp authority yet, so --tsa URL and --tsa-root FILE are required")
	}
	if err := errors.Join(onceOrEach("--tsa-root", len(roots), len(list)), onceOrEach("--tsa-policy", len(s.policies), len(list))); err != nil {
		return nil, err
	}
	for i := range list {
		if len(roots) > 0 {
			list[i].Roots = roots[i%len(roots)]
		}
		if len(s.policies) > 0 {
			list[i].Policy = s.policies[i%len(s.policies)]
		}
		if len(list[i].Roots) == 0 {
			return nil, cli.Usage("a new authority requires --tsa-root FILE, with the root certificate that its operator publishes")
		}
	}
	return list, nil
}

func onceOrEach(flag string, given, authorities int) error {
	if given > 1 && given != authorities {
		return cli.Usage("%s was given %d times for %d of --tsa; give it once for all authorities, or once for each", flag, given, authorities)
	}
	return nil
}

func parseSeconds(flag, text, alternative string) (int64, error) {
	d, err := cli.ParseAgo(text)
	if err != nil || d < time.Second || d%time.Second != 0 {
		return 0, cli.Usage("%s %q: expected a duration in whole seconds, such as 30s, 10m, 1h or 1d%s", flag, text, alternative)
	}
	return int64(d / time.Second), nil
}

func offCommand(a *cli.App) *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use:   "off [--reason TEXT]",
		Short: "Stop stamping new records",
		Long: "Remove the vault's time-stamp settings. The existing stamps stay in the ledger, and their evidence\n" +
			"records can still be written. They cannot be renewed until you name an authority again.",
		Example: "  graven timestamp off --reason 'contract ended'",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return change(cmd.Context(), a, reason, func(stamping.Settings) (stamping.Settings, error) { return stamping.Settings{}, nil })
		},
	}
	reasonFlag(cmd, &reason)
	return cmd
}

// change replaces the settings with what edit makes of them, and prints the receipt.
func change(ctx context.Context, a *cli.App, reason string, edit func(stamping.Settings) (stamping.Settings, error)) error {
	return target.WithLedger(ctx, a, false, func(v target.Ledger) error {
		by, err := target.Author(a, v, reason)
		if err != nil {
			return err
		}
		status, err := v.Timestamps().Status(ctx)
		if err != nil {
			return err
		}
		settings, err := edit(status.Settings)
		if err != nil {
			return err
		}
		seq, err := v.Timestamps().Set(context.WithoutCancel(ctx), settings, by)
		if err != nil {
			return err
		}
		return target.PrintReceipt(a, v, seq)
	})
}
