package retentioncmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/duration"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
)

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// formatEnd rounds up, so that a value is free at the time that is shown.
func formatEnd(t time.Time) string { return formatTime(t.Add(time.Second - time.Nanosecond)) }

func showCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "show KEY",
		Short: "Show until when a key's values are kept, and why",
		Long: "Show each version of KEY, newest first: its class, whether it is encrypted, until when it must be kept,\n" +
			"and every period and legal hold that covers it. For an erased version, show the record that erased it.",
		Example: "  graven retention show t/1",
		Args:    cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			key, err := cli.ParseKey(argv[0])
			if err != nil {
				return err
			}
			return read(cmd.Context(), a, func(m retention.Administrator) error {
				versions, err := m.Show(cmd.Context(), key)
				if err != nil {
					return err
				}
				a.Unverified("this account of periods and holds")
				clock := clockOf(cmd.Context(), m)
				for i, v := range versions {
					item := struct {
						Key string `json:"key"`
						retention.Version
					}{cli.FormatKey(key), v}
					if err := a.Print(item, func(w io.Writer) {
						if i > 0 {
							fmt.Fprintln(w)
						}
						printVersion(w, v, clock)
					}); err != nil {
						return err
					}
				}
				return nil
			})
		},
	}
}

func printVersion(w io.Writer, v retention.Version, clock string) {
	field(w, "version", "%d, written by record %d at %s", v.N, v.Seq, formatTime(v.Written))
	if v.DataKey == "" {
		field(w, "class", "%s, not encrypted", v.Class)
	} else {
		field(w, "class", "%s, encrypted with data key %s", v.Class, v.DataKey)
	}
	if v.Pseudonym != "" {
		field(w, "subject", "pseudonym %s", v.Pseudonym)
	}
	if v.Erased != nil {
		field(w, "erased", "%v", v.Erased)
		return
	}
	if v.Lost != nil {
		field(w, "lost", "%v", v.Lost)
	}
	if v.State == retention.Evicted {
		field(w, "evicted", "only the archive has the value")
	}
	if v.Cause != "" {
		field(w, string(v.State), "%s", cli.OneLine(v.Cause))
	}
	if v.State != retention.Missing && v.State != retention.WrittenOff {
		field(w, "kept", "%s", keptText(v, clock))
	}
	if !v.Expires.IsZero() {
		field(w, "expires", "at %s %s, and is destroyed then unless something keeps it", formatEnd(v.Expires), byClock(clock))
	}
	for _, r := range v.Rules {
		field(w, string(r.Kind), "%s", r.Text)
	}
}

// keptText sums up the rules of a version.
func keptText(v retention.Version, clock string) string {
	isHold := func(r retention.Rule) bool { return r.Kind == retention.ByHold }
	open := slices.ContainsFunc(v.Rules, func(r retention.Rule) bool { return !isHold(r) && r.Until.IsZero() })
	held, end := slices.ContainsFunc(v.Rules, isHold), formatEnd(v.Until)+" "+byClock(clock)
	switch {
	case len(v.Rules) == 0:
		return "no: neither a period nor a legal hold covers it"
	case !v.Kept:
		return "no longer: its period ended at " + end
	case open:
		return "without an end date"
	case held && v.Until.IsZero():
		return "until every legal hold is released"
	case held:
		return "until every legal hold is released, and at least until " + end
	}
	return "until " + end
}

func extendCommand(a *cli.App) *cobra.Command {
	var until, reason string
	cmd := &cobra.Command{
		Use:   "extend (" + scopeSynopsis + ") --until DATE [--future] [--all-vaults] [--reason TEXT]",
		Short: "Keep some values at least until a date",
		Long: "Keep the selected values at least until DATE, whatever their class says. That includes values that are\n" +
			"written later. DATE is a date (its end in UTC), a time, or a period from now such as 2y.\n" +
			"Selections, --future and data subjects work as for \"graven hold place\".\n\n" +
			"Nobody can move that date closer again. To keep values for a time that is not known yet, use\n" +
			"\"graven hold place\".",
		Example: "  graven retention extend --key t/1 --until 2040-12-31\n  graven retention extend --prefix t/ --until 10y --reason 'tax audit'",
		Args:    cli.Args(cobra.NoArgs),
	}
	scope := addScopeFlags(cmd)
	cmd.Flags().StringVar(&until, "until", "", "a date (its end in UTC), a time, or a period from now")
	futureFlag(cmd)
	reasonFlag(cmd, &reason)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		scopes, err := scope.required()
		if err != nil {
			return err
		}
		end, err := parseEnd(until, a.Now)
		if err != nil {
			return err
		}
		return keepEach(cmd, a, scopes, func(ctx context.Context, s step) error { return extend(ctx, s, end, reason) })
	}
	return cmd
}

