package sql

// A statement that reads graven.events ends with a notice for each stream that has no events.

import (
	"maps"
	"slices"

	"graven/record/events"
	"graven/sql/sqlstate"
)

// eventScan is a statement's first scan of a stream. Later ones, as in a join, would count the same events again.
type eventScan struct {
	absent bool // the stream has no events in any hour, so its name may be mistyped
}

// eventScans are those of a statement, by stream.
type eventScans map[string]*eventScan

// beginEventScan returns nil if the statement has scanned the stream before.
func beginEventScan(s *Session, q *events.Query) *eventScan {
	l := s.leftOutOf(eventsTable)
	if l.scans[q.Stream] != nil {
		return nil
	}
	if l.scans == nil {
		l.scans = eventScans{}
	}
	l.scans[q.Stream] = &eventScan{}
	return l.scans[q.Stream]
}

func (scans eventScans) tell(s *Session) {
	for _, stream := range slices.Sorted(maps.Keys(scans)) {
		scan := scans[stream]
		if scan.absent {
			s.tell("NOTICE", sqlstate.New(sqlstate.Success, "the stream %q does not exist, or has no events", stream))
		}
	}
}
