package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/format/verdict"
	"graven/internal/util/slicex"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
	"graven/internal/wire/paging"
	"graven/internal/wire/retentionwire"
	"graven/internal/wire/signedwire"
)

// Retention administers the retention classes, legal holds and erasure of a server's vault. It implements
// [retention.Administrator], which documents the methods. It is safe for concurrent use.
//
// It proves the record of each change, the classes, the bindings, the holds, and the shreds in a report. The rest is unverified:
// what [Retention.Show] explains, what blocks a shred, the clock and the keyring.
//
// A refusal has the code [connect.CodePermissionDenied]. If the rules refuse and not the caller's grant, it also
// matches [ErrRule]. A change is sent only once, so after a lost connection check whether it was made.
type Retention struct {
	c              *Client
	reads, changes ledgerpbconnect.RetentionServiceClient
}

var _ retention.Administrator = (*Retention)(nil)

// Retention returns the administration of the vault's retention. The server records the caller as the actor of each
// change, so [retention.Change.Actor] and [retention.Change.Sign] are ignored.
func (c *Client) Retention() *Retention {
	return &Retention{
		c:       c,
		reads:   ledgerpbconnect.NewRetentionServiceClient(c.line, c.line.url, maxAnswer, explained, patient(c.line), classified),
		changes: ledgerpbconnect.NewRetentionServiceClient(c.line, c.line.url, maxAnswer, connect.WithInterceptors(connect.UnaryInterceptorFunc(c.checkingWrites)), explained, classified),
	}
}

// Overview returns the classes, their bindings and the approvers. With the role audit it also describes the keyring.
// The keyring, the clock and the ended approvals are unverified.
func (r *Retention) Overview(ctx context.Context) (_ *retention.Overview, err error) {
	defer r.c.translateError(&err)
	a, err := r.reads.GetRetention(ctx, connect.NewRequest(&ledgerpb.GetRetentionRequest{Vault: r.c.vault}))
	if err != nil {
		return nil, err
	}
	o := retentionwire.FromOverview(a.Msg)
	for f, err := range r.c.notes(ctx, retain.ClassPrefix) {
		if err == nil && f.note.Class == nil {
			err = lie(fmt.Errorf("the fact %q has no class", f.key))
		}
		if err != nil {
			return nil, err
		}
		o.Classes = append(o.Classes, *f.note.Class)
	}
	holds := record.RangeSubject{Space: record.SpaceSystem, Prefix: []byte(retain.HoldPrefix)}
	count, err := r.c.Prove(ctx, "count:"+holds.Format(), ProveOptions{})
	if err != nil {
		return nil, err
	}
	o.Holds = int(count.Claim().(proof.Counted).Live) // its subject says so
	if o.Bindings, err = r.bindings(ctx); err != nil {
		return nil, err
	}
	for f, err := range r.c.facts(ctx, retain.ApproversKey, 0) {
		if err != nil {
			return nil, err
		}
		o.Approvers = f.note.Approvers
	}
	for f, err := range r.c.facts(ctx, retain.LifecycleKey, 0) {
		if err != nil {
			return nil, err
		}
		o.PruneRules = f.note.Prune
	}
	return o, nil
}

// Show explains how long the versions of a key are kept. The answer is unverified, also where it calls a version erased.
// Read that version with [Client.Value] to verify its erasure.
func (r *Retention) Show(ctx context.Context, key []byte) ([]retention.Version, error) {
	return r.ShowPage(ctx, key, 0, 0)
}

