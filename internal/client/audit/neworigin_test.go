package audit_test

import (
	"os"
	"testing"

	"graven/internal/client/audit"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/local"
)

func TestNewOriginNeedsTheNewKey(t *testing.T) {
	t.Parallel()
	l := newLedger(t)
	l.put("kept")
	restored := l.twin()
	s := newSite(t, l)
	behind, ahead := s.options(t, l.vkey, audit.Transitions), s.options(t, l.vkey, audit.Replay)
	passes(t, behind)
	l.put("lost")
	passes(t, ahead)

	do(restored.store.Close())
	store := must(local.Open(t.Context(), restored.dir, base.Options{}))
	r := must(store.AdoptNewOrigin(t.Context(), "main", vault.NewOriginOptions{Reason: "a fire", Newest: [][]byte{l.vault.View().Checkpoint()}}))
	restored.serve(store)
	restored.put("next")
	must(restored.vault.Rotate(t.Context()))
	s.show(restored)

	stops(t, behind, audit.ErrKey)
	do(os.RemoveAll(finds(t, ahead, audit.Rollback, "a fire").Dir))
	for _, o := range []audit.Options{behind, ahead} {
		o.Logs = logs(r.VKeys[0])
		if report := passes(t, o); report.Origin != r.Head.Origin || report.Checked != report.Size || len(kept(o, "checkpoint.before-*")) != 1 {
			t.Errorf("%s: %+v, with the files %q", o.Depth, report, kept(o, "*"))
		}
	}
}
