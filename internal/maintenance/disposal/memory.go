package disposal

// A block may stay for years, and each report lists it. So a process remembers what the last disposal has found. The next
// one reads a block again only after a fact, a write or a date that concerns it, and searches only what is new. This can
// only leave a block where it is: one that is to go is always read, and then judged by the rule.

import (
	"cmp"
	"slices"
	"time"

	"graven/internal/format/retain"
	"graven/internal/format/stampkeys"
	"graven/internal/storage/valueindex"
	"graven/record"
	"graven/record/retention"
)

// maxRemembered bounds a memory, in bytes.
const maxRemembered = 16 << 20

// memory is what a search has found. It never changes. The zero value has found nothing.
type memory struct {
	seq      uint64 // of its view
	policy   uint64
	now      time.Time
	searched map[string]uint64 // as in [finder]
	keys     keyProgress
	blocks   []*surveyed // all that held a due value, before any was chosen
}

// outlook says for how long the survey of a block stays true.
type outlook struct {
	known    bool            // it comes from a memory
	stale    bool            // it must be repeated
	prunable bool            // a rule can prune one of its values
	until    time.Time       // the first end of a rule that binds; zero if there is none
	dataKeys map[string]bool // the encs of its values that are not shredded
}

// foresee notes what could change the standing of a value, besides a change of the rules.
func (s *survey) foresee(b *surveyed, u retain.Use, standing *retain.Standing, stays bool) error {
	o := &b.outlook
	if u.Op.Enc != "" && !standing.Shredded {
		if o.dataKeys == nil {
			o.dataKeys = map[string]bool{}
		}
		o.dataKeys[u.Op.Enc] = true
	}
	for _, rule := range standing.Rules {
		switch {
		case rule.Until.IsZero():
			o.stale = o.stale || isPeriod(rule) && !s.classes.Get(rule.Scope.Value).Keep.Unlimited // it has not started
		case o.until.IsZero() || rule.Until.Before(o.until):
			o.until = rule.Until
		}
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

// remembers reports whether the request looks at all blocks as they are.
func (d *run) remembers() bool { return d.request.Class == "" && len(d.assumed) == 0 }

// remember keeps the result of a search for the next one.
func (d *run) remember(f *finder) {
	if !d.remembers() || d.request.DryRun { // a dry run assumes a time stamp
		return
	}
	m := &memory{seq: f.view.Seq(), policy: f.view.Policy().Number, now: f.now, searched: f.searched, keys: f.keys}
	const blockSize, keySize = 1024, 96 // about, in bytes
	size := 0
	for _, b := range f.blocks {
		kept := b.clone()
		kept.outlook.known = true
		if mayGo := !b.shared && !b.held && !b.open; mayGo || kept.outlook.stale {
			kept.forget()
			kept.outlook = outlook{known: true, stale: true}
		} else if b.report.Number != nil && !f.pays(b) {
			kept.survivors.prefixes, kept.pruned = nil, nil
			kept.survivors.dropped = true
		}
		m.blocks = append(m.blocks, kept)
		size += blockSize + keySize*len(kept.outlook.dataKeys) + 4*len(kept.survivors.prefixes)
	}
	if size > maxRemembered {
		m = &memory{}
	}
	f.view.Ledger().DisposalMemory.Store(m)
}

// clone returns a block that a plan can change.
func (b *surveyed) clone() *surveyed {
	c := *b
	c.report.Rules = slices.Clone(b.report.Rules)
	c.survivors.prefixes = slices.Clone(b.survivors.prefixes)
	c.places, c.shown = nil, nil // they count only if the block goes, and are then found again
	return &c
}

// recall returns the last memory, or the zero value if the rules or the clock have changed since.
func (d *run) recall(s *survey) *memory {
	m, _ := s.view.Ledger().DisposalMemory.Load().(*memory)
	if m == nil || !d.remembers() || m.seq == 0 || m.seq > s.view.Seq() {
		return &memory{}
	}
	if m.policy != s.view.Policy().Number || s.now.Before(m.now) || s.rulesChanged(m.seq) {
		return &memory{}
	}
	return m
}

// harmless has the prefixes of the facts that change no rule, in order. The finder follows shreds and disposals.
var harmless = slices.Sorted(slices.Values([]string{
	retain.MarkerPrefix, retain.SubjectPrefix, retain.ShredPrefix, retain.ErasureKey, retain.DisposePrefix, retain.DisposalKey,
	retain.ApprovalPrefix, retain.ClockJumpKey, retain.ClockConfirmKey,
}))

// rulesChanged reports whether any other fact was written after a record. An error counts as a change.
func (s *survey) rulesChanged(since uint64) bool {
	changed := func(from, to string) bool {
		changed, err := s.view.In(record.SpaceSystem).Changed([]byte(from), []byte(to), since)
		return changed || err != nil
	}
	const beyond = "\xff" // no key of a fact has this byte
	from := retain.Prefix
	for _, prefix := range harmless {
		if changed(from, prefix) {
			return true
		}
		from = prefix + beyond
	}
	return changed(from, retain.Prefix+beyond) || changed(stampkeys.Settings, stampkeys.Settings+"\x00")
}

// resume adds the blocks of a memory to the survey, and marks those that must be read again. quiet is the result of
// [finder.keysAreQuiet].
func (p *finder) resume(m *memory, quiet bool) error {
	classes := map[string]bool{}
	for _, kept := range m.blocks {
		b := kept.clone()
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
		}
	}
	if len(classes) == 0 {
		return nil
	}
	for u, err := range retain.Values(p.search, p.search.DefaultClass(), classes, m.seq+1, p.view.Seq()) {
		if err = cmp.Or(err, p.ctx.Err()); err != nil {
			return err
		}
		b, _, err := p.knownBlockOf(u)
		if err != nil {
			return err
		}
		if b != nil { // its bytes were written again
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
