package client

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/wire/retentionwire"
	"graven/internal/wire/signedwire"
)

// SetApprovers implements [retention.Administrator]. Each approver must already have the role admin, or a key in the policy.
func (r *Retention) SetApprovers(ctx context.Context, a retention.Approvers, by retention.Change) (uint64, error) {
	q := retentionwire.ApproversChange{Approvers: a, Change: retention.Change{Reason: by.Reason}, Off: a.IsZero()}
	return r.put(ctx, "approvers", q, putsNote(named(retain.ApproversKey), retain.Note{Approvers: a.Sorted(), Reason: by.Reason}))
}

// Approve implements [retention.Administrator].
func (r *Retention) Approve(ctx context.Context, a retention.Action, until time.Time, by retention.Change) (uint64, error) {
	q := retentionwire.Approval{Action: a, Change: retention.Change{Reason: by.Reason}, Until: until, Withdraw: until.IsZero()}
	if q.Withdraw {
		return r.put(ctx, "approvals", q, signedwire.Writes(retain.ApprovalKey(a), nil))
	}
	n := retain.Note{Action: &a, Until: until, Reason: by.Reason}
	expected := []func(record.Op) bool{putsNote(named(retain.ApprovalKey(a)), n)}
	for _, mark := range n.Marks() {
		expected = append(expected, puts(mark))
	}
	return r.put(ctx, "approvals", q, expected...)
}

// Effect counts the stored values that an override or a release would make due. It requires the right to read all keys.
// The answer is unverified.
func (r *Retention) Effect(ctx context.Context, a retention.Action) (*retention.Effect, error) {
	query := url.Values{"kind": {string(a.Kind)}, "target": {a.Target}}
	if a.To != "" {
		query.Set("value", a.To)
	}
	return readReport[retention.Effect](ctx, r, "effect?"+query.Encode())
}

// Coverage implements [retention.Administrator]. It requires the right to read all keys. The answer is unverified.
func (r *Retention) Coverage(ctx context.Context, prefix string) (*retention.Coverage, error) {
	route := "coverage"
	if prefix != "" {
		route += "?prefix=" + url.QueryEscape(prefix)
	}
	return readReport[retention.Coverage](ctx, r, route)
}

// readReport gets the answer of a plain route.
func readReport[T any](ctx context.Context, r *Retention, route string) (report *T, err error) {
	defer r.c.translateError(&err)
	report = new(T)
	if err := r.c.callJSON(ctx, http.MethodGet, "/retention/"+r.c.vault+"/"+route, nil, report); err != nil {
		return nil, err
	}
	return report, nil
}
