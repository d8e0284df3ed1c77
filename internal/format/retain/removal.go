package retain

import (
	"time"

	"graven/internal/format/record/retention"
)

// RemovalAction is what must be approved for the removal of a vault, if shreds must be.
func RemovalAction() retention.Action {
	return retention.Action{Kind: retention.ActionShred, Target: "vault"}
}

// maxObstacles bounds the rules that the refusal of a removal collects. A vault may have a lock for each version.
const maxObstacles = 100

// removal judges the removal of a vault that record closed has closed. Package ending checks that record.
func (j *factJudge) removal(closed uint64) error {
	if _, err := j.note(change{key: string(j.tx.Ops[0].Key)}); err != nil {
		return err
	}
	if err := j.unheld(); err != nil {
		return err
	}
	if err := j.appraise(change{}, func(now time.Time) error { return j.allExpired(closed, now) }); err != nil {
		return err
	}
	a, err := j.tx.approvals(j.log)
	if err != nil || !a.required(retention.ActionShred) {
		return err
	}
	if allowed, err := a.allow(RemovalAction(), closed); allowed || err != nil {
		return err
	}
	return a.refusal(RemovalAction())
}

// unheld refuses while there is any hold. Even one that selects no value keeps the record of its own existence.
func (j *factJudge) unheld() error {
	var rules []retention.Rule
	for f, err := range j.log.Facts(HoldPrefix) {
		if err != nil {
			return err
		}
		if f.Live {
			matter, s, _ := ParseHoldKey(f.Key) // it was judged
			rules = append(rules, holdRule(matter, s, f.Seq))
		}
		if len(rules) == maxObstacles {
			break
		}
	}
	if len(rules) > 0 {
		return Retained("the vault", rules)
	}
	return nil
}

// allExpired refuses while a period or a lock covers a value. The vault's own structures do not count, or each time stamp
// and each grant would start a new period.
func (j *factJudge) allExpired(closed uint64, now time.Time) error {
	var rules []retention.Rule
	for u, err := range Values(j.log, j.tx.DefaultClass, nil, 1, min(closed, j.log.Next())-1) {
		if err != nil {
			return err
		}
		if KindOf(u.Op) == Structure {
			continue
		}
		p, err := j.reader.Protection(u)
		if err != nil {
			return err
		}
		if rules = AppendBinding(rules, p.Rules, now); len(rules) >= maxObstacles {
			break
		}
	}
	if len(rules) > 0 {
		return Retained("the vault", rules)
	}
	return nil
}
