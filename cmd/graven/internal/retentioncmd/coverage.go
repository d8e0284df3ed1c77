package retentioncmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/errreason"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// coverage is what a scope selects at present.
type coverage struct {
	known bool // false for a class, and if the caller may not look
	empty bool
	text  string
	// deleted counts the deleted keys under a prefix, which empty and text leave out.
	deleted string
	// gone counts those of the counted keys whose newest value is erased or missing.
	gone int
	// noTable is set for the name of a table that does not exist.
	noTable bool
}

func coverageOf(ctx context.Context, v target.Ledger, s retention.Scope) coverage {
	switch {
	case s.Kind == retention.OfTable:
		return tableCoverage(v.View(), s.Value)
	case s.Kind == retention.OfDataSubject:
		return subjectCoverage(ctx, v.Retention(), s.Value)
	case s.Kind == retention.OfKey:
		w := v.View()
		for e, err := range w.History([]byte(s.Value)) {
			return coverage{known: err == nil || errors.Is(err, base.ErrNotFound), empty: err != nil, text: "1 key", gone: countGone(w, e)}
		}
	case s.Kind == retention.OfPrefix && s.Value != "":
		return prefixCoverage(v.View(), s.Value)
	}
	return coverage{}
}

// countGone returns 1 if the value of a version is known to be erased or missing, and otherwise 0.
func countGone(w target.View, e ledger.Entry) int {
	if !e.Live {
		return 0
	}
	if where, err := w.LocateEntry(e); err != nil || !where.Gone() {
		return 0
	}
	return 1
}

func subjectCoverage(ctx context.Context, m retention.Administrator, subject string) coverage {
	r, err := m.Shred(ctx, retention.ShredRequest{DataSubject: subject, DryRun: true})
	if err != nil {
		return coverage{known: errors.Is(err, base.ErrNotFound), empty: true}
	}
	values := 0
	for _, k := range slices.Concat(r.Shredded, r.Blocked, r.Waiting) {
		values += int(k.Values)
	}
	return coverage{known: true, empty: values == 0, text: cli.CountOf(values, "value")}
}

// maxCounted bounds the keys or rows that are read to describe a scope.
const maxCounted = 1000

func definitionOf(w target.View, table string) (*retain.Definition, error) {
	tables, key := w.Tables(), retain.DefinitionKey(table)
	e, err := tables.Get(w.Seq(), key)
	if err != nil {
		return nil, err
	}
	text, err := tables.Bytes(e)
	if err != nil {
		return nil, err
	}
	return retain.ParseDefinition(key, text)
}

func tableCoverage(w target.View, name string) coverage {
	d, err := definitionOf(w, name)
	if err != nil {
		absent := errors.Is(err, base.ErrNotFound)
		return coverage{known: absent, empty: true, noTable: absent}
	}
	rows := 0
	for _, err := range w.Tables().List(w.Seq(), []byte(d.RowPrefix())) {
		if err != nil {
			return coverage{}
		}
		if rows++; rows == maxCounted {
			return coverage{known: true, text: "at least " + cli.CountOf(rows, "row")}
		}
	}
	return coverage{known: true, empty: rows == 0, text: cli.CountOf(rows, "row")}
}

// sayRecords tells the user which records a range of dates has.
func sayRecords(a *cli.App, w target.View, d retention.Dates) {
	ends := []uint64{0, w.Seq() + 1}
	for i, bound := range []time.Time{d.From, d.Before} {
		if bound.IsZero() {
			continue
		}
		switch past, err := w.AtTime(bound.Add(-time.Nanosecond)); {
		case err == nil:
			ends[i] = past.Seq() + 1
		case errors.Is(err, base.ErrNotFound):
			ends[i] = 0
		default:
			return
		}
	}
	if ends[0] < ends[1] {
		a.Talk("The dates narrow the hold to what records %d to %d wrote, so far.", ends[0], ends[1]-1)
	}
	a.Talk("It also keeps a file that was imported with --metadata if its recorded modification time is within the dates, and events that may have happened then.")
}

