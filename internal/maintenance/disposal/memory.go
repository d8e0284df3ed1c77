package disposal

// A block may stay for years, and each report lists it. So a disposal leaves a memo of what it has found. The next
// one reads a block again only after a fact, a write or a date that concerns it, and searches only what is new. This can
// only leave a block where it is: one that is to go is always read, and then judged by the rule.

import (
	"cmp"
	"slices"
	"time"

	"graven/internal/engine/ledger"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/storage/valueindex"
)

// memoName names the [ledger.Memo] of disposals.
const memoName = "disposal"

// memory is what a search has found, and the body of its memo. The zero value has found nothing.
type memory struct {
	ledger.Memo   `json:"-"`
	Policy        uint64            `json:"policy"`   // its number
	Features      []string          `json:"features"` // of that policy
	KeepsSubjects bool              `json:"keepsSubjects"`
	Now           time.Time         `json:"now"`
	Searched      map[string]uint64 `json:"searched"` // as in [finder]
	Keys          keyProgress       `json:"keys"`
	Blocks        []keptBlock       `json:"blocks"` // all that held a due value, before any was chosen

	reached retain.Selection // the values for which a hold, a lock or a binding has changed since
}

// outlook says for how long the survey of a block stays true.
type outlook struct {
	known    bool      // it comes from a memory
	stale    bool      // it must be repeated
	prunable bool      // a rule can prune one of its values
	until    time.Time // the first end of a rule that binds, or the first deadline; zero if there is none
}

// foresee notes what could change the standing of a value, besides a change of the rules.
func (s *survey) foresee(b *surveyed, u retain.Use, standing *retain.Standing, stays bool) error {
	o := &b.outlook
	for _, rule := range slices.Concat(standing.Rules, standing.Limits) {
		switch {
		case rule.Until.IsZero():
			o.stale = o.stale || isPeriod(rule) && !s.classes.Get(rule.Scope.Value).Keep.Unlimited // it has not started
		case o.until.IsZero() || rule.Until.Before(o.until):
			o.until = rule.Until
		}
	}
	if s.now.Before(standing.Deadline) && (o.until.IsZero() || standing.Deadline.Before(o.until)) {
		o.until = standing.Deadline
	}
	if isCurrentRow := stays && standing.Free(); o.stale || isCurrentRow {
		o.stale = true
		return nil
	}
	o.stale = s.appraiser.FollowsWrites(u, standing)
	rules, err := s.appraiser.PruneRules(u.Op.Key, standing.Class)
	o.prunable = o.prunable || len(rules) > 0
	return err
}

// forget takes the values out of a block.
func (b *surveyed) forget() {
	*b = surveyed{
		Target: retain.Target{Disposal: retain.Disposal{Record: b.Record, List: b.List, Value: b.Value}, Block: b.Block},
		report: retention.BlockReport{Block: b.report.Block, Class: b.report.Class, Number: b.report.Number},
		wanted: true, met: cmp.Or(b.From, b.met), value: b.value,
	}
}

// remember returns a function that saves the result of a search for the next one.
func (d *run) remember(f *finder, earlier *memory) func() {
	if d.request.Class != "" || d.request.DryRun { // a dry run assumes a time stamp and a shred
		return func() {}
	}
	policy := f.view.Policy()
	m := &memory{Policy: policy.Number, Features: policy.Features, KeepsSubjects: f.appraiser.KeepsSubjects(), Now: f.now, Searched: f.searched, Keys: f.keys}
	for _, b := range f.blocks {
		m.Blocks = append(m.Blocks, f.keptOf(b))
	}
	return func() { f.view.WriteMemo(memoName, earlier.Memo, m) }
}

