package client_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"graven/internal/client"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/testkit/retentiontest"
	"graven/internal/wire/ledgerpb"
)

// claimErased answers a download with a claim of erasure. It answers the requests that would check the claim with
// onProve, unless that is nil.
func claimErased(claim string, onProve error) func(w http.ResponseWriter, r *http.Request) bool {
	return func(w http.ResponseWriter, r *http.Request) bool {
		switch {
		case r.Method == http.MethodGet:
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusGone)
			fmt.Fprintf(w, `{"code":"failed_precondition","message":"gone","reason":"erased","erased":{%s}}`, claim)
		case onProve != nil && strings.HasSuffix(r.URL.Path, "/Prove"):
			_ = connect.NewErrorWriter().Write(w, r, onProve)
		default:
			return false
		}
		return true
	}
}

const dated = `"time":"2030-01-15T12:00:00Z",`

var errDenied = connect.NewError(connect.CodePermissionDenied, errors.New("denied"))

// refusalLies are errors that a caller might take for a fact.
func (s *scene) refusalLies() []lie {
	erased := connect.NewError(connect.CodeFailedPrecondition, errors.New("gone"))
	detail, _ := connect.NewErrorDetail(&ledgerpb.RetentionError{Reason: "erased", Erased: &ledgerpb.Erased{Seq: 2}})
	erased.AddDetail(detail)
	return []lie{
		{what: "an erasure by a record that erases nothing", ask: value, alone: claimErased(dated+`"seq":2`, nil)},
		{what: "an erasure beyond the end of the log", ask: value, untold: true, alone: claimErased(`"seq":999999`, nil)},
		{what: "an erasure whose proof is denied", ask: value, untold: true, alone: claimErased(dated+`"seq":2`, errDenied)},
		{what: "an erasure whose proof is erased", ask: value, other: true, alone: claimErased(dated+`"seq":2`, erased)},
		{what: "an erased list", ask: list(record.RangeSubject{Prefix: []byte("c/")}), other: true, alone: claimErased("", erased)},
		{what: "erased ops", ask: s.ops(nil), other: true, alone: claimErased(`"seq":2`, nil)},
	}
}

func (s *retaining) answer(alone func(http.ResponseWriter, *http.Request) bool) {
	s.lie.Store(new(func(w http.ResponseWriter, r *http.Request, honest http.Handler) {
		if !alone(w, r) {
			honest.ServeHTTP(w, r)
		}
	}))
}

// falseErasures tells the lies that need a vault with real erasures.
func falseErasures(t *testing.T, dial dialer) {
	s, ctx := newRetaining(t), t.Context()
	large := plaintext(client.MaxInline + 1)
	s.Class("logs", "1d", retention.Compliance, false)
	s.Put("first", plaintext(50), "logs", "")
	s.Put("held/between", large, "logs", "")
	s.Put("last", plaintext(51), "logs", "")
	s.Put("repeated", plaintext(51), "logs", "")
	s.Put("held/later", append(large, '!'), "logs", "")
	s.Put("secret", plaintext(9), "people", "c-1")
	admin := disposal.RetentionOf(s.Vault)
	_, err := admin.PlaceHold(ctx, "m", retention.Scope{Kind: retention.OfPrefix, Value: "held/"}, retentiontest.By)
	s.Must(err)
	_, err = admin.SetClass(ctx, retention.Class{Name: "logs", Keep: retention.Period{Seconds: 86400}, Mode: retention.Compliance, Closed: true}, retentiontest.By)
	s.Must(err)
	s.Clock.Pass(48 * time.Hour)
	report, err := admin.Dispose(ctx, retention.DisposeRequest{Class: "logs"})
	s.Must(err)
	secret, err := s.c.Get(ctx, []byte("secret"), record.Moment{})
	s.Must(err)

	c := dial(t, s.url, s.Vault.VKeys()[0], "")
	expect := func(what, key string, erased bool) {
		t.Helper()
		f, err := c.Lookup(ctx, []byte(key), record.Moment{})
		s.Must(err)
		if _, err = io.ReadAll(c.Value(ctx, []byte(key), f.Version)); err == nil || errors.Is(err, retention.ErrErased) != erased {
			t.Errorf("%s: %v", what, err)
		}
	}
	s.tamper("/values/", nil, func(a *httptest.ResponseRecorder) {
		if !strings.Contains(a.Body.String(), "firstRecord") {
			t.Errorf("no first record in %s", a.Body)
		}
	})
	expect("a disposed value", "last", true)
	expect("a repeated value", "repeated", true)
	s.answer(claimErased(fmt.Sprint(dated, `"seq":`, report.Disposed[0].Seq), nil))
	expect("a repeated value without its first record", "repeated", true)
	expect("a held value among disposed ones", "held/between", false)
	expect("a held value after disposed ones", "held/later", false)
	shred := fmt.Sprintf(`"seq":2,"dataKey":"%v"`, secret.Key.KeyID)
	s.answer(claimErased(shred, nil))
	expect("a shred without a date", "secret", false)
	s.answer(claimErased(`"unrecorded":true,`+shred, nil))
	if _, err := s.download(s.c, "secret"); !strings.Contains(fmt.Sprint(err), "keyring write-off") {
		t.Errorf("a shred that the ledger lacks has no advice: %v", err)
	}
	s.answer(claimErased(dated+shred, errDenied))
	expect("a shred whose proof is denied", "secret", false)
}

