// Package retentionwire converts between the types of package [retention] and the messages of the typed API. The server
// and the client share it. Each function X makes a message, and FromX reads one. A nil message reads as the zero value.
package retentionwire

import (
	"cmp"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"graven/internal/format/duration"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/util/slicex"
	"graven/internal/wire/ledgerpb"
)

// optional is Each for a list that is nil when it is empty.
func optional[From, To any](list []From, convert func(From) To) []To {
	if len(list) == 0 {
		return nil
	}
	return slicex.Map(list, convert)
}

func timestamp(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}

func fromTimestamp(t *timestamppb.Timestamp) time.Time {
	if t == nil {
		return time.Time{}
	}
	return t.AsTime()
}

// Class returns the message of a class.
func Class(c retention.Class) *ledgerpb.RetentionClass {
	m := &ledgerpb.RetentionClass{
		Name: c.Name, Keep: duration.PeriodText(c.Keep), FromEvent: c.FromEvent, Mode: string(c.Mode), Encrypt: c.Encrypt, Closed: c.Closed, Officers: c.Officers,
		FromOwnDate: c.FromOwnDate, FreeExpired: c.FreeExpired,
	}
	if !c.PruneAfter.IsZero() {
		m.PruneAfter = duration.PeriodText(c.PruneAfter)
	}
	if c.HasLimit() {
		m.DeleteAfter = duration.PeriodText(c.DeleteAfter)
	}
	return m
}

// FromClass reads a class. It checks only the periods.
func FromClass(m *ledgerpb.RetentionClass) (retention.Class, error) {
	keep, err := duration.Period(m.GetKeep())
	prune, badPrune := duration.Period(cmp.Or(m.GetPruneAfter(), "none"))
	limit, badLimit := duration.Period(cmp.Or(m.GetDeleteAfter(), "none"))
	return retention.Class{
		Name: m.GetName(), Keep: keep, FromEvent: m.GetFromEvent(), Mode: retention.Mode(m.GetMode()),
		Encrypt: m.GetEncrypt(), Closed: m.GetClosed(), Officers: m.GetOfficers(), PruneAfter: prune,
		FromOwnDate: m.GetFromOwnDate(), FreeExpired: m.GetFreeExpired(), DeleteAfter: limit,
	}, cmp.Or(err, badPrune, badLimit)
}

// Scope returns the message of a scope.
func Scope(s retention.Scope) *ledgerpb.Scope {
	return &ledgerpb.Scope{Kind: string(s.Kind), Value: s.Value}
}

// FromScope reads a scope.
func FromScope(m *ledgerpb.Scope) retention.Scope {
	return retention.Scope{Kind: retention.ScopeKind(m.GetKind()), Value: m.GetValue()}
}

// Overview returns the message of an overview.
func Overview(o *retention.Overview) *ledgerpb.GetRetentionResponse {
	k := o.Keyring
	return &ledgerpb.GetRetentionResponse{
		Classes: slicex.Map(o.Classes, Class), Holds: uint64(o.Holds), Clock: o.Clock, Now: timestamp(o.Now), Warnings: notice.Texts(o.Warnings),
		EndedApprovals: o.EndedApprovals, Notices: Notices(o),
		Keyring: &ledgerpb.Keyring{
			Files: uint64(k.Files), Unbacked: uint64(k.Unbacked), Master: k.Master, Shredded: k.Shredded, Rotated: k.Rotated,
			Backups: slicex.Map(k.Backups, func(b retention.KeyringBackup) *ledgerpb.KeyringBackup {
				return &ledgerpb.KeyringBackup{Name: b.Name, Time: timestamp(b.Time), Files: uint64(b.Files), Shredded: b.Shredded}
			}),
		},
	}
}

// FromOverview reads an overview, except for its classes, which a client takes from a proof.
func FromOverview(m *ledgerpb.GetRetentionResponse) *retention.Overview {
	k := m.GetKeyring()
	o := &retention.Overview{
		Classes: []retention.Class{}, Holds: int(m.GetHolds()), Clock: m.GetClock(), Now: fromTimestamp(m.GetNow()), Warnings: notice.Plain(m.GetWarnings()),
		EndedApprovals: m.GetEndedApprovals(),
		Keyring: retention.Keyring{
			Files: int(k.GetFiles()), Unbacked: int(k.GetUnbacked()), Master: k.GetMaster(), Shredded: k.GetShredded(), Rotated: k.GetRotated(),
			Backups: optional(k.GetBackups(), func(b *ledgerpb.KeyringBackup) retention.KeyringBackup {
				return retention.KeyringBackup{Name: b.Name, Time: fromTimestamp(b.Time), Files: int(b.Files), Shredded: b.Shredded}
			}),
		},
	}
	return WithNotices(o, m.GetNotices())
}

// Hold returns the message of a hold.
func Hold(h retention.Hold) *ledgerpb.Hold {
	return &ledgerpb.Hold{Matter: h.Matter, Scope: Scope(h.Scope), Reason: h.Reason, Actor: h.Actor, Seq: h.Seq, Time: timestamp(h.Time)}
}

// Erased returns the message of an erasure, or nil for nil.
func Erased(e *retention.ErasedError) *ledgerpb.Erased {
	if e == nil {
		return nil
	}
	return &ledgerpb.Erased{Seq: e.Seq, Time: timestamp(e.Time), DataKey: e.DataKey, Lost: string(e.Lost), Unrecorded: e.Unrecorded}
}

