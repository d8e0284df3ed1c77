package cluster

import (
	"net/http/httptest"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/wire/errkind"
)

func TestReasonsCrossBetweenNodes(t *testing.T) {
	t.Parallel()
	sent := &base.OpError{Err: errreason.WriteOnce.Errorf("%w: key %q is written once; see %w", base.ErrDenied, "it is append-only", notice.Run("graven policy"))}
	const want = "vault-op, write-once"
	w := httptest.NewRecorder()
	refuse(w, sent)
	answer := w.Result()
	if said := answer.Header.Get(errreason.Header); said != want {
		t.Errorf("the leader sends %q", said)
	}
	got := readError(answer)
	_ = answer.Body.Close()
	if reasons := errkind.Refusal(got); reasons != want || got.Error() != sent.Error() {
		t.Errorf("got %q with the reasons %q", got, reasons)
	}
	if commands := notice.Lines(got); commands != "graven policy" {
		t.Errorf("it suggests %q", commands)
	}
}
