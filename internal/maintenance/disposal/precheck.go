package disposal

// A block is in a report only if the first mention of one of its artifacts is due: shredded, expired or pruned. For each of
// these causes, the facts and the index tell in which records it can apply. The disposals tell which records the remaining
// blocks come from. The precheck judges the records that are in both sets, by the survey's own rule. Usually there are none.

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"graven/internal/format/retain"
	"graven/record"
	"graven/state"
)

// errMaybeDue ends a precheck that cannot rule out that something is due.
var errMaybeDue = errors.New("something may be due")

// maxJudged bounds the records that a precheck remembers.
const maxJudged = 1 << 16

type precheck struct {
	*survey
	ctx         context.Context
	blockCounts map[string]uint64 // the numbered blocks that each class has begun
	live        map[string]spans  // see liveRecords
	judged      map[classRecord]bool
	firstBound  uint64 // the record of the first binding, or 0
}

type classRecord struct {
	class string
	seq   uint64
}

// emptyPlan returns the plan if it surely has nothing to do and nothing to report. Otherwise it returns nil, also after an
// error, which is the survey's to report.
func (d *run) emptyPlan(ctx context.Context) *plan {
	p, err := d.precheck(ctx)
	if err != nil {
		return nil
	}
	return &plan{survey: p.survey}
}

func (d *run) precheck(ctx context.Context) (*precheck, error) {
	s, err := d.begin()
	if err != nil || len(d.assumed) > 0 {
		return nil, cmp.Or(err, errMaybeDue)
	}
	p := &precheck{survey: s, ctx: ctx, blockCounts: map[string]uint64{}, live: map[string]spans{}, judged: map[classRecord]bool{}}
	for _, c := range s.view.Ledger().Blocks.Mark().Classes { // it is not older than the view
		p.blockCounts[c.Class] = c.Number + 1
	}
	for _, step := range []func() error{ctx.Err, p.findFirstBinding, p.shreds, p.expiries, p.prunings} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return p, nil
}

func (p *precheck) findFirstBinding() error {
	log := p.view.Facts()
	for newest, err := range log.Facts(retain.BindPrefix) {
		if err != nil {
			return err
		}
		for f, err := range log.History(newest.Key) {
			if err != nil {
				return err
			}
			p.firstBound = min(f.Seq, cmp.Or(p.firstBound, f.Seq))
		}
	}
	return nil
}

// holders returns the classes whose blocks can have users' values of a class.
func (p *precheck) holders(class string) []string {
	if standard := p.view.Ledger().Genesis.Class; p.firstBound != 0 && class != standard {
		return []string{class, standard}
	}
	return []string{class}
}

// allHolders returns the classes that have blocks.
func (p *precheck) allHolders() ([]string, error) {
	classes := maps.Clone(p.blockCounts)
	for seq, err := range p.view.OfKind(record.KindBlock) { // a class may have only chunked values
		if err = cmp.Or(err, p.ctx.Err()); err != nil {
			return nil, err
		}
		rec, _, err := p.view.Ledger().RecordAt(seq)
		if err != nil {
			return nil, err
		}
		if sealed, is := rec.Body.(*record.Block); is {
			classes[sealed.Class]++
		}
	}
	delete(classes, record.ClassLog)
	return slices.Sorted(maps.Keys(classes)), nil
}

// judge returns errMaybeDue if some records mention a due value in a remaining block of a class.
func (p *precheck) judge(class string, records span) error {
	if unasked := p.class != "" && !slices.Contains(p.holders(p.class), class); unasked || records.first > records.last {
		return nil
	}
	live, err := p.liveRecords(class)
	if err != nil {
		return err
	}
	for seq := range live.within(records) {
		if err := cmp.Or(p.judgeRecord(classRecord{class, seq}), p.ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

func (p *precheck) judgeRecord(r classRecord) error {
	if p.judged[r] {
		return nil
	}
	if len(p.judged) == maxJudged {
		clear(p.judged)
	}
	p.judged[r] = true
	for u, err := range retain.Values(p.view.Facts(), p.view.Ledger().Genesis.Class, map[string]bool{r.class: true}, r.seq, r.seq) {
		if err == nil {
			err = p.judgeValue(u)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *precheck) judgeValue(u retain.Use) error {
	b, _, err := p.blockOf(u)
	if b == nil {
		return err
	}
	standing, err := p.standingOf(u)
	if err == nil && isDue(&standing) {
		return errMaybeDue
	}
	return err
}

// shreds judges the records that can have used a shredded data key.
func (p *precheck) shreds() error {
	// Outside the users' key space, a transaction of any class can use any data key.
	onlyUsers := !slices.ContainsFunc(p.view.State().Spaces(), func(s state.SpaceLine) bool {
		return s.Space != record.SpaceSystem && s.Space != record.SpaceUser
	})
	allHolders := sync.OnceValues(p.allHolders)
	for f, err := range p.view.Facts().Facts(retain.MarkerPrefix) {
		if err = cmp.Or(err, p.ctx.Err()); err != nil {
			return err
		}
		if f.Live {
			continue
		}
		key, err := retain.ParseMarker(f.Key)
		holders := p.holders(key.Class)
		if err == nil && !onlyUsers {
			holders, err = allHolders()
		}
		for i := 0; err == nil && i < len(holders); i++ {
			err = p.judgeUses(holders[i], f.Key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// judgeUses judges the records that the versions of a marker have allowed to use its data key.
func (p *precheck) judgeUses(class, marker string) error {
	live, err := p.liveRecords(class)
	if err != nil {
		return err
	}
	for f, err := range p.view.Facts().History(marker) {
		if err == nil && f.Live {
			err = p.judge(class, span{f.Seq + 1, f.Seq + retain.Window})
		}
		if err != nil || live.startsAfter(f.Seq) {
			return err
		}
	}
	return nil
}

// horizon returns the last record for which a period may have ended, or 0. No period starts before its record's time,
// and those times never go back.
func (p *precheck) horizon(end func(start time.Time) time.Time) (uint64, error) {
	old, young := uint64(0), p.view.Seq()+1
	for young-old > 1 {
		middle := old + (young-old)/2
		if old == 0 { // most vaults are younger than their periods
			middle = 1
		}
		at, err := p.view.TimeOf(middle)
		switch {
		case err != nil:
			return 0, err
		case p.now.Before(end(at)):
			young = middle
		default:
			old = middle
		}
	}
	return old, nil
}

// expiries judges the records that are older than the period of a class.
func (p *precheck) expiries() error {
	for _, c := range p.classes.All() {
		if !c.Expires() {
			continue
		}
		last, err := p.horizon(c.Keep.End)
		started := !c.FromEvent
		if err == nil && !started {
			started, err = p.hasEvent(last)
		}
		if err == nil && started {
			err = p.judgeClass(c.Name, last)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// hasEvent reports whether a record up to last has started any period.
func (p *precheck) hasEvent(last uint64) (bool, error) {
	for f, err := range p.view.Facts().Facts(retain.EventPrefix) {
		if err != nil || f.Seq <= last {
			return true, err
		}
	}
	return false, nil
}

// judgeClass judges the records up to last that can have users' values of a class, or its rows in clear text.
func (p *precheck) judgeClass(class string, last uint64) error {
	if err := p.judge(class, span{1, last}); err != nil || p.firstBound == 0 {
		return err
	}
	return p.judge(p.view.Ledger().Genesis.Class, span{p.firstBound, last})
}