func TestUnprovenRefusals(t *testing.T) {
	s := serveRetention(t)
	s.Put("k", plaintext(9), "people", "c-1")
	f, err := s.c.Get(t.Context(), []byte("k"), record.Moment{})
	s.Must(err)
	absent := "past:" + record.FormatSubject(record.SpaceSystem, fmt.Append(nil, "retention/shred/", f.Key.KeyID))
	if _, err := s.as("k", "read", "prove").Prove(t.Context(), absent, client.ProveOptions{}); connect.CodeOf(err) != connect.CodePermissionDenied {
		t.Errorf("a grant with a prefix asks about a shred that has not happened: %v", err)
	}
	s.answer(claimErased(`"seq":2`, errDenied))
	for _, trust := range []bool{false, true} {
		c, err := client.New(client.Options{URL: s.url, Vault: "main", State: client.NoState, VKey: s.Vault.VKeys()[0], Token: token, TrustErasures: trust})
		s.Must(err)
		if _, err = s.download(c, "k"); !errors.Is(err, client.ErrUnproven) || errors.Is(err, retention.ErrErased) != trust {
			t.Errorf("TrustErasures is %v: %v", trust, err)
		}
	}
	for code, at := range map[connect.Code]record.Moment{connect.CodeOutOfRange: {At: 2}, connect.CodeNotFound: {Time: s.Clock.Now().Add(time.Hour)}} {
		s.answer(func(w http.ResponseWriter, r *http.Request) bool {
			return strings.HasSuffix(r.URL.Path, "/Get") && connect.NewErrorWriter().Write(w, r, connect.NewError(code, nil)) == nil
		})
		if _, err := s.c.Get(t.Context(), []byte("k"), at); !errors.Is(err, client.ErrLie) {
			t.Errorf("%v for %+v: %v", code, at, err)
		}
	}
	s.tamper("/GetRetention$", nil, inAnswer(func(m *ledgerpb.GetRetentionResponse) { m.Holds = 7 }))
	if o, err := s.c.Retention().Overview(t.Context()); err != nil || o.Holds != 0 {
		t.Errorf("invented holds: %+v, %v", o, err)
	}
	s.tamper("/coverage", func(r *http.Request) { r.URL.Path = "/newer" }, nil)
	if _, err := s.c.Retention().Coverage(t.Context(), ""); !strings.Contains(fmt.Sprint(err), "too old") {
		t.Errorf("a route that the server lacks: %v", err)
	}
}
