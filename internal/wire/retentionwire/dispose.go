package retentionwire

import (
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/util/slicex"
	"graven/internal/wire/ledgerpb"
)

// DisposeRequest returns the message of a request.
func DisposeRequest(vault string, r retention.DisposeRequest) *ledgerpb.DisposeRequest {
	return &ledgerpb.DisposeRequest{
		Vault: vault, Class: r.Class, DryRun: r.DryRun, Reason: r.Reason, Override: r.Override && len(r.Versions) > 0,
		Versions: slicex.Map(r.Versions, func(v retention.KeyVersion) *ledgerpb.KeyVersion { return &ledgerpb.KeyVersion{Key64: v.Key, N: v.N} }),
	}
}

// FromDisposeRequest reads a request of an author.
func FromDisposeRequest(m *ledgerpb.DisposeRequest, by retention.Change) retention.DisposeRequest {
	return retention.DisposeRequest{
		Class: m.Class, DryRun: m.DryRun, Change: by,
		Versions: slicex.Map(m.Versions, func(v *ledgerpb.KeyVersion) retention.KeyVersion {
			return retention.KeyVersion{Key: v.GetKey64(), N: v.GetN()}
		}),
	}
}

// DisposeReport returns the message of a report.
func DisposeReport(r *retention.DisposeReport) *ledgerpb.DisposeReport {
	return &ledgerpb.DisposeReport{
		DryRun: r.DryRun, Clock: r.Clock, Now: timestamp(r.Now), Shred: Report(r.Shred),
		Disposed: slicex.Map(r.Disposed, blockReport), Kept: slicex.Map(r.Kept, blockReport), Freed: r.Freed, Expired: r.Expired, Current: r.Current,
		Places: slicex.Map(r.Places, placeCount), Deleted: r.Deleted, DeletedIn: slicex.Map(r.DeletedIn, placeCount), Notices: Notices(r.Kept),
		Pending: slicex.Map(r.Pending, func(p retention.PendingFile) *ledgerpb.PendingFile {
			return &ledgerpb.PendingFile{File: p.File, Protected: p.Protected, Text: p.Text}
		}),
	}
}

// FromDisposeReport is the inverse of [DisposeReport]. The result always has a report of the shred.
func FromDisposeReport(m *ledgerpb.DisposeReport) *retention.DisposeReport {
	r := &retention.DisposeReport{
		DryRun: m.GetDryRun(), Clock: m.GetClock(), Now: fromTimestamp(m.GetNow()), Shred: FromReport(m.GetShred()),
		Disposed: slicex.Map(m.GetDisposed(), fromBlockReport), Kept: slicex.Map(m.GetKept(), fromBlockReport), Freed: m.GetFreed(),
		Expired: m.GetExpired(), Current: m.GetCurrent(), Places: optional(m.GetPlaces(), fromPlaceCount), Deleted: m.GetDeleted(),
		DeletedIn: optional(m.GetDeletedIn(), fromPlaceCount),
		Pending: slicex.Map(m.GetPending(), func(p *ledgerpb.PendingFile) retention.PendingFile {
			return retention.PendingFile{File: p.GetFile(), Protected: p.GetProtected(), Text: p.GetText()}
		}),
	}
	if r.Shred == nil {
		r.Shred = FromReport(&ledgerpb.ShredReport{})
	}
	return WithNotices(r, m.GetNotices())
}

func blockReport(b retention.BlockReport) *ledgerpb.BlockReport {
	return &ledgerpb.BlockReport{
		Block: b.Block, Class: b.Class, Number: b.Number, Values: b.Values, Due: b.Due, Bytes: b.Bytes, Seq: b.Seq,
		Because: string(b.Because), Text: b.Text.Text, Rules: slicex.Map(b.Rules, rule), Moved: b.Moved,
	}
}

func fromBlockReport(m *ledgerpb.BlockReport) retention.BlockReport {
	return retention.BlockReport{
		Block: m.Block, Class: m.Class, Number: m.Number, Values: m.Values, Due: m.Due, Bytes: m.Bytes, Seq: m.Seq,
		Because: retention.KeptBecause(m.Because), Text: notice.Of(m.Text), Rules: optional(m.Rules, fromRule), Moved: m.Moved,
	}
}
