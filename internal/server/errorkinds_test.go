package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"connectrpc.com/connect"

	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/format/record/anchoring"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
	"graven/internal/sql/sqlstate"
	"graven/internal/wire/errkind"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
)

// refusalsOf returns what clients get for an error, by the way that it takes.
func refusalsOf(t *testing.T, err error) map[string]*connect.Error {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/plain" {
			fail(w, err)
		} else {
			refuseAs(w, r, err)
		}
	}))
	defer s.Close()
	got := map[string]error{}
	_, got["plain"] = client.Call(t.Context(), client.Options{URL: s.URL, HTTP: s.Client()}, http.MethodGet, "/plain", nil)
	for name, protocol := range map[string]connect.ClientOption{"Connect": connect.WithProtoJSON(), "gRPC": connect.WithGRPC(), "gRPC-Web": connect.WithGRPCWeb()} {
		api := ledgerpbconnect.NewLedgerServiceClient(s.Client(), s.URL, protocol)
		_, got[name] = api.GetStatus(t.Context(), connect.NewRequest(&ledgerpb.GetStatusRequest{}))
		stream, err := api.Follow(t.Context(), connect.NewRequest(&ledgerpb.FollowRequest{}))
		if err == nil && !stream.Receive() {
			err = errors.Join(stream.Err(), stream.Close())
		}
		got[name+" stream"] = err
	}
	refusals := map[string]*connect.Error{}
	for way, err := range got {
		if refusals[way], _ = errors.AsType[*connect.Error](err); refusals[way] == nil {
			t.Fatalf("%s: %v is not a refusal", way, err)
		}
	}
	return refusals
}

func TestErrorKindsRoundTrip(t *testing.T) {
	t.Parallel()
	expected := map[error]error{
		context.DeadlineExceeded: base.ErrBusy, os.ErrDeadlineExceeded: base.ErrBusy, os.ErrClosed: base.ErrBusy,
		base.ErrClosed: base.ErrBusy, errEnding: base.ErrBusy, proof.ErrInvalid: base.ErrInvalid,
		context.Canceled: nil, retention.ErrErased: nil, // nil: a client must not take it for the same error
	}
	for _, err := range []error{
		base.ErrUnknown, anchoring.ErrUnavailable, anchoring.ErrNoLog, anchoring.ErrNotAnchored, stamping.ErrUnavailable,
		stamping.ErrNoAuthority, stamping.ErrNotStamped, retention.ErrNoKey, base.ErrConflict, base.ErrFork, base.ErrLost,
		base.ErrOtherKey, base.ErrUnsupported, base.ErrInterrupted, base.ErrUnfinished, base.ErrLimit, base.ErrInvalid,
		base.ErrNotFound, base.ErrNoVault, base.ErrVaultExists, base.ErrFuture, base.ErrDenied, base.ErrBusy,
		base.ErrNotLeader, base.ErrFull, base.ErrPoisoned, base.ErrReadOnly, base.ErrDamaged,
	} {
		expected[err] = err
	}
	key := "" // the message names every kind
	for err := range expected {
		key += err.Error() + "/"
	}
	for sent, want := range expected {
		if name := (&commitStream{calls: true}).refusal(sent).Kind; name != sent.Error() {
			t.Errorf("CommitStream: %q has the name %q", sent, name)
		}
		for way, said := range refusalsOf(t, fmt.Errorf("key %s: %w", key, sent)) {
			// Released clients compare the name with the error's text. If a text changes, give its old one here.
			if name := said.Meta().Get("Graven-Error"); name != sent.Error() {
				t.Errorf("%s: %q has the name %q", way, sent, name)
			}
			if got := errkind.Received(said); want != nil && !errors.Is(got, want) || want == nil && errors.Is(got, sent) {
				t.Errorf("%s: %q arrives as %q", way, sent, got)
			}
		}
	}
}

func TestErrorKindsOfSQL(t *testing.T) {
	t.Parallel()
	for name, err := range map[string]*sqlstate.Error{
		"sql": {Code: sqlstate.UniqueViolation}, "denied": {Code: sqlstate.InsufficientPrivilege},
		"outcome unknown": {Code: sqlstate.Unknown}, "disk full": {Code: sqlstate.DiskFull, Cause: base.ErrFull},
	} {
		if said := refusalsOf(t, err)["plain"].Meta(); said.Get("Graven-Error") != name || said.Get("Sqlstate") != err.Code {
			t.Errorf("%v arrives with %v, expected the name %q", err, said, name)
		}
	}
}

func TestErrorKindsOfOtherServers(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		code          connect.Code
		name, message string
		want          error
	}{
		{connect.CodeNotFound, "", `vault "a": no such vault`, base.ErrNotFound}, // the message decides nothing
		{connect.CodeNotFound, "", `key "damaged": not found`, base.ErrNotFound},
		{connect.CodeDataLoss, "", `key "not found": damaged`, base.ErrDamaged},
		{connect.CodeNotFound, "a future kind", "no such vault", base.ErrNotFound},
		{connect.CodeInternal, "not found", "not found", nil},
	} {
		said := connect.NewError(c.code, errors.New(c.message))
		said.Meta().Set("Graven-Error", c.name)
		if got := errkind.Received(said); !errors.Is(got, c.want) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
