package retentioncmd

import (
	"context"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/service/othervaults"
	"graven/record/retention"
)

const (
	scopeSynopsis = "--key KEY | --prefix PREFIX | --table TABLE | --class CLASS | --data-subject SUBJECT | --all"
	scopeHint     = "See the classes, and which of them are encrypted, with: graven retention list"
)

// scopeFlags select the values that a hold, an extension or an event is about.
type scopeFlags struct {
	cmd   *cobra.Command
	names string // of the flags other than --all, for messages
}

func addScopeFlags(cmd *cobra.Command) scopeFlags {
	f := cmd.Flags()
	f.String(string(retention.OfKey), "", "select all versions of this key")
	f.String(string(retention.OfPrefix), "", "select all versions of the keys with this prefix")
	f.String(string(retention.OfTable), "", "select all versions of the rows of this SQL table")
	f.String(string(retention.OfClass), "", "select all values of this class")
	f.String(string(retention.OfDataSubject), "", "select the encrypted values of this data subject")
	f.Bool("all", false, "select every value of the vault")
	allVaultsFlag(cmd)
	return scopeFlags{cmd, "--key, --prefix, --table, --class, --data-subject"}
}

// optional returns the scope that the flags name, or nil if they name none.
func (s scopeFlags) optional() (*retention.Scope, error) {
	var found []retention.Scope
	flags := s.cmd.Flags()
	if all, _ := flags.GetBool("all"); all {
		found = append(found, retention.Scope{Kind: retention.OfPrefix})
	}
	for _, kind := range []retention.ScopeKind{retention.OfKey, retention.OfPrefix, retention.OfTable, retention.OfClass, retention.OfDataSubject} {
		f := flags.Lookup(string(kind))
		if f == nil || !f.Changed {
			continue
		}
		value := f.Value.String()
		if value == "" {
			return nil, cli.Usage("--%s is empty; is a shell variable not set? To select the entire vault, use --all", kind)
		}
		if kind == retention.OfKey || kind == retention.OfPrefix {
			key, err := cli.ParseKey(value)
			if err != nil {
				return nil, err
			}
			value = string(key)
		}
		found = append(found, retention.Scope{Kind: kind, Value: value})
	}
	switch len(found) {
	case 0:
		return nil, nil
	case 1:
		if err := found[0].Check(); err != nil {
			return nil, cli.Usage("%w", err)
		}
		return &found[0], nil
	}
	return nil, cli.Usage("expected only one of %s and --all; run the command once for each", s.names)
}

// dated is optional for a command that also has [cli.DatesFlags]. Dates alone narrow the whole vault.
func (s scopeFlags) dated(a *cli.App) (*retention.Scope, error) {
	scope, err := s.optional()
	if err != nil || !s.cmd.Flags().Changed("since") && !s.cmd.Flags().Changed("until") {
		return scope, err
	}
	dates, err := a.Dates(s.cmd)
	if err != nil {
		return nil, err
	}
	if scope == nil {
		scope = &retention.Scope{Kind: retention.OfPrefix}
	}
	*scope = scope.During(dates)
	if err := scope.Check(); err != nil {
		return nil, cli.Usage("%w", err)
	}
	return scope, nil
}

func (s scopeFlags) missing() error { return cli.Usage("select the values with %s or --all", s.names) }

func (s scopeFlags) required() (retention.Scope, error) {
	scope, err := s.optional()
	if err != nil {
		return retention.Scope{}, err
	}
	if scope == nil {
		return retention.Scope{}, s.missing()
	}
	return *scope, nil
}

// resolve replaces the name of a table, which is written as in SQL, with the one in the ledger. s may be nil.
func resolve(ctx context.Context, v target.Ledger, s *retention.Scope) (err error) {
	if s == nil {
		return nil
	}
	if inner, dates := s.Dates(); inner.Kind == retention.OfTable {
		inner.Value, err = target.TableName(ctx, v, inner.Value)
		*s = inner.During(dates)
	}
	return err
}

// withScope opens the chosen vault for writing, resolves s, and runs fn. It names the other vaults of a data subject,
// as a server does by itself.
func withScope(ctx context.Context, a *cli.App, s *retention.Scope, fn func(target.Ledger) error) error {
	return target.WithOtherVaults(ctx, a, false, func(v target.Ledger, others *othervaults.Search) error {
		if err := resolve(ctx, v, s); err != nil {
			return err
		}
		if others != nil && s != nil {
			a.Warn(others.Uncovered(ctx, v.Name(), *s)...)
		}
		return fn(v)
	})
}

// storedScope replaces the name of a data subject with its pseudonym. That requires an encrypted value of the subject.
func storedScope(ctx context.Context, m retention.Manager, s retention.Scope) (retention.Scope, error) {
	inner, dates := s.Dates()
	if inner.Kind != retention.OfDataSubject {
		return s, nil
	}
	r, err := m.Shred(ctx, retention.ShredRequest{DataSubject: inner.Value, DryRun: true})
	if err != nil {
		return s, err
	}
	return retention.Scope{Kind: retention.OfPseudonym, Value: r.Pseudonym}.During(dates), nil
}
