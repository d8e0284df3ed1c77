package mirror

import (
	"bytes"
	"math/rand/v2"
	"net/http"
	"testing"

	"graven/internal/storage/fsx"
	"graven/internal/testkit/hostile"
	"graven/internal/wire/tlog"
)

func TestCostOfEntries(t *testing.T) {
	const size = 64 << 10
	m, h := open(t, fsx.NewMem()), newHistory(origin, 8, 8, "")
	check(t, m.pend(h, 8))
	for name, body := range hostile.Text(rand.New(rand.NewPCG(1, 1)), string(h.body(0, 8, nil)), size) {
		var status int
		n := hostile.Allocated(func() {
			status, _ = m.ask(http.MethodPost, tlog.AddEntriesPath, bytes.NewReader(body), "Content-Type", tlog.EntriesType)
		})
		if n > 64*size || status >= http.StatusInternalServerError {
			t.Errorf("%s: allocated %d times its size, and got %d", name, n/size, status)
		}
	}
}
