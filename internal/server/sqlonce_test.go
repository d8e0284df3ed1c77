package server_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/server"
)

// After a write that has not committed, the server looks for an earlier copy once more.
func TestTheLastLookForAnEarlierCopy(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{SQL: func(ctx context.Context, who *server.Guest, body []byte) (any, error) {
		v, actor, _, err := who.EnterTables(ctx, true)
		if err != nil {
			return nil, err
		}
		if string(body) == "overtaken" {
			earlier := &vault.Tx{Actor: actor, ID: "overtaken"}
			earlier.Put([]byte("k"), vault.Bytes(nil), vault.PutOptions{})
			_, err = v.Commit(ctx, earlier)
			return "UPDATE 0", err
		}
		vault.OnceIn(ctx).ID = "\xff" // so that the last look fails
		return nil, errors.Join(base.ErrUnknown, errors.New("the leader has gone"))
	}})
	if w := (sample{method: "POST", path: "/sql/main", body: "overtaken"}).send(t, r, "Idempotency-Key", "overtaken"); w.Code != http.StatusPreconditionFailed {
		t.Errorf("a copy that was overtaken: %d %s", w.Code, w.Body)
	}
	if w := (sample{method: "POST", path: "/sql/main", body: "unknown"}).send(t, r, "Idempotency-Key", "unknown"); !strings.Contains(w.Body.String(), base.ErrUnknown.Error()) {
		t.Errorf("an unknown outcome: %d %s", w.Code, w.Body)
	}
}
