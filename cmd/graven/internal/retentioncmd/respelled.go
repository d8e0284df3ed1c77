package retentioncmd

import (
	"context"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/record/retention"
)

// respelled says whether a change applies to keys that look like its selection, but have another Unicode spelling.
type respelled bool

const (
	keepsRespelled  respelled = true  // a hold or an extension
	missesRespelled respelled = false // an event, which leads to destruction
)

// say tells the user of the other spellings that the vault has, and reports whether the change applies to some.
func (applies respelled) say(ctx context.Context, a *cli.App, v target.Ledger, s retention.Scope) (found bool) {
	if s.Kind != retention.OfKey && s.Kind != retention.OfPrefix {
		return false
	}
	others, _ := target.OtherSpellings(v.View(), s.Value) // the caller may lack the right to list
	for _, other := range others {
		c := coverageOf(ctx, v, retention.Scope{Kind: s.Kind, Value: other})
		switch {
		case c.empty && c.deleted == "":
		case bool(applies):
			found = true
			a.Talk("It also covers another Unicode spelling that looks the same, %+q, which has %s.", other, c.text)
		default:
			a.Talk("warning: this does not apply to another Unicode spelling that looks the same, which has %s; select that with --%s %s", c.text, s.Kind, target.ExactPrefix(other))
		}
	}
	return found
}
