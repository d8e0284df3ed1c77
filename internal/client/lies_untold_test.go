package client_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/local"
	"graven/internal/maintenance/disposal"
	"graven/internal/testkit/forgetest"
	"graven/internal/testkit/retentiontest"
	"graven/internal/wire/ledgerpb"
)

// untoldAnswers may come from an honest server. A client must neither use them nor call them lies.
func (s *scene) untoldAnswers() []lie {
	proofOfA := proveQuestion("a")
	edited := func(edit func(string) string) func(q, a any) {
		return on(func(_ *ledgerpb.ProveRequest, a *ledgerpb.ProveResponse) { a.Proof = edit(a.Proof) })
	}
	refused := func(status int) func(w http.ResponseWriter, r *http.Request) bool {
		return func(w http.ResponseWriter, r *http.Request) bool {
			if !strings.HasPrefix(r.URL.Path, "/values/") {
				return false
			}
			http.Error(w, "<p>a proxy says no", status)
			return true
		}
	}
	return []lie{
		{what: "a proof of a newer version", ask: proofOfA, untold: true, after: edited(func(file string) string {
			return strings.Replace(file, "graven-proof 1\n", "graven-proof 2\n", 1)
		})},
		{what: "a proof with a newer claim", ask: proofOfA, untold: true, after: edited(func(file string) string {
			return s.resum(file, func(head string) string { return strings.Replace(head, "claim present", "claim zoned", 1) })
		})},
		{what: "a proof above the client's limit", ask: proofOfA, untold: true, after: edited(func(file string) string {
			return file + strings.Repeat("a", proof.MaxFile)
		})},
		{what: "a long value that a proxy forbids", ask: value, untold: true, alone: refused(http.StatusForbidden)},
		{what: "a long value that a proxy does not find", ask: value, untold: true, alone: refused(http.StatusNotFound)},
		{what: "a long value that a proxy cannot get", ask: value, untold: true, alone: refused(http.StatusBadGateway)},
	}
}

// readError returns the error of reading a key's value as a stream.
func (s *retaining) readError(c verifying, key string) error {
	f, err := c.Lookup(s.t.Context(), []byte(key), record.Moment{})
	s.Must(err)
	value := c.Value(s.t.Context(), []byte(key), f.Version)
	defer value.Close()
	_, err = io.ReadAll(value)
	return err
}

// movingDisposals asks about the values of disposals of version 2: one that moves a value, and one of the copy.
func movingDisposals(t *testing.T, dial dialer) {
	s, ctx := newRetaining(t), t.Context()
	admin := disposal.RetentionOf(s.Vault)
	s.allowMoves()
	s.Put("ann", plaintext(20_000), "people", "ann")
	s.Put("bob", plaintext(10), "people", "bob")
	s.Put("cy", plaintext(11), "people", "cy")
	erase := func(subject string) uint64 {
		_, err := admin.Shred(ctx, retention.ShredRequest{DataSubject: subject, Change: retentiontest.By})
		s.Must(err)
		s.Clock.Pass(48 * time.Hour)
		report, err := admin.Dispose(ctx, retention.DisposeRequest{Class: "people"})
		s.Must(err)
		seq := report.Disposed[0].Seq
		ops, err := s.Vault.View().Ops(seq)
		s.Must(err)
		for _, op := range ops {
			if strings.HasPrefix(string(op.Key), retain.DisposePrefix) {
				if text, err := retentiontest.Get(s.Vault.View().In(record.SpaceSystem), string(op.Key)); err != nil || !strings.HasPrefix(string(text), `{"v":2,`) {
					t.Fatalf("the disposal is %s, expected version 2: %v", text, err)
				}
			}
		}
		return seq
	}
	c := dial(t, s.url, s.Vault.VKeys()[0], "")
	expect := func(key string, by uint64, want error) {
		t.Helper()
		s.answer(claimErased(fmt.Sprint(dated, `"seq":`, by), nil))
		if err := s.readError(c, key); !errors.Is(err, want) || errors.Is(err, client.ErrLie) != (want == client.ErrLie) {
			t.Errorf("the claim that record %d erased %s gives %v, expected %v", by, key, err, want)
		}
	}
	block := erase("ann")
	expect("ann", block, retention.ErrErased)
	expect("bob", block, client.ErrLie)
	copied := erase("bob")
	expect("bob", copied, retention.ErrErased)
	expect("cy", copied, client.ErrLie)
}

func (s *retaining) allowMoves() {
	policy, number := s.Vault.Policy()
	features := []string{retain.LocksFeature, retain.ProtectionFeature, retain.WriteOffFeature, retain.PruneFeature, retain.MoveFeature}
	policy.Features = slices.Compact(slices.Sorted(slices.Values(append(features, policy.Features...))))
	_, err := s.Vault.SetPolicy(s.t.Context(), policy, number)
	s.Must(err)
}

// newerDisposal claims an erasure by a disposal that only a later release can read.
func newerDisposal(t *testing.T, dial dialer) {
	dir := filepath.Join(t.TempDir(), "store")
	create(t, dir)
	store, err := local.Open(t.Context(), dir, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	v, err := store.Vault(t.Context(), "main")
	if err == nil {
		tx := &vault.Tx{}
		tx.Put([]byte("large"), vault.Bytes([]byte("a value")), vault.PutOptions{})
		_, err = v.Commit(t.Context(), tx)
	}
	if err := errors.Join(err, store.Close()); err != nil {
		t.Fatal(err)
	}
	disposal := forgetest.Write{Key: retain.DisposePrefix + record.IDOf(nil).Hex(), Value: new(`{"v":3,"zone":"eu"}`)}
	seq := forgetest.ForgeIn(t, dir, forgetest.Forgery{Space: record.SpaceSystem, Writes: []forgetest.Write{disposal}})
	address, vkey := serve(t, dir)
	honest, err := url.Parse(address)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(honest)
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !claimErased(fmt.Sprint(dated, `"seq":`, seq), nil)(w, r) {
			proxy.ServeHTTP(w, r)
		}
	}))
	defer front.Close()
	_, err = value(t.Context(), dial(t, front.URL, vkey, ""))
	if errors.Is(err, client.ErrLie) || errors.Is(err, retention.ErrErased) || !strings.Contains(fmt.Sprint(err), "newer") {
		t.Errorf("got %v, expected an error about a newer version", err)
	}
}