// ShowPage is [Retention.Show] for the newest limit versions that were written before a record. 0 sets no bound on either.
func (r *Retention) ShowPage(ctx context.Context, key []byte, before, limit uint64) (versions []retention.Version, err error) {
	defer r.c.translateError(&err)
	for {
		length := uint64(paging.MaxVersions)
		if limit > 0 {
			length = min(length, limit-uint64(len(versions)))
		}
		request := connect.NewRequest(&ledgerpb.ShowRetentionRequest{Vault: r.c.vault, Key64: key})
		request.Header().Set(paging.LimitHeader, strconv.FormatUint(length, 10))
		if before > 0 {
			request.Header().Set(paging.BeforeHeader, strconv.FormatUint(before, 10))
		}
		a, err := r.reads.ShowRetention(ctx, request)
		if err != nil {
			return nil, err
		}
		page := slicex.Map(a.Msg.Versions, retentionwire.FromVersion)
		if before > 0 && len(page) > 0 && page[0].Seq >= before {
			return nil, verdict.OldServer(r.c.line.url)
		}
		if versions == nil {
			versions = page
		} else {
			versions = append(versions, page...)
		}
		if limit > 0 && uint64(len(versions)) >= limit {
			return versions[:limit], nil
		}
		if uint64(len(page)) != length {
			return versions, nil
		}
		before = page[length-1].Seq
	}
}

// Holds lists the holds that were in force after a record, or now if at is 0. It is proven that none is left out.
func (r *Retention) Holds(ctx context.Context, at uint64) ([]retention.Hold, error) {
	return r.holds(ctx, retain.HoldPrefix, at)
}

// HoldsOf is [Retention.Holds] for the present holds of one matter.
func (r *Retention) HoldsOf(ctx context.Context, matter string) ([]retention.Hold, error) {
	return r.holds(ctx, retain.HoldPrefix+matter+"/", 0)
}

func (r *Retention) holds(ctx context.Context, prefix string, at uint64) (_ []retention.Hold, err error) {
	defer r.c.translateError(&err)
	holds := []retention.Hold{}
	for f, err := range r.c.facts(ctx, prefix, at) {
		if err != nil {
			return nil, err
		}
		h := retention.Hold{Reason: f.note.Reason, Actor: f.tx.Actor, Seq: f.seq, Time: f.time}
		if h.Matter, h.Scope, err = retain.ParseHoldKey(f.key); err != nil {
			return nil, unreadableFact(f.key, err)
		}
		holds = append(holds, h)
	}
	return holds, nil
}

// SetClass creates a class or replaces its rules. An override also requires the role governance.
func (r *Retention) SetClass(ctx context.Context, c retention.Class, by retention.Change) (uint64, error) {
	q := &ledgerpb.SetClassRequest{Vault: r.c.vault, Class: retentionwire.Class(c), Reason: by.Reason, Override: by.Override}
	c.Officers = slices.Compact(slices.Sorted(slices.Values(c.Officers)))
	freeing := c // the vault decides that
	freeing.FreeExpired = true
	asked, completed := retain.Note{Class: &c, Reason: by.Reason}, retain.Note{Class: &freeing, Reason: by.Reason}
	class := func(op record.Op) bool {
		return putsNote(named(retain.ClassPrefix+c.Name), asked)(op) || putsNote(named(retain.ClassPrefix+c.Name), completed)(op)
	}
	ctx = signedwire.ExpectOnly(ctx, class, overrides(by), func(op record.Op) bool {
		return c.Encrypt && puts(retain.PseudonymKey)(op) || !c.PruneAfter.IsZero() && puts(retain.PruningKey)(op) || puts(retain.RecordsKey)(op) ||
			c.HasLimit() && puts(retain.LimitsKey)(op)
	})
	return change(ctx, r, r.changes.SetClass, q, class)
}

// Extend keeps the values of a scope at least until a time. It covers other vaults as [Retention.PlaceHold] does.
func (r *Retention) Extend(ctx context.Context, s retention.Scope, until time.Time, by retention.Change) (uint64, error) {
	q := &ledgerpb.ExtendRetentionRequest{Vault: r.c.vault, Scope: retentionwire.Scope(s), Until: timestamppb.New(until), Reason: by.Reason, Future: by.Future}
	q.OneVault, q.DryRun = by.OneVault, retain.IsRehearsal(ctx)
	fact := putsNote(scoped(retain.UntilPrefix, s), retain.Note{Until: until, Reason: by.Reason})
	return change(expectScoped(ctx, s, fact), r, r.changes.ExtendRetention, q, fact)
}

