package client_test

import (
	"errors"
	"net/http"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"

	"graven/internal/client"
	"graven/internal/server"
)

func TestMissingVaultIsExcusedOnlyIfTheServerLacksIt(t *testing.T) {
	var status atomic.Int32 // of the answer to a request for a checkpoint; 0: the server answers
	s := serveStreams(t, server.Options{}, inFront{"checkpoint": func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if code := int(status.Load()); code != 0 {
			http.Error(w, "not now", code)
		} else {
			next.ServeHTTP(w, r)
		}
	}})
	state := filepath.Join(t.TempDir(), "checkpoint")
	mustCommit(t, s.dial(t, client.Options{State: state}), put("a", "1"))
	c, err := client.New(client.Options{URL: s.url, Vault: "other", VKey: s.vault.VKeys()[0], Token: token, State: state, Patience: time.Nanosecond})
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Update(t.Context()); connect.CodeOf(err) != connect.CodeNotFound || errors.Is(err, client.ErrLie) {
		t.Errorf("the server has no such vault: %v", err)
	}
	for _, code := range []int32{http.StatusForbidden, http.StatusNotFound, http.StatusInternalServerError, http.StatusServiceUnavailable} {
		status.Store(code)
		if err := c.Update(t.Context()); !errors.Is(err, client.ErrLie) {
			t.Errorf("a page with status %d excuses the loss: %v", code, err)
		}
	}
}
