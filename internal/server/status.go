package server

import (
	"context"
	"slices"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"graven/internal/copy/keybackup/recovery"
	"graven/internal/format/notice"
	"graven/internal/server/access"
	"graven/internal/server/safeguards"
	"graven/internal/server/storesocket"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/retentionwire"
)

// GetStatus has all that the status command and the console's first page report of a vault.
func (l *ledgerService) GetStatus(ctx context.Context, r *connect.Request[ledgerpb.GetStatusRequest]) (*connect.Response[ledgerpb.GetStatusResponse], error) {
	d, err := l.s.desk(ctx, r.Msg.Vault)
	if err != nil {
		return nil, err
	}
	if d.who.owner && r.Header().Get(storesocket.OnlyChecksHeader) != "" {
		return l.onlyChecks(ctx, d)
	}
	v, err := d.vault(readLog, nil)
	if err != nil {
		return nil, err
	}
	st := v.Status()
	at := l.s.assessor.situation(ctx, v, st)
	warnings := slices.Concat(l.s.warnings(ctx, v), l.s.anchorWarnings(ctx, v), recovery.Warnings(v))
	out := &ledgerpb.GetStatusResponse{
		Name: st.Name, Id: st.Vault, Origin: st.Origin, Size: st.Size, Published: st.Published, Height: st.Height, Epoch: st.Epoch,
		Root: st.Root.String(), State: st.State.String(), Keys: st.Live, KeysEver: st.Keys, Versions: st.Versions, Artifacts: st.Artifacts,
		LogBytes: uint64(st.LogBytes), BlockBytes: uint64(st.BlockBytes), Time: timestamppb.New(st.Time), NotWritable: st.Why.Text,
		ScrubStarted: timeOf(st.Scrub.Started), ScrubFinished: timeOf(st.Scrub.Finished), ScrubDone: st.Scrub.Done, Missing: st.Missing, Mirror: st.Mirror,
		Warnings: notice.Texts(warnings), Notices: retentionwire.Notices(warnings, st.Why), Damage: damageOf(ctx, v),
		RecoveryPoint: recovery.PointOf(v).Message(), Eviction: evictionOf(v), Safeguards: l.s.assessor.withLeader(ctx, v, at),
	}
	for _, f := range st.Scrub.Findings {
		out.Findings = append(out.Findings, f.String())
	}
	if c := l.s.opts.Cluster; c != nil {
		out.Node = c.Name()
	}
	may := func(a action) bool {
		_, denied := d.May(a, d.Scope(a))
		return denied == nil
	}
	if seesStamps := may(read) || may(proveRight); seesStamps && at.Stamps != nil {
		out.NewestStamp = safeguards.StampMessage(at.Stamps.Newest)
	}
	if _, denied := d.May(access.Manage, nil); denied != nil && !d.Root {
		safeguards.HideCauses(out.Safeguards)
	}
	return connect.NewResponse(out), nil
}

// onlyChecks completes the status that the store's owner has read from the files. It is no recorded read, because it shows
// no keys or values. Otherwise each run of a local monitor would stay in the read ledger.
func (l *ledgerService) onlyChecks(ctx context.Context, d *desk) (*connect.Response[ledgerpb.GetStatusResponse], error) {
	v, err := d.May(readLog, nil)
	if err != nil {
		return nil, err
	}
	report := l.s.assessor.withLeader(ctx, v, l.s.assessor.situation(ctx, v, v.Status()))
	return connect.NewResponse(&ledgerpb.GetStatusResponse{Safeguards: report}), nil
}
