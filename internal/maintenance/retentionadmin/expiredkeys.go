package retentionadmin

import (
	"bytes"
	"context"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/format/retain"
	"graven/internal/storage/valueindex"
)

// mayHaveExpired returns the data keys whose values may all be older than the period of their class, in the order of
// their ids. class may be empty. A key that it leaves out only stays, so the index can delay a shred at worst.
func (p *plan) mayHaveExpired(ctx context.Context, class string) (old []retain.DataKey, err error) {
	search := p.view.Search(ctx)
	defer search.Close()
	for _, c := range p.facts.All() {
		if !c.Expires() || class != "" && c.Name != class {
			continue
		}
		horizon, err := retain.Horizon(search, p.now, c.Keep.End)
		if err != nil {
			return nil, err
		}
		keys, err := search.LiveKeys(c.Name, 1, horizon)
		if err == nil {
			keys, err = withoutUsesAfter(search, keys, horizon)
		}
		if err != nil {
			return nil, err
		}
		for _, key := range keys {
			old = append(old, key.DataKey)
		}
	}
	slices.SortFunc(old, func(a, b retain.DataKey) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	return old, nil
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
