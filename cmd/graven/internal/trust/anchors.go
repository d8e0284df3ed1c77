package trust

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/notice"
	"graven/internal/format/record/anchoring"
)

func anchorCommand(a *cli.App) *cobra.Command {
	status := func(cmd *cobra.Command, _ []string) error { return printAnchorStatus(cmd.Context(), a) }
	cmd := &cobra.Command{
		Use:   "anchor",
		Short: "Submit the vault's checkpoints to another transparency log",
		Long: "An anchor is a signed checkpoint of this vault that another log has included, together with that\n" +
			"log's proof. It covers all records before it, and is stored in the ledger. The other log sees only the\n" +
			"vault's origin, size and root hash.\n\n" +
			"graven serve anchors on a schedule. Without a server, run graven anchor now. To use an anchor, see\n" +
			"graven prove --anchored. Without a subcommand, this prints the status.",
		Example: "  graven anchor set --log https://log.example.com --anchor-key @other.vkey\n  graven anchor now\n  graven anchor",
		Args:    cli.Args(cobra.NoArgs),
		RunE:    status,
	}
	for _, c := range []*cobra.Command{
		anchorSetCommand(a), anchorOffCommand(a), anchorNowCommand(a), anchorListCommand(a),
		{Use: "status", Short: "Show where the vault is anchored, and up to which record", Example: "  graven anchor status", Args: cli.Args(cobra.NoArgs), RunE: status},
	} {
		c.DisableFlagsInUseLine = true
		cmd.AddCommand(c)
	}
	return cmd
}

const anchorReasonUsage = "why you make this change; it is stored in clear text, permanently"

// anchorFlags are those of anchor set. What is not given stays as it is.
type anchorFlags struct{ log, vault, key, every, reason string }

func anchorSetCommand(a *cli.App) *cobra.Command {
	var s anchorFlags
	cmd := &cobra.Command{
		Use:   "set [--log URL [--log-vault NAME]] [--anchor-key VKEY|@FILE] [--every DURATION] [--reason TEXT]",
		Short: "Name the log that takes the vault's checkpoints, or change the schedule",
		Long: "Store in the ledger where the vault is anchored. Settings that you leave out stay as they are. The log\n" +
			"must answer with a checkpoint under --anchor-key, or nothing is stored. There are two kinds of log:\n\n" +
			"  --log URL                    a C2SP tlog-tiles log that takes entries at URL/add, as Tessera's do\n" +
			"  --log URL --log-vault NAME   a vault of another Graven server\n\n" +
			"A Graven server requires a token that may write keys under \"anchors/\". Put it in GRAVEN_ANCHOR_TOKEN or\n" +
			"in the file of --anchor-token-file, on the host that has this vault. It is never stored in the ledger.",
		Example: "  graven anchor set --log https://log.example.com --anchor-key @other.vkey\n" +
			"  graven anchor set --log https://notary.example.com:7410 --log-vault anchors --anchor-key @notary.vkey\n" +
			"  graven anchor set --every 10m",
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cli.RefuseEmpty(cmd, "log", "log-vault", "every"); err != nil {
				return err
			}
			switch {
			case s.log != "" && s.key == "":
				return cli.Usage("--log requires --anchor-key VKEY, the other log's verifier key; --vkey is for the key of this vault")
			case s.vault != "" && s.log == "":
				return cli.Usage("--log-vault requires --log URL")
			case s.key+s.every == "":
				return cli.Usage("expected --log URL with --anchor-key VKEY, or another setting to change")
			}
			return s.run(cmd.Context(), a)
		},
	}
	f := cmd.Flags()
	f.StringVar(&s.log, "log", "", "URL of the other log")
	f.StringVar(&s.vault, "log-vault", "", "the log is this vault of the Graven server at --log")
	f.StringVar(&s.key, "anchor-key", "", "verifier key of the other log, or @FILE")
	f.StringVar(&s.every, "every", "", "how often a server anchors new records, such as 30s, 10m or 1d (1h at first)")
	f.StringVar(&s.reason, "reason", "", anchorReasonUsage)
	return cmd
}

func (s *anchorFlags) run(ctx context.Context, a *cli.App) error {
	m, err := target.Anchors(ctx, a, false, 0)
	if err != nil {
		return err
	}
	status, err := m.Status(ctx)
	if err != nil {
		return err
	}
	var settings anchoring.Settings
	if status.Settings != nil {
		settings = *status.Settings
	} else if s.log == "" {
		return cli.Usage("the vault has no log to anchor in yet, so --log URL and --anchor-key VKEY are required")
	}
	if s.log != "" {
		settings.URL, settings.Vault = s.log, s.vault
	}
	if s.key != "" {
		key, err := readAnchorKey(ctx, a, s.key)
		if err != nil {
			return err
		}
		settings.Key = key.String()
	}
	if s.every != "" {
		every, err := cli.ParseAgo(s.every)
		if err != nil || every < time.Second || every%time.Second != 0 {
			return cli.Usage("--every %q: expected a duration in whole seconds, such as 30s, 10m, 1h or 1d", s.every)
		}
		settings.EverySeconds = int64(every / time.Second)
	}
	if err := settings.Check(); err != nil {
		return cli.Usage("%w", err)
	}
	if err := setAnchoring(ctx, a, m, &settings, s.reason); err != nil {
		return err
	}
	if !target.Served(a) {
		a.Talk("%s anchors new records every %v. Without a server, run: %s", notice.Run("graven serve"), settings.Every(), notice.Run("graven anchor now"))
	}
	return nil
}

