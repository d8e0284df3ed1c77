package server

// A proof shows that a version was written. This file tells clients what has become of it since.

import (
	"errors"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/retentionwire"
)

// noteOf returns the note for a result of [ledger.View.LocateEntry], or nil if there is nothing to say. A failure to locate
// a value must not withhold its proof.
func noteOf(seq uint64, value record.ID, where retention.Whereabouts, err error) *ledgerpb.VersionNote {
	if err != nil {
		where = retention.Whereabouts{State: retention.Unchecked, Cause: err.Error()}
	}
	if where.State == retention.Readable {
		return nil
	}
	return &ledgerpb.VersionNote{Seq: seq, Value: value.String(), State: string(where.State), Erased: retentionwire.Erased(where.By), Cause: where.Cause}
}

// entryNote returns the note of a version of a user's key, or nil.
func entryNote(w *ledger.View, e ledger.Entry) (note *ledgerpb.VersionNote) {
	var state retention.State
	if e.Live {
		where, err := w.LocateEntry(e)
		note, state = noteOf(e.Seq, e.Value, where, err), where.State
	}
	by, err := w.In(record.SpaceHidden).Get(retain.HiddenKey(e.Key, e.N))
	if standsIn := by.Seq == e.Seq && e.Live && !(retention.Whereabouts{State: state}).Gone(); err != nil || standsIn {
		return note
	}
	if note == nil {
		note = &ledgerpb.VersionNote{Seq: e.Seq, Value: e.Value.String(), State: string(state)}
	}
	note.Hidden = true
	return note
}

// newestNote returns the note of a key's newest version, which may be a delete.
func newestNote(w *ledger.View, key []byte) *ledgerpb.VersionNote {
	for e, err := range w.History(key) {
		if err == nil {
			return entryNote(w, e)
		}
	}
	return nil
}

// notesOf returns the notes of the versions in the proof of a subject.
func notesOf(w *ledger.View, subject string, pageLength int) (notes []*ledgerpb.VersionNote, err error) {
	w, entries, err := entriesOf(w, subject, pageLength)
	if errors.Is(err, errNoEntries) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	for e, err := range entries {
		if errors.Is(err, base.ErrNotFound) {
			break
		} else if err != nil {
			return nil, err
		}
		if note := entryNote(w, e); note != nil {
			notes = append(notes, note)
		}
	}
	return notes, nil
}

// isGone reports whether a version is known to be erased, written off or missing.
func isGone(w *ledger.View, e ledger.Entry) bool {
	where, err := w.LocateEntry(e)
	return err == nil && where.Gone()
}
