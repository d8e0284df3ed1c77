package retentioncmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/record/retention"
)

// coverage is what a scope selects at present. It shows a typing error, which would otherwise protect nothing.
type coverage struct {
	known bool // false for a class, and if the caller may not look
	empty bool
	text  string
}

func coverageOf(ctx context.Context, v target.Ledger, s retention.Scope) coverage {
	switch {
	case s.Kind == retention.OfDataSubject:
		return subjectCoverage(ctx, v.Retention(), s.Value)
	case s.Kind == retention.OfKey:
		for _, err := range v.View().History([]byte(s.Value)) {
			return coverage{err == nil || errors.Is(err, graven.ErrNotFound), err != nil, "1 key"}
		}
	case s.Kind == retention.OfPrefix && s.Value != "":
		return prefixCoverage(v.View(), s.Value)
	}
	return coverage{}
}

func subjectCoverage(ctx context.Context, m retention.Manager, subject string) coverage {
	r, err := m.Shred(ctx, retention.ShredRequest{DataSubject: subject, DryRun: true})
	if err != nil {
		return coverage{known: errors.Is(err, graven.ErrNotFound), empty: true}
	}
	values := 0
	for _, k := range slices.Concat(r.Shredded, r.Blocked, r.Waiting) {
		values += int(k.Values)
	}
	return coverage{true, values == 0, cli.CountOf(values, "value")}
}

func prefixCoverage(w target.View, prefix string) coverage {
	const most = 1000
	var keys []string
	for e, err := range w.List(graven.Query{Prefix: []byte(prefix), Limit: most}) {
		if err != nil {
			return coverage{}
		}
		keys = append(keys, cli.OneLine(cli.FormatKey(e.Key)))
	}
	text := cli.CountOf(len(keys), "key")
	if len(keys) == most {
		text = "at least " + text
	}
	if len(keys) > 3 {
		keys = []string{keys[0], keys[1], "…", keys[len(keys)-1]}
	}
	return coverage{true, len(keys) == 0, text + ": " + strings.Join(keys, ", ")}
}

// say tells the user what a scope selects.
func (c coverage) say(a *cli.App, s retention.Scope) {
	switch {
	case !c.known:
	case c.empty:
		a.Talk("warning: %s selects no current value; check its spelling", cli.OneLine(s.String()))
	default:
		a.Talk("At present that is %s.", c.text)
	}
}

// changeScope is [change] for a command that selects values, and then says what they are.
func changeScope(ctx context.Context, a *cli.App, reason string, s retention.Scope, fn changeFunc) error {
	return target.WithLedger(ctx, a, false, func(v target.Ledger) error {
		return changeIn(ctx, a, v, reason, func(ctx context.Context, m retention.Manager, by retention.Change) (uint64, error) {
			seq, err := fn(ctx, m, by)
			if err == nil {
				coverageOf(ctx, v, s).say(a, s)
			}
			return seq, notFound(err, scopeHint)
		})
	})
}

// previewScope prints what a scope selects, and changes nothing.
func previewScope(ctx context.Context, a *cli.App, s retention.Scope) error {
	return target.WithLedgerAt(ctx, a, "", func(v target.Ledger, _ target.View) error {
		c := coverageOf(ctx, v, s)
		switch {
		case !c.known:
			c.text = "values that were not counted"
		case c.empty:
			c.text = "no current value"
		}
		return a.Print(map[string]any{"dry_run": true, "scope": s, "selects": c.text}, func(w io.Writer) {
			fmt.Fprintf(w, "dry run: %s selects %s\n", cli.OneLine(s.String()), c.text)
		})
	})
}
