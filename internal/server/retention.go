package server

import (
	"cmp"
	"context"
	"errors"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/server/routes"
	"graven/internal/util/slicex"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/paging"
	"graven/internal/wire/retentionwire"
	"graven/internal/wire/signedwire"
)

// retentionService implements [ledgerpbconnect.RetentionServiceHandler].
type retentionService struct{ ledgerService }

func (l *retentionService) GetRetention(ctx context.Context, r *connect.Request[ledgerpb.GetRetentionRequest]) (*connect.Response[ledgerpb.GetRetentionResponse], error) {
	d, err := l.s.desk(ctx, r.Msg.Vault)
	if err != nil {
		return nil, err
	}
	v, err := d.vault(read, nil)
	if err != nil {
		return nil, err
	}
	o, err := retentionadmin.New(v).Overview(ctx)
	if err != nil {
		return nil, err
	}
	out := retentionwire.Overview(o)
	if _, err := d.May(readLog, nil); err != nil { // these are part of the vault's status
		out.Keyring, out.Warnings, out.Notices = nil, nil, nil
	}
	return connect.NewResponse(out), nil
}

// longRead admits a read of keys with a prefix that may take seconds. Call done at its end.
func (l *retentionService) longRead(ctx context.Context, vault string, prefix []byte) (r *disposal.Retention, done func(), err error) {
	v, err := l.vault(ctx, vault, read, prefix)
	if err != nil {
		return nil, nil, err
	}
	if err := reserve(ctx, pageMemory); err != nil {
		return nil, nil, err
	}
	done, err = l.turn(ctx)
	return disposal.RetentionOf(v), done, err
}

// ShowRetention needs only the right to read the key: every rule that it names covers that key.
func (l *retentionService) ShowRetention(ctx context.Context, r *connect.Request[ledgerpb.ShowRetentionRequest]) (*connect.Response[ledgerpb.ShowRetentionResponse], error) {
	key, err := keyOf(r.Msg.Key, r.Msg.Key64)
	if err != nil {
		return nil, err
	}
	before, err1 := numberHeader(r.Header(), paging.BeforeHeader)
	most, err2 := numberHeader(r.Header(), paging.LimitHeader)
	if err := cmp.Or(err1, err2); err != nil {
		return nil, err
	}
	manager, done, err := l.longRead(ctx, r.Msg.Vault, key)
	if err != nil {
		return nil, err
	}
	defer done()
	versions, err := manager.ShowPage(ctx, key, before, most)
	return connect.NewResponse(&ledgerpb.ShowRetentionResponse{Versions: slicex.Map(versions, retentionwire.Version)}), err
}

func (l *retentionService) ListHolds(ctx context.Context, r *connect.Request[ledgerpb.ListHoldsRequest]) (*connect.Response[ledgerpb.ListHoldsResponse], error) {
	manager, done, err := l.longRead(ctx, r.Msg.Vault, nil)
	if err != nil {
		return nil, err
	}
	defer done()
	holds, err := manager.Holds(ctx, r.Msg.At)
	return connect.NewResponse(&ledgerpb.ListHoldsResponse{Holds: slicex.Map(holds, retentionwire.Hold)}), err
}

// changeRequest is what all requests for a change have.
type changeRequest interface {
	GetVault() string
	GetReason() string
}

// author admits a change, and returns it with its author.
func (l *retentionService) author(ctx context.Context, m changeRequest) (v *vault.Vault, by retention.Change, err error) {
	d, err := l.s.desk(ctx, m.GetVault())
	if err != nil {
		return nil, by, err
	}
	weakening, can := m.(interface{ GetOverride() bool })
	by = d.author(ctx)
	by.Reason, by.Override = m.GetReason(), can && weakening.GetOverride()
	if v, err = d.vault(manage, nil); err == nil && by.Override {
		v, err = d.vault(override, nil)
	}
	return v, by, err
}

