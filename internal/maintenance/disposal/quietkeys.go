package disposal

// What a rule prunes, hides or deletes changes only when a key is written, or when a write becomes as old as the rule's
// delay. If neither has happened since the last search, the keys need not be listed again.

import (
	"cmp"
	"slices"
	"time"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// keyProgress is how far the delays of the rules for keys had come at a search.
type keyProgress struct {
	// Settled is set if the search left nothing to hide or delete, and nothing that waits for a date.
	Settled bool `json:"settled"`
	// Ended has, for each delay, the last record for which it has ended.
	Ended []uint64 `json:"ended,omitempty"`
}

// delays returns the ends of all delays, in an order that depends only on the rules.
func (p *finder) delays() (ends []func(start time.Time) time.Time, err error) {
	rules, err := retain.ReadPruneRules(p.search)
	for _, rule := range rules {
		if !rule.After.IsZero() {
			ends = append(ends, retain.DelayOf(rule))
		}
		if rule.ExpireDays != 0 {
			ends = append(ends, func(start time.Time) time.Time { return retain.LapseTime(start, rule.ExpireDays) })
		}
	}
	for _, c := range p.classes.All() {
		if !c.PruneAfter.IsZero() {
			ends = append(ends, c.PruneAfter.End)
		}
	}
	return ends, err
}

// keysAreQuiet sets the progress of this search, and reports whether no key can stand otherwise than at an earlier one.
func (p *finder) keysAreQuiet(earlier *memory) (bool, error) {
	delays, err := p.delays()
	if err != nil || !p.view.Policy().Prunes() || !p.appraiser.StartsInOrder() {
		return false, err
	}
	p.keys.Settled = true
	for _, end := range delays {
		last, err := p.appraiser.LastEnded(end)
		if err != nil {
			return false, err
		}
		p.keys.Ended = append(p.keys.Ended, last)
	}
	if !earlier.Keys.Settled || len(earlier.Keys.Ended) != len(delays) {
		return false, nil
	}
	windows := []span{{earlier.Seq + 1, p.view.Seq()}}
	for i, last := range p.keys.Ended {
		windows = append(windows, span{earlier.Keys.Ended[i] + 1, last})
	}
	for _, window := range windows {
		if writes, err := p.writesKeys(window); err != nil || writes {
			return false, err
		}
	}
	return true, nil
}

// writesKeys reports whether some records write, describe, hide or tag a user's key.
// Each moved value has a block record, so those are not read.
func (p *finder) writesKeys(records span) (bool, error) {
	if records.first > records.last {
		return false, nil
	}
	for block, err := range p.search.Blocks.Seqs(records.first, records.last) {
		if err != nil {
			return false, err
		}
		if writes, err := p.readsKeyWrite(span{records.first, block - 1}); writes || err != nil {
			return writes, err
		}
		records.first = block + 1
	}
	return p.readsKeyWrite(records)
}

// readsKeyWrite is [finder.writesKeys] by reading each record.
func (p *finder) readsKeyWrite(records span) (bool, error) {
	ofUsers := func(op record.Op) bool {
		return op.Kind.WritesKey() && op.Space != record.SpaceSystem && op.Space != record.SpaceSQL
	}
	for seq := records.first; seq <= records.last; seq++ {
		line, err := p.search.Line(seq)
		if err = cmp.Or(err, p.ctx.Err()); err != nil {
			return false, err
		}
		if frame, err := record.ParseFrame(line); err != nil || frame.Kind != record.KindTx {
			continue
		}
		if ops, err := p.search.Ops(seq); err != nil || slices.ContainsFunc(ops, ofUsers) {
			return err == nil, err
		}
	}
	return false, nil
}

// noteWithheld notes the rules that keep a pruned version or its tags. Only a fact ends a hold, unless the
// hold has to guess whose value it is.
func (s *survey) noteWithheld(rules []retention.Rule) {
	s.withheld = s.withheld || slices.ContainsFunc(rules, func(r retention.Rule) bool {
		return r.Kind != retention.ByHold || r.Scope.Kind == retention.OfPseudonym
	})
}
