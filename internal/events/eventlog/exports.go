package eventlog

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/notice"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
)

// KeyExport is an export that selects values by their keys, and by the times of their records.
type KeyExport struct {
	Prefix []byte
	Dates  retention.Dates
	// Timely reports whether Dates select a value. It is nil if they select each batch whose span touches them.
	Timely func(*ledger.Entry) (bool, error)
}

// CheckEvents refuses an export of events by date that would lack a batch whose events may have those dates. That is an export with
// a prefix such as events/app/2027-03, or with dates and any prefix of events. The error then matches [base.ErrInvalid].
func (x KeyExport) CheckEvents(list func(ledger.Query) iter.Seq2[ledger.Entry, error]) error {
	scope, named := x.Prefix, x.Dates
	if stream, hours, ok := events.HoursOf(string(x.Prefix)); ok {
		scope, named = []byte(events.KeyPrefix(stream)), intersection(hours, x.Dates)
	} else if x.Timely == nil || x.Dates.IsZero() || !strings.HasPrefix(string(x.Prefix)+"/", events.Prefix) {
		return nil
	}
	if !named.Contains(named.From) { // the dates are outside the hours
		return nil
	}
	for e, err := range list(ledger.Query{Prefix: scope}) {
		if errors.Is(err, base.ErrDenied) && !beginsWithBatch(list, x.Prefix) { // other data may have such a prefix
			return nil
		}
		if err != nil {
			return fmt.Errorf("look for events of these dates under %q: %w", scope, err)
		}
		b, notBatch := events.ParseBatch(e.Key, e.Type)
		if notBatch != nil || b.Counted && !b.Span().Touches(named) {
			continue
		}
		included := bytes.HasPrefix(e.Key, x.Prefix)
		if included && x.Timely != nil && !x.Dates.IsZero() {
			if included, err = x.Timely(&e); err != nil {
				return err
			}
		}
		if !included {
			return fmt.Errorf(`%w: the export would leave out the batch %.200q, whose events may be of these dates; get them all with "%w", and add --prove DIR for an audit package`,
				base.ErrInvalid, e.Key, searchCommand(b.Stream, named))
		}
	}
	return nil
}

func beginsWithBatch(list func(ledger.Query) iter.Seq2[ledger.Entry, error], prefix []byte) bool {
	for e := range list(ledger.Query{Prefix: prefix, Limit: 1}) { // the export itself reports an error
		_, err := events.ParseBatch(e.Key, e.Type)
		return err == nil
	}
	return false
}

// intersection returns the times of bounded dates that are also within others.
func intersection(bounded, others retention.Dates) retention.Dates {
	if others.From.After(bounded.From) {
		bounded.From = others.From
	}
	if !others.Before.IsZero() && others.Before.Before(bounded.Before) {
		bounded.Before = others.Before
	}
	return bounded
}

func searchCommand(stream string, d retention.Dates) notice.Notice {
	command := notice.Run("graven events search %s", stream)
	if !d.From.IsZero() {
		command = notice.Run("%s --since %s", command, d.From.UTC().Format(time.RFC3339Nano))
	}
	if !d.Before.IsZero() {
		command = notice.Run("%s --until %s", command, d.Before.Add(-1).UTC().Format(time.RFC3339Nano))
	}
	return command
}
