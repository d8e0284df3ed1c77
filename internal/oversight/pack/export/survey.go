package export

import (
	"errors"
	"fmt"
	"maps"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/oversight/pack"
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

// survey finds the records of the package, and reads no values. It then leaves out what they do not need.
func (w *writer) survey() (err error) {
	if w.wanted, err = w.candidates(); err != nil {
		return err
	}
	if err := w.addRanges(); err != nil {
		return err
	}
	s := &survey{writer: w, needs: w.plan.Needs()}
	if s.named, err = w.attach(); err != nil {
		return err
	}
	maps.Copy(w.plan.Named, s.named)
	if err := w.log.each(w.ctx, w.wanted, w.report.Position, w.log.parse, s.record); err != nil {
		return err
	}
	full := w.plan
	w.basis = s.needs.Of(w.basis)
	if w.plan, err = layout.NewPlan(layout.Current, w.report.Selection, w.basis); err != nil {
		return err
	}
	w.plan.Named = s.named
	w.plan.DecideLike(full)
	return w.withholdChanges()
}

// withholdChanges gives up the lists of each kind of change that the selection lacks, if their borders would name the keys,
// holds or grants of others. The neighbours of an empty range can be anywhere in the vault.
func (w *writer) withholdChanges() (err error) {
	if w.state, err = w.view.At(w.report.Commit); err == nil {
		w.state, err = w.state.WithState()
	}
	for _, kind := range pack.ChangeKinds() {
		var borders proof.Disclosure
		isEmpty := !w.plan.WholeLog
		for _, r := range w.plan.ChangesOf(kind) {
			if err == nil && isEmpty {
				isEmpty, err = w.addBorders(&borders, r)
			}
		}
		if isEmpty && layout.NamesOthers(&borders) {
			w.report.Withheld = append(w.report.Withheld, kind)
		}
	}
	w.plan.Withhold(w.report.Withheld)
	return err
}

// addBorders adds what the list of a range would disclose, if it has never had a key.
func (w *writer) addBorders(borders *proof.Disclosure, r layout.Range) (isEmpty bool, _ error) {
	view := w.state.In(r.Space)
	for _, err := range view.List(ledger.Query{From: r.From, To: r.To, Deleted: true, Limit: 1}) {
		return false, err
	}
	file, err := prove.List(view, ledger.Query{From: r.From, To: r.To})
	if err != nil {
		return false, err
	}
	return true, borders.AddProof(file, w.plan.Knows)
}

type survey struct {
	*writer
	named layout.Named
	needs *layout.Needs
}

func (s *survey) record(r *loaded) error {
	s.effort.surveyed(r.Seq, s.report.Position)
	facts := &markers{log: s.log, seq: r.Seq}
	var others []*record.Op
	for i := range r.Ops {
		op := &r.Ops[i].Op
		selected, err := s.plan.Select(r.Record, op, facts)
		if err == nil {
			s.effort.expect(op, &selected)
			err = s.follow(op, &selected)
		}
		if err != nil {
			return err
		}
		if selected.Kind != "" || s.plan.Tracks(op) {
			s.needs.Add(r.Seq, op, &selected)
		} else if r.Wide() == nil {
			others = append(others, op)
		}
	}
	for i := 0; i < len(others) && len(others) < len(r.Ops) && r.Wide() == nil; i++ { // the record's line has them too
		s.needs.Add(r.Seq, others[i], &layout.Selected{})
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
