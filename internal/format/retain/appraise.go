package retain

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
)

// Standing is what decides whether one value may be disposed of.
type Standing struct {
	Protection      // with only the rules that still bind
	Expired    bool // it is a user's value that has outlived the period of its class, or its upper limit
	Running    bool // a value of any kind has not
	// Limits are the rules of [Reader.UntilExpiry] that still bind, if any class has an upper limit.
	Limits    []retention.Rule
	Closed    bool // its class takes no more values, or frees expired ones all the same
	Pruned    bool // it is a version that a rule prunes; only [Appraiser.Fate] sets it
	Destroyed bool // a fact destroys this version; periods in governance mode do not keep it
	// Deadline is when a disposal frees the value even if moving its neighbours does not pay. It is zero unless the value
	// has expired in a class that frees those, and is in clear text or has an upper limit.
	Deadline time.Time
}

// Free reports whether the value may be disposed of.
func (s *Standing) Free() bool {
	return s.Shredded || (s.Expired && s.Closed || s.Pruned || s.Destroyed) && len(s.Rules) == 0
}

// Appraiser finds the standing of values at one time. It is for one goroutine.
type Appraiser struct {
	*Reader
	pruner
	now     time.Time
	assumed map[encryption.KeyID]bool
	index   Indexed // see [Appraiser.Foresee]
	// destroying has the facts of [Appraiser.Destroy], and whether the version of each was appraised.
	destroying map[string]bool

	scannedTags map[string]Use // the versions of tags, by their keys; nil unless the log was scanned for them
}

// Appraiser returns one for a time from [Reader.Now]. The data keys in assumed count as shredded.
func (r *Reader) Appraiser(now time.Time, assumed ...encryption.KeyID) *Appraiser {
	a := &Appraiser{Reader: r, now: now, assumed: map[encryption.KeyID]bool{}}
	a.versions, _ = r.log.(Versions)
	for _, id := range assumed {
		a.assumed[id] = true
	}
	return a
}

// Foresee makes [Appraiser.Refusals] ask an index which other records have the bytes of a value, instead of reading them
// all. That is only for a plan. The rule reads the log when the plan is committed.
func (a *Appraiser) Foresee(index Indexed) { a.index = index }

// Standing appraises one value.
func (a *Appraiser) Standing(u Use) (Standing, error) {
	p, err := a.Protection(u)
	s := Standing{Protection: p}
	if err == nil {
		s.Destroyed, err = a.isDestroyed(u)
	}
	if p.Shredded || a.assumed[p.DataKey] {
		s.Shredded, s.Rules = u.Op.Kind == record.OpAppend || u.Op.Space != record.SpaceSystem, nil
		return s, err
	}
	s.Rules = AppendBinding(nil, p.Rules, a.now)
	untilExpiry, failure := a.UntilExpiry(u, p)
	if s.Running, err = InPeriod(untilExpiry, a.now), cmp.Or(err, failure); a.limits {
		s.Limits = AppendBinding(nil, untilExpiry, a.now)
	}
	if c := a.classes.Get(p.Class); c != nil && c.Expires() && IsUsers(u.Op) {
		s.Closed = c.FreeExpired || c.Closed && p.Class == u.Class // a bound value may be in the blocks of the default class, which stays open
		s.Expired = !s.Running
		if s.Expired && c.FreeExpired && (u.Op.Enc == "" || c.HasLimit()) { // newer values may keep its data key
			s.Deadline = lastPeriodEnd(untilExpiry).Add(Slack(c))
		}
	}
	if s.Destroyed {
		s.Rules = slices.DeleteFunc(s.Rules, isGovernancePeriod)
	}
	return s, err
}

func lastPeriodEnd(rules []retention.Rule) (end time.Time) {
	for _, r := range rules {
		if r.Kind == retention.ByPeriod && r.Until.After(end) {
			end = r.Until
		}
	}
	return end
}

// Fate is [Appraiser.Standing], and also finds out whether the value is pruned. That can take a look at later versions.
func (a *Appraiser) Fate(u Use) (Standing, error) {
	s, err := a.Standing(u)
	if err == nil && a.mayPrune(u.Op) {
		s.Pruned, err = a.pruned(u, s.Class)
	}
	return s, err
}

// Refusals returns, for each target, why it cannot be disposed of, or nil.
func (a *Appraiser) Refusals(targets []Target, defaultClass string) ([]*Breach, error) {
	d := &disposing{Appraiser: a, targets: targets, defaultClass: defaultClass, refusals: make([]*Breach, len(targets)), shared: map[artifact][]int{}, classes: map[string]bool{}}
	for i := range targets {
		if err := d.judgeNamed(i); err != nil {
			return nil, err
		}
	}
	if err := d.judgeRepeated(); err != nil {
		return nil, err
	}
	return d.refusals, d.judgePostponed()
}

