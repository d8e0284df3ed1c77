package disposal

// No fact says which keys have been replaced. Once a vault is older than the delay of a rule, the finder lists the keys
// of that rule in the index, and reads only the records of versions that are not current.

import (
	"cmp"
	"strings"
	"time"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// keysPerRecord is about how many keys can be listed in the time that it takes to judge a record.
const keysPerRecord = 32

// pruning is what a rule can have made due.
type pruning struct {
	prefix  []byte
	holders []string // the classes whose blocks can have its values
	pruned  uint64   // no version is pruned unless it was replaced or hidden up to this record
	lapsed  uint64   // no later version is deleted for its age
	bucket  bool     // due versions are hidden
}

// prunings judges what the rules of classes and prefixes can prune, hide or delete.
func (p *finder) prunings() error {
	rules, err := retain.ReadPruneRules(p.view.Facts())
	if err != nil {
		return err
	}
	bucket, err := p.isBucket()
	for i := 0; err == nil && i < len(rules); i++ {
		err = p.prunedByPrefix(rules[i], bucket)
	}
	for _, c := range p.classes.All() {
		if err == nil && !c.PruneAfter.IsZero() {
			err = p.prunedByClass(c, bucket)
		}
	}
	return err
}

func (p *finder) prunedByPrefix(rule retention.PruneRule, bucket bool) (err error) {
	r := pruning{prefix: []byte(rule.Prefix), bucket: bucket}
	if !rule.After.IsZero() {
		r.pruned, err = p.horizon(rule.After.End)
	}
	if err == nil && rule.ExpireDays != 0 {
		r.lapsed, err = p.horizon(func(start time.Time) time.Time { return retain.LapseTime(start, rule.ExpireDays) })
	}
	r.holders = p.allHolders()
	tooEarly := r.pruned == 0 && r.lapsed == 0 && !rule.Markers
	if err != nil || tooEarly {
		return err
	}
	return p.judgeKeys(r)
}

func (p *finder) prunedByClass(c retention.Class, bucket bool) error {
	last, err := p.horizon(c.PruneAfter.End)
	if err != nil || last == 0 {
		return err
	}
	r := pruning{holders: p.holders(c.Name), pruned: last, bucket: bucket}
	few, err := p.hasFewRecords(r)
	switch {
	case err != nil:
		return err
	case few && !bucket:
		return cmp.Or(p.proposeRemaining(r.holders, last), p.judgeTags())
	}
	return p.judgeKeys(r)
}

// hasFewRecords reports whether it is faster to judge all old records of the remaining blocks than to list the keys.
func (p *finder) hasFewRecords(r pruning) (bool, error) {
	opsPerRecord := 1 + p.view.Ledger().Index.Versions()/p.view.Size()
	allowed := p.view.State().Len() / keysPerRecord / opsPerRecord
	for _, class := range r.holders {
		left, err := p.remainsOf(class)
		if err != nil {
			return false, err
		}
		records := left.count(r.pruned)
		if records > allowed {
			return false, nil
		}
		allowed -= records
	}
	return true, nil
}

func (p *finder) judgeKeys(r pruning) error {
	for e, err := range p.view.List(ledger.Query{Prefix: r.prefix, Deleted: true}) {
		if err = cmp.Or(err, p.ctx.Err()); err == nil {
			err = p.judgeKey(r, &e)
		}
		if err != nil {
			return err
		}
	}
	if r.pruned == 0 {
		return nil
	}
	if err := p.judgeHidden(r); err != nil {
		return err
	}
	return p.judgeTags()
}

// judgeKey judges a key by its newest version.
func (p *finder) judgeKey(r pruning, e *ledger.Entry) error {
	writtenOnce := e.N == 1 && e.Live
	mayBeOld := !writtenOnce || e.Seq <= r.lapsed
	if r.lapsed != 0 && mayBeOld && !p.lapses {
		_, due, err := p.lapseOf(e.Key)
		if err != nil {
			return err
		}
		p.lapses = p.lapses || due
	}
	if writtenOnce {
		return nil
	}
	if r.bucket && !p.hides {
		h, err := p.expired(e.Key)
		if err != nil {
			return err
		}
		p.hides = len(h.versions) > 0 || h.marker != nil
	}
	return p.judgeVersions(r, e.Key, 1)
}

// judgeVersions judges the versions of a key up to the rule's horizon, except for the newest few of them.
func (p *finder) judgeVersions(r pruning, key []byte, newest int) error {
	for v, err := range p.view.Ledger().Index.History(p.view.Stored(key), r.pruned) {
		if err == nil && newest <= 0 {
			err = p.propose(v.Seq, r.holders)
		}
		if err != nil {
			return err
		}
		newest--
	}
	return nil
}

// judgeHidden judges the keys of which S3 has deleted a version, which need not have been replaced.
func (p *finder) judgeHidden(r pruning) error {
	previous, hashed := "", false
	for e, err := range p.view.In(record.SpaceHidden).List(ledger.Query{}) {
		if err = cmp.Or(err, p.ctx.Err()); err != nil {
			return err
		}
		switch key, spelled := (retention.Scope{Kind: retention.OfVersion, Value: string(e.Key)}).VersionKey(); {
		case e.Seq > r.pruned:
		case !spelled:
			hashed = true
		case key != previous && strings.HasPrefix(key, string(r.prefix)):
			previous = key
			if err := p.judgeVersions(r, []byte(key), 0); err != nil {
				return err
			}
		}
	}
	if hashed {
		return p.judgeLongKeys(r)
	}
	return nil
}

// judgeLongKeys judges the keys of which the name of a hidden version has only a hash.
func (p *finder) judgeLongKeys(r pruning) error {
	for e, err := range p.view.List(ledger.Query{Prefix: r.prefix, Deleted: true}) {
		if err = cmp.Or(err, p.ctx.Err()); err != nil {
			return err
		}
		if _, spelled := retention.VersionScope(e.Key, 1).VersionKey(); spelled {
			continue
		}
		if err := p.judgeVersions(r, e.Key, 0); err != nil {
			return err
		}
	}
	return nil
}

// judgeTags judges the tags that versions got later. They are pruned with their version, however young they are.
func (p *finder) judgeTags() error {
	tags, holders := p.view.In(record.SpaceTags), p.allHolders()
	for newest, err := range tags.List(ledger.Query{Deleted: true}) {
		if err = cmp.Or(err, p.ctx.Err()); err != nil {
			return err
		}
		for e, err := range tags.History(newest.Key) {
			if err == nil {
				err = p.propose(e.Seq, holders)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
