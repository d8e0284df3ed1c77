package retentionadmin

import (
	"context"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// PlaceHold implements [retention.Manager].
func (a *Admin) PlaceHold(ctx context.Context, matter string, s retention.Scope, by retention.Change) (uint64, error) {
	if err := retention.CheckMatter(matter); err != nil {
		return 0, invalid(err)
	}
	if err := needsReason(by, "a hold"); err != nil {
		return 0, err
	}
	all, err := a.allStored(s)
	if err != nil {
		return 0, err
	}
	f, w := a.newFacts(by), a.vault.View()
	var earlier retain.Fact
	for _, stored := range all { // a subject's former pseudonyms may lack a hold that its present one has
		key := retain.HoldKey(matter, stored)
		if earlier, err = w.Facts().Fact(key); err != nil {
			return 0, err
		} else if !earlier.Live {
			f.note(key, retain.Note{Reason: by.Reason}, nil)
		}
	}
	if f.Len() == 0 {
		return 0, errreason.AlreadyHeld.Errorf("%w: the legal hold %q already covers %v, since record %d", base.ErrConflict, matter, s, earlier.Seq)
	}
	inner, _ := s.Dates()
	if _, _, namesHours := retain.HeldHours(inner); !namesHours { // such a prefix also keeps batches of other hours
		if err := a.checkKept(ctx, s, by); err != nil {
			return 0, err
		}
	}
	if err := a.checkDates(ctx, s, all, by); err != nil {
		return 0, err
	}
	f.track(w, all[0])
	return a.commitScoped(ctx, f)
}

// ReleaseHold implements [retention.Manager].
func (a *Admin) ReleaseHold(ctx context.Context, matter string, only *retention.Scope, by retention.Change) (uint64, error) {
	if err := retention.CheckMatter(matter); err != nil {
		return 0, invalid(err)
	}
	if err := needsReason(by, "a release"); err != nil {
		return 0, err
	}
	wanted, missing := map[string]bool{}, fmt.Errorf("the legal hold %q: %w", matter, base.ErrNotFound)
	if only != nil {
		all, err := a.allStored(*only)
		if err != nil {
			return 0, err
		}
		for _, stored := range all {
			wanted[retain.HoldKey(matter, stored)] = true
		}
		missing = fmt.Errorf("the legal hold %q on %v: %w", matter, *only, base.ErrNotFound)
	}
	w := a.vault.View()
	if w.Policy().Newer { // it may have holds of another kind
		return 0, a.vault.Ledger().Newer()
	}
	f := a.newFacts(by)
	for hold, err := range (&state{view: w}).list(retain.HoldPrefix + matter + "/") {
		if err != nil {
			return 0, err
		}
		if hold.Live && (only == nil || wanted[hold.Key]) {
			f.Delete([]byte(hold.Key), vault.DeleteOptions{If: &record.Cond{Kind: record.AtSeq, Seq: hold.Seq}})
		}
	}
	if f.Len() == 0 {
		return 0, missing
	}
	f.note(retain.ReleasePrefix+matter, retain.Note{Reason: by.Reason}, nil)
	return a.commitScoped(ctx, f)
}

// RequireHold returns [base.ErrNotFound] unless a matter has a hold in force.
func (a *Admin) RequireHold(matter string) error {
	if err := retention.CheckMatter(matter); err != nil {
		return invalid(err)
	}
	for hold, err := range (&state{view: a.vault.View()}).list(retain.HoldPrefix + matter + "/") {
		if err != nil || hold.Live {
			return err
		}
	}
	return fmt.Errorf("the legal hold %q: %w", matter, base.ErrNotFound)
}

// Holds implements [retention.Manager].
func (a *Admin) Holds(_ context.Context, at uint64) (holds []retention.Hold, err error) {
	w := a.vault.View()
	if at != 0 {
		if w, err = w.At(at); err != nil {
			return nil, err
		}
	}
	if w.Policy().Newer { // it may have holds of another kind
		return nil, a.vault.Ledger().Newer()
	}
	holds = []retention.Hold{}
	for f, err := range (&state{view: w}).list(retain.HoldPrefix) {
		if err != nil {
			return nil, err
		}
		if !f.Live {
			continue
		}
		h, err := holdOf(w, f)
		if err != nil {
			return nil, err
		}
		holds = append(holds, h)
	}
	return holds, nil
}

func holdOf(w *ledger.View, f retain.Fact) (h retention.Hold, err error) {
	if h.Matter, h.Scope, err = retain.ParseHoldKey(f.Key); err != nil {
		return h, fmt.Errorf("%w: the fact %q: %w", base.ErrDamaged, f.Key, err)
	}
	n, err := retain.NoteOf(w.Facts(), f)
	if err != nil {
		return h, err
	}
	_, tx, err := w.Transaction(f.Seq)
	if err != nil {
		return h, err
	}
	h.Reason, h.Actor, h.Seq = n.Reason, tx.Actor, f.Seq
	h.Time, err = w.TimeOf(f.Seq)
	return h, err
}
