package server

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
)

// statusWork is what the status of a version adds to the work of a search. It reads retention facts.
const statusWork = 20

// versionStatus says whether a version's value still exists, and what keeps it.
type versionStatus struct {
	State  retention.State        `json:"state,omitempty"`
	Erased *retention.ErasedError `json:"erased,omitempty"`
	Class  string                 `json:"class,omitempty"`
	Held   bool                   `json:"held,omitempty"`
	Locked bool                   `json:"locked,omitempty"` // a period, an extension or an object lock has not ended
	Until  time.Time              `json:"until,omitzero"`   // zero if there is no period, or one has no end yet
}

// statusFilter selects versions by their present status, even in a search of the past.
type statusFilter struct {
	want                   string // empty if the search does not ask for the status
	matter                 string // if set, only its holds select a version
	erasedFrom, endsBefore time.Time
	explain                func(ledger.Entry) (retention.Version, time.Time, error)
	keys                   []string // sorted; if hasKeys is set, no other key has a version that is selected
	hasKeys                bool
	charged                *record.Tx // the last transaction whose op lines were counted as work
}

func parseStatusFilter(q url.Values) (f statusFilter, err error) {
	f.want = q.Get("status")
	if !slices.Contains([]string{"", "any", "erased", "held", "locked", "expired"}, f.want) {
		return f, invalid("query parameter status is %.40q; expected any, erased, held, locked or expired", f.want)
	}
	if q.Has("erasedFrom") && f.want != "erased" {
		return f, invalid("query parameter erasedFrom requires status=erased")
	}
	if q.Has("endsBefore") && f.want != "locked" {
		return f, invalid("query parameter endsBefore requires status=locked")
	}
	if f.matter = q.Get("matter"); q.Has("matter") && f.want != "held" {
		return f, invalid("query parameter matter requires status=held")
	}
	err = timesOf(q, map[string]*time.Time{"erasedFrom": &f.erasedFrom, "endsBefore": &f.endsBefore})
	return f, err
}

// checkMatter refuses a matter without a hold, because an empty list would hide a typing error.
func (f *statusFilter) checkMatter(v *vault.Vault) error {
	if f.matter == "" {
		return nil
	}
	return retentionadmin.New(v).RequireHold(f.matter)
}

// use makes the filter answer from the newest view of a vault.
func (f *statusFilter) use(ctx context.Context, v *vault.Vault) {
	now := v.View()
	f.explain = retentionadmin.New(v).Explainer(now).Explain
	if f.want == "held" {
		f.keys, f.hasKeys, _ = retentionadmin.New(v).HeldKeys(ctx, now) // after an error, the walk meets it if it matters
	}
}

// apply returns the status of a version, and whether the filter selects it. A delete has no status.
func (f *statusFilter) apply(e ledger.Entry) (status *versionStatus, selected bool, err error) {
	selectsAll := f.want == "" || f.want == "any"
	if f.want == "" || !e.Live {
		return nil, selectsAll, nil
	}
	v, now, err := f.explain(e)
	if selectsAll && errors.Is(err, base.ErrDamaged) { // one unknown status must not hide the list
		return nil, true, nil
	}
	if err != nil {
		return nil, false, err
	}
	status = &versionStatus{State: v.State, Erased: v.Erased, Class: v.Class, Until: v.Until}
	for _, rule := range v.Rules {
		if rule.Kind == retention.ByHold {
			status.Held = status.Held || f.matter == "" || rule.Matter == f.matter
		} else if rule.Binds(now) {
			status.Locked = true
		}
	}
	return status, f.selects(status), nil
}

// work returns the cost of one status. Consecutive versions of a transaction share the reading of its op lines.
func (f *statusFilter) work(tx *record.Tx) int {
	if tx.Wide == nil || tx == f.charged {
		return statusWork
	}
	f.charged = tx
	return statusWork + int(tx.Wide.Count)
}

func (f *statusFilter) selects(s *versionStatus) bool {
	switch f.want {
	case "erased":
		return s.Erased != nil && !s.Erased.Time.Before(f.erasedFrom)
	case "held":
		return s.Held
	case "locked":
		if f.endsBefore.IsZero() {
			return s.Locked
		}
		return s.Locked && !s.Until.IsZero() && s.Until.Before(f.endsBefore)
	case "expired":
		return !s.Locked && !s.Until.IsZero()
	}
	return true
}
