package disposal

// A block is in a report only if the first mention of one of its artifacts is due: shredded, expired or pruned. For each of
// these causes, the facts and the indexes propose records. The finder drops those whose blocks are gone (remains.go), and
// judges the others by the survey's own rule. Usually there are none.

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/format/seqset"
	"graven/internal/storage/valueindex"
)

// finder finds the blocks that hold a due value, and adds them to its survey.
type finder struct {
	*survey
	ctx      context.Context
	proposed seqset.Set
	disposed map[record.ID]uint64   // the records that dispose of blocks; nil until it is needed
	sealed   map[string]classBlocks // nil until it is needed
	remains  map[string]*remains    // by class
	shredded map[string]uint64      // the records of the shreds since the earlier search, by the encs of their keys
	// onlyNew is set while the proposals are values that have become due since that search. Few of them are gone.
	onlyNew bool

	// searched has, for each class, the record up to which this search has found all its expired values.
	searched map[string]uint64
	keys     keyProgress
	// hides and lapses are set if S3 is to hide some version, or to get a delete marker.
	hides, lapses bool
}

func newFinder(ctx context.Context, s *survey) *finder {
	return &finder{survey: s, ctx: ctx, remains: map[string]*remains{}, searched: map[string]uint64{}, shredded: map[string]uint64{}}
}

// findAll looks only at what has happened since an earlier search, which may be the zero value.
func (p *finder) findAll(earlier *memory) error {
	quiet, err := p.keysAreQuiet(earlier)
	if err != nil {
		return err
	}
	if err := p.resume(earlier, quiet); err != nil {
		return err
	}
	p.onlyNew = earlier.Seq != 0
	if err := p.shreds(earlier.Seq); err != nil {
		return err
	}
	if err := p.expiries(earlier.Searched); err != nil {
		return err
	}
	p.onlyNew = false
	if !quiet {
		if err := p.prunings(); err != nil {
			return err
		}
	}
	for u, err := range retain.ValuesOf(p.search, p.search.DefaultClass(), nil, &p.proposed) {
		if err = cmp.Or(err, p.ctx.Err()); err == nil && p.asksFor(u.Class) {
			err = p.judge(u)
		}
		if err != nil {
			return err
		}
	}
	p.keys.Settled = p.keys.Settled && !p.hides && !p.lapses && !p.withheld
	return nil
}

// judge adds the block of a value if the value is due.
func (p *finder) judge(u retain.Use) error {
	standing, err := p.standingOf(u)
	if err != nil {
		return err
	}
	if !isDue(&standing) {
		if u.Op.Space == record.SpaceTags { // they are pruned only when nothing keeps their version
			p.noteWithheld(standing.Rules)
		}
		if u.Seq <= p.searched[standing.Class] && standing.Running {
			p.searched[standing.Class] = u.Seq - 1 // its period has started later than its record, or not at all
		}
		return nil
	}
	b, _, err := p.blockOf(u)
	if b != nil {
		p.want(b, u.Seq)
		if p.shredded[u.Op.Enc] != 0 {
			b.outlook.stale = true
		}
	}
	return err
}

func isPeriod(r retention.Rule) bool { return r.Kind == retention.ByPeriod }

// holders returns the classes whose blocks can have users' values of a class.
func (p *finder) holders(class string) []string {
	if standard := p.search.DefaultClass(); p.classes.EverBound() && class != standard {
		return []string{class, standard}
	}
	return []string{class}
}

// allHolders returns the classes that can have blocks.
func (p *finder) allHolders() []string {
	all := slices.Concat(p.view.Ledger().Blocks.Classes(), p.view.Policy().Classes)
	for _, c := range p.classes.All() {
		all = append(all, c.Name)
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(class string) bool { return class == record.ClassLog })
}

// asksFor reports whether the request covers the blocks of a class.
func (p *finder) asksFor(class string) bool {
	return p.class == "" || slices.Contains(p.holders(p.class), class)
}

// proposeMention proposes a record unless its values of one form are gone. shredded is the record that has destroyed their
// data key, or never.
func (p *finder) proposeMention(m valueindex.Mention, shredded uint64) error {
	if !p.asksFor(m.Class) {
		return nil
	}
	const few = 4096 // reading so many records costs about as much as listing the blocks of some years
	if p.onlyNew && p.proposed.Len() < few {
		p.proposed.Add(m.Seq)
		return nil
	}
	left, err := p.remainsOf(m.Class)
	if err != nil {
		return err
	}
	has, err := left.mayHave(m, shredded)
	if has {
		p.proposed.Add(m.Seq)
	}
	return err
}

