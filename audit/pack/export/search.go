package export

// Verifiers repeat the search of a package by rules that never change, and a search reads more fields than those do. So the writer
// runs both, and refuses a package whose result would be incomplete.

import (
	"bytes"
	"fmt"

	"graven"
	"graven/audit/pack/internal/layout"
	"graven/internal/service/eventlog"
	"graven/record/events"
)

// searchBatch writes the matches of a batch. value is nil if the entry has no file.
func (t *trail) searchBatch(e *layout.Entry, value []byte) error {
	var proven, found bytes.Buffer
	err := t.plan.Search(t.ctx, e, value, &proven)
	if err == nil && e.Erased == 0 && e.Lost == 0 {
		err = t.fullSearch.ScanContext(t.ctx, e.Op.Key, e.Op.Type, value, new(events.Tally), func(match *events.Event) error {
			found.Write(match.Line)
			return found.WriteByte('\n')
		})
	}
	if err != nil {
		return eventlog.Classify(err)
	}
	if !bytes.Equal(proven.Bytes(), found.Bytes()) {
		return fmt.Errorf("%w: the result depends on a line that is not JSON in UTF-8, or repeats a name, and a proof cannot show its fields; "+
			"prove a search for a part of the value in ASCII, with --text, or one without conditions", graven.ErrInvalid)
	}
	_, err = t.matches.Write(proven.Bytes())
	return err
}
