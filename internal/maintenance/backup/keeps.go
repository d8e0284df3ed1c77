package backup

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/appendonly"
	"graven/internal/format/backupwire"
	"graven/internal/format/retain"
	"graven/record"
	"graven/record/events"
	"graven/record/retention"
)

// unlimitedYears stands for an unlimited period, because a lock needs a date.
const unlimitedYears = 100

// keepSurvey finds out how long the values of each block must be kept.
type keepSurvey struct {
	ctx       context.Context
	view      *ledger.View
	log       retain.Log
	described map[uint64]bool // the records that addDescribing has added
	classes   retain.Classes
	appraiser *retain.Appraiser
	keeps     map[string]backupwire.Keep
}

// keepsOf returns what the records from since on add to the retention of each group. now is the time of the newest
// record. If since is 0, or if those records can affect any value, it reads the whole log and reports that.
func keepsOf(ctx context.Context, w *ledger.View, now time.Time, since uint64) (keeps map[string]backupwire.Keep, whole bool, err error) {
	if !w.Policy().Retains() {
		return nil, true, nil
	}
	facts, err := w.Retention()
	if err != nil {
		return nil, false, err
	}
	s := &keepSurvey{ctx: ctx, view: w, log: w.Facts(), classes: facts.Classes, keeps: map[string]backupwire.Keep{}, described: map[uint64]bool{}}
	reader, err := retain.NewReader(s.log, facts.Classes)
	if err == nil {
		now, err = reader.Now(now)
	}
	if err != nil {
		return nil, false, err
	}
	s.appraiser = reader.Appraiser(now)
	keys, whole, err := s.changes(since)
	if err != nil {
		return nil, false, err
	}
	if whole {
		return s.keeps, true, s.addRecords(1, w.Seq())
	}
	return s.addSince(since, keys)
}

// addSince adds the records from one on, and the earlier values that they or the new rules of some keys keep.
func (s *keepSurvey) addSince(since uint64, keys map[string]bool) (keeps map[string]backupwire.Keep, whole bool, err error) {
	for u, err := range retain.Values(s.log, s.view.Ledger().Genesis.Class, nil, since, s.view.Seq()) {
		if err = errors.Join(err, s.ctx.Err()); err != nil {
			return nil, false, err
		}
		setsStream := u.Op.Space == record.SpaceSystem && bytes.HasPrefix(u.Op.Key, []byte(events.Prefix))
		mayNameOwners := setsStream || appendonly.Defines(u.Op) // of earlier events or rows
		if s.appraiser.KeepsSubjects() && mayNameOwners {
			return s.keeps, true, s.addRecords(1, s.view.Seq())
		}
		if err := errors.Join(s.addValue(u), s.addKeptBy(u, since, keys)); err != nil {
			return nil, false, err
		}
	}
	for key := range keys {
		if err := s.addVersions(key, since); err != nil {
			return nil, false, err
		}
	}
	return s.keeps, false, nil
}

// addKeptBy adds the earlier metadata that a new version keeps. It adds the key to keys if the version may show whose
// the earlier ones are.
func (s *keepSurvey) addKeptBy(u retain.Use, since uint64, keys map[string]bool) error {
	if retain.KindOf(u.Op) != retain.KeyVersion || u.Op.N == 1 {
		return nil
	}
	standing, err := s.appraiser.Standing(u)
	if err != nil || len(standing.Rules) == 0 {
		return err
	}
	if standing.Pseudonym != "" && s.appraiser.KeepsSubjects() {
		keys[string(u.Op.Key)] = true
	}
	return s.addDescribing(u, since)
}

// addDescribing adds the tags and the file metadata of a version that were written before a record.
func (s *keepSurvey) addDescribing(version retain.Use, before uint64) error {
	values, err := s.appraiser.Describing(version)
	for _, u := range values {
		if err == nil && u.Seq < before && !s.described[u.Seq] {
			s.described[u.Seq] = true
			err = s.addRecords(u.Seq, u.Seq)
		}
	}
	return err
}

// changes returns the keys that got an extension or a hold from a record on. whole is set if another rule has changed.
func (s *keepSurvey) changes(since uint64) (keys map[string]bool, whole bool, err error) {
	if since == 0 {
		return nil, true, nil
	}
	keys = map[string]bool{}
	for seq := since; seq <= s.view.Seq(); seq++ {
		line, err := s.log.Line(seq)
		var ops []record.Op
		if err == nil && retain.ReadsBack(line) {
			ops, err = s.log.Ops(seq)
		}
		if err = errors.Join(err, s.ctx.Err()); err != nil {
			return nil, false, err
		}
		if moved, err := s.moves(ops); moved || err != nil {
			return nil, moved, err
		}
		for i := range ops {
			if !retain.IsFact(&ops[i]) || keepsNothing(string(ops[i].Key)) {
				continue
			}
			key, ok := keptKey(string(ops[i].Key))
			if !ok || ops[i].Kind != record.OpPut {
				return nil, true, nil
			}
			keys[key] = true
		}
	}
	return keys, false, nil
}

