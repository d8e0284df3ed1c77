package server_test

import (
	"crypto/rand"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/maintenance/scrub"
	"graven/internal/server"
	"graven/internal/storage/fsx"
)

func TestServerWithNewerTablesIsNotReady(t *testing.T) {
	t.Parallel()
	store, err := store.Create(t.Context(), base.Host{Disk: fsx.NewMem(), Now: time.Now, Rand: rand.Reader}, base.CreateOptions{}, base.Options{}, scrub.New)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	v, err := store.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	tx := &vault.Tx{}
	tx.In(record.SpaceSQL)
	tx.Put([]byte("/catalog"), vault.Bytes([]byte(`{"v":99,"last":1}`)), vault.PutOptions{})
	if _, err := v.Commit(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
	expect := func(path string, code int, text string) {
		t.Helper()
		h, err := server.New(store, server.Options{Token: token})
		if err != nil {
			t.Fatal(err)
		}
		defer h.Close()
		r, w := httptest.NewRequest(http.MethodGet, path, nil), httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+token)
		h.ServeHTTP(w, r)
		if w.Code != code || !strings.Contains(w.Body.String(), text) {
			t.Errorf("%s: %d %s, expected %d with %q", path, w.Code, w.Body, code, text)
		}
	}
	expect("/readyz", http.StatusServiceUnavailable, "newer release")
	if _, err := store.CreateVault(t.Context(), base.CreateOptions{Vault: "other"}); err != nil {
		t.Fatal(err)
	}
	expect("/readyz", http.StatusOK, "warning: 1 of 2 vaults")
}