// Event starts the periods that wait for an event, for the values of a scope.
func (r *Retention) Event(ctx context.Context, s retention.Scope, by retention.Change) (uint64, error) {
	q := &ledgerpb.RecordEventRequest{Vault: r.c.vault, Scope: retentionwire.Scope(s), Reason: by.Reason, DryRun: retain.IsRehearsal(ctx)}
	fact := putsNote(scoped(retain.EventPrefix, s), retain.Note{Reason: by.Reason})
	reopening := putsNote(scoped(retain.ReopenPrefix, s), retain.Note{Reason: by.Reason}) // precedes a scope's next event
	return change(signedwire.WithPrelude(expectScoped(ctx, s, fact, reopening), reopening), r, r.changes.RecordEvent, q, fact)
}

// Reopen makes the values of a scope that were written since its last event, and those that follow, wait for the next event.
func (r *Retention) Reopen(ctx context.Context, s retention.Scope, by retention.Change) (uint64, error) {
	q := &ledgerpb.RecordEventRequest{Vault: r.c.vault, Scope: retentionwire.Scope(s), Reason: by.Reason, Reopen: true, DryRun: retain.IsRehearsal(ctx)}
	fact := putsNote(scoped(retain.ReopenPrefix, s), retain.Note{Reason: by.Reason})
	return change(expectScoped(ctx, s, fact), r, r.changes.RecordEvent, q, fact)
}

// PlaceHold keeps the values of a scope until the matter is released. For a data subject, the server does the same in its
// other vaults that have the subject, unless [retention.Change.OneVault] is set. Only this vault's record is proven.
func (r *Retention) PlaceHold(ctx context.Context, matter string, s retention.Scope, by retention.Change) (uint64, error) {
	q := &ledgerpb.PlaceHoldRequest{Vault: r.c.vault, Matter: matter, Scope: retentionwire.Scope(s), Reason: by.Reason, Future: by.Future}
	q.OneVault, q.DryRun = by.OneVault, retain.IsRehearsal(ctx)
	fact := putsNote(scoped(retain.HoldPrefix+matter+"/", s), retain.Note{Reason: by.Reason})
	return change(expectScoped(ctx, s, fact), r, r.changes.PlaceHold, q, fact)
}

// ReleaseHold ends a matter's hold on one scope, or on all its scopes if s is nil.
func (r *Retention) ReleaseHold(ctx context.Context, matter string, s *retention.Scope, by retention.Change) (uint64, error) {
	q := &ledgerpb.ReleaseHoldRequest{Vault: r.c.vault, Matter: matter, Reason: by.Reason, DryRun: retain.IsRehearsal(ctx)}
	prefix := retain.HoldPrefix + matter + "/"
	released := func(key string) bool { return strings.HasPrefix(key, prefix) }
	if s != nil {
		q.Scope, released = retentionwire.Scope(*s), scoped(prefix, *s)
	}
	deletesHold := func(op record.Op) bool { return op.Kind == record.OpDelete && released(string(op.Key)) }
	return change(ctx, r, r.changes.ReleaseHold, q, deletesHold, putsNote(named(retain.ReleasePrefix+matter), retain.Note{Reason: by.Reason}))
}

// ConfirmClock records that the server's clock is right.
func (r *Retention) ConfirmClock(ctx context.Context, by retention.Change) (uint64, error) {
	ctx = signedwire.ExpectOnly(ctx, putsNote(named(retain.ClockConfirmKey), retain.Note{Reason: by.Reason}), signedwire.Writes(retain.ClockJumpKey, nil))
	return change(ctx, r, r.changes.ConfirmClock, &ledgerpb.ConfirmClockRequest{Vault: r.c.vault, Reason: by.Reason}, puts(retain.ClockConfirmKey))
}

