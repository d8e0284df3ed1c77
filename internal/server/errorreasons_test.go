package server

import (
	"fmt"
	"slices"
	"testing"

	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/wire/errkind"
)

const misleadingName = `x\" is append-only, " the vault is closed, and accepts no grant; is written once, but the write names none\`

func TestErrorReasonsRoundTrip(t *testing.T) {
	t.Parallel()
	denied := fmt.Errorf("%w: %s", base.ErrDenied, misleadingName) // not even quoted
	for want, sent := range map[string]error{
		"none":                 denied,
		"needs-grant":          errreason.With(denied, errreason.NeedsGrant),
		"vault-op, write-once": &base.OpError{Err: errreason.With(denied, errreason.WriteOnce)},
	} {
		got := map[string]string{
			"CommitStream": (&commitStream{calls: true}).refusal(sent).Refusal,
			"late":         errkind.Refusal(client.EventError(lateError(sent))),
		}
		for way, said := range refusalsOf(t, sent) {
			if said.Message() != sent.Error() {
				t.Errorf("%s: the message became %q", way, said.Message())
			}
			got[way] = errkind.Refusal(said)
		}
		for way, reasons := range got {
			if reasons != want {
				t.Errorf("%s: %q arrives as %q", way, want, reasons)
			}
		}
	}
	if got := errreason.Parse("from-the-future,binding"); !slices.Equal(got, []errreason.Reason{errreason.Binding}) {
		t.Errorf("the reasons of a newer server: %q", got)
	}
}
