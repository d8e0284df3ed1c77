package cosign_test

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/oversight/cosign"
	"graven/internal/oversight/mirror"
	"graven/internal/wire/tlog"
)

// A third party submits a newer checkpoint just before the vault's own request arrives.
func TestNewerCheckpointFromAThirdParty(t *testing.T) {
	t.Parallel()
	for _, path := range []string{tlog.AddCheckpointPath, tlog.AddEntriesPath} {
		s := serve(t, "", &cosign.Options{Timeout: time.Hour, Every: time.Millisecond})
		m := must(mirror.Open(inMemory(), mirror.Options{Logs: s.logs(), Name: "mirror.example/m"}))
		t.Cleanup(func() { _ = m.Close() })
		o, third := s.listen("m", m.VKeys(), m.Handler()), s.listen("m", m.VKeys(), m.Handler())
		var overtaken atomic.Bool
		o.does(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == path && !overtaken.Swap(true) {
				tx := &vault.Tx{}
				tx.Append(vault.Bytes(nil), "")
				must(s.vault.Commit(t.Context(), tx))
				view := s.vault.View()
				log := tlog.Log(func(path string) ([]byte, error) {
					body, _, err := prove.Resource(view, path)
					return body, err
				})
				peer := tlog.Peer{URL: third.url, HTTP: http.DefaultClient}
				_, _ = peer.AddCheckpoint(t.Context(), view.Head(), view.Checkpoint(), func(old uint64) ([]merkle.Hash, error) {
					return merkle.ConsistencyProof(old, view.Size(), log.Hashes(view.Size()))
				}) // a mirror signs nothing here
				if peer.Size != view.Size() {
					t.Error("the third party's checkpoint was refused")
				}
			}
			o.honest.ServeHTTP(w, r)
		})
		s.set(o.line+"quorum m", 0, "m")
		st := s.until("the mirror cosigns or fails", func(st cosign.Status) bool {
			return overtaken.Load() && caughtUp(st) || st.Witnesses[0].Failures > 0
		})
		if st.Witnesses[0].Failures > 0 {
			t.Fatalf("%s: %+v", path, st.Witnesses[0])
		}
		s.stop()
	}
}