// change sends a request, and proves that a new record has an op for each of the expected ones.
func change[Request any](ctx context.Context, r *Retention, send func(context.Context, *connect.Request[Request]) (*connect.Response[ledgerpb.RetentionReceipt], error),
	q *Request, expected ...func(record.Op) bool,
) (_ uint64, err error) {
	defer r.c.translateError(&err)
	known, err := r.c.memory.refresh()
	if err != nil {
		return 0, err
	}
	a, err := send(signedwire.ExpectOnly(ctx, expected...), connect.NewRequest(q))
	if err != nil || retain.IsRehearsal(ctx) {
		return 0, err
	}
	return r.proveChange(ctx, a.Msg.Seq, known, expected)
}

// proveChange checks the record that a server names for a change, which was sent when the log had known records.
func (r *Retention) proveChange(ctx context.Context, seq, known uint64, expected []func(record.Op) bool) (uint64, error) {
	if seq < known {
		return 0, lie(fmt.Errorf("the change is said to be record %d, but the log had %d records before it was sent", seq, known))
	}
	written, err := r.c.factsOf(ctx, seq)
	if err != nil {
		return 0, fmt.Errorf("the server reports the change as record %d, but: %w", seq, err)
	}
	for _, is := range expected {
		if !slices.ContainsFunc(written, is) {
			return 0, lie(fmt.Errorf("record %d is not the change that was asked for", seq))
		}
	}
	return seq, nil
}

func named(want string) func(key string) bool { return func(key string) bool { return key == want } }

// scoped accepts the key of a fact about a scope. Only the server knows the pseudonym of a data subject.
func scoped(prefix string, s retention.Scope) func(key string) bool {
	inner, dates := s.Dates()
	if inner.Kind != retention.OfDataSubject {
		return named(prefix + retain.ScopeText(s))
	}
	prefix += retain.ScopeText(retention.Scope{Kind: retention.OfPseudonym}.During(dates))
	return func(key string) bool { return strings.HasPrefix(key, prefix) }
}

func puts(key string) func(record.Op) bool {
	return func(op record.Op) bool { return op.Kind == record.OpPut && string(op.Key) == key }
}

func putsNote(accepts func(key string) bool, n retain.Note) func(record.Op) bool {
	text, err := n.Encode()
	return func(op record.Op) bool {
		return err == nil && op.Kind == record.OpPut && accepts(string(op.Key)) && op.Value == record.IDOf(text)
	}
}

// Shred destroys data keys. It also returns the report if retention or a hold refuses the request.
func (r *Retention) Shred(ctx context.Context, s retention.ShredRequest) (_ *retention.Report, err error) {
	defer r.c.translateError(&err)
	a, refused := r.changes.Shred(ctx, connect.NewRequest(&ledgerpb.ShredRequest{
		Vault: r.c.vault, DataSubject: s.DataSubject, Expired: s.Expired, Class: s.Class, Partial: s.Partial, DryRun: s.DryRun, Reason: s.Reason,
	}))
	var report *retention.Report
	if refused == nil {
		report = retentionwire.FromReport(a.Msg)
	} else if report = retentionwire.FromReport(retentionDetail(refused).GetReport()); report == nil {
		return nil, refused
	}
	destroyed := report.Earlier
	if !s.DryRun {
		destroyed = slices.Concat(destroyed, report.Shredded)
	}
	if err := r.proveShreds(ctx, destroyed); err != nil {
		return nil, errors.Join(fmt.Errorf("the server reports %d shredded data keys, but: %w", len(destroyed), err), refused)
	}
	return report, refused
}

// proveShreds checks that each key is shredded by the record that its report names.
func (r *Retention) proveShreds(ctx context.Context, keys []retention.KeyReport) error {
	written := map[uint64]map[string]bool{}
	for _, k := range keys {
		if written[k.Seq] == nil {
			ops, err := r.c.factsOf(ctx, k.Seq)
			if err != nil {
				return err
			}
			written[k.Seq] = map[string]bool{}
			for _, op := range ops {
				written[k.Seq][string(op.Key)] = op.Kind == record.OpPut
			}
		}
		if !written[k.Seq][retain.ShredPrefix+k.DataKey] {
			return lie(fmt.Errorf("record %d does not shred data key %.40s", k.Seq, k.DataKey))
		}
	}
	return nil
}
