package retentioncmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/appendonly"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/filing"
	"graven/internal/sql/syntax"
)

// bindingFlags are those that bind and unbind share.
type bindingFlags struct {
	scopeFlags
	reason   string
	override bool
}

func addBindingFlags(cmd *cobra.Command) *bindingFlags {
	o, f := &bindingFlags{scopeFlags: scopeFlags{cmd, "--prefix, --table"}}, cmd.Flags()
	f.StringArray(string(retention.OfPrefix), nil, "the keys with this `prefix`; repeatable")
	f.StringArray(string(retention.OfTable), nil, "the rows of this SQL `table`; repeatable")
	f.Bool("all", false, "all keys, appended values and tables that have no other binding")
	f.BoolVar(&o.override, "override", false, "allow a change that protects later values less")
	reasonFlag(cmd, &o.reason)
	return o
}

func (o *bindingFlags) scopes() ([]retention.Scope, error) {
	if o.override && record.IsBlank(o.reason) {
		return nil, cli.Usage("--override requires --reason TEXT")
	}
	return o.required()
}

func bindCommand(a *cli.App) *cobra.Command {
	var b retention.Binding
	cmd := &cobra.Command{
		Use: "bind CLASS (--prefix PREFIX | --table TABLE | --all) [--require-subject | --subject-segment N | --subject-column COLUMN] " +
			"[--override --reason TEXT] [--dry-run]",
		Short: "Give a class to everything written under a prefix or into a table",
		Long: "Bind CLASS to a key prefix or a SQL table. Every way of writing then gets the class without a flag, and\n" +
			"a write that names another class is refused. The longest prefix decides. The table need not exist yet.\n" +
			"Values that are already stored keep their protection. An encrypted class also takes the current rows of\n" +
			"a table, and the command says how many of them then expire.\n\n" +
			"--subject-segment counts the parts of a key between slashes, from 1. Keys cannot be erased, so use\n" +
			"an opaque id there.\n\n" +
			"A binding that protects later values less than the present one requires --override.",
		Example: "  graven retention bind patients --prefix patients/ --require-subject\n" +
			"  graven retention bind patients --prefix charts/ --subject-segment 2\n" +
			"  graven retention bind orders --table orders --subject-column customer",
		Args: cli.Args(cobra.ExactArgs(1)),
	}
	o, f := addBindingFlags(cmd), cmd.Flags()
	f.BoolVar(&b.RequireSubject, "require-subject", false, "refuse values without a data subject")
	f.IntVar(&b.SubjectSegment, "subject-segment", 0, "take the data subject from part `N` of the key")
	f.StringVar(&b.SubjectColumn, "subject-column", "", "take the data subject from this column of the table")
	dryRun := f.Bool("dry-run", false, dryRunOfRule)
	cmd.RunE = func(cmd *cobra.Command, argv []string) error {
		scopes, err := o.scopes()
		if err != nil {
			return err
		}
		if err := cli.RefuseEmpty(cmd, "subject-column"); err != nil {
			return err
		}
		if f.Changed("subject-segment") && b.SubjectSegment == 0 {
			return cli.Usage("--subject-segment counts from 1")
		}
		b.Class, b.RequireSubject = argv[0], b.RequireSubject && b.SubjectSegment == 0 && b.SubjectColumn == "" // these imply it
		for _, b.Scope = range scopes {
			if err := b.Check(); err != nil {
				return cli.Usage("%w", err)
			}
		}
		return eachScope(cmd, a, scopes, func(ctx context.Context, s step) error {
			if b.Scope = s.scope; *dryRun {
				return previewBinding(ctx, a, b)
			}
			// A prefix in another letter case is accepted only after that of the stored keys is bound.
			if retain.IsRehearsal(ctx) && slices.ContainsFunc(scopes[:slices.Index(scopes, s.scope)], func(earlier retention.Scope) bool {
				return earlier.Kind == retention.OfPrefix && strings.EqualFold(earlier.Value, s.scope.Value)
			}) {
				return nil
			}
			return withScope(ctx, a, &b.Scope, func(v target.Ledger) error {
				return changeIn(ctx, a, v, o.reason, func(ctx context.Context, _ retention.Administrator, by retention.Change) (uint64, error) {
					by.Override = o.override
					return bind(ctx, a, v, b, by)
				})
			})
		})
	}
	return cmd
}

func previewBinding(ctx context.Context, a *cli.App, b retention.Binding) error {
	return previewRule(ctx, a, func(v target.Ledger, o *retention.Overview) (retention.Action, error) {
		hasRules := slices.ContainsFunc(o.Classes, func(c retention.Class) bool { return c.Name == b.Class })
		if !hasRules && b.Class != target.DefaultClass(v) {
			return retention.Action{}, notFound(fmt.Errorf("class %q: %w", b.Class, base.ErrNotFound), "Create the class first: ", notice.Run("graven retention set %s", b.Class))
		}
		err := resolve(ctx, v, &b.Scope)
		b.SubjectColumn = columnName(v.View(), b)
		return bindAction(b), err
	})
}

