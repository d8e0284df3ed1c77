package retentionadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/clockwatch"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// Approvers returns the setting that is in force.
func (a *Admin) Approvers() (setting retention.Approvers, err error) {
	if w := a.vault.View(); w.Policy().Retains() {
		setting, _, err = retain.ReadApprovers(w.Facts())
	}
	return setting, err
}

// SetApprovers implements [retention.Administrator].
func (a *Admin) SetApprovers(ctx context.Context, setting retention.Approvers, by retention.Change) (uint64, error) {
	if err := setting.Check(); err != nil {
		return 0, invalid(err)
	}
	f := a.newFacts(by)
	f.note(retain.ApproversKey, retain.Note{Approvers: setting.Sorted(), Reason: by.Reason}, nil)
	return a.commit(ctx, f)
}

// Approve implements [retention.Administrator].
func (a *Admin) Approve(ctx context.Context, action retention.Action, until time.Time, by retention.Change) (uint64, error) {
	if err := retain.CheckAction(action); err != nil {
		return 0, invalid(err)
	}
	f := a.newFacts(by)
	switch left := until.Sub(a.vault.Clock().Now); {
	case until.IsZero():
		f.Delete([]byte(retain.ApprovalKey(action)), vault.DeleteOptions{})
	case left <= 0 || left > retention.MaxApproval+clockwatch.Tolerance:
		return 0, invalid(fmt.Errorf("the expiry %s must be within the next %d days", until.Format(time.RFC3339), retention.MaxApproval/(24*time.Hour)))
	default:
		n := retain.Note{Action: &action, Until: until, Reason: by.Reason}
		markFeatures(&f.Tx, n)
		f.note(retain.ApprovalKey(action), n, nil)
	}
	seq, err := a.commit(ctx, f)
	if errors.Is(err, base.ErrNotFound) {
		err = fmt.Errorf("an approval of this action: %w", base.ErrNotFound)
	}
	return seq, err
}

// shredApproved refuses a whole plan in advance. The rule sees one transaction at a time, after rows may have been deleted.
func (a *Admin) shredApproved(p *plan, r retention.ShredRequest) error {
	if r.Expired || len(p.free) == 0 {
		return nil
	}
	approved := func(subject, pseudonym string) error {
		keys := slices.DeleteFunc(slices.Clone(p.free), func(k retain.DataKey) bool {
			if k.Pseudonym != pseudonym || !p.facts.Get(k.Class).HasLimit() {
				return k.Pseudonym != pseudonym
			}
			expired, _ := p.reader.Outlived(k, 0, p.now) // after an error, the key needs an approval
			return expired
		})
		return p.facts.ShredApproved(p.view.Facts(), subject, keys, r.Actor, a.vault.Clock().Now)
	}
	err := approved(r.DataSubject, p.report.Pseudonym)
	for _, pseudonym := range p.former {
		err = cmp.Or(err, approved("", pseudonym))
	}
	switch {
	case !errors.As(err, new(*retain.Breach)):
		return err
	case r.DryRun:
		p.report.Warnings = append(p.report.Warnings, notice.Plan.Of(err.Error()))
		return nil
	}
	return fmt.Errorf("%w: %w", base.ErrDenied, err)
}
