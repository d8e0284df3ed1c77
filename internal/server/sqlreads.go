package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"iter"
	"net/http"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/server/reads"
	"graven/internal/server/routes"
)

// newest returns a vault that shows everything that was acknowledged before the call, whatever the request demands.
func (s *Server) newest(ctx context.Context, name string) (*vault.Vault, error) {
	return s.find(context.WithValue(ctx, demandKey{}, demand{}), name)
}

// Replicated reports whether the server is a node of a cluster.
func (s *Server) Replicated() bool { return s.opts.Cluster != nil }

// CatchUp waits until this node's replica of a vault shows everything that was acknowledged more than age ago. SQL
// calls it before each statement. If age is 0, an HTTP request whose Graven-Consistency demands less gets that instead.
// The only errors are [base.ErrBusy] and those of ctx: whether the vault exists is for those who may know.
func (s *Server) CatchUp(ctx context.Context, vault string, age time.Duration) error {
	b, _ := ctx.Value(bodyKey{}).(*body)
	weaker := age == 0 && b != nil && !linearizable(b.request.Header.Get(routes.ConsistencyHeader))
	if !s.Replicated() || weaker {
		return nil
	}
	_, err := s.find(context.WithValue(ctx, demandKey{}, demand{age: age}), vault)
	if errors.Is(err, base.ErrBusy) {
		return err
	}
	return ctx.Err()
}

// RecordAs gives the answer to the guest's request one event for each part, with that part's Query, Purpose and Case.
// The request supplies those that are empty. Call it before [Options.SQL] returns.
func (g *Guest) RecordAs(parts iter.Seq[Shown]) { g.parts = &parts }

// recordAnswer records the answer to a request for SQL, or its error, which may quote values. If that fails, neither
// may be sent.
func (g *Guest) recordAnswer(query string, answer []byte, failed error) error {
	b, d := g.body, g.body.owes
	if d == nil {
		return nil
	}
	e := reads.Event{How: b.request.Method, Query: query}
	if failed != nil {
		e.Outcome, answer = codeOf(failed).String(), []byte(failed.Error())
	}
	var items reads.Items
	items.Line(answer)
	if g.parts == nil || *g.parts == nil {
		return b.record(e, &items)
	}
	for part := range *g.parts {
		if b.owes == nil { // each further event costs as much as a request
			if err := g.Pace(b.request.Context()); err != nil {
				return err
			}
			b.owes = d
		}
		e.Query, e.Purpose, e.Case = cmp.Or(part.Query, query), part.Purpose, part.Case
		if err := b.record(e, &items); err != nil {
			return err
		}
	}
	return b.record(e, &items) // still owed only if there was no part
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
