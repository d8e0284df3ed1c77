package server

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"time"

	"graven"
	"graven/reads"
	"graven/server/internal/routes"
)

// newest returns a vault that shows everything that was acknowledged before the call, whatever the request demands.
func (s *Server) newest(ctx context.Context, name string) (*graven.Vault, error) {
	return s.find(context.WithValue(ctx, demandKey{}, demand{}), name)
}

// Replicated reports whether the server is a node of a cluster.
func (s *Server) Replicated() bool { return s.opts.Cluster != nil }

// CatchUp waits until this node's replica of a vault shows everything that was acknowledged more than age ago. SQL
// calls it before each statement. An HTTP request whose header Graven-Consistency demands less gets that instead.
// The only errors are [graven.ErrBusy] and those of ctx: whether the vault exists is for those who may know.
func (s *Server) CatchUp(ctx context.Context, vault string, age time.Duration) error {
	b, _ := ctx.Value(bodyKey{}).(*body)
	if !s.Replicated() || b != nil && !linearizable(b.request.Header.Get(routes.ConsistencyHeader)) {
		return nil
	}
	_, err := s.find(context.WithValue(ctx, demandKey{}, demand{age: age}), vault)
	if errors.Is(err, graven.ErrBusy) {
		return err
	}
	return ctx.Err()
}

// concealSQL keeps the values in a request for SQL out of the read ledger of a vault that encrypts. For a POST, the
// event's query must be the request's body.
func concealSQL(d *desk, r *http.Request, e *reads.Event, answer *reads.Items) {
	if !strings.HasPrefix(r.URL.Path, "/sql/") || !d.Encrypts() {
		return
	}
	if r.Method != http.MethodPost {
		e.Conceal(answer, r.URL.Query().Get("query"))
		return
	}
	list := make([]struct{ SQL string }, 1)
	if body := []byte(e.Query); json.Unmarshal(body, &list[0]) != nil && json.Unmarshal(body, &list) != nil {
		list = nil
	}
	statements := make([]string, len(list))
	for i := range list {
		statements[i] = list[i].SQL
	}
	e.Conceal(answer, statements...)
}
