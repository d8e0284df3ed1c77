package graven

import (
	"context"
	"time"

	"graven/internal/format/record/retention"
)

var (
	_ retention.Approvals = (*Retention)(nil)
	_ retention.Surveyor  = (*Retention)(nil)
)

// Approvers returns which actions require a second actor's approval, and who can give it.
func (r *Retention) Approvers() (retention.Approvers, error) {
	return publicResult(r.engine().Approvers())
}

// SetApprovers implements [retention.Approvals]. An actor is only a name unless the policy requires its signature.
func (r *Retention) SetApprovers(ctx context.Context, a retention.Approvers, by retention.Change) (uint64, error) {
	return publicResult(r.engine().SetApprovers(ctx, a, by))
}

// Approve implements [retention.Approvals].
func (r *Retention) Approve(ctx context.Context, a retention.Action, until time.Time, by retention.Change) (uint64, error) {
	return publicResult(r.engine().Approve(ctx, a, until, by))
}

// Coverage implements [retention.Surveyor]. Writes continue while it runs.
func (r *Retention) Coverage(ctx context.Context, prefix string) (*retention.Coverage, error) {
	return publicResult(r.engine().Coverage(ctx, prefix))
}

// Expiry counts the values whose retention has ended, or ends within a duration. It reads their records, while writes
// continue. With a prefix it counts only those keys, by their next segment.
func (r *Retention) Expiry(ctx context.Context, prefix string, within time.Duration) (*retention.Expiry, error) {
	return publicResult(r.engine().Expiry(ctx, prefix, within))
}

// Effect counts the stored values that an override or a release would make due, whether or not it needs an approval or is
// allowed. Unless the rules alone show that there are none, it reads the whole log, while writes continue.
func (r *Retention) Effect(ctx context.Context, a retention.Action) (*retention.Effect, error) {
	return publicResult(r.engine().Effect(ctx, a))
}

// BeginUpload says that the caller is receiving data whose subject it does not know yet. Until end is first called, the
// report of each erasure warns that it has not covered that data.
func (v *Vault) BeginUpload() (end func()) { return v.engine().BeginUpload() }

// HasSubject reports whether a value of a data subject can still be read in this vault.
func (r *Retention) HasSubject(ctx context.Context, subject string) (bool, error) {
	return publicResult(r.engine().HasSubject(ctx, subject))
}

// Explainer returns [Retention.Explain] for many versions of one view. It is faster for consecutive versions that one
// transaction wrote. The function is not safe for concurrent use.
func (r *Retention) Explainer(w *View) func(Entry) (v retention.Version, now time.Time, err error) {
	x := r.engine().Explainer(w.engine())
	return func(e Entry) (retention.Version, time.Time, error) {
		v, now, err := x.Explain(e.engine())
		return v, now, public(err)
	}
}

// HeldKeys returns the keys of a view of which a legal hold covers some version, sorted. If there are more than about
// 10,000 keys or records to look at, it returns none, and complete is false.
func (r *Retention) HeldKeys(ctx context.Context, w *View) (keys []string, complete bool, err error) {
	keys, complete, err = r.engine().HeldKeys(ctx, w.engine())
	return keys, complete, public(err)
}

// Pruned returns a function that reports whether pruning has removed the bytes of a version of a view. It is not safe for
// concurrent use.
func (r *Retention) Pruned(w *View) func(Entry) (bool, error) {
	x := r.engine().Explainer(w.engine())
	return func(e Entry) (bool, error) { return publicResult(x.Pruned(e.engine())) }
}