func extend(ctx context.Context, at step, end time.Time, reason string) error {
	a, s := at.in, at.scope
	return changeScope(ctx, a, reason, &s, keepsRespelled, func(ctx context.Context, v target.Ledger, by retention.Change) (uint64, error) {
		m := v.Retention()
		seq, err := m.Extend(ctx, s, end, at.author(by))
		if seq != 0 && err == nil {
			a.Talk("The values of %s are kept at least until %s.\n%s", cli.OneLine(s.String()), formatEnd(end), clockNote(clockOf(ctx, m)))
			sayEarlierVersions(a, s)
		}
		return seq, err
	})
}

func parseEnd(text string, now time.Time) (time.Time, error) {
	if t, err := cli.ParseInstant(text); err == nil {
		return t, nil
	}
	if p, err := duration.Period(text); err == nil && !p.Unlimited && !p.IsZero() {
		return p.End(now), nil
	}
	return time.Time{}, cli.Usage("--until %q: expected a date (2040-12-31), a time (2040-12-31T12:00:00Z) or a period from now (10y)", text)
}

func eventCommand(a *cli.App) *cobra.Command {
	var reason string
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "event (" + scopeSynopsis + ") [--all-vaults] [--reason TEXT | --dry-run]",
		Short: "Start the periods that wait for an event",
		Long: "Record the event, such as the closing of an account, that starts the period of the selected values. It\n" +
			"concerns only classes that were set with --from-event. An event cannot be withdrawn. Values that are\n" +
			"written to the selection later wait for its next event. The periods of earlier values keep running.\n\n" +
			"A selection without values is refused, and so is a prefix such as accounts/1 if it also selects\n" +
			"accounts/17. --dry-run shows the selection.",
		Example: "  graven retention event --data-subject c-4711 --reason 'account closed'\n" +
			"  graven retention event --prefix accounts/1/ --prefix accounts/17/ --dry-run",
		Args: cli.Args(cobra.NoArgs),
	}
	scope := addScopeFlags(cmd)
	reasonFlag(cmd, &reason)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what is selected and what becomes due, and write nothing")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		scopes, err := scope.required()
		if err != nil {
			return err
		}
		return eachScope(cmd, a, scopes, func(ctx context.Context, s step) error {
			if s.spread {
				if err := refuseIdleEvent(ctx, s.in, s.scope); err != nil {
					return err
				}
			}
			if dryRun {
				return previewEvent(ctx, s.in, s.scope)
			}
			return recordEvent(ctx, s.in, s.scope, reason)
		})
	}
	return cmd
}

func recordEvent(ctx context.Context, a *cli.App, s retention.Scope, reason string) error {
	return changeScope(ctx, a, reason, &s, missesRespelled, func(ctx context.Context, v target.Ledger, by retention.Change) (uint64, error) {
		m := v.Retention()
		effect := forecastEvent(ctx, m, s)
		seq, err := m.Event(ctx, s, by)
		if seq == 0 && err == nil {
			return 0, nil
		}
		defer effect.say(a, err)
		if err == nil {
			a.Talk("The periods that waited for an event have started for %s.\n%s", cli.OneLine(s.String()), clockNote(clockOf(ctx, m)))
		}
		return seq, err
	})
}

func confirmClockCommand(a *cli.App) *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use:   "confirm-clock [--reason TEXT]",
		Short: "Confirm that the host's clock is right after it has jumped",
		Long: "A vault with retention notices when the host's clock jumps ahead, or when time has passed that it could\n" +
			"not observe, as across a restart of the machine. No period ends until somebody confirms the clock.\n" +
			"After a jump of 90 days or more, the vault also refuses writes.\n\n" +
			"Check the time that \"graven status\" warns about before you confirm it. A wrong time lets periods end\n" +
			"early, and dates all later records.",
		Example: "  graven retention confirm-clock --reason 'compared with NTP after the reboot'",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return change(cmd.Context(), a, reason, nil, func(ctx context.Context, m retention.Administrator, by retention.Change) (uint64, error) {
				o, err := m.Overview(ctx)
				if err != nil {
					return 0, err
				}
				asked := slices.ContainsFunc(o.Warnings, func(n notice.Notice) bool {
					return n.Kind == notice.Clock && n.Commands != nil || n.Kind == "" // a server of 0.5.0 sends no kinds
				})
				if len(o.Classes) == 0 && o.Holds == 0 && !asked { // a confirmation would switch retention on
					a.Talk("The vault has no classes or holds, and its clock needs no confirmation, so nothing was written.")
					return 0, a.Print(map[string]bool{"unchanged": true}, func(io.Writer) {})
				}
				seq, err := m.ConfirmClock(ctx, by)
				if err == nil {
					a.Talk("The host's clock is confirmed.")
				}
				return seq, err
			})
		},
	}
	reasonFlag(cmd, &reason)
	return cmd
}
