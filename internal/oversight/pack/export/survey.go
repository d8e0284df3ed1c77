package export

import (
	"errors"
	"fmt"
	"maps"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/oversight/pack/layout"
)

// PseudonymOf returns what selects a data subject; see [graven/internal/oversight/pack.Selection]. The error is [base.ErrNotFound] if
// nothing was written for the subject. No error has the subject's name, because a server records errors.
func PseudonymOf(v *vault.Vault, subject string) (string, error) {
	if (retention.Scope{Kind: retention.OfDataSubject, Value: subject}).Check() != nil {
		return "", fmt.Errorf("%w: the data subject must be 1 to %d bytes of UTF-8", base.ErrInvalid, retention.MaxScope)
	}
	pseudonym, err := v.Keyring().Pseudonym(subject)
	if err != nil {
		return "", err
	}
	for _, err := range v.View().In(record.SpaceSystem).List(ledger.Query{Prefix: []byte(retain.SubjectPrefix + pseudonym + "/"), Deleted: true, Limit: 1}) {
		return pseudonym, err
	}
	if key, _ := v.View().In(record.SpaceSystem).Get([]byte(retain.PseudonymKey)); key.N > 1 {
		return "", fmt.Errorf("the data subject: %w: it has no encrypted value since record %d replaced the lost key for pseudonyms; select earlier ones by prefix or table", base.ErrNotFound, key.Seq)
	}
	return "", fmt.Errorf("the data subject: %w: no encrypted value was written for it", base.ErrNotFound)
}

// survey finds the records of the package, and reads no values but rows. It then chooses the version of the format.
func (w *writer) survey() (err error) {
	if w.wanted, err = w.candidates(); err != nil {
		return err
	}
	if err := w.addRanges(); err != nil {
		return err
	}
	s := &survey{writer: w}
	if s.named, err = w.attach(); err != nil {
		return err
	}
	maps.Copy(w.plan.Named, s.named)
	var withoutRules layout.Basis
	if s.first, withoutRules, err = w.planWithoutRules(); err != nil {
		return err
	}
	if err := w.log.each(w.ctx, w.wanted, w.report.Position, w.log.parse, s.record); err != nil {
		return err
	}
	w.report.Version, w.columns = w.plan.Version, layout.LossColumns
	if s.shared {
		w.report.Version = layout.SharedVersion
	} else if s.first != nil {
		if fits, err := s.tablesFitVersion1(); err != nil {
			return err
		} else if fits {
			w.report.Version, w.basis, s.named, w.columns = 1, withoutRules, nil, layout.BasicColumns
		}
	}
	if w.plan, err = layout.NewPlan(w.report.Version, w.report.Selection, w.basis); err == nil {
		maps.Copy(w.plan.Named, s.named)
	}
	return err
}

type survey struct {
	*writer
	named  layout.Named
	shared bool // the package needs a shared batch

	first    *layout.Plan // of version 1; nil once an op does not fit it
	erasures *erasures    // nil until that needs them
}

func (s *survey) record(r *loaded) error {
	seq := r.Seq
	s.effort.surveyed(seq, s.report.Position)
	facts := &markers{log: s.log, seq: seq}
	shown, hasShared := s.plan.WholeLog, false
	for i := range r.Ops {
		op := &r.Ops[i].Op
		selected, err := s.plan.Select(r.Record, op, facts)
		if err == nil {
			s.effort.expect(op, &selected)
			err = s.follow(op, &selected)
		}
		if err == nil && s.first != nil {
			var fits bool
			if fits, err = s.opFitsVersion1(r.Record, op, facts, &selected); !fits {
				s.first = nil
			}
		}
		if err != nil {
			return err
		}
		shown = shown || selected.Kind != "" || s.plan.Tracks(op)
		hasShared = hasShared || facts.shares != nil || selected.Kind != "" && layout.IsShared(op)
	}
	if shown && hasShared {
		return s.noteShared(seq)
	}
	return nil
}

// follow adds the records that belong to a selected op, and to which no list and no marker leads.
func (s *survey) follow(op *record.Op, selected *layout.Selected) error {
	var keys [][]byte
	if selected.Unlisted && !s.wanted.all {
		keys = layout.ChangeKeys(retention.VersionScope(op.Key, op.N).Value)
	}
	if selected.First {
		if keys = append(keys, op.StoredKey()); s.report.Selection.Pseudonym != "" {
			s.named[layout.DigestOf(op.StoredKey())] = true
		}
	}
	if receipt := selected.ReceiptOf(op); receipt != nil {
		keys, s.named[layout.DigestOf(receipt)] = append(keys, receipt), true
	}
	for _, key := range keys {
		if err := s.wanted.addHistory(s.then.In(key[0]), key[1:]); err != nil && !errors.Is(err, base.ErrNotFound) {
			return err
		}
	}
	return nil
}
