package client_test

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"

	"graven/internal/client"
	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/server"
	"graven/internal/testkit/retentiontest"
)

// prefixErasures reads erased values with a grant for a/. Nothing that it gets may have the word "private".
func prefixErasures(t *testing.T, dial dialer) {
	s, ctx := newRetaining(t), t.Context()
	s.Class("logs", "1d", retention.Compliance, false)
	withOthers := func(key string, others int) {
		tx := &vault.Tx{Class: "logs"}
		tx.Put([]byte(key), vault.Bytes([]byte(key)), vault.PutOptions{})
		for i := range others {
			tx.Put(fmt.Append(nil, "private/", i), vault.Bytes([]byte("other")), vault.PutOptions{})
		}
		_, err := s.Vault.Commit(ctx, tx)
		s.Must(err)
	}
	s.Put("a/small", plaintext(50), "logs", "")
	s.Put("a/kept", plaintext(51), "", "")
	s.Put("a/large", plaintext(client.MaxInline+1), "logs", "")
	withOthers("a/wide", 50)
	withOthers("a/mixed", 1)
	s.Put("a/repeated", plaintext(50), "logs", "")
	s.Put("a/copied", []byte("other"), "logs", "")
	s.Put("a/secret", plaintext(9), "people", "c-1")
	s.Put("a/alive", plaintext(9), "people", "c-2")
	admin := disposal.RetentionOf(s.Vault)
	_, err := admin.SetClass(ctx, retention.Class{Name: "logs", Keep: retention.Period{Seconds: 86400}, Mode: retention.Compliance, Closed: true}, retentiontest.By)
	s.Must(err)
	s.Clock.Pass(48 * time.Hour)
	_, err = admin.Dispose(ctx, retention.DisposeRequest{Class: "logs"})
	s.Must(err)
	secret, err := s.c.Get(ctx, []byte("a/secret"), record.Moment{})
	s.Must(err)
	_, err = s.c.Retention().Shred(ctx, retention.ShredRequest{DataSubject: "c-1"})
	s.Must(err)
	shred := "past:" + record.FormatSubject(record.SpaceSystem, fmt.Append(nil, "retention/shred/", secret.Key.KeyID))
	if _, err := s.as("b/", "read", "prove").Prove(ctx, shred, client.ProveOptions{}); connect.CodeOf(err) != connect.CodePermissionDenied {
		t.Errorf("a grant asks about the shred of another prefix: %v", err)
	}

	grant := server.NewToken()
	_, err = server.Grant{Credential: server.TokenCredential(grant), Actor: "ann", Roles: []string{"read", "prove"}, Prefix: "a/"}.Put(ctx, s.Vault, retention.Change{Actor: "a test"})
	s.Must(err)
	type refusal struct {
		Code     string          `json:"code"`
		Reason   string          `json:"reason"`
		Erased   json.RawMessage `json:"erased"`
		Proofs   []string        `json:"proofs,omitempty"`
		Disposal string          `json:"disposal"`
	}
	c := dial(t, s.url, s.Vault.VKeys()[0], "")
	// read returns the server's refusal. The client gets forged instead, unless that is nil.
	read := func(key string, erased bool, forged *refusal) (said refusal) {
		t.Helper()
		var mu sync.Mutex
		s.lie.Store(new(func(w http.ResponseWriter, r *http.Request, honest http.Handler) {
			if r.Header.Set("Authorization", "Bearer "+grant); !strings.HasPrefix(r.URL.Path, "/values/") {
				honest.ServeHTTP(w, r)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			if forged != nil {
				said = *forged
			} else {
				a := httptest.NewRecorder()
				honest.ServeHTTP(a, r)
				_ = json.Unmarshal(a.Body.Bytes(), &said)
			}
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusGone)
			_ = json.NewEncoder(w).Encode(said)
		}))
		f, err := c.Lookup(ctx, []byte(key), record.Moment{})
		s.Must(err)
		_, err = io.ReadAll(c.Value(ctx, []byte(key), f.Version))
		mu.Lock()
		defer mu.Unlock()
		if err == nil || said.Reason != "erased" || errors.Is(err, retention.ErrErased) != erased {
			t.Fatalf("%s with %d proofs: %v", key, len(said.Proofs), err)
		}
		shown := strings.Join(said.Proofs, "")
		for _, line := range regexp.MustCompile(`\n(?:path|extra) (.*)`).FindAllStringSubmatch(shown, -1) {
			raw, _ := base64.StdEncoding.DecodeString(line[1])
			shown += string(raw)
		}
		if strings.Contains(shown, "private") {
			t.Errorf("the proofs of %s show too much: %q", key, shown)
		}
		return said
	}
	small, large, repeated := read("a/small", true, nil), read("a/large", true, nil), read("a/repeated", true, nil)
	read("a/wide", true, nil)
	read("a/mixed", false, nil)
	read("a/copied", false, nil)
	read("a/alive", false, new(read("a/secret", true, nil)))
	for i := range 30 { // the path to the shred now leads past holds
		_, err = admin.PlaceHold(ctx, fmt.Sprint("private-", i), retention.Scope{Kind: retention.OfPrefix, Value: "z/"}, retentiontest.By)
		s.Must(err)
	}
	read("a/alive", false, new(read("a/secret", true, nil)))

	kept, err := s.Vault.View().Get([]byte("a/kept"))
	s.Must(err)
	put, err := prove.Op(s.Vault.View(), kept.Seq, 0)
	s.Must(err)
	with := func(r refusal, proofs ...[]string) *refusal { r.Proofs = slices.Concat(proofs...); return &r }
	read("a/kept", false, &small)
	read("a/kept", false, with(small, small.Proofs[:2], []string{string(put)}))
	read("a/kept", false, with(small, small.Proofs[:2], []string{string(put)}, small.Proofs[2:]))
	read("a/large", false, with(small, small.Proofs[:2], large.Proofs[2:]))
	read("a/large", false, with(large, small.Proofs[:1], large.Proofs[1:]))
	read("a/large", false, with(large, large.Proofs[:1], small.Proofs[1:2], large.Proofs[2:]))
	for n := range len(repeated.Proofs) { // a server of release 0.2.0 sends none
		read("a/repeated", false, with(repeated, repeated.Proofs[:n]))
	}
}
