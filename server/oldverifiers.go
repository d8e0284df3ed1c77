package server

// Verifiers of release 0.3.0 take a disposal of version 2 for a forgery. This file asks them to upgrade instead.

import (
	"bytes"
	"context"
	"fmt"
	"net/http"

	"graven"
	"graven/internal/format/retain"
	"graven/record"
	"graven/server/internal/routes"
)

// predatesMoves reports whether a download comes from a verifying client that cannot parse a disposal of version 2, and
// would report that the server lies.
func predatesMoves(r *http.Request) bool {
	q := r.URL.Query()
	typeScript := r.UserAgent() == "node" && r.Header.Get("Range") == "bytes=0-" && q.Has("key") && q.Has("seq")
	verifies := typeScript || r.UserAgent() == "graven-client/2" || r.UserAgent() == "graven-python"
	return verifies && !routes.Prefers(r.Header, routes.PreferMoves)
}

// refuseOldAuditor keeps the fact of such a disposal from a client that would raise an alarm.
func refuseOldAuditor(r *http.Request, w *graven.View, seq uint64, op *record.Op) error {
	disposes := retain.IsFact(op) && bytes.HasPrefix(op.Key, []byte(retain.DisposePrefix)) && op.Size <= retain.MaxFact
	if !disposes || !predatesMoves(r) {
		return nil
	}
	value, err := w.ValueAt(seq, op)
	if err != nil {
		return err
	}
	text, _ := value.Bytes() // the download reports that error
	if d, err := retain.ParseDisposal(text); err == nil && d.Version() > 1 {
		return fmt.Errorf("%w: only Graven 0.4.0 or later can verify the disposal of record %d; upgrade this program", graven.ErrUnsupported, seq)
	}
	return nil
}

// wentWithMove reports whether record by has a disposal of version 2 that may be the one of a value.
func wentWithMove(ctx context.Context, w *graven.View, e graven.Entry, by uint64) bool {
	for d := range disposalsOf(ctx, w, by) {
		if d.Version() > 1 && e.Chunks == nil && d.From <= e.Seq && !d.Spares(e.Value) {
			return true
		}
	}
	return false
}
