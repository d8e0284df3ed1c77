package console

import (
	"bytes"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"testing"

	"graven/internal/testkit/hostile"
)

func TestCostOfSignIn(t *testing.T) {
	c := newConsole(nil, nil)
	for _, size := range []int{maxSignIn / 2, 8 * maxSignIn} {
		for name, body := range hostile.JSON(rand.New(rand.NewPCG(1, 1)), `{"redirect":"r","code":"c","other":[1]}`, size) {
			w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, Path+"signin", bytes.NewReader(body))
			r.Header.Set("X-Requested-With", "test")
			n := hostile.Allocated(func() { c.signIn(w, r) })
			if n > 64*maxSignIn || w.Code != http.StatusBadRequest {
				t.Errorf("%s: allocated %d bytes, and got %d", name, n, w.Code)
			}
		}
	}
}
