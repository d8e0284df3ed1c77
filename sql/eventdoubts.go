package sql

// A statement that reads graven.events ends with a notice for each stream in which it may have missed events. The sentences are
// those of a search's verdict.

import (
	"maps"
	"slices"
	"strings"

	"graven"
	"graven/record/events"
	"graven/sql/internal/tables"
	"graven/sql/sqlstate"
)

// eventScan is a statement's first scan of a stream. Later ones, as in a join, would count the same events again.
type eventScan struct {
	search    events.Search
	tally     events.Tally
	elsewhere *events.Elsewhere
	absent    bool // the stream has no events in any hour, so its name may be mistyped
}

// eventScans are those of a statement, by stream.
type eventScans map[string]*eventScan

// censusLedger is a [Ledger] that can ask its server for the count of other hours.
type censusLedger interface {
	EventsElsewhere(q *events.Query) (*events.Elsewhere, error)
}

// beginEventScan returns nil if the statement has scanned the stream before.
func beginEventScan(s *Session, q *events.Query) *eventScan {
	l := s.leftOutOf(eventsTable)
	if l.scans[q.Stream] != nil {
		return nil
	}
	if l.scans == nil {
		l.scans = eventScans{}
	}
	scan := &eventScan{search: events.Search{Query: *q}}
	l.scans[q.Stream] = scan
	if !q.Dated() {
		return scan
	}
	// Trouble with other hours does not fail the statement. The notice then says that they were not counted.
	newest := func() *graven.View { return tables.Unwrap(s.db.view()) }
	if server, remote := s.db.ledger.(censusLedger); remote {
		scan.elsewhere, _ = server.EventsElsewhere(q)
	} else if newest() != nil {
		scan.elsewhere, _ = s.db.census.Elsewhere(s.ctx, newest, q)
	}
	return scan
}

func (scans eventScans) tell(s *Session) {
	for _, stream := range slices.Sorted(maps.Keys(scans)) {
		scan := scans[stream]
		if scan.absent {
			s.tell("NOTICE", sqlstate.New(sqlstate.Success, "the stream %q does not exist, or has no events", stream))
		} else if doubts := scan.search.Doubts(&scan.tally, scan.elsewhere); len(doubts) > 0 {
			s.tell("NOTICE", sqlstate.New(sqlstate.Success, "%s: %s", scan.search.String(), strings.Join(doubts, " ")))
		}
	}
}
