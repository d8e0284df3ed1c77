package data

// An export selects by bytes, so it says which keys it leaves out although they look the same.

import (
	"context"
	"slices"

	"graven/audit/pack"
	"graven/audit/pack/export"
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/spelling"
	"graven/record/retention"
)

// warnOfSpellings leaves out the spellings that the export selects too.
func warnOfSpellings(a *cli.App, w target.View, prefix string, selected ...string) {
	others, err := target.OtherSpellings(w, prefix)
	if err != nil {
		a.Talk("warning: keys that look like %s but have another Unicode spelling are left out, and were not searched for: %s", cli.FormatKey([]byte(prefix)), cli.OneLine(err.Error()))
	}
	for _, other := range slices.DeleteFunc(others, func(other string) bool { return slices.Contains(selected, other) }) {
		a.Talk("warning: left out the keys that begin with another Unicode spelling of %s; export them too, with --prefix %s", cli.FormatKey([]byte(prefix)), target.ExactPrefix(other))
	}
}

// warnOfKeptOmissions names what a package leaves out, although its prefix was probably meant to cover it. A server before
// release 0.5.0 also leaves out what a hold keeps in another spelling, or by a file's own date.
func warnOfKeptOmissions(ctx context.Context, a *cli.App, r *pack.Report) {
	prefix, matter := string(r.Selection.Prefix), r.Selection.Hold
	if a.Conf.Server == "" || slices.Contains(r.Notes, export.RespelledNote) || slices.Contains(r.Notes, export.OwnDatesNote) {
		matter = ""
	}
	if matter == "" && spelling.Usual(prefix) == "" {
		return
	}
	err := target.WithLedger(ctx, a, true, func(v target.Ledger) error {
		if warnOfSpellings(a, v.View(), prefix); matter == "" {
			return nil
		}
		holds, err := v.Retention().Holds(ctx, r.Position)
		var names []string
		hasDates := false
		for _, h := range slices.DeleteFunc(holds, func(h retention.Hold) bool { return h.Matter != matter }) {
			if s, dates := h.Scope.Dates(); !dates.IsZero() {
				hasDates = true
			} else if s.Kind == retention.OfPrefix || s.Kind == retention.OfKey {
				names = append(names, s.Value)
			}
		}
		if hasDates {
			a.Talk("note: no file is in the package because of its own date; if you expect some, check that the server has release 0.5.0 or later")
		}
		for _, name := range names {
			warnOfSpellings(a, v.View(), name, names...)
		}
		return err
	})
	if err != nil {
		a.Talk("warning: keys with another Unicode spelling may be left out, and were not searched for: %s", cli.OneLine(err.Error()))
	}
}
