package server_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"

	"graven/internal/client"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/oversight/cosign"
	"graven/internal/server"
)

type roundTripFunc func(*http.Request) (*http.Response, error)

func (f roundTripFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// documents returns a verifying client. way may be nil.
func (r *running) documents(t *testing.T, as string, way http.RoundTripper) *client.Documents {
	t.Helper()
	c, err := client.New(client.Options{URL: r.URL, Vault: "main", State: client.NoState, VKey: r.vault.VKeys()[0], Token: as, HTTP: &http.Client{Transport: way}})
	if err != nil {
		t.Fatal(err)
	}
	return c.Documents()
}

func TestAnAdminCannotWeakenThePolicy(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	admin := r.documents(t, r.grant(t, server.Grant{Actor: "ann", Roles: []string{"admin"}}), nil)
	key := r.vault.VKeys()[0]
	strict, _ := r.vault.Policy()
	strict.Once, strict.Reads, strict.Purpose, strict.Refuse = []string{"a/b/"}, "strict", true, true
	strict.Actors, strict.Classes = []record.PolicyActor{{Actor: "retired"}}, []string{"main", "other"}
	if _, err := admin.SetPolicy(t.Context(), strict, 0); err != nil {
		t.Fatal(err)
	}
	for name, weaken := range map[string]func(*record.Policy){
		"no write-once keys":    func(p *record.Policy) { p.Once = nil },
		"fewer write-once keys": func(p *record.Policy) { p.Once = []string{"a/b/c/"} },
		"bounded reads":         func(p *record.Policy) { p.Reads = "bounded" },
		"no read ledger":        func(p *record.Policy) { p.Reads, p.Purpose = "", false },
		"no purpose":            func(p *record.Policy) { p.Purpose = false },
		"all may write":         func(p *record.Policy) { p.Refuse = false },
		"another actor": func(p *record.Policy) {
			p.Actors = append(p.Actors, record.PolicyActor{Actor: "z", Keys: []string{key}})
		},
		"an actor's key": func(p *record.Policy) { p.Actors[0].Keys = []string{key} },
		"no actor":       func(p *record.Policy) { p.Actors = nil },
		"no class":       func(p *record.Policy) { p.Classes = []string{"main"} },
	} {
		doc, number := r.vault.Policy()
		weaken(&doc)
		_, setErr := admin.SetPolicy(t.Context(), doc, number)
		p, err := admin.ProposePolicy(t.Context(), doc, number)
		if err != nil {
			t.Fatal(err)
		}
		_, enactErr := admin.Enact(t.Context(), p)
		if connect.CodeOf(setErr) != connect.CodePermissionDenied || connect.CodeOf(enactErr) != connect.CodePermissionDenied {
			t.Errorf("%s: %v; as a proposal: %v", name, setErr, enactErr)
		}
	}
	strict.Once = []string{"a/"}
	if _, err := admin.SetPolicy(t.Context(), strict, 0); !errors.Is(err, client.ErrNotInForce) {
		t.Errorf("a change of policy 0, while policy 1 is in force: %v", err)
	}
	if _, err := admin.SetPolicy(t.Context(), strict, 1); err != nil {
		t.Errorf("more write-once keys: %v", err)
	}
}

func TestAChangeWhoseAnswerIsLostHappensOnce(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	lost := map[string]bool{}
	docs := r.documents(t, token, roundTripFunc(func(q *http.Request) (*http.Response, error) {
		a, err := http.DefaultTransport.RoundTrip(q)
		if err == nil && q.URL.Query().Has("after") && !lost[q.URL.Path] {
			lost[q.URL.Path] = true
			return nil, errors.Join(io.ErrUnexpectedEOF, a.Body.Close())
		}
		return a, err
	}))
	doc, _ := r.vault.Policy()
	doc.Once = []string{"a/"}
	if receipt, err := docs.SetPolicy(t.Context(), doc, 0); err != nil || !receipt.Replayed {
		t.Errorf("the policy: %+v, %v", receipt, err)
	}
	now, _, err := docs.Rotate(t.Context())
	if _, number := r.vault.Authority(); err != nil || number != 1 || now.LogKey != r.vault.VKeys()[0] || len(lost) != 2 {
		t.Errorf("authority %d after one rotation and %d lost answers: %v", number, len(lost), err)
	}
}

func TestAChangedAnswerAboutDocumentsIsRefused(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	replacing := func(old, with string) *client.Documents {
		return r.documents(t, token, roundTripFunc(func(q *http.Request) (*http.Response, error) {
			a, err := http.DefaultTransport.RoundTrip(q)
			if err != nil || strings.HasPrefix(q.URL.Path, "/log/") {
				return a, err
			}
			defer a.Body.Close()
			text, err := io.ReadAll(a.Body)
			changed := *a
			changed.Body = io.NopCloser(bytes.NewReader(bytes.ReplaceAll(text, []byte(old), []byte(with))))
			return &changed, err
		}))
	}
	doc, _ := r.vault.Policy()
	doc.Once = []string{"a/"}
	_, policyErr := replacing(`[\"main\"]`, `[\"mine\"]`).Policy(t.Context())
	_, proposalErr := replacing(`"a/"`, `"b/"`).ProposePolicy(t.Context(), doc, 0)
	_, authorityErr := replacing(`"threshold":2`, `"threshold":1`).ProposeAuthority(t.Context(), client.AuthorityChange{Add: r.vault.VKeys()[1:], Threshold: 2})
	_, receiptErr := replacing(`"proof"`, `"other"`).SetPolicy(t.Context(), doc, 0)
	for i, err := range []error{policyErr, proposalErr, authorityErr, receiptErr} {
		if !errors.Is(err, client.ErrLie) {
			t.Errorf("answer %d: %v", i, err)
		}
	}
}

// heldWriter stops a handler at its first write.
type heldWriter struct {
	*httptest.ResponseRecorder
	hold func()
}

func (w heldWriter) Write(p []byte) (int, error) {
	w.hold()
	return w.ResponseRecorder.Write(p)
}

func TestChecksTakeTurnsAndEndWithTheirClient(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.put(t, "a", "v")
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	q := httptest.NewRequestWithContext(ctx, "POST", "/checks/main", nil)
	q.Header.Set("Authorization", "Bearer "+token)
	first := heldWriter{httptest.NewRecorder(), sync.OnceFunc(func() {
		if a, text := r.do(t, "POST", "/checks/main", nil); a.StatusCode != http.StatusServiceUnavailable {
			t.Errorf("a second check: %s: %s", a.Status, text)
		}
		r.put(t, "b", "written during the check")
		leave()
	})}
	if r.handler.ServeHTTP(first, q); !strings.Contains(first.Body.String(), `"code":"canceled"`) {
		t.Errorf("the check went on without its client: %s", first.Body)
	}
	if _, text := r.do(t, "POST", "/checks/main", nil); !strings.Contains(text, `"done":true`) || !strings.Contains(text, `"findings":[]`) {
		t.Errorf("the next check: %s", text)
	}
}

func TestChangesWaitForWitnesses(t *testing.T) {
	t.Parallel()
	down := httptest.NewServer(http.NotFoundHandler())
	defer down.Close()
	collector := cosign.New(cosign.Options{Timeout: 50 * time.Millisecond})
	r := start(t, server.Options{Cosigning: collector})
	defer collector.Close()
	key, err := proof.GenerateKey("witness.example", proof.TypeCosignEd25519, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	docs := r.documents(t, token, nil)
	p, err := docs.ProposeWitnesses(t.Context(), "witness w "+key.VKey+" "+down.URL+"\nquorum w\n", nil, 1)
	if err == nil {
		_, err = docs.Enact(t.Context(), p)
	}
	if err != nil {
		t.Fatal(err)
	}
	doc, _ := r.vault.Policy()
	doc.Once = []string{"a/"}
	text, _ := doc.Append(nil)
	for range 2 { // a repeated request waits again
		if a, said := r.do(t, "PUT", "/policy/main?after=0", bytes.NewReader(text)); a.StatusCode != http.StatusGatewayTimeout || !strings.Contains(said, "policy 1 IS in force") {
			t.Errorf("a policy without a quorum: %s: %s", a.Status, said)
		}
	}
	if end, _ := r.ask(t, token, retentionAPI+"SetClass", `{"vault":"main","class":{"name":"kept","keep":"1d","mode":"compliance"}}`); !strings.Contains(end.Message, "IS in force") {
		t.Errorf("a retention class without a quorum: %+v", end)
	}
	if _, warning, err := docs.Rotate(t.Context()); err != nil || !strings.Contains(warning, "no quorum") {
		t.Errorf("a rotation without a quorum: %q, %v", warning, err)
	}
}
