package server

import (
	"errors"
	"net/http"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/server/routes"
	"graven/internal/wire/conditional"
)

// stateOf describes a version of a key for the evaluation of preconditions.
func stateOf(v *vault.Vault, e ledger.Entry) (conditional.State, error) {
	modified, err := timeOfRecord(v, e.Seq)
	seq := e.Prev
	return conditional.State{Exists: true, ETag: etag(e.Value), Modified: modified, OnlyChange: func() bool {
		if seq == 0 {
			return true
		}
		before, err := timeOfRecord(v, seq)
		return err == nil && before.Unix() < modified.Unix()
	}}, err
}

func timeOfRecord(v *vault.Vault, seq uint64) (time.Time, error) {
	at, err := v.View().At(seq)
	if err != nil {
		return time.Time{}, err
	}
	return at.Time()
}

// guardedWrite is a PUT or DELETE of a key with the preconditions of its request.
type guardedWrite struct {
	conditional.Conditions
	s *Server
	r *http.Request
}

func (s *Server) guard(r *http.Request) (*guardedWrite, error) {
	c, err := conditional.Parse(r.Header)
	if err != nil {
		return nil, invalid("%v", err)
	}
	return &guardedWrite{c, s, r}, nil
}

// direct returns the condition of an op that means the same as the preconditions, if there is one.
func (g *guardedWrite) direct() (cond *record.Cond, ok bool) {
	switch {
	case !g.UnmodifiedSince.IsZero():
	case g.Match == nil && g.NoneMatch == nil:
		return nil, true
	case g.Match == nil && g.NoneMatch.Any():
		return &record.Cond{Kind: record.Absent}, true
	case g.NoneMatch == nil && g.Match.Any():
		return &record.Cond{Kind: record.Present}, true
	case g.NoneMatch == nil && len(g.Match) == 1:
		id, err := record.ParseID(strings.Trim(g.Match[0], `"`))
		return &record.Cond{Kind: record.HasValue, Value: id}, err == nil
	}
	return nil, false
}

// evaluate checks the preconditions against the newest version of the key. It returns a condition
// that holds as long as that version is the newest.
func (g *guardedWrite) evaluate(v *vault.Vault, key []byte) (cond *record.Cond, err error) {
	if c := g.s.opts.Cluster; c != nil { // a write may have been given a replica that is behind
		if v, err = c.Barrier(g.r.Context(), v.Name()); err != nil {
			return nil, err
		}
	}
	if id := g.r.Header.Get(routes.IdempotencyHeader); id != "" {
		if cond, used, err := g.firstCondition(v, id); used || err != nil {
			return cond, err
		}
	}
	var state conditional.State
	cond = &record.Cond{Kind: record.Absent}
	e, err := v.View().Get(key)
	if err == nil {
		cond = &record.Cond{Kind: record.AtSeq, Seq: e.Seq}
		state, err = stateOf(v, e)
	} else if errors.Is(err, base.ErrNotFound) && g.r.Method == http.MethodPut {
		err = nil
	}
	if err != nil {
		return nil, err
	}
	if status, header := g.Evaluate(g.r.Method, state); status != 0 {
		return nil, conditional.NotMet(header)
	}
	return cond, nil
}

// firstCondition returns the condition with which an idempotency id was committed. With that, the
// vault recognizes a repeated request, although the first one has changed the key.
func (g *guardedWrite) firstCondition(v *vault.Vault, id string) (cond *record.Cond, used bool, err error) {
	d, err := g.s.desk(g.r.Context(), v.Name())
	if err != nil {
		return nil, false, err
	}
	seq, used, err := v.Used(d.actor(), id)
	if err != nil || !used {
		return nil, false, err
	}
	ops, err := v.View().Ops(seq)
	if err != nil || len(ops) == 0 || ops[0].If == nil {
		return &record.Cond{Kind: record.Absent}, true, err // it was another request, which the vault reports
	}
	return ops[0].If, true, nil
}

// beforeBody evaluates the preconditions early for a client that waits for 100 Continue, which then
// need not send the value.
func (g *guardedWrite) beforeBody(v *vault.Vault, key []byte) (err error) {
	if cond, ok := g.direct(); (cond != nil || !ok) && g.r.Header.Get("Expect") != "" {
		_, err = g.evaluate(v, key)
	}
	return err
}

// maxRaces is how often preconditions are evaluated again because another write came first.
const maxRaces = 8

// commit commits the op that add puts into a transaction, if the preconditions hold at that moment.
func (g *guardedWrite) commit(d *desk, key []byte, add func(*vault.Tx, *record.Cond)) (receipt *vault.Receipt, err error) {
	v, err := d.May(write, key)
	if err != nil {
		return nil, err
	}
	cond, direct := g.direct()
	for range maxRaces {
		if !direct {
			if cond, err = g.evaluate(v, key); err != nil {
				return nil, err
			}
		}
		tx := txOf(d, g.r.Header)
		add(tx, cond)
		receipt, err = g.s.commit(g.r.Context(), v, tx)
		if conflict, ok := errors.AsType[*base.ConflictError](err); !ok || conflict.Key == "" {
			break
		}
		if g.r.Method == http.MethodDelete { // 404 takes precedence over 412: RFC 9110, section 13.2.1
			if _, absent := v.View().Get(key); errors.Is(absent, base.ErrNotFound) {
				return nil, absent
			}
		}
		if direct {
			break
		}
	}
	return receipt, d.Hush(err)
}
