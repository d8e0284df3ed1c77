package proof

import (
	"bytes"
	"sync/atomic"
)

// goodNotes are the last signed checkpoints that a Verifier has accepted. There are several, because
// concurrent callers get their answers from a few neighbouring commits. It is safe for concurrent use.
type goodNotes struct {
	notes  [4]atomic.Pointer[opened]
	added  atomic.Uint32
	commit atomic.Pointer[provenCommit] // see lastCommit
}

// find returns the accepted note with exactly these bytes, or nil.
func (g *goodNotes) find(note []byte) *opened {
	for i := range g.notes {
		if o := g.notes[i].Load(); o != nil && bytes.Equal(o.note, note) {
			return o
		}
	}
	return nil
}

// add replaces the oldest note.
func (g *goodNotes) add(o *opened) { g.notes[g.added.Add(1)%uint32(len(g.notes))].Store(o) }