// recall returns the last memory, or the zero value if the clock or the rules have changed too much since.
func (d *run) recall(s *survey) *memory {
	m, policy := &memory{}, s.view.Policy()
	if d.request.Class == "" {
		m.Memo = s.view.ReadMemo(memoName, m)
	}
	judgesAlike := slices.Equal(m.Features, policy.Features) && m.KeepsSubjects == s.appraiser.KeepsSubjects()
	if m.Seq == 0 || !judgesAlike || s.now.Before(m.Now) {
		return &memory{}
	}
	changes, ok := s.ruleChanges(m.Seq)
	if !ok {
		return &memory{}
	}
	m.reached = changes.reach
	m.Keys.Settled = m.Keys.Settled && changes.count == 0 && m.Policy == policy.Number
	return m
}

// resume adds the blocks of a memory to the survey, and marks those that must be read again. quiet is the result of
// [finder.keysAreQuiet].
func (p *finder) resume(m *memory, quiet bool) error {
	classes := map[string]bool{}
	values := 0
	for i := range m.Blocks {
		b := m.Blocks[i].surveyed(p.view.Policy().Moves())
		gone, err := p.isGone(b)
		if err != nil {
			return err
		}
		if gone {
			continue
		}
		ruleEnded := !b.outlook.until.IsZero() && !p.now.Before(b.outlook.until)
		mayBePruned := b.outlook.prunable && !quiet
		if ruleEnded || mayBePruned || b.Record == 0 && p.hasEnded(b) {
			b.outlook.stale = true
		}
		at := place{class: b.report.Class, list: b.List, value: b.Value}
		if b.report.Number != nil {
			at.number = *b.report.Number
		}
		p.byPlace[at] = b
		p.blocks = append(p.blocks, b)
		if !b.outlook.stale {
			classes[b.report.Class] = true
			values += int(b.report.Values)
		}
	}
	if len(classes) == 0 {
		return nil
	}
	return p.markTouched(m, classes, values)
}

// markTouched marks the remembered blocks that a changed rule reaches, or whose bytes were written again. They are of some
// classes, and have a number of values.
func (p *finder) markTouched(m *memory, classes map[string]bool, values int) error {
	const few = 256
	p.search.MaxKeys = max(values, few)
	records, err := p.search.Propose(m.reached, 1, m.Seq)
	p.search.MaxKeys = 0
	if err != nil {
		return err
	}
	var written []valueindex.Term
	for class := range classes {
		written = append(written, valueindex.InClass(class))
	}
	if err := p.search.Index.Records(written, m.Seq+1, p.view.Seq(), records.Add); err != nil {
		return err
	}
	if records.Len() > max(values, few) { // the blocks have fewer records
		for _, b := range p.blocks {
			b.outlook.stale = true
		}
		return nil
	}
	for u, err := range retain.ValuesOf(p.search, p.search.DefaultClass(), classes, records) {
		if err = cmp.Or(err, p.ctx.Err()); err != nil {
			return err
		}
		b, _, err := p.knownBlockOf(u)
		if err != nil {
			return err
		}
		if b != nil {
			b.outlook.stale = true
		}
	}
	return nil
}

// hasEnded reports whether a numbered block takes no more values.
func (p *finder) hasEnded(b *surveyed) bool {
	_, ended := p.view.Ledger().Blocks.EndedCount(b.report.Class, *b.report.Number)
	return ended
}

// isGone reports whether a remembered block has been disposed of. If values were moved, it proposes their records.
func (p *finder) isGone(b *surveyed) (bool, error) {
	id, sealed := b.Block.ID, b.Record != 0
	if !sealed {
		id, _, sealed = p.view.Ledger().Blocks.SealedOf(b.report.Class, *b.report.Number)
	}
	if !sealed {
		return false, nil
	}
	f, err := p.view.DisposalOf(id)
	if err != nil || f.Seq == 0 {
		return false, err
	}
	t, err := retain.RecordedTarget(p.search, f)
	if err == nil && t.Moved != "" {
		err = p.search.Index.Records([]valueindex.Term{valueindex.InClass(t.Block.Class)}, t.From, t.To, p.proposed.Add)
	}
	return true, err
}