// changeVault admits a change, lets apply make it, and returns its record.
func (l *retentionService) changeVault(ctx context.Context, m changeRequest, apply func(*vault.Vault, retention.Change) (uint64, error)) (uint64, error) {
	v, by, err := l.author(ctx, m)
	if err != nil {
		return 0, err
	}
	seq, err := control(ctx, l.s, v, func() (uint64, error) { return apply(v, by) })
	if err != nil {
		return 0, &changeError{error: err}
	}
	if seq == 0 { // a dry run
		return 0, nil
	}
	warnCaller(ctx, changeWarnings(v, m)...)
	_, err = l.s.confirm(ctx, v, seq, 0, "the change IS in force, as", notice.Of("do not repeat it; see ", notice.Run("graven witnesses")))
	return seq, err
}

// change is changeVault for the typed API.
func (l *retentionService) change(ctx context.Context, m changeRequest, apply func(retention.Administrator, retention.Change) (uint64, error)) (*connect.Response[ledgerpb.RetentionReceipt], error) {
	seq, err := l.changeVault(ctx, m, func(v *vault.Vault, by retention.Change) (uint64, error) { return apply(l.s.opts.Retention(v), by) })
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&ledgerpb.RetentionReceipt{Seq: seq}), nil
}

// erase runs a shred or a disposal. destroy reports whether it may have written records. Missing time stamps and
// cosignatures are warnings instead of errors, because the caller needs the report.
func (l *retentionService) erase(ctx context.Context, v *vault.Vault, dryRun bool, destroy func() (wrote bool, err error)) (warnings []notice.Notice, err error) {
	if dryRun { // it is a read: it names keys, and leaves no record in the vault
		_, done, err := l.longRead(ctx, v.Name(), nil)
		if err != nil {
			return nil, err
		}
		defer done()
		_, err = destroy()
		return nil, err
	}
	if err := l.s.checkKnowledge(ctx, v); err != nil { // the stamp is a write too
		return nil, err
	}
	if _, repeated := signedwire.Nonce(ctx); !repeated { // another stamp could outdate the signed draft
		warnings = notice.TimeStamps.Each(l.s.stampFirst(ctx, v))
	}
	wrote, err := control(ctx, l.s, v, destroy)
	if wrote {
		if _, late := l.s.Witnessed(ctx, v, v.View().Size()-1, 0); late != nil {
			warnings = append(warnings, notice.Witnesses.Of("the records of this erasure have no quorum of witnesses yet; see ", notice.Run("graven witnesses")))
		}
	}
	return warnings, err
}

func (l *retentionService) SetClass(ctx context.Context, r *connect.Request[ledgerpb.SetClassRequest]) (*connect.Response[ledgerpb.RetentionReceipt], error) {
	if r.Header().Get("User-Agent") == goClient && !routes.Prefers(r.Header(), routes.PreferFreeing) {
		ctx = retain.DecliningFreeing(ctx)
	}
	return l.change(ctx, r.Msg, func(manager retention.Administrator, by retention.Change) (uint64, error) {
		class, err := retentionwire.FromClass(r.Msg.Class)
		if err != nil {
			return 0, invalid("class.keep: %v", err)
		}
		return manager.SetClass(ctx, class, by)
	})
}

// rehearsedIf returns the context for a request with the field dry_run.
func rehearsedIf(ctx context.Context, dryRun bool) context.Context {
	if dryRun {
		return retain.Rehearsing(ctx)
	}
	return ctx
}

func (l *retentionService) ExtendRetention(ctx context.Context, r *connect.Request[ledgerpb.ExtendRetentionRequest]) (*connect.Response[ledgerpb.RetentionReceipt], error) {
	return l.keep(ctx, r.Msg, func(ctx context.Context, manager retention.Administrator, s retention.Scope, by retention.Change) (uint64, error) {
		if r.Msg.Until.CheckValid() != nil {
			return 0, invalid("until: expected a time such as 2036-11-21T12:00:00Z")
		}
		return manager.Extend(ctx, s, r.Msg.Until.AsTime(), by)
	})
}

