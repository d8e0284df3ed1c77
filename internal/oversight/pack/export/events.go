package export

import (
	"fmt"

	"graven/internal/engine/ledger"
	"graven/internal/events/eventlog"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/layout"
)

// asSearched returns a selection whose query has the aliases that a search adds. It refuses what a search refuses.
func asSearched(s pack.Selection) (pack.Selection, error) {
	if s.Events != nil {
		search, err := events.NewSearch(*s.Events)
		if err != nil {
			return s, err
		}
		s.Events = &search.Query
	}
	return s, s.Check()
}

// checkEventDates refuses a selection of keys that names dates of events, and would lack some of them.
func (w *writer) checkEventDates() error {
	s := w.report.Selection
	x := eventlog.KeyExport{Prefix: s.Prefix, Dates: s.Dates}
	if !w.attaches() {
		x.Timely = func(e *ledger.Entry) (bool, error) {
			r, err := w.log.record(e.Seq)
			return err == nil && s.Dates.Contains(r.Parsed.Time), err
		}
	}
	return x.CheckEvents(w.then.List)
}

// planSearch adds the stream's declaration to the basis, and then one pointer for each other hour that the search must list.
func (w *writer) planSearch(basis layout.Basis) (_ layout.Basis, err error) {
	s := w.report.Selection
	if basis, err = w.appendVersions(basis, layout.DeclarationRange(s.Events.Stream)); err != nil {
		return nil, err
	}
	if w.plan, err = layout.NewPlan(layout.Current, s, basis); err != nil {
		return nil, err
	}
	found := map[string]bool{"": true} // by the prefixes of the hours
	for _, r := range w.plan.Pointers {
		for page, err := range w.pages(w.then, r) {
			if err == nil {
				basis, err = w.appendPointers(basis, page.entries, found)
			}
			if err != nil {
				return nil, eventlog.Classify(err)
			}
		}
	}
	basis.Sort()
	w.plan, err = layout.NewPlan(layout.Current, s, basis)
	return basis, err
}

func (w *writer) appendPointers(basis layout.Basis, pointers []ledger.Entry, found map[string]bool) (layout.Basis, error) {
	for _, e := range pointers {
		if err := events.CheckVersion(e.Key, e.N, e.Live); err != nil {
			return nil, err
		}
		hour, err := w.plan.MissingHour(e.Key, e.Type)
		if err != nil {
			return nil, err
		}
		if found[hour] {
			continue
		}
		v, err := w.version(record.SpaceUser, e)
		if err != nil {
			return nil, fmt.Errorf("pointer %q: %w", e.Key, err)
		}
		basis, found[hour] = append(basis, v), true
	}
	return basis, nil
}
