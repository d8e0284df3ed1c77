package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"graven/internal/engine/store"
	"graven/internal/server"
)

// receiveEvent gives the vault main a stream with one event, so that it has the metrics of streams.
func receiveEvent(t *testing.T, store *store.Store) {
	t.Helper()
	s, err := server.New(store, server.Options{Token: fixtureToken})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/events/main/app", strings.NewReader(`{"user":"ann"}`))
	r.Header.Set("Authorization", "Bearer "+fixtureToken)
	s.ServeHTTP(w, r)
	if w.Code != http.StatusOK {
		t.Fatalf("the event was refused: %d %s", w.Code, w.Body)
	}
}