// disposing is the judgement of some targets under way.
type disposing struct {
	*Appraiser
	targets      []Target
	defaultClass string
	refusals     []*Breach
	// Bytes enter a class once, so any other record of the class may refer to a value that is not shredded. shared has the
	// targets of those values, and end is the last record that can repeat one.
	shared  map[artifact][]int
	classes map[string]bool
	end     uint64
	values  Selection // those in shared, if there is an index
	// postponed are values that may be pruned, if the log must be scanned to tell. of has the target of each.
	postponed []Use
	of        []int
}

type artifact struct {
	class string
	id    record.ID
}

func (d *disposing) judgeNamed(i int) (err error) {
	t, named := &d.targets[i], map[record.ID]bool{}
	whole := *t
	whole.Moved = ""
	for u, err := range whole.Values(d.log, d.defaultClass) {
		if err == nil && t.Moves(u.Op.Value) {
			named[u.Op.Value] = true
			continue
		}
		var s Standing
		if err == nil {
			s, err = d.judge(i, u)
		}
		if err != nil || d.refusals[i] != nil {
			return err
		}
		if key := (artifact{u.Class, u.Artifact()}); !s.Shredded && !named[key.id] {
			d.watch(i, key)
			if d.index != nil {
				d.values = append(d.values, Criterion{By: ByValue, Value: u.Op.Value})
			}
		}
		named[u.Artifact()] = true
	}
	d.refusals[i], err = d.namesAll(t, named)
	return err
}

func (d *disposing) watch(i int, key artifact) {
	d.shared[key], d.classes[key.class] = append(d.shared[key], i), true
	if c := d.Appraiser.classes.byName[key.class]; c.Class != nil && c.Closed {
		d.end = max(d.end, c.seq)
		return
	}
	d.end = d.log.Next() - 1
	if w, ahead := d.log.(*watchedLog); ahead {
		w.watch(key.id[:])
	}
}

func (d *disposing) judgeRepeated() error {
	others := Values(d.log, d.defaultClass, d.classes, 1, d.end)
	if d.index != nil {
		records, err := d.index.Propose(d.values, 1, d.end)
		if err != nil {
			return err
		}
		others = ValuesOf(d.log, d.defaultClass, d.classes, records)
	}
	for u, err := range others {
		if err != nil {
			return err
		}
		for _, i := range d.shared[artifact{u.Class, u.Artifact()}] {
			if d.targets[i].Names(u) {
				continue
			}
			if _, err := d.judge(i, u); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *disposing) judgePostponed() error {
	tagged, err := d.scanTagged(d.postponed, d.defaultClass)
	if err != nil {
		return err
	}
	if err := d.scanFor(append(tagged, d.postponed...)); err != nil {
		return err
	}
	for k, u := range d.postponed {
		s, err := d.Fate(u)
		if err != nil {
			return err
		}
		d.refuse(d.of[k], u, s)
	}
	return nil
}

// judge refuses target i unless a value is free.
func (d *disposing) judge(i int, u Use) (Standing, error) {
	s, err := d.Standing(u)
	switch {
	case err != nil || s.Free() || d.refusals[i] != nil:
		return s, err
	case len(s.Rules) > 0 || !d.mayPrune(u.Op):
	case d.versions == nil:
		u.Op = new(*u.Op) // the other ops of a wide transaction need not stay in memory
		d.postponed, d.of = append(d.postponed, u), append(d.of, i)
		return s, nil
	default:
		s.Pruned, err = d.pruned(u, s.Class)
	}
	d.refuse(i, u, s)
	return s, err
}

func (d *disposing) refuse(i int, u Use, s Standing) {
	switch what := fmt.Sprintf("a value of record %d in block %v", u.Seq, d.targets[i].Block.ID); {
	case s.Free() || d.refusals[i] != nil:
	case len(s.Rules) > 0:
		d.refusals[i] = Retained(what, s.Rules)
	default:
		d.refusals[i] = breach("%s is neither shredded, nor a user's value that has expired in a closed class or is pruned", what)
	}
}

// namesAll refuses a disposal that leaves out an artifact of its block. named includes the moved values.
func (a *Appraiser) namesAll(t *Target, named map[record.ID]bool) (*Breach, error) {
	incomplete := breach("the disposal of block %v does not name all of its values, or names another table of contents", t.Block.ID)
	lacksChunk := t.List != record.ID{} && t.Block.Count < 2
	tooFew := t.Block.Number != nil && uint64(len(named)) < t.Block.Count
	if len(named) == 0 || lacksChunk || tooFew {
		return incomplete, nil
	}
	blocks, has := a.log.(Tables)
	if !has {
		return nil, nil
	}
	artifacts, table, err := blocks.Table(t.Block)
	if err != nil {
		return nil, err
	}
	if t.Block.Number == nil && len(artifacts) > 0 {
		artifacts = artifacts[len(artifacts)-1:] // the list, which names the others, or the value of a copy
	}
	if table != t.Table || slices.ContainsFunc(artifacts, func(id record.ID) bool { return !named[id] }) {
		return incomplete, nil
	}
	return nil, nil
}