func bind(ctx context.Context, a *cli.App, v target.Ledger, b retention.Binding, by retention.Change) (uint64, error) {
	o, err := v.Retention().Overview(ctx)
	if err != nil {
		return 0, err
	}
	b.SubjectColumn = columnName(v.View(), b)
	onlyKeys := b.Scope.Kind == retention.OfPrefix && b.Scope.Value != "" // an interrupted bind may have left tables to alter
	if onlyKeys && slices.Contains(o.Bindings, b) {
		if retain.IsRehearsal(ctx) {
			return 0, nil
		}
		a.Talk("This binding exists, so nothing was written: %s.", cli.OneLine(b.String()))
		return 0, a.Print(map[string]bool{"unchanged": true}, func(io.Writer) {})
	}
	effect := forecastOf(ctx, v.Retention(), bindAction(b))
	seq, err := v.Retention().Bind(ctx, b, by)
	if seq == 0 && err == nil {
		return 0, nil
	}
	defer effect.say(a, err)
	class := classNamed(o, b.Class)
	if err != nil && b.NeedsSubject() && !class.Encrypt {
		return 0, cli.WithHint(err, "A data subject requires an encrypted class: ", notice.Run("graven retention set %s --encrypt", b.Class))
	} else if err != nil {
		return 0, notFound(err, "Create the class first: ", notice.Run("graven retention set %s", b.Class))
	}
	a.Talk("From now on, %s.\nClass %s: %s.", cli.OneLine(b.String()), b.Class, describeClass(class))
	switch c := coverageOf(ctx, v, b.Scope); {
	case c.noTable:
		a.Talk("warning: %s does not exist yet; it gets the class when it is created", cli.OneLine(b.Scope.String()))
	case b.Scope.Kind == retention.OfTable && class.Encrypt:
		a.Talk("warning: the table's current rows (%s) have the class, but earlier versions keep their old protection, and primary keys and indexed columns stay readable; see %s", cmp.Or(c.text, "not counted"), notice.Run("graven retention coverage"))
	case c.known && !c.empty:
		a.Talk("warning: what is already stored keeps its old protection (%s); see %s", c.text, notice.Run("graven retention coverage"))
	case !c.known:
		a.Talk("note: what is already stored keeps its old protection; see %s", notice.Run("graven retention coverage"))
	}
	if b.SubjectSegment != 0 {
		a.Talk("note: keys cannot be erased, so the subject in segment %d stays readable after a shred; use an opaque id there", b.SubjectSegment)
	}
	if usual := classNamed(o, target.DefaultClass(v)); filing.Of(o).Weaker(b.Class, usual.Name) != "" {
		a.Talk("warning: class %s is weaker than the default class %s (%s)", b.Class, usual.Name, describeClass(usual))
	}
	return seq, nil
}

// columnName reads a binding's subject column as SQL does, unless the table has a column with exactly that name.
func columnName(w target.View, b retention.Binding) string {
	n, err := syntax.ParseName(b.SubjectColumn)
	if err != nil || n.Schema != "" {
		return b.SubjectColumn
	}
	if d, err := definitionOf(w, b.Scope.Value); err == nil && slices.ContainsFunc(d.Columns, func(c appendonly.Column) bool { return c.Name == b.SubjectColumn }) {
		return b.SubjectColumn
	}
	return n.Name
}

// classNamed returns the rules of a class, which may have none.
func classNamed(o *retention.Overview, name string) retention.Class {
	if i := slices.IndexFunc(o.Classes, func(c retention.Class) bool { return c.Name == name }); i >= 0 {
		return o.Classes[i]
	}
	return retention.Class{Name: name, Mode: retention.Governance}
}

func unbindCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "unbind (--prefix PREFIX | --table TABLE | --all) [--override --reason TEXT]",
		Short: "Remove the binding of a prefix or a table",
		Long: "Remove one binding. Stored values keep their class. It requires --override, unless a wider binding\n" +
			"protects later values as well. --all removes the binding that was made with --all.",
		Example: "  graven retention unbind --prefix patients/ --override --reason 'moved to charts/'",
		Args:    cli.Args(cobra.NoArgs),
	}
	o := addBindingFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		scopes, err := o.scopes()
		if err != nil {
			return err
		}
		return eachScope(cmd, a, scopes, func(ctx context.Context, at step) error {
			s := at.scope
			return change(ctx, a, o.reason, &s, func(ctx context.Context, m retention.Administrator, by retention.Change) (uint64, error) {
				by.Override = o.override
				effect := forecastOf(ctx, m, retain.OverrideAction(retain.BindKey(s), nil))
				seq, err := m.Unbind(ctx, s, by)
				if seq == 0 && err == nil {
					return 0, nil
				}
				defer effect.say(a, err)
				if err == nil {
					a.Talk("The binding of %s is removed. Stored values keep their class.", cli.OneLine(s.String()))
				}
				return seq, notFound(err, "See the bindings with: ", notice.Run("graven retention list"))
			})
		})
	}
	return cmd
}