func (l *retentionService) RecordEvent(ctx context.Context, r *connect.Request[ledgerpb.RecordEventRequest]) (*connect.Response[ledgerpb.RetentionReceipt], error) {
	ctx = rehearsedIf(ctx, r.Msg.DryRun)
	return l.change(ctx, r.Msg, func(manager retention.Administrator, by retention.Change) (uint64, error) {
		if err := checkTable(manager, retentionwire.FromScope(r.Msg.Scope)); err != nil {
			return 0, err
		}
		if r.Msg.Reopen {
			return manager.Reopen(ctx, retentionwire.FromScope(r.Msg.Scope), by)
		}
		return manager.Event(ctx, retentionwire.FromScope(r.Msg.Scope), by)
	})
}

func (l *retentionService) PlaceHold(ctx context.Context, r *connect.Request[ledgerpb.PlaceHoldRequest]) (*connect.Response[ledgerpb.RetentionReceipt], error) {
	return l.keep(ctx, r.Msg, func(ctx context.Context, manager retention.Administrator, s retention.Scope, by retention.Change) (uint64, error) {
		return manager.PlaceHold(ctx, r.Msg.Matter, s, by)
	})
}

func (l *retentionService) ReleaseHold(ctx context.Context, r *connect.Request[ledgerpb.ReleaseHoldRequest]) (*connect.Response[ledgerpb.RetentionReceipt], error) {
	ctx = rehearsedIf(ctx, r.Msg.DryRun)
	return l.change(ctx, r.Msg, func(manager retention.Administrator, by retention.Change) (uint64, error) {
		var only *retention.Scope
		if r.Msg.Scope != nil {
			only = new(retentionwire.FromScope(r.Msg.Scope))
		}
		return manager.ReleaseHold(ctx, r.Msg.Matter, only, by)
	})
}

func (l *retentionService) ConfirmClock(ctx context.Context, r *connect.Request[ledgerpb.ConfirmClockRequest]) (*connect.Response[ledgerpb.RetentionReceipt], error) {
	return l.change(ctx, r.Msg, func(manager retention.Administrator, by retention.Change) (uint64, error) {
		return manager.ConfirmClock(ctx, by)
	})
}

// maxTrailerReport bounds a report in a gRPC error, in bytes. Many clients accept only 8 KiB of headers.
const maxTrailerReport = 4 << 10

func (l *retentionService) Shred(ctx context.Context, r *connect.Request[ledgerpb.ShredRequest]) (*connect.Response[ledgerpb.ShredReport], error) {
	m := r.Msg
	v, by, err := l.author(ctx, m)
	if err != nil {
		return nil, err
	}
	request := retention.ShredRequest{DataSubject: m.DataSubject, Expired: m.Expired, Class: m.Class, Partial: m.Partial, DryRun: m.DryRun, Change: by}
	var report *retention.Report
	warnings, err := l.erase(ctx, v, m.DryRun, func() (_ bool, err error) {
		report, err = l.s.opts.Retention(v).Shred(ctx, request)
		return report != nil && (err == nil || len(report.Shredded) > 0), err
	})
	if report != nil {
		report.Warnings = append(report.Warnings, warnings...)
	}
	err = l.s.searchOthers(ctx, v, m.DataSubject, report, err)
	out := retentionwire.Report(report)
	if err == nil {
		return connect.NewResponse(out), nil
	}
	if r.Peer().Protocol != connect.ProtocolConnect && proto.Size(out) > maxTrailerReport {
		out = nil
	}
	return nil, &changeError{err, out}
}

// changeError is the failure of a change that the caller had the right to ask for.
type changeError struct {
	error
	report *ledgerpb.ShredReport // nil unless it is a shred
}

func (e *changeError) Unwrap() error { return e.error }

// Is tells a refusal by the rules from one for lack of rights.
func (e *changeError) Is(target error) bool {
	return target == retentionwire.ErrRule && errors.Is(e.error, base.ErrDenied)
}

// addRetentionDetail adds to an error of the typed API what its cause says about retention.
func addRetentionDetail(e *connect.Error, cause error) {
	reason, erased := retentionwire.Reason(cause)
	m := &ledgerpb.RetentionError{Reason: reason, Erased: retentionwire.Erased(erased)}
	if change, ok := errors.AsType[*changeError](cause); ok {
		m.Report = change.report
	}
	if m.Reason == "" && m.Report == nil {
		return
	}
	if detail, err := connect.NewErrorDetail(m); err == nil {
		e.AddDetail(detail)
	}
}
