package export

import (
	"graven/internal/engine/ledger"
	"graven/internal/format/record/events"
	"graven/internal/oversight/pack/layout"
)

// noteAbsentStream tells the package of a search that its stream has no batch in any hour. The name is most likely mistyped.
func (w *writer) noteAbsentStream() error {
	q := w.report.Selection.Events
	if q == nil {
		return nil
	}
	for _, err := range w.then.List(ledger.Query{Prefix: []byte(events.KeyPrefix(q.Stream)), Limit: 1}) {
		return err
	}
	w.report.Notes = append(w.report.Notes, layout.AbsentStreamNote(q.Stream))
	return nil
}
