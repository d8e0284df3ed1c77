package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"sync/atomic"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/server/reads"
	"graven/internal/server/routes"
)

// Guest is somebody who uses a vault by another way than requests over HTTP, such as SQL. What he may do stands in the
// vault all the same, and counts from one moment to the next.
type Guest struct {
	server *Server
	vault  string
	who    caller
	lease  *lease
	body   *body // of his request; nil: he came another way, and whoever lets him read calls Show

	refusal atomic.Pointer[error] // why the request may not write, once a statement has tried
	writes  atomic.Bool           // a statement of the request has tried to write
	once    *vault.Once           // nil without a request
	parts   *iter.Seq[Shown]      // see RecordAs; may be nil. The pointer keeps Guest comparable.
}

// Guest finds out who shows a token.
func (s *Server) Guest(ctx context.Context, vault, token string) (*Guest, error) {
	who, term, err := s.bearer(ctx, token)
	return s.login(vault, who, term, err)
}

// GatewayGuest is like [Server.Guest] for a client whose ID token a gateway has verified. The credential
// is a result of [GatewayTokenCredential], and must not come from the client.
func (s *Server) GatewayGuest(ctx context.Context, vault, credential string) (*Guest, error) {
	who, term, err := s.known(ctx, decodeIdentity(credential))
	return s.login(vault, who, term, err)
}

// login counts a login that has failed with err, or else returns the guest.
func (s *Server) login(vault string, who caller, term *lease, err error) (*Guest, error) {
	if err != nil {
		s.observe("SQL", err, time.Now())
		return nil, err
	}
	return &Guest{server: s, vault: vault, who: who, lease: term}, nil
}

// Bind returns a context that is cancelled when the guest's ID token, certificate or grant expires, and when
// the grant is revoked or no longer covers what the guest has used since [Guest.Idle].
// [context.Cause] then says which. Call stop when the guest leaves, and before calling Bind again.
func (g *Guest) Bind(ctx context.Context) (_ context.Context, stop func()) { return g.lease.bind(ctx) }

// Pace waits until the guest may run a statement. All requests and statements of one credential share [Options.Rate].
// It fails if ctx would end first.
func (g *Guest) Pace(ctx context.Context) error { return g.server.wait(ctx, g.who) }

// Ended counts a statement that did not come in a request, and logs its error if the server is at fault.
func (g *Guest) Ended(began time.Time, err error) { g.server.observe("SQL", err, began) }

// desk opens the guest's vault.
func (g *Guest) desk(ctx context.Context) (*desk, error) {
	return g.server.desk(context.WithValue(context.WithValue(ctx, callerKey{}, g.who), leaseKey{}, g.lease), g.vault)
}

// guest is who sends a request.
func (s *Server) guest(r *http.Request) *Guest {
	return &Guest{server: s, vault: r.PathValue("vault"), who: callerOf(r.Context()), lease: leaseOf(r.Context()), body: bodyOf(r.Context())}
}

// Keep counts bytes of an answer to his request, until he has read it. An error says that there is no room for them: ask
// before anything is changed.
func (g *Guest) Keep(bytes int) error { return g.body.keep(bytes) }

// Vault is the name of the vault that the guest wants to use.
func (g *Guest) Vault() string { return g.vault }

// postSQL answers statements in JSON.
func (s *Server) postSQL(w http.ResponseWriter, r *http.Request) {
	if s.opts.SQL == nil {
		fail(w, fmt.Errorf("%w: SQL is not enabled on this server", base.ErrNotFound))
		return
	}
	body, err := readWhole(r, maxRequest)
	var answer any
	g := s.guest(r)
	g.once = &vault.Once{ID: r.Header.Get(routes.IdempotencyHeader)}
	if err == nil {
		if answer, err = s.opts.SQL(g.once.In(r.Context()), g, body); err != nil && g.refusal.Load() != nil {
			err = *g.refusal.Load() // SQL takes it for a lack of rights
		} else if g.writes.Load() { // an earlier copy may have committed meanwhile, and so changed this one's result
			if late := g.refuseRepeated(r.Context()); errors.Is(late, errreason.Repeated) { // no other error may hide an unknown outcome
				err = late
			}
		}
	}
	var out []byte
	if err == nil {
		out, err = json.Marshal(answer)
	}
	err = cmp.Or(g.recordAnswer(string(body), out, err), err)
	if err != nil {
		fail(w, err)
		return
	}
	defer handOver(r.Context(), cap(out))()
	send(w, r, "application/json", append(out, '\n'))
}

