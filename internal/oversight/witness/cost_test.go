package witness

import (
	"bytes"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"testing"

	"graven/internal/storage/fsx"
	"graven/internal/testkit/hostile"
	"graven/internal/wire/tlog"
)

func TestCostOfRequests(t *testing.T) {
	const origin, size = "a.example/log", 64 << 10
	handler, h := open(t, fsx.NewMem(), noon(), origin).Handler(), newHistory(t, origin, 8, 8, "")
	for path, sample := range map[string]string{
		tlog.AddCheckpointPath: string(h.body(3, 8)),
		tlog.SignSubtreePath:   "subtree 0 8\n" + h.roots[8].String() + "\n\n" + string(h.note(8)),
	} {
		for name, body := range hostile.Text(rand.New(random(path)), sample, size) {
			w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, path, bytes.NewReader(body))
			n := hostile.Allocated(func() { handler.ServeHTTP(w, r) })
			if n > 64*size || w.Code >= http.StatusInternalServerError {
				t.Errorf("%s: %s: allocated %d times its size, and got %d", path, name, n/size, w.Code)
			}
		}
	}
}
