package retain

// Pruning frees the versions of users' keys that were replaced or deleted long enough ago (docs/format.md §52).

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"time"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// The facts of pruning.
const (
	// PruningKey is empty. It is put with every class that prunes, so that the transaction needs [PruneFeature].
	PruningKey = Prefix + "pruning"
	// LifecycleKey has the rules for prefixes.
	LifecycleKey = Prefix + "lifecycle"
)

// ReadPruneRules returns the rules for prefixes at the end of a log.
func ReadPruneRules(log Log) ([]retention.PruneRule, error) {
	f, err := log.Fact(LifecycleKey)
	if err != nil || !f.Live {
		return nil, err
	}
	n, err := NoteOf(log, f)
	return n.Prune, err
}

// CouldBeFact reports whether some fact may have these bytes as its value. A writer never prunes them: the rule reads a
// fact before the block with its copy would be admitted.
func CouldBeFact(value []byte) bool {
	if !bytes.HasPrefix(value, []byte(FactStart)) {
		return len(value) == 0
	}
	_, noNote := ParseNote(value)
	_, noDisposal := ParseDisposal(value)
	return noNote == nil || noDisposal == nil
}

// FactStart begins the value of every fact that has one.
const FactStart = `{"v":`

// pruner is the part of an [Appraiser] that knows which versions are due.
type pruner struct {
	rules    []retention.PruneRule // for prefixes
	read     bool                  // rules is set
	versions Versions              // nil until it is needed, if the log has none
	cutoffs  map[cutoffKey]uint64
	// timed is the record whose time was read last. The keys of one transaction ask for it in turn.
	timed struct {
		seq uint64
		at  time.Time
	}
}

type cutoffKey struct {
	key  string
	rule retention.PruneRule
}

// maxCutoffs bounds the keys of which an [Appraiser] remembers the cutoff.
const maxCutoffs = 1 << 16

// PruneRules returns the rules that apply to a key, for a value of a class. A prefix with a period replaces the rule of the
// class, so that the class cannot prune what that rule promises to keep.
func (a *Appraiser) PruneRules(key []byte, class string) (rules []retention.PruneRule, err error) {
	if !a.read {
		if a.pruner.rules, err = ReadPruneRules(a.log); err != nil {
			return nil, err
		}
		a.read = true
	}
	for _, r := range a.pruner.rules {
		if strings.HasPrefix(string(key), r.Prefix) {
			rules = append(rules, r)
		}
	}
	if c := a.classes.Get(class); c != nil && !c.PruneAfter.IsZero() && !slices.ContainsFunc(rules, hasPeriod) {
		rules = append(rules, retention.PruneRule{After: c.PruneAfter})
	}
	return rules, nil
}

func hasPeriod(r retention.PruneRule) bool { return !r.After.IsZero() }

// prunable reports whether a value is of a kind that pruning frees.
func prunable(op *record.Op) bool { return KindOf(op) == KeyVersion || KindOf(op) == ObjectMeta }

// Due reports whether a rule prunes the version of a key that a record wrote, unless something keeps it.
func (a *Appraiser) Due(key []byte, seq uint64, class string) (bool, error) {
	rules, err := a.PruneRules(key, class)
	if err != nil || len(rules) == 0 {
		return false, err
	}
	if a.versions == nil {
		return false, errors.New("the versions of keys are not known")
	}
	var own Version
	for v, err := range a.versions.Versions(key, seq) {
		if own = v; err != nil || v.Seq != seq {
			return false, err
		}
		break
	}
	if own.StandsIn() && !a.recorded { // other APIs show it until the key's next version, so a writer counts from that
		if own.Hidden, err = a.successor(key, seq); own.Hidden == 0 {
			return false, err
		}
	}
	for _, rule := range rules {
		if own.Seq == 0 || rule.After.IsZero() {
			continue
		}
		if own.Hidden != 0 {
			if over, err := a.over(own.Hidden, rule); over || err != nil {
				return over, err
			}
			if due, err := a.dueByMarker(key, own, rule); due || err != nil {
				return due, err
			}
		}
		if cutoff, err := a.cutoff(key, rule); seq < cutoff || err != nil {
			return err == nil, err
		}
	}
	return false, nil
}

// successor returns the record of the version of a key that follows that of record seq, or 0.
func (a *Appraiser) successor(key []byte, seq uint64) (next uint64, err error) {
	for v, err := range a.versions.Versions(key, a.log.Next()-1) {
		if err != nil {
			return 0, err
		}
		if v.Seq <= seq {
			break
		}
		next = v.Seq
	}
	return next, nil
}

// dueByMarker reports whether a version was hidden under a delete marker that is old enough, even if S3 has removed that
// since. Otherwise the removal would restart the delay of a small value that waits for the rest of its block.
func (a *Appraiser) dueByMarker(key []byte, own Version, rule retention.PruneRule) (bool, error) {
	if rule.Newer > 0 || !moves(a.log) {
		return false, nil
	}
	for newest, err := range a.versions.Versions(key, own.Hidden) {
		if err != nil || newest.Live || newest.Hidden <= own.Hidden {
			return false, err
		}
		return a.over(newest.Seq, rule)
	}
	return false, nil
}

