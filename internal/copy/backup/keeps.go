package backup

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"graven/internal/engine/ledger"
	"graven/internal/format/appendonly"
	"graven/internal/format/backupwire"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/format/seqset"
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
	earlier, whole, err := s.changes(since)
	if err != nil {
		return nil, false, err
	}
	if whole {
		return s.keeps, true, s.addRecords(1, w.Seq())
	}
	return s.addSince(since, earlier)
}

// addSince adds the records from one on, and the earlier values that they or the new rules keep.
func (s *keepSurvey) addSince(since uint64, earlier retain.Selection) (keeps map[string]backupwire.Keep, whole bool, err error) {
	keys := map[string]bool{}
	for u, err := range retain.Values(s.log, s.view.Ledger().Genesis.Class, nil, since, s.view.Seq()) {
		if err = errors.Join(err, s.ctx.Err()); err != nil {
			return nil, false, err
		}
		setsStream := u.Op.Space == record.SpaceSystem && bytes.HasPrefix(u.Op.Key, []byte(events.Prefix))
		mayNameOwners := setsStream || appendonly.Defines(u.Op) // of earlier events or rows
		if s.appraiser.KeepsSubjects() && mayNameOwners {
			return s.keeps, true, s.addRecords(1, s.view.Seq())
		}
		if err := errors.Join(s.addValue(u), s.addKeptBy(u, since, keys), s.addDatedBy(u, since)); err != nil {
			return nil, false, err
		}
	}
	for key := range keys {
		earlier = append(earlier, retain.Criterion{By: retain.ByKey, Space: record.SpaceUser, Key: []byte(key)})
	}
	return s.keeps, false, s.addEarlier(earlier, since)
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

// addDatedBy adds the files from before a record that new metadata may have brought under a hold with dates.
func (s *keepSurvey) addDatedBy(u retain.Use, before uint64) error {
	files, err := s.appraiser.DatedBy(u)
	for _, file := range files {
		if err == nil && file.Seq < before {
			err = errors.Join(s.addValue(file), s.addDescribing(file, before))
		}
	}
	return err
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

// changes selects the values that got an extension, a lock or a hold from a record on. whole is set if another rule has
// changed. So a lock in an archive is released only after all records were read.
func (s *keepSurvey) changes(since uint64) (earlier retain.Selection, whole bool, err error) {
	if since == 0 {
		return nil, true, nil
	}
	var scopes []retention.Scope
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
			fact := string(ops[i].Key)
			bindsLaterValues := strings.HasPrefix(fact, retain.BindPrefix) && !s.appraiser.KeepsSubjects()
			if !retain.IsFact(&ops[i]) || keepsNothing(fact) || bindsLaterValues {
				continue
			}
			scope, adds := addedScope(&ops[i])
			if !adds {
				return nil, true, nil
			}
			scopes = append(scopes, scope)
		}
	}
	earlier, err = s.appraiser.Reach(scopes...)
	needsTerms := func(c retain.Criterion) bool {
		return c.By == retain.Everything || c.By == retain.ByClear || c.By == retain.ByKeyClass
	}
	return earlier, slices.ContainsFunc(earlier, needsTerms), err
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
		retain.MarkerPrefix, retain.SubjectPrefix, retain.SharedPrefix, retain.ShredPrefix, retain.ErasureKey, retain.PseudonymKey, retain.DisposePrefix, retain.DisposalKey,
		retain.PruningKey, retain.LifecycleKey, retain.ExpiringKey, retain.RecordsKey, retain.LimitsKey, retain.DestroyMetadataPrefix, retain.ApprovalPrefix, retain.ApproversKey,
	}, func(prefix string) bool { return strings.HasPrefix(fact, prefix) })
}

// addedScope returns the scope of a fact that can only keep more: an extension, a lock, a hold, or the marker of a table.
// Weakening a lock needs another fact, the override.
func addedScope(op *record.Op) (scope retention.Scope, ok bool) {
	fact := string(op.Key)
	if op.Kind != record.OpPut || strings.HasPrefix(fact, retain.EventPrefix) { // an event ends a hold in the archive
		return scope, false
	}
	if strings.HasPrefix(fact, retain.TablePrefix) {
		name, _, err := retain.ParseTableMarker(fact)
		return retention.Scope{Kind: retention.OfTable, Value: name}, err == nil
	}
	return retain.ScopeOf(fact)
}

// addEarlier adds the selected values that were written before a record, with those that describe them.
func (s *keepSurvey) addEarlier(selection retain.Selection, before uint64) error {
	records, err := s.recordsWithoutTerms(selection, before-1)
	if err != nil {
		return err
	}
	for u, err := range retain.ValuesOf(s.log, s.view.Ledger().Genesis.Class, nil, records) {
		if err = errors.Join(err, s.ctx.Err()); err != nil {
			return err
		}
		if err := errors.Join(s.addValue(u), s.addDescribing(u, before)); err != nil {
			return err
		}
	}
	return nil
}

// recordsWithoutTerms returns the selected records up to last. A row that the term index lacked would cost a lock, so they
// come from the index of keys and from the markers, on which the rule relies too.
func (s *keepSurvey) recordsWithoutTerms(selection retain.Selection, last uint64) (*seqset.Set, error) {
	var keys retain.Selection
	var dataKeys []encryption.KeyID
	for _, c := range selection {
		switch c.By {
		case retain.ByKey, retain.ByPrefix:
			keys = append(keys, c)
		case retain.ByTable:
			keys = append(keys, retain.Criterion{By: retain.ByPrefix, Space: record.SpaceSQL, Key: retain.TableKeys(c.Table)})
		case retain.ByDataKey:
			dataKeys = append(dataKeys, c.DataKey)
		}
	}
	search := s.view.Search(s.ctx)
	defer search.Close()
	records, err := search.Propose(keys, 1, last)
	for i := 0; err == nil && i < len(dataKeys); i++ {
		err = s.addUses(records, dataKeys[i], last)
	}
	return records, err
}

func (s *keepSurvey) addUses(records *seqset.Set, id encryption.KeyID, last uint64) error {
	key, marker, err := retain.MarkerOf(s.log, id)
	if err != nil || !marker.Live {
		return err
	}
	for u, err := range retain.Uses(s.log, key) {
		if err = errors.Join(err, s.ctx.Err()); err != nil {
			return err
		}
		if u.Seq <= last {
			records.Add(u.Seq)
		}
	}
	return nil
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
