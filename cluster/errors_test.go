package cluster

import (
	"net/http/httptest"
	"testing"

	"graven"
	"graven/internal/format/errreason"
	"graven/internal/service/errkind"
)

func TestReasonsCrossBetweenNodes(t *testing.T) {
	t.Parallel()
	sent := &graven.OpError{Err: errreason.WriteOnce.Errorf("%w: key %q is written once", graven.ErrDenied, "it is append-only")}
	const want = "vault-op, write-once"
	for _, released := range []bool{false, true} {
		w := httptest.NewRecorder()
		refuse(w, sent)
		answer := w.Result()
		if said := answer.Header.Get(errreason.Header); said != want {
			t.Errorf("the leader sends %q", said)
		}
		if released {
			answer.Header.Del(errreason.Header)
		}
		got := readError(answer)
		_ = answer.Body.Close()
		if reasons := errkind.Refusal(got); reasons != want || got.Error() != sent.Error() {
			t.Errorf("released leader: %v; got %q with the reasons %q", released, got, reasons)
		}
	}
}