// FromErased reads an erasure, or returns nil for nil.
func FromErased(m *ledgerpb.Erased) *retention.ErasedError {
	if m == nil {
		return nil
	}
	return &retention.ErasedError{Seq: m.Seq, Time: fromTimestamp(m.Time), DataKey: m.DataKey, Lost: retention.Loss(m.Lost), Unrecorded: m.Unrecorded}
}

func rule(r retention.Rule) *ledgerpb.RetentionRule {
	return &ledgerpb.RetentionRule{
		Kind: string(r.Kind), Scope: Scope(r.Scope), Matter: r.Matter, Mode: string(r.Mode), Until: timestamp(r.Until), Seq: r.Seq, Text: r.Text,
	}
}

func fromRule(m *ledgerpb.RetentionRule) retention.Rule {
	return retention.Rule{
		Kind: retention.RuleKind(m.Kind), Scope: FromScope(m.Scope), Matter: m.Matter, Mode: retention.Mode(m.Mode),
		Until: fromTimestamp(m.Until), Seq: m.Seq, Text: m.Text,
	}
}

// Version returns the message of a version.
func Version(v retention.Version) *ledgerpb.RetainedVersion {
	return &ledgerpb.RetainedVersion{
		Seq: v.Seq, N: v.N, Written: timestamp(v.Written), Class: v.Class, DataKey: v.DataKey, Pseudonym: v.Pseudonym,
		Kept: v.Kept, Until: timestamp(v.Until), Rules: slicex.Map(v.Rules, rule), Erased: Erased(v.Erased), Lost: Erased(v.Lost),
		State: string(v.State), Cause: v.Cause, Expires: timestamp(v.Expires),
	}
}

// FromVersion reads a version.
func FromVersion(m *ledgerpb.RetainedVersion) retention.Version {
	return retention.Version{
		Seq: m.GetSeq(), N: m.GetN(), Written: fromTimestamp(m.GetWritten()), Class: m.GetClass(), DataKey: m.GetDataKey(), Pseudonym: m.GetPseudonym(),
		Kept: m.GetKept(), Until: fromTimestamp(m.GetUntil()), Rules: slicex.Map(m.GetRules(), fromRule), Erased: FromErased(m.GetErased()), Lost: FromErased(m.GetLost()),
		State: retention.State(m.GetState()), Cause: m.GetCause(), Expires: fromTimestamp(m.GetExpires()),
	}
}

func keyReport(k retention.KeyReport) *ledgerpb.DataKeyReport {
	return &ledgerpb.DataKeyReport{DataKey: k.DataKey, Class: k.Class, Values: k.Values, Bytes: k.Bytes, Keys: k.Keys, Rules: slicex.Map(k.Rules, rule), Seq: k.Seq, Current: k.Current}
}

func fromKeyReport(m *ledgerpb.DataKeyReport) retention.KeyReport {
	return retention.KeyReport{
		DataKey: m.DataKey, Class: m.Class, Values: m.Values, Bytes: m.Bytes, Keys: append([]string{}, m.Keys...), Rules: optional(m.Rules, fromRule), Seq: m.Seq,
		Current: m.Current,
	}
}

// Report returns the message of a report, or nil for nil.
func Report(r *retention.Report) *ledgerpb.ShredReport {
	if r == nil {
		return nil
	}
	return &ledgerpb.ShredReport{
		DryRun: r.DryRun, Pseudonym: r.Pseudonym, Clock: r.Clock, Now: timestamp(r.Now),
		Pending: notice.Texts(r.Pending), Warnings: notice.Texts(r.Warnings), Notices: Notices(r.Pending, r.Warnings),
		Shredded: slicex.Map(r.Shredded, keyReport), Blocked: slicex.Map(r.Blocked, keyReport), Waiting: slicex.Map(r.Waiting, keyReport), Earlier: slicex.Map(r.Earlier, keyReport),
		Places: slicex.Map(r.Places, placeCount), Readable: uint64(r.Readable), Elsewhere: r.Elsewhere,
	}
}

// FromReport reads a report, or returns nil for nil.
func FromReport(m *ledgerpb.ShredReport) *retention.Report {
	if m == nil {
		return nil
	}
	return WithNotices(&retention.Report{
		DryRun: m.DryRun, Pseudonym: m.Pseudonym, Clock: m.Clock, Now: fromTimestamp(m.Now),
		Pending: append([]notice.Notice{}, notice.Plain(m.Pending)...), Warnings: notice.Plain(m.Warnings),
		Shredded: slicex.Map(m.Shredded, fromKeyReport), Blocked: slicex.Map(m.Blocked, fromKeyReport),
		Waiting: optional(m.Waiting, fromKeyReport), Earlier: optional(m.Earlier, fromKeyReport), Places: optional(m.Places, fromPlaceCount),
		Readable: int(m.Readable), Elsewhere: m.Elsewhere,
	}, m.Notices)
}

func placeCount(p retention.PlaceCount) *ledgerpb.PlaceCount {
	return &ledgerpb.PlaceCount{Kind: p.Kind, Name: p.Name, Values: p.Values, Current: p.Current, Events: p.Events, Uncounted: p.Uncounted}
}

func fromPlaceCount(m *ledgerpb.PlaceCount) retention.PlaceCount {
	return retention.PlaceCount{Kind: m.Kind, Name: m.Name, Values: m.Values, Current: m.Current, Events: m.Events, Uncounted: m.Uncounted}
}
