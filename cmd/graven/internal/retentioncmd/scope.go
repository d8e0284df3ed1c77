package retentioncmd

import (
	"context"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/duration"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
)

const scopeSynopsis = "--key KEY | --prefix PREFIX | --table TABLE | --class CLASS | --data-subject SUBJECT | --all"

var scopeHint = notice.Of("See the classes, and which of them are encrypted, with: ", notice.Run("graven retention list"))

// scopeFlags select the values that a hold, an extension or an event is about.
type scopeFlags struct {
	cmd   *cobra.Command
	names string // of the flags other than --all, for messages
}

func addScopeFlags(cmd *cobra.Command) scopeFlags {
	f := cmd.Flags()
	f.StringArray(string(retention.OfKey), nil, "select all versions of this `key`; repeatable")
	f.StringArray(string(retention.OfPrefix), nil, "select all versions of the keys with this `prefix`; repeatable")
	f.StringArray(string(retention.OfTable), nil, "select all versions of the rows of this SQL `table`; repeatable")
	f.StringArray(string(retention.OfClass), nil, "select all values of this `class`; repeatable")
	f.StringArray(string(retention.OfDataSubject), nil, "select the encrypted values of this data `subject`; repeatable")
	f.Bool("all", false, "select every value of the vault")
	allVaultsFlag(cmd)
	return scopeFlags{cmd, "--key, --prefix, --table, --class, --data-subject"}
}

// optional returns the scopes that the flags name, which are all of one kind. Flags of several kinds could be meant to narrow
// each other, so they are refused.
func (s scopeFlags) optional() (found []retention.Scope, err error) {
	flags := s.cmd.Flags()
	all, _ := flags.GetBool("all")
	if all {
		found = append(found, retention.Scope{Kind: retention.OfPrefix})
	}
	for _, kind := range []retention.ScopeKind{retention.OfKey, retention.OfPrefix, retention.OfTable, retention.OfClass, retention.OfDataSubject} {
		f := flags.Lookup(string(kind))
		if f == nil {
			continue
		}
		for _, value := range f.Value.(pflag.SliceValue).GetSlice() {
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
			scope := retention.Scope{Kind: kind, Value: value}
			if err := scope.Check(); err != nil {
				return nil, cli.Usage("%w", err)
			}
			if all || len(found) > 0 && found[0].Kind != kind {
				return nil, cli.Usage("expected only one of %s and --all; run the command once for each", s.names)
			}
			if !slices.Contains(found, scope) {
				found = append(found, scope)
			}
		}
	}
	return found, nil
}

// dated is optional for a command that also has [cli.DatesFlags]. Dates alone narrow the whole vault.
func (s scopeFlags) dated(a *cli.App) ([]retention.Scope, error) {
	scopes, err := s.optional()
	if err != nil || !s.cmd.Flags().Changed("since") && !s.cmd.Flags().Changed("until") {
		return scopes, err
	}
	dates, err := a.Dates(s.cmd)
	if err != nil {
		return nil, err
	}
	until := s.cmd.Flag("until").Value.String()
	if age, err := duration.Fixed(until); err == nil && age > 0 && s.cmd.Name() == "place" {
		return nil, cli.Usage("--until %s would hold only what is older than that; a hold lasts until its release, so leave --until out, or give a date", cli.Quote(until))
	}
	if len(scopes) == 0 {
		scopes = []retention.Scope{{Kind: retention.OfPrefix}}
	}
	for i := range scopes {
		scopes[i] = scopes[i].During(dates)
		if err := scopes[i].Check(); err != nil {
			return nil, cli.Usage("%w", err)
		}
	}
	return scopes, nil
}

func (s scopeFlags) missing() error { return cli.Usage("select the values with %s or --all", s.names) }

func (s scopeFlags) required() ([]retention.Scope, error) {
	scopes, err := s.optional()
	if err == nil && len(scopes) == 0 {
		err = s.missing()
	}
	return scopes, err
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

// withScope opens the chosen vault for writing, resolves s, and runs fn.
func withScope(ctx context.Context, a *cli.App, s *retention.Scope, fn func(target.Ledger) error) error {
	return target.WithLedger(ctx, a, false, func(v target.Ledger) error {
		if err := resolve(ctx, v, s); err != nil {
			return err
		}
		return fn(v)
	})
}

// storedScope replaces the name of a data subject with its pseudonym. That requires an encrypted value of the subject.
func storedScope(ctx context.Context, m retention.Administrator, s retention.Scope) (retention.Scope, error) {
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