func setAnchoring(ctx context.Context, a *cli.App, m anchoring.Manager, settings *anchoring.Settings, reason string) error {
	by, err := a.Change(reason)
	if err != nil {
		return err
	}
	seq, err := m.Set(ctx, settings, by)
	if err != nil {
		return err
	}
	a.Unverified("the receipt of these settings")
	return a.Print(map[string]any{"seq": seq, "settings": settings}, func(w io.Writer) {
		if settings == nil {
			fmt.Fprintf(w, "anchoring is off since record %d\n", seq)
		} else {
			fmt.Fprintf(w, "anchoring in %s since record %d\n", cli.OneLine(settings.Log.String()), seq)
		}
	})
}

func anchorOffCommand(a *cli.App) *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use:     "off [--reason TEXT]",
		Short:   "Stop anchoring new records",
		Long:    "Remove the settings of anchors. The recorded anchors stay in the ledger, and proofs can still use them.",
		Example: "  graven anchor off --reason 'log was retired'",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			m, err := target.Anchors(cmd.Context(), a, false, 0)
			if err != nil {
				return err
			}
			return setAnchoring(cmd.Context(), a, m, nil, reason)
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", anchorReasonUsage)
	return cmd
}

func anchorNowCommand(a *cli.App) *cobra.Command {
	var force bool
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "now [--force] [--timeout DURATION]",
		Short: "Anchor the newest checkpoint",
		Long: "Submit the newest checkpoint to the other log, wait until that log has included it, verify the proof,\n" +
			"and store it in the ledger. If the log gives no valid proof, nothing is written and the exit code is 5.\n" +
			"If only stamps and anchors were written since the last anchor, nothing is submitted.\n\n" +
			"Other processes can write to the store while this command waits.",
		Example: "  graven anchor now\n  graven anchor now --timeout 5m",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("timeout") && timeout <= 0 {
				return cli.Usage("--timeout %v: expected more than 0, and a local store; a server waits one minute", timeout)
			}
			if timeout > 0 && target.Served(a) {
				a.Talk("note: --timeout has no effect while the store's server runs; it waits one minute")
			}
			m, err := target.Anchors(cmd.Context(), a, false, timeout)
			if err != nil {
				return err
			}
			made, err := m.Anchor(cmd.Context(), force)
			if err != nil {
				return err
			}
			a.NoteUnverified("this answer comes from the server and is unverified; ", notice.Run("graven prove --anchored"), " gets the evidence")
			return a.Print(map[string]any{"anchor": made}, func(w io.Writer) {
				if made == nil {
					fmt.Fprintln(w, "nothing new to anchor")
				} else {
					fmt.Fprintln(w, "anchored", anchorWords(made))
				}
			})
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "anchor even if only stamps and anchors are new")
	cmd.Flags().DurationVar(&timeout, "timeout", 0, "how long the other log has to include the checkpoint (default 1m)")
	return cmd
}

func anchorWords(one *anchoring.Anchor) string {
	return cli.OneLine(fmt.Sprintf("%s as entry %d of %v; the proof is in record %d", cli.CountOf(one.Size, "record"), one.Index, one.Log, one.Seq))
}

func anchorListCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:         "list",
		Short:       "List the recorded anchors, the oldest first",
		Example:     "  graven anchor list",
		Long:        "List the recorded anchors. The time is when this vault stored each one, by its own clock.",
		Annotations: cli.CSVAnnotation(),
		Args:        cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			m, err := target.Anchors(cmd.Context(), a, true, 0)
			if err != nil {
				return err
			}
			a.Unverified("the list of anchors")
			l := a.Listing("size", "url", "vault", "key", "index", "seq", "recorded").
				Titled("TIME (UTC)", "RECORDS", "LOG", "ENTRY", "PROOF IN RECORD")
			return l.End(listAnchors(cmd.Context(), m, l))
		},
	}
}

func listAnchors(ctx context.Context, m anchoring.Manager, l *cli.Listing) error {
	for after := uint64(0); ; {
		page, err := m.List(ctx, after)
		if err != nil {
			return err
		}
		for _, one := range page {
			after = one.Size
			if l.Table != nil {
				if err := l.Table.Add(one.Recorded, one.Size, one.Log, one.Index, one.Seq); err != nil {
					return err
				}
				continue
			}
			text := func(w io.Writer) {
				fmt.Fprintf(w, "%s  %s\n", one.Recorded.UTC().Format(time.RFC3339), anchorWords(&one))
			}
			if err := l.Print(one, text, one.Size, one.Log.URL, one.Log.Vault, one.Log.Key, one.Index, one.Seq, cli.FormatTime(one.Recorded)); err != nil {
				return err
			}
		}
		if len(page) < anchoring.MaxList {
			return nil
		}
	}
}

func printAnchorStatus(ctx context.Context, a *cli.App) error {
	m, err := target.Anchors(ctx, a, true, 0)
	if err != nil {
		return err
	}
	status, err := m.Status(ctx)
	if err != nil {
		return err
	}
	a.Unverified("this status")
	return a.PrintReport(status, func(w io.Writer) {
		line := func(label, format string, args ...any) {
			cli.Fprintf(w, "%-10s %s\n", label, notice.Sprintf(format, args...).Map(cli.OneLine))
		}
		if s := status.Settings; s == nil {
			line("log", "none; name one with %s", notice.Run("graven anchor set"))
		} else {
			line("log", "%v", s.Log)
			line("key", "%s", s.Key)
			line("every", "%v, while graven serve runs", s.Every())
		}
		if status.Newest != nil {
			line("anchored", "%s", anchorWords(status.Newest))
		}
		if !status.Waiting.IsZero() {
			line("waiting", "records since %s", status.Waiting.UTC().Format(time.RFC3339))
		}
		if status.Error != "" {
			line("failing", "%s", status.Error)
		}
		for _, warning := range status.Warnings {
			line("WARNING", "%s", warning)
		}
	})
}