// cutoff returns the record before which all versions of a key are due by a rule, or 0. It is that of the newest version
// that is old enough, that S3 shows, and that is not among the rule's newer ones.
func (a *Appraiser) cutoff(key []byte, rule retention.PruneRule) (seq uint64, err error) {
	name := cutoffKey{string(key), rule}
	if seq, known := a.cutoffs[name]; known {
		return seq, nil
	}
	shown := 0
	for v, err := range a.versions.Versions(key, a.log.Next()-1) {
		var over bool
		if err == nil && v.Hidden == 0 {
			if shown++; shown > rule.Newer {
				over, err = a.over(v.Seq, rule)
			}
		}
		if err != nil {
			return 0, err
		}
		if over {
			seq = v.Seq
			break
		}
	}
	if a.cutoffs == nil || len(a.cutoffs) >= maxCutoffs {
		a.cutoffs = map[cutoffKey]uint64{}
	}
	a.cutoffs[name] = seq
	return seq, nil
}

// over reports whether the delay of a rule has passed since a record. It starts as the period of a class does.
func (a *Appraiser) over(seq uint64, rule retention.PruneRule) (bool, error) {
	end := rule.After.End
	if !a.recorded && slices.Contains(a.pruner.rules, rule) {
		end = DelayOf(rule)
	}
	start, known, err := a.startOf(seq)
	return known && err == nil && !a.now.Before(end(start)), err
}

// DelayOf returns when a writer ends the delay of a rule for a prefix. Whole days end at the next midnight UTC, as
// NoncurrentDays do in S3. A verifier accepts the exact time, which release 0.4.0 used.
func DelayOf(rule retention.PruneRule) (end func(start time.Time) time.Time) {
	const day = 24 * 60 * 60
	if rule.After.Months != 0 || rule.After.Seconds%day != 0 {
		return rule.After.End
	}
	return func(start time.Time) time.Time { return LapseTime(start, int(rule.After.Seconds/day)) }
}

// startOf returns when the periods of a record start, if that is known yet.
func (a *Appraiser) startOf(seq uint64) (start time.Time, known bool, err error) {
	if a.timed.seq != seq || seq == 0 {
		at, err := TimeOf(a.log, seq)
		if err != nil {
			return at, false, err
		}
		a.timed.seq, a.timed.at = seq, at
	}
	start, known, err = a.reliableTime(seq, a.timed.at)
	if known && err == nil {
		start, known, err = a.stampedStart(seq, start)
	}
	return start, known, err
}

// scanFor makes the versions of some values' keys known, if the log cannot look them up and a rule applies to them.
func (a *Appraiser) scanFor(uses []Use) (err error) {
	if _, can := a.log.(Versions); can {
		return nil
	}
	keys := map[string]bool{}
	for _, u := range uses {
		key, err := a.dataKey(u.Op.Enc)
		if err != nil {
			return err
		}
		rules, err := a.PruneRules(u.Op.Key, a.classes.classOf(u, key.DataKey))
		if err != nil {
			return err
		}
		if len(rules) > 0 && prunable(u.Op) {
			keys[string(u.Op.Key)] = true
		}
	}
	if len(keys) > 0 {
		a.versions, err = scanVersions(a.log, keys)
	}
	return err
}

// lifecycle judges the rules for prefixes.
func (j *factJudge) lifecycle(c change, n Note) error {
	for _, rule := range n.Prune {
		if err := rule.Check(); err != nil {
			return c.malformed(err)
		}
	}
	return nil
}

// hastenedBy reports whether new rules for prefixes would prune or delete some version earlier than those of a log.
func (s Classes) hastenedBy(log Log, next []retention.PruneRule) (bool, error) {
	earlier, err := ReadPruneRules(log)
	byClass := slices.ContainsFunc(s.All(), func(c retention.Class) bool { return !c.PruneAfter.IsZero() })
	leftToClass := byClass && uncovers(next, earlier)
	return prunesSooner(next, earlier) || lapsesSooner(next, earlier) || leftToClass, err
}

// prunesSooner reports whether some version would be due earlier by new rules than by the old ones.
func prunesSooner(next, earlier []retention.PruneRule) bool {
	return slices.ContainsFunc(next, func(n retention.PruneRule) bool {
		return !n.After.IsZero() && !slices.ContainsFunc(earlier, func(e retention.PruneRule) bool {
			return !e.After.IsZero() && strings.HasPrefix(n.Prefix, e.Prefix) && n.After.AtLeast(e.After) && n.Newer >= e.Newer
		})
	})
}

// uncovers reports whether new rules leave some keys to the rule of their class that the old ones did not.
func uncovers(next, earlier []retention.PruneRule) bool {
	return slices.ContainsFunc(earlier, func(e retention.PruneRule) bool {
		return hasPeriod(e) && !slices.ContainsFunc(next, func(n retention.PruneRule) bool { return hasPeriod(n) && strings.HasPrefix(e.Prefix, n.Prefix) })
	})
}
