package disposal

// No fact says which keys have been replaced. Once a vault is older than the delay of a rule, the precheck lists the keys
// of that rule in the index, and reads only the records of versions that are not current.

import (
	"cmp"
	"strings"
	"sync"
	"time"

	"graven/internal/engine/ledger"
	"graven/internal/format/retain"
	"graven/record"
	"graven/record/retention"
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
func (p *precheck) prunings() error {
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

func (p *precheck) prunedByPrefix(rule retention.PruneRule, bucket bool) (err error) {
	r := pruning{prefix: []byte(rule.Prefix), bucket: bucket}
	if !rule.After.IsZero() {
		r.pruned, err = p.horizon(rule.After.End)
	}
	if err == nil && rule.ExpireDays != 0 {
		r.lapsed, err = p.horizon(func(start time.Time) time.Time { return retain.LapseTime(start, rule.ExpireDays) })
	}
	if err == nil && r.pruned != 0 {
		r.holders, err = p.allHolders()
	}
	tooEarly := r.pruned == 0 && r.lapsed == 0 && !rule.Markers
	if err != nil || tooEarly {
		return err
	}
	return p.judgeKeys(r)
}

func (p *precheck) prunedByClass(c retention.Class, bucket bool) error {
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
		return cmp.Or(p.judgeClass(c.Name, last), p.judgeTags())
	}
	return p.judgeKeys(r)
}

// hasFewRecords reports whether it is faster to judge all old records of the remaining blocks than to list the keys.
func (p *precheck) hasFewRecords(r pruning) (bool, error) {
	opsPerRecord := 1 + p.view.Ledger().Index.Versions()/p.view.Size()
	allowed := p.view.State().Len() / keysPerRecord / opsPerRecord
	for _, class := range r.holders {
		live, err := p.liveRecords(class)
		if err != nil {
			return false, err
		}
		for range live.within(span{1, r.pruned}) {
			if allowed == 0 {
				return false, nil
			}
			allowed--
		}
	}
	return true, nil
}

func (p *precheck) judgeKeys(r pruning) error {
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
func (p *precheck) judgeKey(r pruning, e *ledger.Entry) error {
	writtenOnce := e.N == 1 && e.Live
	mayBeOld := !writtenOnce || e.Seq <= r.lapsed
	if r.lapsed != 0 && mayBeOld {
		if _, due, err := p.lapseOf(e.Key); due || err != nil {
			return cmp.Or(err, errMaybeDue)
		}
	}
	if writtenOnce {
		return nil
	}
	if r.bucket {
		if h, err := p.expired(e.Key); err != nil || len(h.versions) > 0 || h.marker != nil {
			return cmp.Or(err, errMaybeDue)
		}
	}
	return p.judgeVersions(r, e.Key, 1)
}

// judgeVersions judges the versions of a key up to the rule's horizon, except for the newest few of them.
func (p *precheck) judgeVersions(r pruning, key []byte, newest int) error {
	for v, err := range p.view.Ledger().Index.History(p.view.Stored(key), r.pruned) {
		for i := 0; err == nil && newest <= 0 && i < len(r.holders); i++ {
			err = p.judge(r.holders[i], span{v.Seq, v.Seq})
		}
		if err != nil {
			return err
		}
		newest--
	}
	return nil
}

// judgeHidden judges the keys of which S3 has deleted a version, which need not have been replaced.
func (p *precheck) judgeHidden(r pruning) error {
	previous := ""
	for e, err := range p.view.In(record.SpaceHidden).List(ledger.Query{}) {
		if err = cmp.Or(err, p.ctx.Err()); err != nil {
			return err
		}
		switch key, spelled := (retention.Scope{Kind: retention.OfVersion, Value: string(e.Key)}).VersionKey(); {
		case e.Seq > r.pruned:
		case !spelled:
			return errMaybeDue
		case key != previous && strings.HasPrefix(key, string(r.prefix)):
			previous = key
			if err := p.judgeVersions(r, []byte(key), 0); err != nil {
				return err
			}
		}
	}
	return nil
}

// judgeTags judges the tags that versions got later. They are pruned with their version, however young they are.
func (p *precheck) judgeTags() error {
	tags, allHolders := p.view.In(record.SpaceTags), sync.OnceValues(p.allHolders)
	for newest, err := range tags.List(ledger.Query{Deleted: true}) {
		holders, unknown := allHolders()
		if err = cmp.Or(err, unknown, p.ctx.Err()); err != nil {
			return err
		}
		for e, err := range tags.History(newest.Key) {
			for i := 0; err == nil && i < len(holders); i++ {
				err = p.judge(holders[i], span{e.Seq, e.Seq})
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
