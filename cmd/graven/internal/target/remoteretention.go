package target

import (
	"context"
	"errors"
	"sync"
	"time"

	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/placecount"
	"graven/internal/format/record/anchoring"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
)

// remoteRetention administers the retention of a server's vault, with the errors of a local store.
type remoteRetention struct {
	remote *client.Retention
	signs  bool
	vault  *Remote
}

func answeredResult[T any](result T, err error) (T, error) { return result, Answered(err) }

// retentionMeaning returns the error that a local store would give for a refusal that has to do with retention or time stamps,
// or nil.
func retentionMeaning(err error) error {
	var meaning []error
	if errors.Is(err, client.ErrRule) {
		meaning = append(meaning, base.ErrDenied)
	}
	for _, kind := range []error{retention.ErrRetained, retention.ErrClock, retention.ErrNoKey, retention.ErrErased, retention.ErrWrittenOff, stamping.ErrNoAuthority, stamping.ErrUnavailable, stamping.ErrNotStamped, anchoring.ErrNoLog, anchoring.ErrUnavailable, anchoring.ErrNotAnchored} {
		if errors.Is(err, kind) {
			meaning = append(meaning, kind)
		}
	}
	return errors.Join(meaning...)
}

func (r remoteRetention) Overview(ctx context.Context) (*retention.Overview, error) {
	return answeredResult(r.remote.Overview(ctx))
}

func (r remoteRetention) SetClass(ctx context.Context, c retention.Class, by retention.Change) (uint64, error) {
	return answeredResult(r.remote.SetClass(ctx, c, by))
}

func (r remoteRetention) Bind(ctx context.Context, b retention.Binding, by retention.Change) (uint64, error) {
	return answeredResult(r.remote.Bind(ctx, b, by))
}

func (r remoteRetention) Unbind(ctx context.Context, s retention.Scope, by retention.Change) (uint64, error) {
	return answeredResult(r.remote.Unbind(ctx, s, by))
}

func (r remoteRetention) SetApprovers(ctx context.Context, a retention.Approvers, by retention.Change) (uint64, error) {
	return answeredResult(r.remote.SetApprovers(ctx, a, by))
}

func (r remoteRetention) Approve(ctx context.Context, a retention.Action, until time.Time, by retention.Change) (uint64, error) {
	return answeredResult(r.remote.Approve(ctx, a, until, by))
}

func (r remoteRetention) WriteOff(ctx context.Context, request retention.WriteOffRequest) (*retention.WriteOffReport, error) {
	return answeredResult(r.remote.WriteOff(ctx, request))
}

func (r remoteRetention) Coverage(ctx context.Context, prefix string) (*retention.Coverage, error) {
	return answeredResult(r.remote.Coverage(ctx, prefix))
}

func (r remoteRetention) Effect(ctx context.Context, a retention.Action) (*retention.Effect, error) {
	return answeredResult(r.remote.Effect(ctx, a))
}

func (r remoteRetention) Show(ctx context.Context, key []byte) ([]retention.Version, error) {
	return r.ShowPage(ctx, key, 0, 0)
}

// ShowPage is [retention.Manager.Show] for the newest limit versions that were written before a record. 0 sets no bound
// on either. m is from [Ledger.Retention].
func ShowPage(ctx context.Context, m retention.Manager, key []byte, before, limit uint64) ([]retention.Version, error) {
	return m.(pagedManager).ShowPage(ctx, key, before, limit)
}

// pagedManager has a method that [retention.Manager] cannot get, because programs may implement that interface.
type pagedManager interface {
	ShowPage(ctx context.Context, key []byte, before, limit uint64) ([]retention.Version, error)
}

func (r remoteRetention) ShowPage(ctx context.Context, key []byte, before, limit uint64) ([]retention.Version, error) {
	versions, err := r.remote.ShowPage(ctx, key, before, limit)
	for _, v := range versions {
		if (v.Erased != nil || v.Lost != nil) && err == nil {
			err = r.vault.checkErased(ctx, key, v)
		}
	}
	return versions, Answered(err)
}

