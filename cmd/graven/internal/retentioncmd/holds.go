package retentioncmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

func holdCommand(a *cli.App) *cobra.Command {
	return withSubcommands(&cobra.Command{
		Use:   "hold [list | place | release | confirm]",
		Short: "Place, release and prove legal holds",
		Long: "A legal hold keeps values from being shredded or disposed of until it is released, even after their\n" +
			"period has ended. Each hold belongs to a matter, such as a lawsuit. Any number of matters can cover\n" +
			"the same value. Placing and releasing are records with an actor and a reason.",
		Example: "  graven hold place case-17 --prefix contracts/ --reason 'subpoena of 3 May'\n  graven hold list\n" +
			"  graven hold release case-17 --reason settled",
		Args:        cli.Args(cobra.NoArgs),
		Annotations: cli.CSVAnnotation(),
		RunE:        func(cmd *cobra.Command, _ []string) error { return listHolds(cmd.Context(), a, "", "", holdFilter{}) },
	}, holdListCommand(a), placeCommand(a), releaseCommand(a), holdConfirmCommand(a))
}

func checkMatter(matter string) error {
	if err := retention.CheckMatter(matter); err != nil {
		return cli.Usage("%w", err)
	}
	return nil
}

// checkHold refuses a bad matter or a missing reason before the store is opened.
func checkHold(matter, reason string) error {
	if err := checkMatter(matter); err != nil {
		return err
	}
	if record.IsBlank(reason) {
		return cli.Usage("--reason TEXT is missing: placing and releasing a legal hold each require one")
	}
	return nil
}

func placeCommand(a *cli.App) *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use:   "place MATTER [" + scopeSynopsis + "] [--since TIME] [--until TIME] [--future] [--all-vaults] --reason TEXT",
		Short: "Place a legal hold",
		Long: "Keep the selected values, present and future, until MATTER is released. MATTER is your name for the\n" +
			"case. Repeat a flag, or run the command again, to add selections to the same matter. A selection that\n" +
			"has no values, or none within its dates, is refused unless --future says that it is for later ones.\n\n" +
			"A hold on a data subject covers every vault that has the subject, unless you type --vault.\n\n" +
			"--since and --until narrow the selection to what was written in that range, and alone they select from\n" +
			"the whole vault. They do not end the hold. A file that was imported with --metadata is also kept if its\n" +
			"modification time is in the range. A held table stays held when it is renamed or dropped.\n\n" +
			"The matter and the reason are stored in clear text and can never be erased, so keep personal data out\n" +
			"of them. Of a data subject, only a pseudonym is stored.",
		Example: "  graven hold place case-17 --prefix contracts/ --reason 'subpoena of 3 May'\n" +
			"  graven hold place case-17 --key report.pdf --reason 'evidence'\n" +
			"  graven hold place case-17 --table orders --since 2025-01-01 --until 2025-12-31 --reason 'orders of 2025'\n" +
			"  graven hold place case-17 --data-subject c-4711 --reason 'named in the complaint'",
		Args: cli.Args(cobra.ExactArgs(1)),
	}
	scope := addScopeFlags(cmd)
	cli.DatesFlags(cmd)
	futureFlag(cmd)
	reasonFlag(cmd, &reason)
	cmd.RunE = func(cmd *cobra.Command, argv []string) error {
		scopes, err := scope.dated(a)
		if err == nil && len(scopes) == 0 {
			err = scope.missing()
		}
		if err == nil {
			err = checkHold(argv[0], reason)
		}
		if err != nil {
			return err
		}
		return keepEach(cmd, a, scopes, func(ctx context.Context, s step) error { return placeHold(ctx, s, argv[0], reason) })
	}
	return cmd
}

func placeHold(ctx context.Context, at step, matter, reason string) error {
	a, s := at.in, &at.scope
	return changeScope(ctx, a, reason, s, keepsRespelled, func(ctx context.Context, v target.Ledger, by retention.Change) (uint64, error) {
		seq, err := v.Retention().PlaceHold(ctx, matter, *s, at.author(by))
		if seq == 0 || err != nil {
			return seq, err
		}
		a.Talk("The legal hold %q covers %s until it is released.", matter, a.Line(s.String()))
		sayEarlierVersions(a, *s)
		return seq, nil
	})
}

func holdListCommand(a *cli.App) *cobra.Command {
	var at, file string
	var only holdFilter
	cmd := &cobra.Command{
		Use:   "list [--at AT] [--prove FILE | [--table TABLE] [--since TIME] [--until TIME]]",
		Short: "List the legal holds, now or at a point in the past",
		Long: "List the legal holds that are in force, or that were at AT. The columns are the seq and the time of the\n" +
			"record that placed the hold, the matter, what it covers, the actor and the reason.\n\n" +
			"--table, --since and --until narrow the list. A table's hold has the name under which it was placed.\n\n" +
			"--prove also writes a proof that this list is complete. It shows that a hold did or did not exist at\n" +
			"that point, and anyone can check it with \"graven verify\". The proof and the list are then about a\n" +
			"commit: the one that made record AT durable, or the last one at or before the time AT.",
		Example: "  graven hold list\n  graven hold list --at 2026-11-21 --prove holds.proof\n" +
			"  graven verify holds.proof --vkey @ledger.vkey",
		Args:        cli.Args(cobra.NoArgs),
		Annotations: cli.CSVAnnotation(),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if err := cli.RefuseEmpty(cmd, "prove", "table"); err != nil {
				return err
			}
			if only.dates, err = a.Dates(cmd); err != nil {
				return err
			}
			if file != "" && only != (holdFilter{}) {
				return cli.Usage("--prove covers all holds, so it cannot be used with --table, --since or --until")
			}
			return listHolds(cmd.Context(), a, at, file, only)
		},
	}
	cli.AtFlag(cmd, &at)
	cli.DatesFlags(cmd)
	cmd.Flags().StringVar(&only.table, "table", "", "leave out the holds on keys, and on tables with other names")
	cmd.Flags().StringVar(&file, "prove", "", "write a proof of the list to this `FILE`")
	return cmd
}