func prefixCoverage(w target.View, prefix string) coverage {
	var keys []string
	gone := 0
	for e, err := range w.List(ledger.Query{Prefix: []byte(prefix), Limit: maxCounted}) {
		if err != nil {
			return coverage{}
		}
		keys = append(keys, cli.OneLine(cli.FormatKey(e.Key)))
		gone += countGone(w, e)
	}
	text := cli.CountOf(len(keys), "key")
	if len(keys) == maxCounted {
		text = "at least " + text
	}
	if len(keys) > 3 {
		keys = []string{keys[0], keys[1], "…", keys[len(keys)-1]}
	}
	return coverage{known: true, empty: len(keys) == 0, text: text + ": " + strings.Join(keys, ", "), deleted: deletedUnder(w, prefix), gone: gone}
}

// deletedUnder describes the deleted keys under a prefix, whose earlier values the scope selects too. It returns "" if
// it finds none.
func deletedUnder(w target.View, prefix string) string {
	listed, deleted := 0, 0
	for e, err := range w.List(ledger.Query{Prefix: []byte(prefix), Limit: maxCounted, Deleted: true}) {
		if err != nil {
			return ""
		}
		if listed++; !e.Live {
			deleted++
		}
	}
	switch {
	case deleted == 0:
		return ""
	case listed == maxCounted:
		return "at least " + cli.CountOf(deleted, "deleted key")
	}
	return cli.CountOf(deleted, "deleted key")
}

func (c coverage) sayDeleted(a *cli.App) {
	if c.deleted != "" {
		a.Talk("The selection includes the earlier values of %s.", c.deleted)
	}
}

// say tells the user what a scope selects.
func (c coverage) say(a *cli.App, s retention.Scope) {
	switch _, _, namesHours := retain.HeldHours(s); {
	case !c.known:
	case namesHours:
		a.Talk("Filed under these dates so far: %s.", strings.TrimSuffix(c.text, ": "))
		a.Talk("A hold also keeps the events of other hours that may have happened or arrived then.")
	case c.empty:
		a.Talk("At present %s selects no current value.", cli.OneLine(s.String()))
	default:
		a.Talk("At present that is %s.", c.text)
	}
	if c.gone > 0 {
		a.Talk("warning: the newest value of %s among these is already erased or missing, and this does not bring it back", cli.CountOf(c.gone, "key"))
	}
	c.sayDeleted(a)
}

// sayEarlierVersions follows a hold or an extension.
func sayEarlierVersions(a *cli.App, s retention.Scope) {
	if inner, _ := s.Dates(); inner.Kind == retention.OfDataSubject {
		a.Talk("That includes any versions of the subject's keys, rows and events from before their binding, which are not counted here.")
	}
}

// changeScope is [change] for a command that selects values, and then says what they are.
func changeScope(ctx context.Context, a *cli.App, reason string, s *retention.Scope, others respelled, fn func(context.Context, target.Ledger, retention.Change) (uint64, error)) error {
	return withScope(ctx, a, s, func(v target.Ledger) error {
		return changeIn(ctx, a, v, reason, func(ctx context.Context, _ retention.Administrator, by retention.Change) (uint64, error) {
			seq, err := fn(ctx, v, by)
			s, dates := s.Dates()
			if err != nil && !errors.Is(err, errreason.EmptyDates) && (s.Kind == retention.OfClass || s.Kind == retention.OfDataSubject) {
				return seq, notFound(err, scopeHint)
			} else if err != nil || seq == 0 {
				return seq, notFound(err, "")
			}
			c, found := coverageOf(ctx, v, s), others.say(ctx, a, v, s)
			if dates.IsZero() && !(c.empty && found) { // its count ignores dates and other spellings
				c.say(a, s)
			}
			if !dates.IsZero() {
				sayRecords(a, v.View(), dates)
			}
			return seq, nil
		})
	})
}

// previewEvent prints what the event of a scope selects and makes due, and changes nothing.
func previewEvent(ctx context.Context, a *cli.App, s retention.Scope) error {
	return target.WithLedgerAt(ctx, a, "", func(v target.Ledger, _ target.View) error {
		if err := resolve(ctx, v, &s); err != nil {
			return err
		}
		c := coverageOf(ctx, v, s)
		switch {
		case !c.known:
			c.text = "values that were not counted"
		case c.empty:
			c.text = "no current value"
		}
		c.sayDeleted(a)
		missesRespelled.say(ctx, a, v, s)
		f := forecastEvent(ctx, v.Retention(), s)
		return a.Print(map[string]any{"dry_run": true, "scope": s, "selects": c.text, "effect": f.effect}, func(w io.Writer) {
			fmt.Fprintf(w, "dry run: %s selects %s\n%v\n", cli.OneLine(s.String()), c.text, f)
		})
	})
}
