package trust

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/oversight/cosign"
)

func witnessesCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "witnesses [set FILE | clear]",
		Short:   "Show or change the witnesses that cosign the vault's checkpoints",
		Example: "  graven witnesses\n  graven witnesses set witnesses.policy",
		Long: "Show the vault's witnesses and which of them have cosigned its checkpoint. With --server, also show\n" +
			"the quorum that each recent checkpoint reached, and any problem with a witness.\n\n" +
			"Only graven serve requests cosignatures. To act as a witness for other logs, see graven witness. See\n" +
			"\"graven manual cosigning\".",
		Annotations: cli.CSVAnnotation(),
		Args:        cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			st, err := target.Witnesses(cmd.Context(), a)
			if err != nil {
				return err
			}
			return showWitnesses(a, st)
		},
	}
	var change cosign.Change
	var wait time.Duration
	var propose string
	set := &cobra.Command{
		Use:   "set FILE [--wait[=DURATION]] [--mirror NAME]… [--propose FILE]",
		Short: "Set the vault's witnesses from a witness policy file",
		Long: "Write a record that replaces the vault's witnesses and quorum with those in a witness policy (a C2SP\n" +
			"tlog-policy file). The file's `log` lines are ignored. A server then sends checkpoints to the\n" +
			"witness URLs in the file, and sends all records to the tlog mirrors named with --mirror. With\n" +
			"--server, this command requires the server's own token.",
		Example: "  graven witnesses set trust.policy\n  graven witnesses set trust.policy --wait=3s --mirror archive",
		Args:    cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			if most := record.MaxWait * time.Millisecond; wait != 0 && (wait < time.Millisecond || wait > most) {
				return cli.Usage("--wait=%v: expected 1ms to %v", wait, most)
			}
			if err := cli.RefuseEmpty(cmd, "propose"); err != nil {
				return err
			}
			text, err := cli.ReadPolicyAs(cmd.Context(), argv[0], func(text []byte) ([]byte, error) {
				_, err := proof.ParseQuorum(text)
				return text, err
			})
			if err != nil {
				return err
			}
			change.Policy, change.WaitMillis = string(text), uint64(wait.Milliseconds())
			return setWitnesses(cmd.Context(), a, change, propose)
		},
	}
	set.Flags().DurationVar(&wait, "wait", 0, "make a server wait up to this long for the witness quorum before it acknowledges a write")
	set.Flags().Lookup("wait").NoOptDefVal = "10s"
	set.Flags().StringArrayVar(&change.Mirrors, "mirror", nil, "name of a witness in FILE that is a tlog mirror and receives all records")
	cmd.AddCommand(set, &cobra.Command{
		Use:     "clear [--propose FILE]",
		Short:   "Remove all witnesses from the vault",
		Example: "  graven witnesses clear",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cli.RefuseEmpty(cmd, "propose"); err != nil {
				return err
			}
			return setWitnesses(cmd.Context(), a, cosign.Change{Policy: "quorum none\n"}, propose)
		},
	})
	for _, c := range cmd.Commands() {
		c.DisableFlagsInUseLine = true
		c.Flags().StringVar(&propose, "propose", "", "change nothing; write a proposal to this file for graven authority sign and apply")
	}
	return cmd
}

func setWitnesses(ctx context.Context, a *cli.App, change cosign.Change, propose string) error {
	if propose != "" {
		return target.WithDocumentsOfAnyKey(ctx, a, true, func(v target.Documents) error {
			p, err := v.ProposeWitnesses(ctx, change)
			if err != nil {
				return err
			}
			return proposed(ctx, a, p, propose)
		})
	}
	st, err := target.SetWitnesses(ctx, a, change)
	if err != nil {
		return err
	}
	return showWitnesses(a, st)
}

func showWitnesses(a *cli.App, st cosign.Status) error {
	if a.CSV() {
		l := a.Listing("name", "url", "mirror", "size", "time", "failures", "disputes", "error")
		for _, one := range st.Witnesses {
			when := ""
			if !one.Time.IsZero() {
				when = cli.FormatTime(one.Time)
			}
			if err := l.Row(one.Name, one.URL, one.Mirror, one.Size, when, one.Failures, one.Disputes, one.Error); err != nil {
				return err
			}
		}
		return l.End(nil)
	}
	return a.Print(st, func(w io.Writer) {
		line := func(name, format string, args ...any) {
			fmt.Fprintf(w, "%-10s %s\n", name, cli.OneLine(fmt.Sprintf(format, args...)))
		}
		if len(st.Witnesses) == 0 {
			line("witnesses", "none")
			return
		}
		receipts := "do not wait"
		if st.WaitMillis > 0 {
			receipts = fmt.Sprint("wait up to ", time.Duration(st.WaitMillis)*time.Millisecond)
		}
		line("witnesses", "document %d; a server's receipts %s", st.Number, receipts)
		if st.Node != "" {
			line("node", "%s leads the vault and contacts the witnesses", st.Node)
		}
		for _, one := range st.Witnesses {
			kind, last := "witness", ""
			if one.Mirror {
				kind = "mirror"
			}
			if one.Size > 0 {
				last = fmt.Sprintf("  size %d at %s", one.Size, one.Time.Format(time.RFC3339))
			}
			line(kind, "%s  %s%s", one.Name, cmp.Or(one.URL, "no URL, not contacted"), last)
		}
		for _, text := range st.Policy {
			if word, rest, _ := strings.Cut(text, " "); word == "group" || word == "quorum" {
				line(word, "%s", rest)
			}
		}
		line("size", "%d records, %d known to be witnessed", st.Size, st.Witnessed)
		for _, c := range st.Checkpoints {
			reached := "no quorum"
			if c.Quorum != "" {
				reached = "quorum " + c.Quorum
			}
			line("checkpoint", "%d: %s; cosigned by %s", c.Size, reached, cmp.Or(strings.Join(c.By, ", "), "nobody"))
		}
		for _, problem := range st.Problems {
			line("PROBLEM", "%s", problem)
		}
	})
}

// remindOfWitnesses is for who has given the log another key.
func remindOfWitnesses(a *cli.App, st cosign.Status) {
	if len(st.Witnesses) > 0 {
		a.Talk("The vault has witnesses. They cannot cosign until their operators add the log's new verifier key; see %s.", notice.Run("graven witnesses"))
	}
}
