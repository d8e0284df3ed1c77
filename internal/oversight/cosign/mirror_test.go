package cosign_test

import (
	"bytes"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/oversight/cosign"
	"graven/internal/oversight/mirror"
	"graven/internal/wire/tlog"
)

// TestMirror: it gets the records when it is named as one, also if the first upload takes four
// times the limit and the vault grows meanwhile.
func TestMirror(t *testing.T) {
	t.Parallel()
	const limit = 250 * time.Millisecond
	s := serve(t, "", &cosign.Options{Timeout: limit, Every: time.Millisecond})
	defer s.stop()
	grow := func() {
		tx := &vault.Tx{}
		tx.Append(vault.Bytes(nil), "")
		must(s.vault.Commit(t.Context(), tx))
	}
	for s.vault.View().Size() < 300 {
		grow()
	}
	m := must(mirror.Open(inMemory(), mirror.Options{Logs: s.logs(), Name: "mirror.example/m"}))
	t.Cleanup(func() { _ = m.Close() })
	o := s.listen("m", m.VKeys(), m.Handler())
	var named atomic.Bool
	o.does(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == tlog.AddEntriesPath && !named.Load() {
			t.Error("it gets records before it is named")
		}
		body, _ := io.ReadAll(r.Body)
		if r.Body = io.NopCloser(bytes.NewReader(body)); len(body) > 16<<10 {
			select {
			case <-time.After(4 * limit):
			case <-r.Context().Done():
				return
			}
		}
		o.honest.ServeHTTP(w, r)
	})
	s.set(o.line+"quorum m", 0)
	s.until("it does not sign", func(st cosign.Status) bool { return st.Witnesses[0].Failures > 0 })
	named.Store(true)
	p := s.set(o.line+"quorum m", long, "m")
	s.until("the upload is cut off", func(st cosign.Status) bool { return st.Witnesses[0].Failures > 0 })
	grow()
	s.put("a")
	s.shows(p)
}
