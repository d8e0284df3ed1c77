package retentioncmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

const dryRunOfRule = "show what existing data the change makes due, and write nothing; it may still be refused"

// forecast is what a change of the rules does to existing data, or why that is unknown. A change does not depend on it,
// because the caller may lack the right to read.
type forecast struct {
	effect *retention.Effect
	err    error
}

func forecastOf(ctx context.Context, m retention.Administrator, action retention.Action) (f forecast) {
	f.effect, f.err = m.Effect(ctx, action)
	return f
}

func classAction(c retention.Class) retention.Action {
	return retain.OverrideAction(retain.ClassPrefix+c.Name, &retain.Note{Class: &c})
}

func bindAction(b retention.Binding) retention.Action {
	return retain.OverrideAction(retain.BindKey(b.Scope), &retain.Note{Binding: &b})
}

func forecastEvent(ctx context.Context, m retention.Administrator, s retention.Scope) forecast {
	s, err := storedScope(ctx, m, s)
	if errors.Is(err, base.ErrNotFound) {
		return forecast{effect: &retention.Effect{}}
	}
	if err != nil {
		return forecast{err: err}
	}
	return forecastOf(ctx, m, retain.OverrideAction(retain.EventPrefix+retain.ScopeText(s), &retain.Note{}))
}

// lines has a line for each place, under a heading for each outcome.
func (f forecast) lines() (lines []string) {
	if f.err != nil {
		return []string{"note: the existing data that this change makes due was not counted: " + cli.OneLine(f.err.Error())}
	}
	for _, group := range []struct {
		heading string
		places  []retention.PlaceCount
	}{
		{"is due for destruction at once", f.effect.Due},
		{"becomes due sooner than before, but not at once", f.effect.Later},
		{"is past its period; in clear text, it is due only in the blocks of a closed class, or with --free-expired", f.effect.Unkept},
		{"gets a delete marker at the next disposal", f.effect.Deleted},
	} {
		if len(group.places) > 0 {
			lines = append(lines, "With this change, existing data "+group.heading+":")
		}
		for _, p := range group.places {
			lines = append(lines, "  "+placeText(p))
		}
	}
	if len(f.effect.Due) > 0 {
		lines = append(lines, "A due value stays while it shares its data key with one that must be kept. In clear text, the same holds for its block.")
	}
	return lines
}

func (f forecast) String() string {
	if lines := f.lines(); len(lines) > 0 {
		return strings.Join(lines, "\n")
	}
	return "This change makes no existing data due."
}

// say prints the forecast of a change that was attempted with a result. Whoever is refused may ask for an approval next,
// and should know for what. In JSON, a failure prints only its error.
func (f forecast) say(a *cli.App, result error) {
	refused := errors.Is(result, base.ErrDenied) && f.err == nil && len(f.lines()) > 0 && !a.JSON()
	if result == nil || refused {
		a.Talk("%v", f)
	}
}

// previewRule is the dry run of the change that propose returns.
func previewRule(ctx context.Context, a *cli.App, propose func(target.Ledger, *retention.Overview) (retention.Action, error)) error {
	return target.WithLedgerAt(ctx, a, "", func(v target.Ledger, _ target.View) error {
		o, err := v.Retention().Overview(ctx)
		if err != nil {
			return err
		}
		action, err := propose(v, o)
		if err != nil {
			return err
		}
		text, err := explainOverride(o, action)
		if err != nil {
			return err
		}
		f := forecastOf(ctx, v.Retention(), action)
		if f.err != nil {
			return f.err
		}
		a.Unverified("this count")
		return a.Print(map[string]any{"dry_run": true, "action": action, "effect": f.effect}, func(w io.Writer) {
			fmt.Fprintf(w, "dry run: %s\n%v\n", text, f)
		})
	})
}
