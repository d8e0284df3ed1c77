package target

import (
	"context"
	"errors"
	"sync"

	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/placecount"
	"graven/internal/format/record/anchoring"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
)

// remoteRetention administers the retention of a server's vault. It verifies the erasures that the server reports, and
// says which erasures the command signs.
type remoteRetention struct {
	*client.Retention
	vault *Remote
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

func (r remoteRetention) Show(ctx context.Context, key []byte) ([]retention.Version, error) {
	return r.ShowPage(ctx, key, 0, 0)
}

func (r remoteRetention) ShowPage(ctx context.Context, key []byte, before, limit uint64) ([]retention.Version, error) {
	versions, err := r.Retention.ShowPage(ctx, key, before, limit)
	for _, v := range versions {
		if (v.Erased != nil || v.Lost != nil) && err == nil {
			err = Answered(r.vault.checkErased(ctx, key, v))
		}
	}
	return versions, err
}

func (r remoteRetention) Shred(ctx context.Context, request retention.ShredRequest) (*retention.Report, error) {
	e := &erasure{ShredRequest: request}
	report, err := r.Retention.Shred(e.expect(ctx), request)
	e.annotate(report)
	return report, err
}

func (r remoteRetention) Dispose(ctx context.Context, request retention.DisposeRequest) (_ *retention.DisposeReport, err error) {
	if len(request.Versions) > 0 {
		return r.Retention.Dispose(expectDestruction(ctx, request), request)
	}
	e := &erasure{ShredRequest: retention.ShredRequest{Expired: true, Class: request.Class, DryRun: request.DryRun, Change: request.Change}, disposes: true}
	e.lifecycle = sync.OnceValue(func() []retention.PruneRule {
		if o, err := r.Overview(ctx); err == nil {
			return o.PruneRules
		}
		return nil // no delete is signed then
	})
	if r.vault.App.Conf.Sign != "" && !request.DryRun {
		return r.disposeSigned(ctx, request, e)
	}
	return r.Retention.Dispose(e.expect(ctx), request)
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
	plan, _ := r.Retention.Dispose(ctx, preview) // it is a read, which the server may refuse
	report, err := r.Retention.Dispose(e.expect(ctx), request)
	if err != nil {
		return report, err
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
