package events

// This file chooses among the time fields of an object by the rules of version 3 (docs/format.md §54.7). It is part of the
// stored format: a change requires a new media type.

import (
	"math/bits"
	"slices"
	"time"
)

// BorrowedMember marks an event whose time a writer has taken from elsewhere. Its value says from where.
const BorrowedMember = "@borrowed"

// Values of [BorrowedMember].
const (
	FromObserver = "observedTime" // the time at which a collector of OpenTelemetry saw the event
	FromWrapper  = "@wrapper"     // the time of the object around a list of events
)

// tolerance is how far two times of one event may be apart.
const tolerance = 5 * time.Minute

// rankedFields are allFields with Serilog's @t in second place.
var rankedFields = slices.Insert(slices.DeleteFunc(slices.Clone(allFields), func(field string) bool { return field == "@t" }), 1, "@t")

const (
	serilogRank = 1
	// plainRanks is how many of the first rankedFields can hardly mean anything but the time of the event.
	plainRanks = 9
)

// fieldSet has a bit for each of rankedFields, and hasBorrowed.
type fieldSet uint64

const hasBorrowed fieldSet = 1 << 63

func setOf(fields ...string) (set fieldSet) {
	for _, field := range fields {
		set |= 1 << slices.Index(rankedFields, field)
	}
	return set
}

var (
	// startFields have the start of something that lasts, so they may well differ from the time at which it was logged.
	startFields = setOf("requestReceivedTimestamp", "start_time", "StartUTC", "EdgeStartTimestamp")
	utcSet      = setOf(utcFields...)
)

// fieldsByName has the fields to which each name of a member leads. nameLengths has a bit for the length of each such name, by
// its first byte, which spares most members the map.
var fieldsByName, nameLengths = func() (sets map[string]fieldSet, lengths [256]uint64) {
	sets = map[string]fieldSet{BorrowedMember: hasBorrowed}
	for _, field := range rankedFields {
		for end := 1; end <= len(field); end++ {
			if end == len(field) || field[end] == '.' {
				sets[field[:end]] |= setOf(field)
			}
		}
	}
	for name := range sets {
		lengths[name[0]] |= 1 << len(name)
	}
	return sets, lengths
}()

func fieldsOf(name []byte) fieldSet {
	if len(name) == 0 || nameLengths[name[0]]>>len(name)&1 == 0 {
		return 0
	}
	return fieldsByName[string(name)]
}

// timeMembers returns members of an object, and the fields that they may have.
func timeMembers(e *Event) (members []member, set fieldSet) {
	members = e.membersFor(func(name []byte) bool { return fieldsOf(name) != 0 })
	for i := range members {
		set |= fieldsOf(members[i].name)
	}
	return members, set
}

// objectOfVersion3 offers the times of an object.
func (r *reading) objectOfVersion3(e *Event) {
	field := r.batch.TimeField
	if field != "" && field != "time" {
		r.object(e)
		return
	}
	members, set := timeMembers(e)
	if field == "" {
		r.ranked(members, set)
	} else {
		r.object(e)
	}
	if set&hasBorrowed == 0 {
		return
	}
	from := func(source string) bool {
		return visitMembers(members, BorrowedMember, func(value []byte) bool { return string(textOf(value)) == source })
	}
	observed := from(FromObserver)
	if observed && r.inRecord(e) {
		return
	}
	if observed || field == "" && from(FromWrapper) {
		r.doubt(Borrowed)
	}
}

// doubt makes the time unsure, and keeps an earlier reason for that.
func (r *reading) doubt(why Assumption) {
	if !r.assumed.unsure() {
		r.assumed = why
	}
}

// ranked offers the known fields, and compares the first plausible time with later ones. It returns the rank of its field, or -1.
func (r *reading) ranked(members []member, set fieldSet) (rank int) {
	set &^= hasBorrowed
	for rank = -1; set != 0 && rank < 0; set &= set - 1 {
		if next := bits.TrailingZeros64(uint64(set)); r.field(members, next) {
			rank = next
		}
	}
	if rank == serilogRank { // the other members are properties of the message
		return rank
	}
	for set &^= startFields; set != 0; set &= set - 1 {
		rival, next := reading{batch: r.batch, version3: true}, bits.TrailingZeros64(uint64(set))
		if !rival.field(members, next) {
			continue
		}
		if r.contradicts(rival.moment) {
			r.doubt(TwoFields)
			r.rivals = [2]uint8{uint8(rank), uint8(next)}
			break
		}
		if next == serilogRank {
			break
		}
	}
	return rank
}

// field offers the values of one of rankedFields.
func (r *reading) field(members []member, rank int) (plausible bool) {
	plausible = visitMembers(members, rankedFields[rank], func(value []byte) bool { return r.value(textOf(value)) })
	if plausible && utcSet&(1<<rank) != 0 {
		r.zoneless = false
	}
	return plausible
}

// contradicts reports whether another time is sure, and cannot be the same moment.
func (m moment) contradicts(other moment) bool {
	allowed := tolerance
	if m.zoneless || other.zoneless {
		allowed += MaxOffset
	}
	return !other.assumed.unsure() && time.Duration(m.nanos-other.nanos).Abs() > allowed
}

// inRecord replaces the observed time of a record of OpenTelemetry by a plausible one from its body or its attributes.
func (r *reading) inRecord(e *Event) (found bool) {
	var body, attributes reading
	mentioned := false // the time is somewhere in a text, which may only speak of it
	inBody := e.visit("body", func(value []byte) bool {
		body = reading{batch: r.batch, version3: true}
		content := Event{Line: textOf(value)}
		if mentioned = !content.IsJSON() && !beginsWithNumber(content.Line); content.IsJSON() {
			return body.inPlainField(&content)
		}
		return value[0] == '"' && body.unnamedText(content.Line[:min(len(content.Line), textBytes)])
	})
	inAttributes := e.visit("attributes", func(value []byte) bool {
		attributes = reading{batch: r.batch, version3: true}
		return attributes.inPlainField(&Event{Line: value})
	})
	var disputed bool
	switch {
	case inBody:
		disputed = inAttributes && body.contradicts(attributes.moment) || mentioned && r.found && body.contradicts(r.moment)
		r.moment = body.moment
	case inAttributes:
		r.moment = attributes.moment
	default:
		return false
	}
	if r.found = true; r.assumed == TwoFields { // --time-field cannot name a field in a string
		r.assumed = Borrowed
	}
	if disputed {
		r.doubt(Borrowed)
	}
	return true
}

// inPlainField offers the known fields of an object, and reports whether one of the plain ones has given the time. A field such
// as created_at is more often that of the thing which a message is about.
func (r *reading) inPlainField(e *Event) bool {
	rank := r.ranked(timeMembers(e))
	return rank >= 0 && rank < plainRanks
}

// Rivals returns the field that gave the time and one that contradicts it, if Assumed is [TwoFields].
func (e *Event) Rivals() (chosen, other string) {
	return rankedFields[e.rivals[0]], rankedFields[e.rivals[1]]
}

// KnownFields returns those fields of an object in which a stream without a time field looks for the time, and that it may have.
func (e *Event) KnownFields() (fields []string) {
	_, set := timeMembers(e)
	for set &^= hasBorrowed; set != 0; set &= set - 1 {
		fields = append(fields, rankedFields[bits.TrailingZeros64(uint64(set))])
	}
	return fields
}