func (r remoteRetention) Extend(ctx context.Context, s retention.Scope, until time.Time, by retention.Change) (uint64, error) {
	return answeredResult(r.remote.Extend(ctx, s, until, by))
}

func (r remoteRetention) Event(ctx context.Context, s retention.Scope, by retention.Change) (uint64, error) {
	return answeredResult(r.remote.Event(ctx, s, by))
}

func (r remoteRetention) PlaceHold(ctx context.Context, matter string, s retention.Scope, by retention.Change) (uint64, error) {
	return answeredResult(r.remote.PlaceHold(ctx, matter, s, by))
}

func (r remoteRetention) ReleaseHold(ctx context.Context, matter string, s *retention.Scope, by retention.Change) (uint64, error) {
	return answeredResult(r.remote.ReleaseHold(ctx, matter, s, by))
}

func (r remoteRetention) Holds(ctx context.Context, at uint64) ([]retention.Hold, error) {
	return answeredResult(r.remote.Holds(ctx, at))
}

func (r remoteRetention) Shred(ctx context.Context, request retention.ShredRequest) (*retention.Report, error) {
	e := &erasure{ShredRequest: request}
	report, err := r.remote.Shred(e.expect(ctx), request)
	e.annotate(report)
	return report, Answered(err)
}

func (r remoteRetention) ConfirmClock(ctx context.Context, by retention.Change) (uint64, error) {
	return answeredResult(r.remote.ConfirmClock(ctx, by))
}

func (r remoteRetention) Dispose(ctx context.Context, request retention.DisposeRequest) (_ *retention.DisposeReport, err error) {
	if len(request.Versions) > 0 {
		return answeredResult(r.remote.Dispose(expectDestruction(ctx, request), request))
	}
	e := &erasure{ShredRequest: retention.ShredRequest{Expired: true, Class: request.Class, DryRun: request.DryRun, Change: request.Change}, disposes: true}
	e.lifecycle = sync.OnceValue(func() []retention.PruneRule {
		if o, err := r.remote.Overview(ctx); err == nil {
			return o.PruneRules
		}
		return nil // no delete is signed then
	})
	if r.signs && !request.DryRun {
		return r.disposeSigned(ctx, request, e)
	}
	return answeredResult(r.remote.Dispose(e.expect(ctx), request))
}

// disposeSigned makes up for a server that reports only the last signed step of a request. The shred gets a request of
// its own, and the plan stands in for a disposal of several steps.
func (r remoteRetention) disposeSigned(ctx context.Context, request retention.DisposeRequest, e *erasure) (*retention.DisposeReport, error) {
	shredded, err := r.Shred(ctx, e.ShredRequest)
	if err != nil {
		return nil, err
	}
	preview := request
	preview.DryRun = true
	plan, _ := r.remote.Dispose(ctx, preview) // it is a read, which the server may refuse
	report, err := r.remote.Dispose(e.expect(ctx), request)
	if err != nil {
		return report, Answered(err)
	}
	if plan == nil {
		e.annotate(shredded)
	} else if e.drafts > 1 {
		if len(report.Disposed) < len(plan.Disposed) {
			report.Disposed, report.Freed, report.Current, report.Places = plan.Disposed, plan.Freed, plan.Current, plan.Places
		}
		report.Expired, report.Deleted, report.DeletedIn = plan.Expired, plan.Deleted, plan.DeletedIn
		shredded.Warnings = append(shredded.Warnings, notice.PartialList.Of(`this erasure took several signatures, so the report has the figures of its plan; "`, notice.Run("graven log"), `" shows each step`))
	}
	for _, k := range shredded.Shredded {
		report.Current += k.Current
	}
	(*placecount.List)(&report.Places).Add(shredded.Places...)
	(*placecount.List)(&shredded.Places).Add(report.Shred.Places...)
	shredded.Shredded = append(shredded.Shredded, report.Shred.Shredded...)
	for _, warning := range report.Shred.Warnings {
		shredded.Warnings = notice.Add(shredded.Warnings, warning)
	}
	report.Shred = shredded
	return report, nil
}