// refuseRepeated returns an error if another request has committed with the idempotency id of the guest's request.
func (g *Guest) refuseRepeated(ctx context.Context) error {
	if !g.once.IsOpen() {
		return nil
	}
	v, actor, _, err := g.EnterTables(ctx, false)
	if err != nil {
		return err
	}
	return g.once.Check(v, actor)
}

// getRows answers with the proof of a query, for who has a link to it.
func (s *Server) getRows(w http.ResponseWriter, r *http.Request) {
	var answer any
	body, err := json.Marshal(map[string]any{"sql": "SELECT graven_prove($1)", "args": []string{r.URL.Query().Get("query")}})
	if err == nil && s.opts.SQL == nil {
		err = fmt.Errorf("%w: SQL is not enabled on this server", base.ErrNotFound)
	}
	if err == nil {
		answer, err = s.opts.SQL(r.Context(), s.guest(r), body)
	}
	var said struct{ Rows [][]string }
	if err == nil {
		if body, err = json.Marshal(answer); err == nil {
			err = json.Unmarshal(body, &said)
		}
	}
	if err == nil && (len(said.Rows) != 1 || len(said.Rows[0]) != 1) {
		err = fmt.Errorf("%w: the query has no proof", base.ErrNotFound)
	}
	if err == nil {
		err = bodyOf(r.Context()).showLines(r.URL.RequestURI(), []byte(said.Rows[0][0]))
	}
	if err != nil {
		fail(w, err)
		return
	}
	defer handOver(r.Context(), len(said.Rows[0][0]))()
	send(w, r, plainUTF8, []byte(said.Rows[0][0]))
}

// enter returns the vault if the caller may read all of it, and write it if writes is set.
func (d *desk) enter(writes bool) (*vault.Vault, error) {
	if writes {
		if _, err := d.vault(write, nil); err != nil {
			return nil, err
		}
	}
	return d.vault(read, nil)
}

// Audit refuses a guest who may not see the records of the log.
func (g *Guest) Audit(ctx context.Context) error {
	d, err := g.desk(ctx)
	if err == nil {
		d.tells = g.body == nil
		_, err = d.vault(readLog, nil)
	}
	return err
}

// Shown is what somebody is about to get as an answer to SQL.
type Shown struct {
	Query         string
	Outcome       string // why there is no answer; empty: there is one
	Purpose, Case string // what he says that it is for
	Rows          [][]byte
}

// Reads refuses a guest who does not say what he reads for, where the vault's policy wants that.
func (g *Guest) Reads(ctx context.Context, purpose string) error {
	d, err := g.desk(ctx)
	if err != nil {
		return err
	}
	if _, wanted := d.About().Reads(); wanted && purpose == "" {
		return invalid("vault %q requires a purpose for each read: SET graven.purpose = '…'", g.vault)
	}
	return nil
}

// Show makes it durable that the guest gets an answer, if the vault's policy wants that now: else it does not ask what. He may
// have the answer when Show has returned, and not if that was an error.
func (g *Guest) Show(ctx context.Context, what func() Shown) error {
	if v, err := g.server.vault(ctx, g.vault, g.who.root); err == nil && !audited(v) {
		return nil // without a look at his grant: that was asked for when the statement began
	}
	d, err := g.desk(ctx)
	if err != nil {
		return err
	}
	s := what()
	var items reads.Items
	for _, row := range s.Rows {
		items.Line(row)
	}
	e := reads.Event{How: "SQL", Query: s.Query, Outcome: s.Outcome, Purpose: s.Purpose, Case: s.Case}
	if d.Encrypts() {
		e.Conceal(&items, s.Query)
	}
	_, err = g.server.record(ctx, d, e, &items)
	return err
}
