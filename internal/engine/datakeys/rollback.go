package datakeys

import (
	"slices"
	"time"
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

// coarseClock bounds how far the times of a file system lag.
const coarseClock = 10 * time.Millisecond

// noteRollback reports whether a backup's owner is a later state of this copy, and remembers the records in between.
func (r *Ring) noteRollback(me History, o *Owner) (bool, error) {
	if o.Line != me.Line || me.Passive || me.Path == "" || o.Path == "" || me.Has(o.Position) {
		return false, nil
	}
	lost, dated := Rollback{me.Size, o.Size}, !me.created.IsZero() && !o.Created.IsZero()
	switch {
	case dated && me.created.Before(o.Created): // the owner was copied from this folder, and stood in its place
		return false, nil
	case dated && me.created.After(o.Created): // it may have been written to since it was put back
		lost.From = me.SizeAt(me.created.Add(coarseClock))
	}
	inService := slices.ContainsFunc(r.Copies(), func(c Copy) bool { return !c.Foreign && c.Seen == "" && c.Time.After(me.created.Add(coarseClock)) })
	if lost.From < me.Size && inService { // it has saved its own records since, and that backup knew of no loss
		return false, nil
	}
	wasOwner := me.IsAt(o.Writer) || slices.ContainsFunc(r.Copies(), func(c Copy) bool { return c.Writer == o.Writer })
	if !wasOwner || lost.From >= lost.To {
		return false, nil
	}
	if earlier := r.Rollback(); earlier.To > lost.From {
		lost = Rollback{min(earlier.From, lost.From), max(earlier.To, o.Size)}
	}
	return true, writeJSON(r.Dir, rollbackFile, lost)
}