// holdFilter narrows a list of holds. The zero value leaves out none.
type holdFilter struct {
	table string
	dates retention.Dates
}

func (f holdFilter) leavesOut(h retention.Hold) bool {
	s, dates := h.Scope.Dates()
	switch {
	case !dates.Contains(f.dates.From) && !f.dates.Contains(dates.From):
		return true
	case f.table == "", s.Value == "", s.Kind == retention.OfClass, s.Kind == retention.OfPseudonym:
		return false
	}
	return s != retention.Scope{Kind: retention.OfTable, Value: f.table}
}

func listHolds(ctx context.Context, a *cli.App, at, file string, only holdFilter) error {
	l := a.Listing("seq", "time", "matter", "scope", "value", "actor", "reason").
		Titled("RECORD", "TIME (UTC)", "MATTER", "COVERS", "ACTOR", "REASON")
	return l.End(target.WithLedgerAt(ctx, a, at, func(v target.Ledger, w target.View) (err error) {
		if only.table != "" {
			if only.table, err = target.TableName(ctx, v, only.table); err != nil {
				return err
			}
		}
		seq := w.Seq()
		if file != "" {
			if seq, err = proveHolds(ctx, a, v, w, at, file); err != nil {
				return err
			}
		}
		var holds []retention.Hold
		if seq > 0 { // Holds takes 0 for now
			if holds, err = v.Retention().Holds(ctx, seq); err != nil {
				return err
			}
		}
		if len(holds) == 0 {
			a.Talk("No legal hold is in force as of record %d.", seq)
		}
		for _, h := range slices.DeleteFunc(holds, only.leavesOut) {
			if l.Table != nil {
				if err := l.Table.Add(h.Seq, h.Time, h.Matter, h.Scope, h.Actor, h.Reason); err != nil {
					return err
				}
				continue
			}
			if err := l.Print(h, func(o io.Writer) {
				text := fmt.Sprintf("%s  %v  %s: %s", h.Matter, h.Scope, cli.FormatActor(h.Actor), h.Reason)
				fmt.Fprintf(o, "%-8d %s  %s\n", h.Seq, formatTime(h.Time), cli.OneLine(text))
			}, h.Seq, cli.FormatTime(h.Time), h.Matter, h.Scope.Kind, h.Scope.Value, h.Actor, h.Reason); err != nil {
				return err
			}
		}
		return nil
	}))
}

// proveHolds writes the proof of the holds at the position of w, and returns the commit that it is about.
func proveHolds(ctx context.Context, a *cli.App, v target.Ledger, w target.View, at, file string) (seq uint64, err error) {
	subject, newest := record.RangeSubject{Space: record.SpaceSystem, Prefix: []byte(retention.HoldPrefix)}, v.View()
	switch {
	case at == "":
	case cli.AllDigits(at):
		subject.At, err = commitOf(newest, w.Seq())
	case w.Seq() == newest.Seq():
		a.Talk("No record is later than %s: the proof is about the current state, and not about that time.", cli.OneLine(at))
	default:
		subject.Time, err = cli.ParseTime(at, a.Now)
		subject.Time = subject.Time.UTC().Round(0)
	}
	if err != nil {
		return 0, err
	}
	text, err := newest.Prove("list:" + subject.Format())
	if errors.Is(err, base.ErrNotFound) {
		return 0, cli.WithHint(err, "Choose a point after the vault's first commit.")
	}
	if err != nil {
		return 0, err
	}
	verifier, err := proof.NewVerifier(v.VKeys()[0])
	if err != nil {
		return 0, err
	}
	r, err := verifier.Verify(text)
	if err != nil {
		return 0, err
	}
	if err := cli.WriteFile(ctx, file, cli.BytesTo(text)); err != nil {
		return 0, err
	}
	a.Talk("%s: %d bytes; verify it with: graven verify %s --vkey @FILE --subject %s", cli.OneLine(file), len(text), cli.Quote(cli.OneLine(file)), cli.Quote(r.Subject()))
	commit, _ := r.Commit() // every list proof has one
	return commit.Seq, nil
}

// commitOf returns the commit that made a record durable.
func commitOf(w target.View, seq uint64) (uint64, error) {
	for ; seq < w.Seq(); seq++ {
		line, err := w.Record(seq)
		if err != nil {
			return 0, err
		}
		if f, err := record.ParseFrame(line); err != nil || f.Kind == record.KindCommit {
			return seq, err
		}
	}
	return seq, nil
}
