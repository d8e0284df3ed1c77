package datakeys

import (
	"slices"
)

// A store that was put back with plain tools, such as tar, has no mark of a restore. Its key backup shows the loss: the
// owner is this very copy, with a longer log.

const rollbackFile = "rollback.json"

// Rollback is the range of records that this copy has lost. It excludes To.
type Rollback struct {
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
}

// Rollback returns the last one that a backup has shown, or the zero value.
func (r *Ring) Rollback() Rollback { return readJSON[Rollback](r.Dir, rollbackFile) }

// noteRollback reports whether a backup's owner is a later state of this copy, and remembers the records in between.
func (r *Ring) noteRollback(me History, o *Owner) (bool, error) {
	behind := o.Line == me.Line && me.Size < o.Size
	if !behind || me.Passive || me.Path == "" || o.Path == "" {
		return false, nil
	}
	wasOwner := slices.ContainsFunc(r.Copies(), func(c Copy) bool { return c.Writer == o.Writer })
	if !wasOwner && !me.is(o.Writer) {
		return false, nil
	}
	lost := Rollback{me.Size, o.Size}
	if earlier := r.Rollback(); earlier.To > me.Size {
		lost = Rollback{earlier.From, max(earlier.To, o.Size)}
	}
	return true, writeJSON(r.Dir, rollbackFile, lost)
}
