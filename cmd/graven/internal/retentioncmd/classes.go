package retentioncmd

import (
	"context"
	"io"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/duration"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

func retentionCommand(a *cli.App) *cobra.Command {
	list := func(cmd *cobra.Command, _ []string) error { return listClasses(cmd.Context(), a) }
	return withSubcommands(&cobra.Command{
		Use:   "retention [list | set | bind | unbind | coverage | show | extend | event | approvers | approve | confirm-clock]",
		Short: "Set how long values are kept, and whether they are encrypted",
		Long: "Every write has a retention class, from a binding or from --class. A class says how long its values\n" +
			"must be kept and whether they are encrypted. Nothing can be shredded or disposed of while a period or\n" +
			"a legal hold covers it. See \"graven manual retention\".",
		Example: "  graven retention set trades --keep 6y --mode compliance --encrypt\n" +
			"  graven put t/1 trade.json --class trades --data-subject c-4711\n  graven retention show t/1",
		Args: cli.Args(cobra.NoArgs),
		RunE: list,
	}, &cobra.Command{
		Use:     "list",
		Short:   "List the classes and their rules",
		Long:    "List the classes that have rules, their bindings, the number of legal holds, and the state of the clock\nand the keyring.",
		Example: "  graven retention list\n  graven retention list -o json",
		Args:    cli.Args(cobra.NoArgs),
		RunE:    list,
	}, setCommand(a), bindCommand(a), unbindCommand(a), coverageCommand(a), showCommand(a), extendCommand(a), eventCommand(a),
		approversCommand(a), approveCommand(a), confirmClockCommand(a))
}

// classFlags are the rules that retention set was given.
type classFlags struct {
	keep, deleteAfter, mode, reason, pruneAfter             string
	encrypt, fromEvent, close, noOfficers, override, dryRun bool
	fromOwnDate, freeExpired                                bool
	officers                                                []string
}

func setCommand(a *cli.App) *cobra.Command {
	var o classFlags
	cmd := &cobra.Command{
		Use: "set CLASS [--keep PERIOD] [--delete-after PERIOD] [--mode compliance|governance] [--encrypt] [--from-event | --from-own-date] [--close] " +
			"[--free-expired] [--prune-after PERIOD] [--officer ACTOR]… [--no-officers] [--override --reason TEXT] [--dry-run]",
		Short: "Create a class, or change its rules",
		Long: "Create a retention class, or change its rules. Rules that you do not name stay as they are. The period\n" +
			"and the mode also apply to the values that the class already has. Encryption applies to new values.\n" +
			"The command says what existing data the change makes due, for which it reads the records of the class.\n" +
			"A change that makes stored values due at once requires --override with a --reason.\n\n" +
			"PERIOD has whole numbers with the units y, mo, w, d, h, minutes and s, such as 6y or 1y6mo. It\n" +
			"can also be \"unlimited\", or \"none\", which is the default.\n\n" +
			"--keep is a minimum: nothing can be erased before it ends, and values expire then. --delete-after is an\n" +
			"upper limit: values expire then, and can be erased earlier. With both, --keep is only the minimum. A\n" +
			"legal hold wins over both. For a table, --delete-after requires --encrypt.\n\n" +
			"In compliance mode, nobody can shorten the period or leave the mode. In governance mode, which is the\n" +
			"default, --override with a --reason can. If the class has officers, only they can override it.\n\n" +
			"With --prune-after, graven dispose frees the versions of keys that were replaced or deleted that long\n" +
			"ago. Current versions stay, and so does whatever a period, a lock or a hold keeps.\n\n" +
			"--from-own-date counts the period of a file from the date that graven import --metadata records for it,\n" +
			"which is the importer's claim. Only a new class can choose it.\n\n" +
			"graven dispose frees what has expired. For a class that keeps its expired clear text, which\n" +
			"graven retention list shows, --free-expired switches that on.\n\n" +
			"--encrypt, --close and --free-expired cannot be undone.",
		Example: "  graven retention set trades --keep 6y --mode compliance --encrypt\n" +
			"  graven retention set activity --delete-after 1y --encrypt\n" +
			"  graven retention set main --prune-after 30d\n" +
			"  graven retention set accounts --keep 5y --from-event --officer carol\n" +
			"  graven retention set accounts --keep 3y --override --reason 'new schedule' --actor carol",
		Args: cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) (err error) {
			if err := retention.CheckClassName(argv[0]); err != nil {
				return cli.Usage("%w", err)
			}
			if o.override && record.IsBlank(o.reason) {
				return cli.Usage("--override requires --reason TEXT")
			}
			if o.noOfficers && len(o.officers) > 0 {
				return cli.Usage("--officer and --no-officers cannot be used together")
			}
			if o.dryRun {
				return previewRule(cmd.Context(), a, func(v target.Ledger, rules *retention.Overview) (retention.Action, error) {
					c := classNamed(rules, argv[0])
					err := o.apply(cmd.Flags(), &c)
					return classAction(asStored(v, rules, c)), err
				})
			}
			return target.WithLedger(cmd.Context(), a, false, func(v target.Ledger) error {
				return changeIn(cmd.Context(), a, v, o.reason, func(ctx context.Context, _ retention.Administrator, by retention.Change) (uint64, error) {
					by.Override = o.override
					return setClass(ctx, a, v, argv[0], by, func(c *retention.Class) error { return o.apply(cmd.Flags(), c) })
				})
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.keep, "keep", "", "how long values must be kept, such as 6y, 90d, unlimited or none")
	f.StringVar(&o.deleteAfter, "delete-after", "", "when values expire, such as 1y, or none; they can be erased earlier")
	f.StringVar(&o.pruneAfter, "prune-after", "", "let graven dispose free versions this long after they were replaced or deleted, such as 30d, or none")
	f.StringVar(&o.mode, "mode", "", "who can shorten the period: compliance (nobody) or governance (an override)")
	f.BoolVar(&o.encrypt, "encrypt", false, "encrypt new values, so that they can be shredded")
	f.BoolVar(&o.fromEvent, "from-event", false, "start the period with graven retention event instead of with the write")
	f.BoolVar(&o.fromOwnDate, "from-own-date", false, "for a new class: start the period at a record's own date instead of with the write")
	f.BoolVar(&o.freeExpired, "free-expired", false, "for a class that keeps its expired clear text: let graven dispose destroy that")
	f.BoolVar(&o.close, "close", false, "accept no more values in this class, permanently")
	f.StringArrayVar(&o.officers, "officer", nil, "an actor who may override governance mode; repeat it to name all of them")
	f.BoolVar(&o.noOfficers, "no-officers", false, "let any actor override governance mode again")
	f.BoolVar(&o.override, "override", false, "allow a change that weakens a class in governance mode, or makes stored values due")
	f.BoolVar(&o.dryRun, "dry-run", false, dryRunOfRule)
	reasonFlag(cmd, &o.reason)
	return cmd
}

// apply changes the rules of c that the command line names.
func (o *classFlags) apply(flags *pflag.FlagSet, c *retention.Class) (err error) {
	if flags.Changed("keep") {
		if c.Keep, err = duration.Period(o.keep); err != nil {
			return cli.Usage("--keep: %w", err)
		}
	}
	if flags.Changed("delete-after") {
		if c.DeleteAfter, err = periodOrNone("--delete-after", o.deleteAfter, "remove the limit"); err != nil {
			return err
		}
	}
	if flags.Changed("prune-after") {
		if c.PruneAfter, err = periodOrNone("--prune-after", o.pruneAfter, "switch pruning off"); err != nil {
			return err
		}
	}
	if flags.Changed("mode") {
		c.Mode = retention.Mode(o.mode)
	}
	if flags.Changed("encrypt") {
		c.Encrypt = o.encrypt
	}
	if flags.Changed("from-event") {
		c.FromEvent = o.fromEvent
	}
	if flags.Changed("from-own-date") {
		c.FromOwnDate = o.fromOwnDate
	}
	if flags.Changed("free-expired") {
		if !o.freeExpired {
			return cli.Usage("a class cannot stop freeing what expires; to keep values longer, raise --keep, or place a hold")
		}
		c.FreeExpired = true
	}
	if flags.Changed("close") {
		c.Closed = o.close
	}
	if o.noOfficers || len(o.officers) > 0 {
		c.Officers = slices.Compact(slices.Sorted(slices.Values(o.officers)))
	}
	if err := c.Check(); err != nil {
		return cli.Usage("%w", err)
	}
	return nil
}

// periodOrNone refuses a period of zero, which would mean "never" instead of "at once". none says what that word does.
func periodOrNone(flag, text, none string) (retention.Period, error) {
	p, err := duration.Period(text)
	if err != nil {
		return p, cli.Usage("%s: %w", flag, err)
	}
	if p.IsZero() && !strings.EqualFold(strings.TrimSpace(text), "none") {
		return p, cli.Usage("%s %q: the shortest period is 1s; write none to %s", flag, text, none)
	}
	return p, nil
}

// asStored returns the rules that the vault makes of c.
func asStored(v target.Ledger, o *retention.Overview, c retention.Class) retention.Class {
	var earlier *retention.Class
	if i := slices.IndexFunc(o.Classes, func(e retention.Class) bool { return e.Name == c.Name }); i >= 0 {
		earlier = &o.Classes[i]
	}
	return retain.WithFreeing(c, earlier, c.Name == target.DefaultClass(v))
}

func setClass(ctx context.Context, a *cli.App, v target.Ledger, name string, by retention.Change, amend func(*retention.Class) error) (uint64, error) {
	m := v.Retention()
	o, err := m.Overview(ctx)
	if err != nil {
		return 0, err
	}
	before := retention.Class{Name: name, Mode: retention.Governance}
	i := slices.IndexFunc(o.Classes, func(c retention.Class) bool { return c.Name == name })
	if i >= 0 {
		before = o.Classes[i]
	}
	c := before
	if err := amend(&c); err != nil {
		return 0, err
	}
	if c = asStored(v, o, c); i >= 0 && reflect.DeepEqual(c, before) {
		a.Talk("Class %s already has these rules, so nothing was written: %s.", name, describeClass(c))
		return 0, a.Print(map[string]bool{"unchanged": true}, func(io.Writer) {})
	}
	effect := forecastOf(ctx, m, classAction(c))
	seq, err := m.SetClass(ctx, c, by)
	defer effect.say(a, err)
	if err != nil {
		return 0, err
	}
	a.Talk("Class %s: %s.", name, describeClass(c))
	if i < 0 && len(o.Classes) > 0 && name != target.DefaultClass(v) {
		a.Talk("This is a new class.")
	}
	if c.Expires() {
		a.Talk("%s", clockNote(o.Clock))
	}
	if c.HasLimit() && !before.HasLimit() {
		a.Talk("Expired values are destroyed by graven dispose, or by graven serve --dispose-every. Run one of them daily.")
	}
	if c.PruneAfter != before.PruneAfter && !c.PruneAfter.IsZero() {
		a.Talk("Old versions are freed by graven dispose, or by graven serve --dispose-every. Their bytes cannot be recovered then.")
		if c.Expires() {
			a.Talk("warning: the class also has a period. When that ends, %s destroys current values too", notice.Run("graven dispose"))
		}
		if name != target.DefaultClass(v) && !slices.ContainsFunc(o.Bindings, func(b retention.Binding) bool { return b.Class == name }) {
			a.Talk("note: nothing is bound to this class, so it has only values that name it. S3 objects are in class %s; choose a bucket with --vault", target.DefaultClass(v))
		}
	}
	if c.FromOwnDate && !before.FromOwnDate {
		a.Talk("A file has its own date only if graven import --metadata stores it, with --mail-dates for mail. Other values count from their write.\n" +
			"A file that is older than the period has expired when it arrives, so place your holds before the next disposal.")
	}
	if c.Encrypt && !before.Encrypt {
		a.Talk("Encrypted values can be read only with the data keys in the vault's keyring, so back those up after you write.\n%s", target.SaveKeysAdvice(ctx, a))
	}
	return seq, nil
}

// describeClass says the rules of a class in words.
func describeClass(c retention.Class) string {
	period, start := "", " after the write"
	if c.FromEvent {
		start = " after an event"
	} else if c.FromOwnDate {
		start = " after a record's own date"
	}
	switch {
	case c.Keep.Unlimited:
		period = "kept without a limit"
	case c.FromEvent && c.Keep.IsZero():
		period = "kept until an event"
	case c.Keep.IsZero() && c.HasLimit():
		period = "no minimum period"
	case c.Keep.IsZero():
		period = "no retention period"
	default:
		period = "kept for " + c.Keep.Words() + start
	}
	if c.HasLimit() {
		period += ", deleted " + c.DeleteAfter.Words() + start
	}
	parts := []string{period, string(c.Mode) + " mode", "not encrypted"}
	if c.Encrypt {
		parts[2] = "encrypted"
	}
	if c.Closed {
		parts = append(parts, "closed")
	}
	if c.Expires() && !c.Encrypt && !c.Closed && !c.FreeExpired {
		parts = append(parts, "expired clear text is kept")
	}
	if !c.PruneAfter.IsZero() {
		parts = append(parts, "old versions pruned after "+c.PruneAfter.Words())
	}
	if len(c.Officers) > 0 {
		parts = append(parts, "officers: "+strings.Join(c.Officers, ", "))
	}
	return cli.OneLine(strings.Join(parts, ", "))
}

func listClasses(ctx context.Context, a *cli.App) error {
	return read(ctx, a, func(m retention.Administrator) error {
		o, err := m.Overview(ctx)
		if err != nil {
			return err
		}
		if o.Classes == nil {
			o.Classes = []retention.Class{}
		}
		return a.PrintReport(o, func(w io.Writer) {
			for _, c := range o.Classes {
				field(w, "class", "%s: %s", c.Name, describeClass(c))
			}
			if len(o.Classes) == 0 {
				field(w, "class", "none has rules; create one with: %s", notice.Run("graven retention set CLASS --keep PERIOD"))
			}
			for _, b := range o.Bindings {
				field(w, "binding", "%v", b)
			}
			for _, rule := range o.PruneRules {
				field(w, "lifecycle", "%v", rule)
			}
			if !o.Approvers.IsZero() {
				field(w, "approvals", "%v", o.Approvers)
			}
			field(w, "holds", "%d", o.Holds)
			printClock(w, o.Now, o.Clock)
			field(w, "keyring", "%s", describeKeyring(o.Keyring))
			printWarnings(w, o.Warnings)
		})
	})
}

// field writes one labelled line, as graven status does.
func field(w io.Writer, label, format string, args ...any) {
	cli.Fprintf(w, "%-10s %s\n", label, notice.Sprintf(format, args...).Map(cli.OneLine))
}

func printWarnings(w io.Writer, warnings []notice.Notice) {
	for _, text := range warnings {
		field(w, "warning", "%s", text)
	}
}
