package client

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"graven/internal/format/retain"
	"graven/internal/service/retentionwire"
	"graven/internal/service/signedwire"
	"graven/record/retention"
)

var (
	_ retention.Approvals = (*Retention)(nil)
	_ retention.Surveyor  = (*Retention)(nil)
)

// SetApprovers implements [retention.Approvals]. Each approver must already have the role admin, or a key in the policy.
func (r *Retention) SetApprovers(ctx context.Context, a retention.Approvers, by retention.Change) (uint64, error) {
	q := retentionwire.ApproversChange{Approvers: a, Change: retention.Change{Reason: by.Reason}, Off: a.IsZero()}
	return r.put(ctx, "approvers", q, putsNote(named(retain.ApproversKey), retain.Note{Approvers: a.Sorted(), Reason: by.Reason}))
}

// Approve implements [retention.Approvals].
func (r *Retention) Approve(ctx context.Context, a retention.Action, until time.Time, by retention.Change) (uint64, error) {
	q := retentionwire.Approval{Action: a, Change: retention.Change{Reason: by.Reason}, Until: until, Withdraw: until.IsZero()}
	if q.Withdraw {
		return r.put(ctx, "approvals", q, signedwire.Writes(retain.ApprovalKey(a), nil))
	}
	return r.put(ctx, "approvals", q, putsNote(named(retain.ApprovalKey(a)), retain.Note{Action: &a, Until: until, Reason: by.Reason}))
}

// Coverage implements [retention.Surveyor]. It requires the right to read all keys. The answer is unverified.
func (r *Retention) Coverage(ctx context.Context, prefix string) (*retention.Coverage, error) {
	path, coverage := "/retention/"+r.c.vault+"/coverage", &retention.Coverage{}
	if prefix != "" {
		path += "?prefix=" + url.QueryEscape(prefix)
	}
	if err := r.c.callJSON(ctx, http.MethodGet, path, nil, coverage); err != nil {
		return nil, err
	}
	return coverage, nil
}
