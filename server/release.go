package server

import (
	"context"
	"io"

	"graven"
	"graven/internal/format/formatgate"
	"graven/internal/service/creator"
)

// withRelease is the query of GET /status that asks for the store's oldest release. That reads from every vault.
const (
	withRelease  = "release"
	releaseQuery = "query " + withRelease + ": true adds the oldest release that can use the store, for a caller with the server's own token"
)

func (o *Options) storeCreator() creator.Release {
	switch {
	case o.Cluster != nil:
		return ""
	case o.NewStore:
		return creator.Release(formatgate.Current)
	}
	return creator.Release(o.CreatedBy)
}

// announceRaise tells the operator and the caller that a write has raised the oldest release of its vault.
func (s *Server) announceRaise(ctx context.Context, notice string) {
	if s.opts.storeCreator().Hides(notice) {
		return
	}
	s.opts.Logger.Info(notice)
	formatgate.Tell(ctx, notice)
	if b, ok := ctx.Value(bodyKey{}).(*body); ok && !b.patient {
		b.checking.Lock()
		defer b.checking.Unlock()
		b.reader.Header().Set(formatgate.RaisedHeader, notice)
	}
}

// watchedMirror notices when a delta raises the oldest release of a mirror. The delta may take several requests, so the
// notice waits for the last one.
type watchedMirror struct {
	graven.Target
	server *Server
	name   string
}

// ReadDelta implements [graven.Target].
func (m watchedMirror) ReadDelta(ctx context.Context, delta io.Reader) (graven.SyncReport, error) {
	before := m.view(ctx)
	report, err := m.Target.ReadDelta(ctx, delta)
	var notice string
	if after := m.view(ctx); after != nil {
		notice = after.Raised(before)
	} else if m.server.Replicated() && report.Created && err == nil {
		notice = formatgate.VaultNotice(m.name, formatgate.ClusterMirrors)
	}
	if notice != "" {
		m.server.deltas.raised.Store(m.name, notice)
	}
	return report, err
}

// view returns nil for a mirror that cannot be read yet, and in a cluster, whose mirrors need 0.3.0 from the start.
func (m watchedMirror) view(ctx context.Context) *graven.View {
	if m.server.Replicated() {
		return nil
	}
	v, err := m.server.store.Vault(ctx, m.name)
	if err != nil {
		return nil
	}
	return v.View()
}