// moves reports whether a transaction moves values into copies, which then need the locks and holds of those values.
func (s *keepSurvey) moves(ops []record.Op) (bool, error) {
	survivors, err := retain.Survivors(s.log.(retain.VaultLog), ops, func(op int) ([]byte, error) {
		return s.view.Ledger().Artifact(ops[op].Value)
	})
	return len(survivors) > 0, err
}

// keepsNothing reports whether a fact leaves all periods and holds as they are.
func keepsNothing(fact string) bool {
	return slices.ContainsFunc([]string{
		retain.MarkerPrefix, retain.SubjectPrefix, retain.ShredPrefix, retain.ErasureKey, retain.PseudonymKey, retain.DisposePrefix, retain.DisposalKey,
		retain.PruningKey, retain.LifecycleKey, retain.ExpiringKey,
	}, func(prefix string) bool { return strings.HasPrefix(fact, prefix) })
}

// keptKey returns the key of an extension, a lock or a hold that covers only one key or version. Weakening a lock needs
// another fact, the override.
func keptKey(fact string) (key string, ok bool) {
	var scope retention.Scope
	if strings.HasPrefix(fact, retain.HoldPrefix) {
		_, scope, _ = retain.ParseHoldKey(fact) // the vault has judged it
	}
	for _, prefix := range []string{retain.UntilPrefix, retain.LockPrefix} {
		if text, is := strings.CutPrefix(fact, prefix); is {
			kind, value, _ := strings.Cut(text, ":")
			scope = retention.Scope{Kind: retention.ScopeKind(kind), Value: value}
		}
	}
	if scope.Kind == retention.OfKey {
		return scope.Value, true
	}
	return scope.VersionKey()
}

// addVersions adds the versions of a key that were written before a record.
func (s *keepSurvey) addVersions(key string, before uint64) error {
	for e, err := range s.view.History([]byte(key)) {
		if errors.Is(err, base.ErrNotFound) {
			return nil
		}
		if err == nil && e.Seq < before { // a delete may have a companion
			err = s.addVersion(e, before)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *keepSurvey) addVersion(e ledger.Entry, before uint64) error {
	if err := s.addRecords(e.Seq, e.Seq); err != nil || !e.Live {
		return err
	}
	u, err := s.view.UseOf(e)
	if err != nil {
		return err
	}
	return s.addDescribing(u, before)
}

func (s *keepSurvey) addRecords(from, to uint64) error {
	for u, err := range retain.Values(s.log, s.view.Ledger().Genesis.Class, nil, from, to) {
		if err = errors.Join(err, s.ctx.Err()); err == nil {
			err = s.addValue(u)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *keepSurvey) addValue(u retain.Use) error {
	standing, err := s.appraiser.Standing(u)
	if err != nil {
		return err
	}
	keep := backupwire.Keep{Needed: !standing.Shredded && (standing.Kind == retain.Structure || standing.Kind == retain.Unknown)}
	for _, rule := range standing.Rules {
		keep = keep.Add(keepOf(rule, s.classes.Get(rule.Scope.Value), u.Time))
	}
	if keep == (backupwire.Keep{}) {
		return nil
	}
	group := chunkedGroup(u.Class, u.Artifact())
	if u.Op.Chunks == nil {
		number, _, err := s.view.Ledger().Blocks.BlockOf(u.Class, u.Op.Value)
		if err != nil {
			return s.view.Ledger().Damaged(err)
		}
		id, _, _ := s.view.Ledger().Blocks.SealedOf(u.Class, number)
		disposal, err := s.view.DisposalOf(id)
		if err != nil {
			return err
		}
		if disposal.Seq == 0 { // otherwise a copy has it
			group = numberedGroup(u.Class, number)
		}
	}
	s.keeps[group] = s.keeps[group].Add(keep)
	if name, is := bytes.CutPrefix(u.Op.Key, []byte(retain.LaneResolutions)); is && standing.Kind == retain.LaneOrigin {
		receipt, err := s.log.(retain.Users).UserValue(retain.LaneReceipts + string(name)) // it is in an earlier record
		if err != nil || receipt.Op == nil {
			return err
		}
		return s.addValue(receipt)
	}
	return nil
}

// keepOf translates a rule that still binds. A period that has not started ends no earlier than if it had started with
// the write.
func keepOf(rule retention.Rule, class *retention.Class, written time.Time) (keep backupwire.Keep) {
	until := rule.Until
	switch {
	case !until.IsZero():
	case rule.Kind != retention.ByPeriod:
		return backupwire.Keep{Hold: true}
	case class.Keep.Unlimited:
		until = written.AddDate(unlimitedYears, 0, 0)
	default:
		until, keep.Hold = class.Keep.End(written), class.FromEvent
	}
	if until = backupwire.Representable(until); rule.Mode == retention.Governance {
		keep.Governance = until
	} else {
		keep.Compliance = until
	}
	return keep
}