// propose is [finder.proposeMention] for a record of which only the possible classes are known.
func (p *finder) propose(seq uint64, classes []string) error {
	for _, class := range classes {
		if err := p.proposeMention(valueindex.Mention{Seq: seq, Class: class}, never); err != nil {
			return err
		}
	}
	return nil
}

// proposeEach calls a lookup of the term index, and proposes what it reports.
func (p *finder) proposeEach(lookUp func(found func(valueindex.Mention)) error, shredded func(valueindex.Mention) uint64) error {
	var failed error
	err := lookUp(func(m valueindex.Mention) {
		if failed == nil {
			failed = p.proposeMention(m, shredded(m))
		}
	})
	return cmp.Or(err, failed)
}

// proposeClass proposes the records from first to last that have values in the blocks of a class.
func (p *finder) proposeClass(class string, onlyClear bool, first, last uint64) error {
	return p.proposeEach(
		func(found func(valueindex.Mention)) error {
			return p.search.Index.Mentions(class, onlyClear, first, last, found)
		},
		func(valueindex.Mention) uint64 { return never })
}

// proposeRemaining proposes the records up to last that have values in the remaining blocks of some classes.
func (p *finder) proposeRemaining(classes []string, last uint64) error {
	for _, class := range classes {
		if err := p.proposeClass(class, false, 1, last); err != nil {
			return err
		}
	}
	return nil
}

// shreds proposes the uses of the data keys that were shredded after a record, or that a dry run would have shredded.
func (p *finder) shreds(after uint64) error {
	keys, err := p.search.KeysShreddedAfter(after)
	if err != nil {
		return err
	}
	last := uint64(0)
	for _, key := range keys {
		p.shredded[key.ID.Name()] = key.Seq
		last = max(last, key.Seq-1)
	}
	for id := range p.assumed {
		p.shredded[id.Name()] = p.view.Seq() + 1
		last = p.view.Seq()
	}
	names := slices.Collect(maps.Keys(p.shredded))
	return p.proposeEach(
		func(found func(valueindex.Mention)) error { return p.search.Index.KeyUses(names, 1, last, found) },
		func(m valueindex.Mention) uint64 { return p.shredded[m.Enc] })
}

// horizon returns the last record for which a period may have ended, or 0.
func (p *finder) horizon(end func(start time.Time) time.Time) (uint64, error) {
	return retain.Horizon(p.search, p.now, end)
}

// expiries proposes the records that are older than the period of a class, and later than those in done.
func (p *finder) expiries(done map[string]uint64) error {
	for _, c := range p.classes.All() {
		if !c.Expires() {
			continue
		}
		last, err := retain.ClassHorizon(p.search, p.now, &c)
		started := !c.FromEvent
		if err == nil && !started {
			started, err = p.hasEvent(last)
		}
		if err == nil && started {
			p.searched[c.Name] = last
			err = p.proposeExpired(c.Name, done[c.Name]+1, last)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// hasEvent reports whether a record up to last has started any period.
func (p *finder) hasEvent(last uint64) (bool, error) {
	if f, err := p.search.FirstFact(retain.ReopenPrefix, retain.ReopenPrefix); err != nil || f.Live {
		return true, err // an event may have an earlier version
	}
	for f, err := range p.view.Facts().Facts(retain.EventPrefix) {
		if err != nil || f.Seq <= last {
			return true, err
		}
	}
	return false, nil
}

// proposeExpired proposes the records from first to last with values of a class that are not shredded.
func (p *finder) proposeExpired(class string, first, last uint64) error {
	if first > last {
		return nil
	}
	if err := p.proposeClass(class, true, first, last); err != nil {
		return err
	}
	keys, err := p.search.LiveKeys(class, first, last)
	if err != nil {
		return err
	}
	var names []string
	for _, key := range keys {
		names = append(names, key.ID.Name())
	}
	err = p.proposeEach(
		func(found func(valueindex.Mention)) error { return p.search.Index.KeyUses(names, first, last, found) },
		func(valueindex.Mention) uint64 { return never })
	if err != nil {
		return err
	}
	return p.proposeBound(class, first, last)
}

// proposeBound is the part of [finder.proposeExpired] for bound values in clear text, which may be in the default class.
func (p *finder) proposeBound(class string, first, last uint64) error {
	standard := p.search.DefaultClass()
	bound, err := p.appraiser.BoundInClear(class)
	if err != nil || len(bound) == 0 {
		return err
	}
	if first > 1 { // the records of one night are fewer than the keys of a prefix
		return p.proposeClass(standard, true, first, last)
	}
	records, err := p.search.Propose(bound, first, last)
	if err != nil {
		return err
	}
	for seq := range records.All() {
		if err := p.propose(seq, []string{standard}); err != nil {
			return err
		}
	}
	return nil
}
