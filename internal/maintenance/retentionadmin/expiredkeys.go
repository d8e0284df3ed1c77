package retentionadmin

import (
	"bytes"
	"context"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/format/retain"
	"graven/internal/storage/valueindex"
)

// expiryMemo names the [ledger.Memo] of the search for expired keys. Its body has the oldKeys of each class.
const expiryMemo = "expiry"

// oldKeys has the markers of all data keys of a class that were not shredded, and had no value after a record. That does not
// depend on any rule.
type oldKeys struct {
	Through uint64   `json:"through"`
	Markers []string `json:"markers,omitempty"`
}

// mayHaveExpired returns the data keys whose values may all be older than the period of their class, in the order of
// their ids. class may be empty. A key that it leaves out only stays, so the index and the memo can delay a shred at worst.
func (p *plan) mayHaveExpired(ctx context.Context, class string) (old []retain.DataKey, err error) {
	search := p.view.Search(ctx)
	defer search.Close()
	var known map[string]oldKeys
	memo := p.view.ReadMemo(expiryMemo, &known)
	if memo.Seq == 0 || known == nil {
		known = map[string]oldKeys{}
	}
	changed := false
	for _, c := range p.facts.All() {
		if !c.Expires() || class != "" && c.Name != class {
			continue
		}
		horizon, err := retain.ClassHorizon(search, p.now, &c)
		if err != nil {
			return nil, err
		}
		before, now := known[c.Name], oldKeys{Through: horizon}
		keys, err := before.advance(search, c.Name, horizon)
		if err != nil {
			return nil, err
		}
		for _, key := range keys {
			old = append(old, key.DataKey)
			now.Markers = append(now.Markers, key.Marker())
		}
		changed = changed || now.Through != before.Through || !slices.Equal(now.Markers, before.Markers)
		known[c.Name] = now
	}
	if changed && !p.report.DryRun {
		p.saveMemo = func() { p.view.WriteMemo(expiryMemo, memo, known) }
	}
	slices.SortFunc(old, byID)
	return old, nil
}

func byID(a, b retain.DataKey) int { return bytes.Compare(a.ID[:], b.ID[:]) }

// advance returns the keys that are old at another record. Such a key was old before, or had its last value in between.
func (o oldKeys) advance(search *ledger.Search, class string, through uint64) ([]ledger.MarkedKey, error) {
	keys, err := search.KeysOf(o.Markers)
	if err != nil {
		return nil, err
	}
	later, err := search.LiveKeys(class, o.Through+1, through)
	if err != nil {
		return nil, err
	}
	keys = slices.DeleteFunc(append(keys, later...), func(key ledger.MarkedKey) bool { return key.Shredded || key.Class != class })
	slices.SortFunc(keys, func(a, b ledger.MarkedKey) int { return byID(a.DataKey, b.DataKey) })
	return withoutUsesAfter(search, slices.Compact(keys), through)
}

// withoutUsesAfter removes the keys that have a value after a record. A marker alone does not show that, because the write
// that it announces may have been lost.
func withoutUsesAfter(search *ledger.Search, keys []ledger.MarkedKey, seq uint64) ([]ledger.MarkedKey, error) {
	var recent []string
	last := uint64(0)
	for _, key := range keys {
		if key.Seq >= seq {
			recent = append(recent, key.ID.Name())
			last = max(last, key.Seq+retain.Window)
		}
	}
	used := map[string]bool{}
	err := search.Index.KeyUses(recent, seq+1, min(last, search.Next()-1), func(m valueindex.Mention) { used[m.Enc] = true })
	return slices.DeleteFunc(keys, func(key ledger.MarkedKey) bool { return used[key.ID.Name()] }), err
}
