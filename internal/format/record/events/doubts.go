package events

// A batch of version 1 or 2 keeps its times for good. A note in its key adds the doubts of version 3 (docs/format.md §54.7),
// and programs that do not know the note still read the batch.

// addDoubt makes an event of an earlier version unsure if version 3 doubts its time or finds another one. lead and next are
// those of its line and of the next one, and the result replaces next.
func (b *Batch) addDoubt(e *Event, lead, next Lead) Lead {
	if b.Version < Version {
		lead = Lead{}
	}
	newer := Event{Line: e.Line, parsed: e.parsed, object: e.object, members: e.members, wide: e.wide}
	b.read(&newer, true, lead)
	switch {
	case !newer.Time.Equal(e.Time) && e.Assumed != OneOfTwo:
		e.Assumed = Outdated
	case newer.Unsure && !e.Unsure:
		e.Assumed, e.rivals = newer.Assumed, newer.rivals
	default:
		return next
	}
	e.Unsure = true
	if next.set && !e.Continued && !isIndented(e.Line) {
		next.unsure = true
	}
	return next
}

// WithoutDoubts returns the batch as a program sees it that does not know the note of further doubts.
func (b *Batch) WithoutDoubts() Batch {
	plain := *b
	plain.Guesses.Unsure -= b.Doubted
	plain.Doubted = 0
	return plain
}
