package server

import (
	"context"

	"graven"
	"graven/internal/format/formatgate"
)

// withRelease is the query of GET /status that asks for the store's oldest release. That reads from every vault.
const (
	withRelease  = "release"
	releaseQuery = "query " + withRelease + ": true adds the oldest release that can use the store, for a caller with the server's own token"
)

// releaseSurveyor is a [Store] that knows which releases can use it.
type releaseSurveyor interface {
	OldestRelease(ctx context.Context) (graven.OldestRelease, error)
}

// announceRaise tells the operator and the caller that a write has raised the oldest release of its vault.
func (s *Server) announceRaise(ctx context.Context, notice string) {
	s.opts.Logger.Info(notice)
	formatgate.Tell(ctx, notice)
	if b, ok := ctx.Value(bodyKey{}).(*body); ok && !b.patient {
		b.checking.Lock()
		defer b.checking.Unlock()
		b.reader.Header().Set(formatgate.RaisedHeader, notice)
	}
}
