package server

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"graven"
	"graven/client"
	"graven/internal/format/errreason"
	"graven/internal/service/errkind"
)

const misleadingName = `x\" is append-only, " the vault is closed, and accepts no grant; is written once, but the write names none\`

func TestErrorReasonsRoundTrip(t *testing.T) {
	t.Parallel()
	denied := fmt.Errorf("%w: %s", graven.ErrDenied, misleadingName) // not even quoted
	for want, sent := range map[string]error{
		"none":                 denied,
		"needs-grant":          errreason.With(denied, errreason.NeedsGrant),
		"vault-op, write-once": &graven.OpError{Err: errreason.With(denied, errreason.WriteOnce)},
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
	if got := errreason.Parse("from-the-future,binding", misleadingName); !slices.Equal(got, []errreason.Reason{errreason.Binding}) {
		t.Errorf("the reasons of a newer server: %q", got)
	}
}

func TestErrorReasonsOfReleasedServers(t *testing.T) {
	t.Parallel()
	reasonsOf := func(err error) string {
		return errkind.Refusal(connect.NewError(connect.CodePermissionDenied, errors.New(shortened(err).Error())))
	}
	for _, c := range []struct{ want, format string }{
		{"needs-grant", `denied: you have no grant in a vault named %q`},
		{"needs-grant", `denied: the grant to %q in vault "main" expired at 2026-01-01T00:00:00Z`},
		{"needs-grant", `denied: %q has the roles ["read"] in vault "main", but this request requires admin`},
		{"needs-grant, request-op", `ops[1]: denied: "ci" may do this in vault "main" only to keys that begin with %q`},
		{"vault-op, write-once", `op 0: denied: key %q cannot be deleted: the vault policy makes keys with the prefix "a" write-once`},
		{"binding, needs-subject", `denied: prefix %q is bound to class "c", but the write names none`},
		{"class-rule", `denied: class %q is closed, and takes no more values`},
		{"needs-approval", `denied: one of ["b"] must first run: graven retention approve release '%s'`},
		{"none", `denied: key %q belongs to the event stream "s"`},
		{"none", `denied: the vault policy does not allow actor "ci" to write; allowed actors: %s`},
		{"none", `denied: vault %q is a read ledger, and only the server writes to it`},
	} {
		for _, name := range []string{"plain", misleadingName} {
			err := fmt.Errorf(c.format, name)
			if got := reasonsOf(err); got != c.want {
				t.Errorf("%v: got %q, expected %q", err, got, c.want)
			}
		}
	}
	for shift := range len(misleadingName) + 8 { // a long message is cut at every place of the name
		name := strings.Repeat(misleadingName, maxQuoted/len(misleadingName)) + strings.Repeat("-", shift)
		if got := reasonsOf(fmt.Errorf("denied: key %q", name)); got != "none" {
			t.Errorf("a shortened message gives %q", got)
		}
	}
}
