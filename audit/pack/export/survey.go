package export

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"graven"
	"graven/audit/pack/internal/layout"
	"graven/internal/format/retain"
	"graven/record"
	"graven/record/encryption"
	"graven/record/retention"
)

// PseudonymOf returns what selects a data subject; see [graven/audit/pack.Selection]. The error is [graven.ErrNotFound] if
// nothing was written for the subject. No error has the subject's name, because a server records errors.
func PseudonymOf(v *graven.Vault, subject string) (string, error) {
	if (retention.Scope{Kind: retention.OfDataSubject, Value: subject}).Check() != nil {
		return "", fmt.Errorf("%w: the data subject must be 1 to %d bytes of UTF-8", graven.ErrInvalid, retention.MaxScope)
	}
	pseudonym, err := v.Keyring().Pseudonym(subject)
	if err != nil {
		return "", err
	}
	for _, err := range v.View().In(record.SpaceSystem).List(graven.Query{Prefix: []byte(retain.SubjectPrefix + pseudonym + "/"), Deleted: true, Limit: 1}) {
		return pseudonym, err
	}
	if key, _ := v.View().In(record.SpaceSystem).Get([]byte(retain.PseudonymKey)); key.N > 1 {
		return "", fmt.Errorf("the data subject: %w: it has no encrypted value since record %d replaced the lost key for pseudonyms; select earlier ones by prefix or table", graven.ErrNotFound, key.Seq)
	}
	return "", fmt.Errorf("the data subject: %w: no encrypted value was written for it", graven.ErrNotFound)
}

// survey finds the records of the package, and reads no values but rows and remarks. It then chooses the earliest version
// of the format that selects and shows the same, so that earlier releases can verify the package.
func (w *writer) survey() (err error) {
	if w.wanted, err = w.candidates(); err != nil {
		return err
	}
	if err := w.addRanges(); err != nil {
		return err
	}
	var oldBasis layout.Basis
	for _, v := range w.basis {
		if !w.plan.IsRule(&v.Op) {
			oldBasis = append(oldBasis, v)
		}
	}
	s := &survey{writer: w}
	if s.named, err = w.attach(); err != nil {
		return err
	}
	if len(s.named) > 0 { // the versions have the same ranges
		w.plan.Version, w.plan.Named = 3, maps.Clone(s.named)
	}
	if s.old, err = layout.NewPlan(1, w.report.Selection, oldBasis); err != nil && !errors.Is(err, layout.ErrVersion1) {
		return err
	}
	if w.columns = layout.BasicColumns; s.old == nil {
		w.columns = layout.RemarkColumns
	}
	if s.losses, err = s.hasFact(retain.WriteOffKey); err != nil {
		return err
	}
	s.findMoves()
	suffices := s.old != nil && w.options.PreferVersion1 && (!w.plan.Bound() || len(w.plan.Filters) == 0)
	if err := w.log.each(w.ctx, w.wanted, w.report.Position, w.log.parse, s.record); err != nil {
		return err
	}
	if err := s.noteTables(); err != nil {
		return err
	}
	switch {
	case w.report.Selection.Events != nil:
		w.report.Version = layout.SearchVersion
	case s.shared:
		w.report.Version = layout.SharedVersion
	case s.misspelled, layout.NeedsVersion4(w.report.Selection) != nil:
		w.report.Version = 4
	case s.moved:
		w.report.Version = 3
	case (s.old != nil || suffices) && w.columns != layout.LossColumns:
		w.report.Version, w.basis, s.named, w.columns = 1, oldBasis, nil, layout.BasicColumns
	default:
		w.report.Version = w.plan.Version
	}
	if w.plan, err = layout.NewPlan(w.report.Version, w.report.Selection, w.basis); err == nil {
		maps.Copy(w.plan.Named, s.named)
	}
	return err
}

type survey struct {
	*writer
	old    *layout.Plan // of version 1; nil once it has selected differently
	named  layout.Named
	losses bool            // the vault has a write-off
	moves  map[uint64]bool // the records with a disposal of version 2
	moved  bool            // one of them has erased a selected value

	misspelled bool // a name or a cell needs version 4
	shared     bool // the package needs a shared batch
}

func (s *survey) hasFact(key string) (bool, error) {
	_, err := s.view.In(record.SpaceSystem).Get([]byte(key))
	if errors.Is(err, graven.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// widen gives trail.csv the columns that an op may need.
func (s *survey) widen(op *record.Op, selected *layout.Selected) error {
	if selected.Kind == layout.KindReason {
		s.columns = max(s.columns, layout.RemarkColumns)
	}
	if !s.losses || selected.Kind == "" || op.Enc == "" {
		return nil
	}
	id, _ := encryption.ParseName(op.Enc) // another name has no write-off
	for _, loss := range []retention.Loss{retention.LostKey, retention.LostShred} {
		if has, err := s.hasFact(retain.GoneKey(loss, id.String())); err != nil || has {
			s.columns = layout.LossColumns
			return err
		}
	}
	return nil
}

func (s *survey) findMoves() {
	e := &erasures{log: s.log}
	_ = e.readDisposals() // that fails again if the package needs a disposal
	s.moves = map[uint64]bool{}
	for seq, all := range e.disposals {
		if slices.ContainsFunc(all, func(d *disposal) bool { return d.Version() > 1 }) {
			s.moves[seq] = true
		}
	}
}

// noteMove finds out whether the package needs version 3, so that an earlier verifier does not take it for a forgery.
func (s *survey) noteMove(seq uint64, op *record.Op, selected *layout.Selected) error {
	if s.moved || len(s.moves) == 0 || selected.Kind == "" || !op.HasValue() {
		return nil
	}
	if where, _ := s.view.LocateOp(seq, op); !where.Gone() { // the read of the value reports that error
		return nil
	}
	_, err := s.view.ValueAt(seq, op)
	by, erased := errors.AsType[*retention.ErasedError](err)
	s.moved = erased && s.moves[by.Seq]
	if s.moved && s.options.PreferVersion2 {
		return fmt.Errorf("%w: only Graven 0.4.0 or later can verify what record %d has erased; upgrade this program", graven.ErrUnsupported, by.Seq)
	}
	return nil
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
			s.noteSpelling(r.Record, op, &selected)
			err = errors.Join(s.widen(op, &selected), s.follow(op, &selected), s.noteMove(seq, op, &selected))
		}
		if err == nil && s.old != nil {
			var old layout.Selected
			if old, err = s.old.Select(r.Record, op, facts); old.Kind != selected.Kind || old.Class != selected.Class {
				s.old = nil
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
		if err := s.wanted.addHistory(s.then.In(key[0]), key[1:]); err != nil && !errors.Is(err, graven.ErrNotFound) {
			return err
		}
	}
	return nil
}
