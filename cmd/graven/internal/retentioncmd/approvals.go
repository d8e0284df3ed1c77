package retentioncmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/duration"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/util/slicex"
)

func approversCommand(a *cli.App) *cobra.Command {
	var kinds []string
	var reason string
	var off bool
	cmd := &cobra.Command{
		Use:   "approvers (ACTOR… [--for ACTION,…] | --off) [--reason TEXT]",
		Short: "Require a second actor's approval to release, override or shred",
		Long: "Name the actors of whom one must approve each release of a legal hold, each override and each shred.\n" +
			"Another actor then makes the change. Shredding what has outlived its period needs no approval, so a\n" +
			"change that makes existing data due needs one, and so does an event.\n" +
			"Changing the approvers, dropping an action and --off must be approved too, so name more than one.\n\n" +
			"Give the approvers their access first. Afterwards a server lets nobody else add a credential or a key\n" +
			"under their names. With --store anyone can give any --actor, unless the policy requires that actor's\n" +
			"signature; see \"graven policy set\".",
		Example: "  graven retention approvers carol dave\n  graven retention approvers carol dave --for release,shred",
		Args:    cli.Args(cobra.ArbitraryArgs),
		RunE: func(cmd *cobra.Command, actors []string) error {
			if off == (len(actors) > 0) || off && cmd.Flags().Changed("for") {
				return cli.Usage("expected either the approvers or --off; %w shows the present ones", notice.Run("graven retention list"))
			}
			if len(actors) == 1 && strings.Contains(actors[0], ",") { // only that actor could approve the correction
				return cli.Usage("%q would be one approver; separate the names with spaces, and give a name with a comma together with another", actors[0])
			}
			setting := retention.Approvers{Actors: actors}
			for i := 0; i < len(kinds) && !off; i++ {
				setting.Actions = append(setting.Actions, retention.ActionKind(kinds[i]))
			}
			if err := setting.Check(); err != nil {
				return cli.Usage("%w", err)
			}
			return change(cmd.Context(), a, reason, nil, func(ctx context.Context, m retention.Administrator, by retention.Change) (uint64, error) {
				return setApprovers(ctx, a, m, setting.Sorted(), by)
			})
		},
	}
	cmd.Flags().StringSliceVar(&kinds, "for", []string{"release", "override", "shred"}, "the actions that require an approval")
	cmd.Flags().BoolVar(&off, "off", false, "require no more approvals")
	reasonFlag(cmd, &reason)
	return cmd
}

func setApprovers(ctx context.Context, a *cli.App, m retention.Administrator, setting retention.Approvers, by retention.Change) (uint64, error) {
	o, err := m.Overview(ctx)
	if err != nil {
		return 0, err
	}
	if reflect.DeepEqual(o.Approvers, setting) {
		a.Talk("The vault already has this setting, so nothing was written: %v.", setting)
		return 0, a.Print(map[string]bool{"unchanged": true}, func(io.Writer) {})
	}
	seq, err := m.SetApprovers(ctx, setting, by)
	if err != nil {
		return 0, err
	}
	if a.Talk("From now on, %v.", setting); o.Approvers.IsZero() {
		a.Talk("note: whoever can write the store's files can name any actor that need not sign; see --key in graven policy set --help")
	}
	return seq, nil
}

