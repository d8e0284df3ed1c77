package retentionadmin

import (
	"slices"
	"time"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// Explainer is [Admin.Explain] for many versions. It reads the rules once, and keeps the ops of the last transaction.
type Explainer struct {
	admin *Admin
	view  *ledger.View
	state *state                // nil before the first version
	uses  map[string]retain.Use // of one record, by users' keys

	appraiser *retain.Appraiser // nil until [Explainer.Pruned] needs it
}

// Explainer returns an explainer for one goroutine.
func (a *Admin) Explainer(w *ledger.View) *Explainer { return &Explainer{admin: a, view: w} }

// Explain returns what [Admin.Explain] does.
func (x *Explainer) Explain(e ledger.Entry) (v retention.Version, now time.Time, err error) {
	if !x.view.Policy().Retains() {
		return x.admin.Explain(x.view, e)
	}
	if err := x.readState(); err != nil {
		return v, now, err
	}
	u, err := x.useOf(e)
	if err != nil {
		return v, now, err
	}
	v, err = x.state.versionOf(e, u)
	return v, x.state.now, err
}

func (x *Explainer) readState() error {
	if x.state != nil {
		return nil
	}
	s, err := x.admin.readAt(x.view)
	if err == nil {
		x.state = s
	}
	return err
}

// Pruned reports whether a disposal has removed the bytes of a version because it was replaced or deleted, or on purpose.
func (x *Explainer) Pruned(e ledger.Entry) (bool, error) {
	if !e.Live || !x.view.Policy().Prunes() {
		return false, nil
	}
	where, err := x.view.LocateEntry(e)
	if err != nil || where.By == nil || where.By.Seq > x.view.Seq() {
		return false, err
	}
	if err := x.readState(); err != nil {
		return false, err
	}
	// Without a shred or a class that frees what has expired, nothing else lets a value go. That spares reading its record.
	if where.By.DataKey == "" && !slices.ContainsFunc(x.state.facts.All(), func(c retention.Class) bool { return c.Closed || c.FreeExpired }) {
		return true, nil
	}
	u, err := x.useOf(e)
	if err != nil {
		return false, err
	}
	if by, err := x.view.Disposed(u); err != nil || by == nil {
		return false, err
	}
	if x.appraiser == nil {
		x.appraiser = x.state.reader.Appraiser(x.state.now)
	}
	standing, err := x.appraiser.Fate(u)
	return standing.Pruned || standing.Destroyed, err
}

func (x *Explainer) useOf(e ledger.Entry) (retain.Use, error) {
	if u, known := x.uses[string(e.Key)]; known && u.Seq == e.Seq {
		return u, nil
	}
	x.uses = map[string]retain.Use{}
	for u, err := range retain.Values(x.view.Facts(), x.admin.vault.Ledger().Genesis.Class, nil, e.Seq, e.Seq) {
		if err != nil {
			return u, err
		}
		if u.Op.Space == record.SpaceUser {
			x.uses[string(u.Op.Key)] = u
		}
	}
	if u, known := x.uses[string(e.Key)]; known {
		return u, nil
	}
	return x.view.UseOf(e) // it reports the damage
}
