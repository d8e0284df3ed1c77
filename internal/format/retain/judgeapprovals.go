package retain

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// approvers judges the form of the setting.
func (j *factJudge) approvers(c change, n Note) error {
	if err := n.Approvers.Check(); err != nil {
		return c.malformed(err)
	}
	return nil
}

// approval judges a new or withdrawn approval.
func (j *factJudge) approval(c change) error {
	switch setting, _, err := ReadApprovers(j.log); {
	case err != nil:
		return err
	case !setting.Has(j.tx.Actor):
		return breach("actor %q is not an approver: %v", j.tx.Actor, setting)
	case !c.put:
		return nil
	}
	n, err := j.note(c)
	if err == nil && (n.Action == nil || CheckAction(*n.Action) != nil || ApprovalKey(*n.Action) != c.key || n.Until.IsZero()) {
		return c.malformed("its value must have that action and an expiry")
	}
	return err
}

// approved refuses a transaction that lacks an approval. It comes after all other checks, so that nobody is asked to
// approve what would fail anyway.
func (j *factJudge) approved() (err error) {
	var a *approvals // read only if it is needed: the setting may not be durable yet when bookkeeping or a new lock is judged
	for i := range j.tx.Ops {
		op := &j.tx.Ops[i]
		if !IsFact(op) {
			continue
		}
		c := change{op: i, key: string(op.Key), put: op.Kind == record.OpPut}
		var check func(*approvals, change) error
		switch under := func(prefix string) bool { return strings.HasPrefix(c.key, prefix) }; {
		case under(HoldPrefix) && !c.put:
			check = j.releaseApproved
		case under(MarkerPrefix) && !c.put:
			check = j.shredApproved
		case under(DestroyPrefix):
			check = j.destructionApproved
		case under(LostPrefix):
			check = j.writeOffApproved
		case overridable(c.key) && (!under(LockPrefix) || j.puts(OverrideKey)):
			check = j.overrideApproved
		default:
			continue
		}
		if a == nil {
			if a, err = j.tx.approvals(j.log); err != nil || a.IsZero() {
				return err
			}
		}
		if c.last, err = j.log.Fact(c.key); err == nil {
			err = check(a, c)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (j *factJudge) releaseApproved(a *approvals, c change) error {
	if !a.required(retention.ActionRelease) {
		return nil
	}
	matter, _, _ := ParseHoldKey(c.key) // it was judged
	one := retention.Action{Kind: retention.ActionRelease, Target: strings.TrimPrefix(c.key, Prefix)}
	all := retention.Action{Kind: retention.ActionRelease, Target: "hold/" + matter}
	for _, action := range []retention.Action{all, one} {
		if allowed, err := a.allow(action, c.last.Seq); allowed || err != nil {
			return err
		}
	}
	for key := range j.written {
		if key != c.key && strings.HasPrefix(key, HoldPrefix+matter+"/") {
			return a.refusal(all)
		}
	}
	return a.refusal(one)
}

func (j *factJudge) shredApproved(a *approvals, c change) error {
	key, _ := ParseMarker(c.key) // it was judged
	if allowed, err := a.allowShred(j.before, key); allowed || err != nil {
		return err
	}
	refusal := a.refusal(ShredAction(key.Pseudonym))
	if !j.before.Get(key.Class).HasLimit() {
		return refusal
	}
	return j.appraiseKey(c, c.last, func(from uint64, now time.Time) error {
		if expired, err := j.reader.Outlived(key, from, now); expired || err != nil {
			return err
		}
		return refusal
	})
}

func (j *factJudge) overrideApproved(a *approvals, c change) (err error) {
	action := OverrideAction(c.key, nil)
	var next Note
	if c.put {
		if next, err = j.note(c); err != nil {
			return err
		}
		next.Reason = ""
		action = OverrideAction(c.key, &next)
	}
	needed, err := j.needsApproval(a, c, next)
	if !needed && err == nil {
		needed, err = j.exposesStored(a, c, next)
	}
	if !needed || err != nil {
		return err
	}
	if allowed, err := a.allow(action, c.last.Seq); allowed || err != nil {
		return err
	}
	return a.refusal(action)
}

// needsApproval reports whether a fact can get a value only with an approval. Expired values are shredded without one, so
// whatever makes values expire sooner needs one if shreds do.
func (j *factJudge) needsApproval(a *approvals, c change, next Note) (bool, error) {
	var weakens, hastens bool
	switch kind, rest, _ := strings.Cut(strings.TrimPrefix(c.key, Prefix), "/"); Prefix + kind + "/" {
	case ClassPrefix:
		earlier := j.before.Get(rest)
		weakens = earlier != nil && next.Class.Weakens(earlier) != ""
		hastens = expiresSooner(next.Class, cmp.Or(earlier, &retention.Class{})) // a class can have values before it has rules
	case BindPrefix:
		scope, _ := parseScope(rest) // it was judged
		earlier, b := j.before.bound.ofScope(scope), j.after.bound.ofScope(scope)
		_, how := j.weakens(earlier, b)
		weakens, hastens = how != "", earlier != nil && b != nil && expiresSooner(j.before.Get(b.Class), j.before.Get(earlier.Class))
	case EventPrefix:
		hastens = slices.ContainsFunc(j.before.All(), func(c retention.Class) bool { return c.FromEvent && c.Keep.IsZero() })
	case LifecycleKey + "/":
		sooner, err := j.before.hastenedBy(j.log, next.Prune)
		return a.required(retention.ActionShred) && sooner, err
	case LockPrefix:
		if c.last.Live {
			earlier, err := NoteOf(j.log, c.last)
			return a.required(retention.ActionOverride) && next.lock().Weakens(earlier.lock()), err
		}
	default: // the setting itself
		dropped := func(kind retention.ActionKind) bool { return !slices.Contains(next.Approvers.Actions, kind) }
		return !slices.Equal(next.Approvers.Actors, a.Actors) || slices.ContainsFunc(a.Actions, dropped), nil
	}
	return weakens && a.required(retention.ActionOverride) || hastens && a.required(retention.ActionShred), nil
}

// expiresSooner reports whether a value of one class could expire or be pruned earlier than one of another.
func expiresSooner(c, than *retention.Class) bool {
	if c == nil || than == nil {
		return false
	}
	startsFreeing := c.FreeExpired && c.Expires() && !than.FreeExpired
	return endsSooner(c, than) || startsFreeing || prunesSooner([]retention.PruneRule{{After: c.PruneAfter}}, []retention.PruneRule{{After: than.PruneAfter}})
}

// endsSooner is [expiresSooner] without pruning.
func endsSooner(c, than *retention.Class) bool {
	startsSooner := than.FromEvent && !c.FromEvent || c.FromOwnDate && !than.FromOwnDate
	shorter := !than.Expires() || !c.Lifetime().AtLeast(than.Lifetime()) || startsSooner
	return c.Expires() && shorter
}