func approveCommand(a *cli.App) *cobra.Command {
	var expires, reason string
	var dryRun, withdraw bool
	cmd := &cobra.Command{
		Use:   "approve (release | override | shred) TARGET [VALUE] [--expires PERIOD] [--reason TEXT] [--dry-run | --withdraw]",
		Short: "Approve one release, override or shred by another actor",
		Long: "Let another actor make one change that requires an approval. The message that refuses the change has\n" +
			"this command with its arguments. It shows what you approve, and with --dry-run does only that.\n\n" +
			"The approval covers the holds, rules or data keys that exist now, so the change uses it up. It ends\n" +
			"if one of your admin grants is revoked, all have expired, or the key that signed it is removed.",
		Example: "  graven retention approve release hold/case-17 --actor carol\n" +
			"  graven retention approve shred data-subject/c-4711 --dry-run",
		Args: cli.Args(cobra.RangeArgs(2, 3)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			action := retention.Action{Kind: retention.ActionKind(argv[0]), Target: argv[1], To: strings.Join(argv[2:], "")}
			end, err := duration.After(expires, a.Now)
			switch {
			case err != nil || !end.After(a.Now):
				return cli.Usage("--expires %q: expected a period such as 2h or 7d", expires)
			case withdraw && (dryRun || reason != "" || cmd.Flags().Changed("expires")):
				return cli.Usage("--withdraw cannot be used with --dry-run, --reason or --expires")
			case dryRun:
				return read(cmd.Context(), a, func(m retention.Administrator) error {
					text, err := explainAction(cmd.Context(), m, &action)
					if err != nil {
						return err
					}
					return a.Print(map[string]any{"dry_run": true, "action": action, "allows": text}, func(w io.Writer) { fmt.Fprintln(w, "dry run: this would approve", text) })
				})
			}
			var until time.Time
			if !withdraw {
				until = end
			}
			return change(cmd.Context(), a, reason, nil, func(ctx context.Context, m retention.Administrator, by retention.Change) (uint64, error) {
				return approve(ctx, a, m, action, until, by)
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&expires, "expires", "1d", "how long the approval can be used, at most 30d")
	f.BoolVar(&dryRun, "dry-run", false, "show what would be approved, and write nothing")
	f.BoolVar(&withdraw, "withdraw", false, "cancel the approval")
	reasonFlag(cmd, &reason)
	return cmd
}

func approve(ctx context.Context, a *cli.App, m retention.Administrator, action retention.Action, until time.Time, by retention.Change) (uint64, error) {
	text, err := explainAction(ctx, m, &action)
	if err != nil {
		return 0, err
	}
	seq, err := m.Approve(ctx, action, until, by)
	switch {
	case errors.Is(err, base.ErrDenied), errors.Is(err, base.ErrNotFound):
		err = cli.WithHint(err, "Nothing was written. See the approvers with: ", notice.Run("graven retention list"))
	case err != nil:
	case until.IsZero():
		a.Talk("You have withdrawn the approval of %s", text)
	default:
		a.Talk("Until %s, you approve %s", formatTime(until), text)
	}
	return seq, err
}

// explainAction says what an action would do now. It replaces the name of a data subject with its pseudonym.
func explainAction(ctx context.Context, m retention.Administrator, action *retention.Action) (string, error) {
	if subject, named := strings.CutPrefix(action.Target, retain.NamedSubject); named && action.Kind == retention.ActionShred && action.To == "" {
		r, err := m.Shred(ctx, retention.ShredRequest{DataSubject: subject, DryRun: true, Partial: true})
		if err != nil {
			return "", notFound(err, "Check the spelling and --vault.")
		}
		var text strings.Builder
		fmt.Fprintf(&text, "the shredding of data subject %q:\n", subject)
		printKeys(&text, "can go", r.Shredded)
		printPlaces(&text, r.Places)
		printKeys(&text, "once free", r.Blocked)
		*action = retain.ShredAction(r.Pseudonym)
		return strings.TrimSpace(text.String()), nil
	}
	if *action == retain.RemovalAction() {
		return "the removal of the entire vault, if it is closed by now", nil
	}
	if *action == retain.WriteOffAction() {
		return `the write-off of the data keys that are lost, which graven keyring write-off --dry-run lists`, nil
	}
	if err := retain.CheckAction(*action); err != nil {
		return "", cli.WithHint(cli.Usage("%w", err), "A shred has the target data-subject/SUBJECT, and a release hold/MATTER.")
	}
	if seq, version, destroys := retain.ParseDestroyKey(retain.Prefix + action.Target); destroys {
		return cli.OneLine(fmt.Sprintf("the destruction of %v, which record %d wrote, also by an override of a period in governance mode", version, seq)), nil
	}
	if action.Kind == retention.ActionShred {
		return "the shredding of the data subject with pseudonym " + strings.TrimPrefix(action.Target, "subject/"), nil
	}
	text, err := explainRule(ctx, m, *action)
	if err != nil {
		return "", err
	}
	return text + "\n" + forecastOf(ctx, m, *action).String(), nil
}

func explainRule(ctx context.Context, m retention.Administrator, action retention.Action) (string, error) {
	if action.Kind == retention.ActionRelease {
		return explainRelease(ctx, m, retain.Prefix+action.Target)
	}
	o, err := m.Overview(ctx)
	if err != nil {
		return "", err
	}
	return explainOverride(o, action)
}

func explainRelease(ctx context.Context, m retention.Administrator, key string) (string, error) {
	matter, _, _ := strings.Cut(strings.TrimPrefix(key, retain.HoldPrefix), "/")
	holds, err := target.HoldsOfMatter(ctx, m, matter)
	holds = slices.DeleteFunc(holds, func(h retention.Hold) bool {
		return key != retain.HoldPrefix+h.Matter && key != retain.HoldKey(h.Matter, h.Scope)
	})
	if err == nil && len(holds) == 0 {
		return "", notFound(fmt.Errorf("the legal hold %q: %w", strings.TrimPrefix(key, retain.HoldPrefix), base.ErrNotFound), "See the holds with: ", notice.Run("graven hold list"))
	}
	lines := []string{"the release of " + cli.CountOf(len(holds), "legal hold") + ":"}
	for _, h := range holds {
		lines = append(lines, cli.OneLine(fmt.Sprintf("%q on %v, placed by %s: %s", h.Matter, h.Scope, cli.FormatActor(h.Actor), h.Reason)))
	}
	return strings.Join(lines, "\n  "), err
}

func explainOverride(o *retention.Overview, action retention.Action) (string, error) {
	const change = "this change of %s:\n  now:  %v\n  then: %v"
	next, _ := retain.ParseNote([]byte(action.To)) // it is zero for a removal
	fact, rest, _ := strings.Cut(action.Target, "/")
	kind, value, _ := strings.Cut(rest, ":")
	scope := retention.Scope{Kind: retention.ScopeKind(kind), Value: value}
	switch {
	case fact == "approvers" && action.To != "" && next.Approvers.Check() == nil:
		return fmt.Sprintf(change, "the approvers", o.Approvers, next.Approvers), nil
	case fact == "class" && next.Class != nil:
		return fmt.Sprintf(change, "class "+cli.OneLine(rest), describeClass(classNamed(o, rest)), describeClass(*next.Class)), nil
	case fact == "lifecycle" && action.To != "":
		return fmt.Sprintf(change, "the lifecycle rules", describeRules(o.PruneRules), describeRules(next.Prune)), nil
	case action.Target == retain.DefaultTarget+"none":
		return "the removal of the bucket's default retention, so that new objects get no lock", nil
	case strings.HasPrefix(action.Target, retain.DefaultTarget):
		return "a weaker default retention for the bucket's new objects: " + cli.OneLine(strings.Replace(value, "/", " mode for ", 1)), nil
	case scope.Check() != nil:
	case fact == "event":
		return fmt.Sprintf("the event that starts the periods of %v", scope), nil
	case fact == "bind" && action.To == "":
		return fmt.Sprintf("the removal of the binding of %v", scope), nil
	case fact == "bind" && next.Binding != nil:
		return fmt.Sprintf("this binding: %s (%s)", cli.OneLine(next.Binding.String()), describeClass(classNamed(o, next.Binding.Class))), nil
	case fact == "lock" && action.To == "":
		return fmt.Sprintf("the removal of the lock on %v", scope), nil
	case fact == "lock":
		return fmt.Sprintf("a lock on %v that ends sooner, at %s", scope, formatTime(next.Until)), nil
	}
	return "", cli.Usage("the value does not fit the target %q; copy both from the message that refuses the change", action.Target)
}

func describeRules(rules []retention.PruneRule) string {
	lines := slicex.Map(rules, func(r retention.PruneRule) string { return cli.OneLine(r.String()) })
	return cmp.Or(strings.Join(lines, "\n        "), "none")
}

// askApprover completes the command in a refusal for lack of an approval. It returns other errors as they are.
func askApprover(a *cli.App, err error) error {
	if !errors.Is(err, base.ErrDenied) || !errors.Is(err, errreason.NeedsApproval) {
		return err
	}
	if errors.Is(err, errreason.Mirror) {
		return cli.WithHint(err, "Nothing was written. A mirror takes no approval; that command must be run at its source.")
	}
	// The approver is someone else, so the command names its place, and gets none of this user's other flags.
	place := a.Conf.Place()
	flags := " " + place.Flag + " --vault " + cli.Quote(a.Conf.Vault)
	if refusal := notice.Of(err); refusal.Commands != nil {
		err = notice.Reword(err, refusal.Extend(func(notice.Command) string { return flags }))
	} else { // from a server of 0.5.0, whose message ends with the command
		err = fmt.Errorf("%w%s", err, flags)
	}
	if place.Anonymous {
		return cli.WithHint(err, "Nothing was written. Once that is approved, repeat your command with --actor NAME.")
	}
	return cli.WithHint(err, "Nothing was written. The approver runs that with their own "+place.Login+". Then repeat your command.")
}
