package retain

import (
	"fmt"
	"slices"
	"strings"

	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// LockPrefix begins the keys of locks, which end with the scope of one version.
const LockPrefix = Prefix + "lock/"

// A vault may have a hold of S3 for each of its versions, so a [Reader] looks these up and does not list them. Their keys
// are the range from VersionHolds to VersionHoldsEnd.
const (
	VersionHolds    = HoldPrefix + retention.ObjectLockMatter + "/" + string(retention.OfVersion) + ":"
	VersionHoldsEnd = HoldPrefix + retention.ObjectLockMatter + "/" + string(retention.OfVersion) + ";"
)

// LockKey returns the key of the lock on a version.
func LockKey(version retention.Scope) string { return LockPrefix + ScopeText(version) }

// OnlyNewLocks reports whether every fact of a transaction is a lock or a hold of S3 that a version does not have yet. The
// rule judges those without earlier lines or values, so the transaction need not wait for them to be durable.
func OnlyNewLocks(log Log, ops []record.Op) bool {
	return !slices.ContainsFunc(ops, func(op record.Op) bool {
		if !IsFact(&op) {
			return false
		}
		key := string(op.Key)
		last, err := log.Fact(key)
		return err != nil || last.Live || !strings.HasPrefix(key, LockPrefix) && !strings.HasPrefix(key, VersionHolds)
	})
}

func (n Note) lock() retention.Lock { return retention.Lock{Mode: n.Mode, Until: n.Until} }

func lockRule(version retention.Scope, l retention.Lock, seq uint64) retention.Rule {
	return retention.Rule{
		Kind: retention.ByLock, Scope: version, Mode: l.Mode, Until: l.Until, Seq: seq,
		Text: fmt.Sprintf("record %d locks %v in %s mode until %s", seq, version, l.Mode, timeText(l.Until)),
	}
}

// versionRules returns the lock and the hold that S3 has put on a value.
func (r *Reader) versionRules(u *Use) (rules []retention.Rule, err error) {
	if !r.locks || u.userKey() == "" {
		return nil, nil
	}
	version := retention.VersionScope(u.Op.Key, u.Op.N)
	f, err := r.log.Fact(LockKey(version))
	if err != nil {
		return nil, err
	}
	if f.Live {
		n, err := NoteOf(r.log, f)
		if err != nil {
			return nil, err
		}
		rules = append(rules, lockRule(version, n.lock(), f.Seq))
	}
	if f, err = r.log.Fact(HoldKey(retention.ObjectLockMatter, version)); f.Live {
		rules = append(rules, holdRule(retention.ObjectLockMatter, version, f.Seq))
	}
	return rules, err
}

// lock judges a new, changed or removed lock.
func (j *factJudge) lock(c change) error {
	version, err := parseScope(strings.TrimPrefix(c.key, LockPrefix))
	if err != nil || version.Kind != retention.OfVersion {
		return c.malformed("a lock must name one version")
	}
	var next Note
	if c.put {
		if next, err = j.note(c); err != nil {
			return err
		}
		if err := next.lock().Check(); err != nil {
			return c.malformed(err)
		}
	}
	if !c.last.Live {
		return nil
	}
	earlier, err := NoteOf(j.log, c.last)
	if err != nil || !next.lock().Weakens(earlier.lock()) {
		return err
	}
	now, err := j.now()
	if err != nil || !now.Before(earlier.Until) {
		return err
	}
	if earlier.Mode == retention.Compliance || !j.puts(OverrideKey) {
		return Retained(version.String(), []retention.Rule{lockRule(version, earlier.lock(), c.last.Seq)})
	}
	classes := []string{j.tx.DefaultClass}
	if key, named := version.VersionKey(); named && j.before.KeyBinding([]byte(key)) != nil {
		classes = append(classes, j.before.KeyBinding([]byte(key)).Class)
	}
	for _, name := range classes {
		if class := j.before.Get(name); class != nil && len(class.Officers) > 0 && !slices.Contains(class.Officers, j.tx.Actor) {
			return breach("actor %q is not among the officers %q of class %q, who alone can override a lock", j.tx.Actor, class.Officers, class.Name).because(errreason.ClassRule)
		}
	}
	return nil
}
