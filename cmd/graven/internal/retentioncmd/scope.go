package retentioncmd

import (
	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/record/retention"
)

const (
	scopeSynopsis = "--key KEY | --prefix PREFIX | --class CLASS | --data-subject SUBJECT | --all"
	scopeHint     = "See the classes, and which of them are encrypted, with: graven retention list"
)

// scopeFlags select the values that a hold, an extension or an event is about.
type scopeFlags struct{ cmd *cobra.Command }

func addScopeFlags(cmd *cobra.Command) scopeFlags {
	f := cmd.Flags()
	f.String(string(retention.OfKey), "", "select all versions of this key")
	f.String(string(retention.OfPrefix), "", "select all versions of the keys with this prefix")
	f.String(string(retention.OfClass), "", "select all values of this class")
	f.String(string(retention.OfDataSubject), "", "select the encrypted values of this data subject")
	f.Bool("all", false, "select every value of the vault")
	return scopeFlags{cmd}
}

// optional returns the scope that the flags name, or nil if they name none.
func (s scopeFlags) optional() (*retention.Scope, error) {
	var found []retention.Scope
	flags := s.cmd.Flags()
	if all, _ := flags.GetBool("all"); all {
		found = append(found, retention.Scope{Kind: retention.OfPrefix})
	}
	for _, kind := range []retention.ScopeKind{retention.OfKey, retention.OfPrefix, retention.OfClass, retention.OfDataSubject} {
		f := flags.Lookup(string(kind))
		if !f.Changed {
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
	return nil, cli.Usage("expected only one of --key, --prefix, --class, --data-subject and --all; run the command once for each")
}

func (s scopeFlags) required() (retention.Scope, error) {
	scope, err := s.optional()
	if err != nil {
		return retention.Scope{}, err
	}
	if scope == nil {
		return retention.Scope{}, cli.Usage("select the values with --key, --prefix, --class, --data-subject or --all")
	}
	return *scope, nil
}
