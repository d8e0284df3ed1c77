package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/duration"
	"graven/internal/server/routes"
)

// Where several machines hold a vault, each answers from its own replica, and a request says how new
// that must be:
//
//	Graven-Consistency: linearizable    all that was acknowledged anywhere before the request; the default
//	Graven-Consistency: bounded=5s      all that was acknowledged until so long ago
//	Graven-Consistency: eventual        whatever is here
//	Graven-After: SEQ                   besides: record SEQ, such as that of a receipt
//
// One machine always answers with the newest. Answers say how new they are: Graven-Position is a
// size of the log that they show at least, and Graven-Node names the node.
//
// What writes is decided by the leader, whichever node it came to. For that alone who may write is
// known here as it was a second ago, or later, unless the request names linearizable itself.
const (
	positionHeader = "Graven-Position"
	nodeHeader     = "Graven-Node"
)

// grantsWithin is how old the grants may be by which a write is allowed.
const grantsWithin = time.Second

// freshWithin is how long a request waits until the replica here is as new as it wants: longer than
// it takes to replace a leader.
const freshWithin = 10 * time.Second

// demand is how new a vault must be for a request.
type demand struct {
	age   time.Duration // it shows what was acknowledged until so long ago; below 0: anything
	after *uint64       // it has this record; nil: any
}

// demandOf reads what a request demands.
func demandOf(r *http.Request) (d demand, err error) {
	writes := false
	if typed := r.URL.Path; strings.HasPrefix(typed, "/graven.") {
		if strings.HasSuffix(typed, "/Commit") || strings.HasSuffix(typed, "/CommitStream") {
			d.age, writes = grantsWithin, true
		}
		if strings.HasSuffix(typed, "/ListVaults") { // of many: whoever needs one as it is now asks for that
			d.age = -1
		}
	} else if r.Method != http.MethodGet && r.Method != http.MethodHead {
		d.age, writes = grantsWithin, true
	}
	switch text := r.Header.Get(routes.ConsistencyHeader); {
	case text == "":
	case linearizable(text):
		d.age = 0
	case text == "eventual":
		d.age = -1
	default:
		bound, ok := strings.CutPrefix(text, "bounded=")
		if d.age, err = duration.Fixed(bound); err != nil || !ok || d.age <= 0 {
			return d, invalid("%s %q: expected linearizable, eventual, or a bound such as bounded=5s", routes.ConsistencyHeader, text)
		}
	}
	if writes && (d.age < 0 || d.age > grantsWithin) { // what a request asks for must not outlive a grant
		d.age = grantsWithin
	}
	if text := r.Header.Get(routes.AfterHeader); text != "" {
		seq, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return d, invalid("%s %q: expected a record number", routes.AfterHeader, text)
		}
		d.after = &seq
	}
	return d, nil
}

// linearizable reports whether the value of Graven-Consistency demands the default.
func linearizable(header string) bool { return header == "" || header == "linearizable" }

type demandKey struct{}

// find opens a vault that is as new as the request wants.
func (s *Server) find(ctx context.Context, name string) (*vault.Vault, error) {
	want, asked := ctx.Value(demandKey{}).(demand)
	if !asked || s.opts.Cluster == nil { // to find out who somebody is, or there is no replica to wait for
		return s.store.Vault(ctx, name)
	}
	if s.grantAge.stricterThan(want, callerOf(ctx)) {
		return s.grantAge.open(ctx, name)
	}
	within, cancel := context.WithTimeout(ctx, freshWithin)
	defer cancel()
	v, err := s.fresh(within, name, want)
	if err != nil && within.Err() != nil && ctx.Err() == nil {
		return nil, fmt.Errorf("%w: this node's replica did not reach the requested freshness within %v: %v", base.ErrBusy, freshWithin, err) //nolint:errorlint // the deadline is not the caller's
	}
	return v, err
}

func (s *Server) fresh(ctx context.Context, name string, want demand) (v *vault.Vault, err error) {
	switch c := s.opts.Cluster; {
	case want.age < 0:
		v, err = s.store.Vault(ctx, name)
	case want.age == 0:
		v, err = c.Barrier(ctx, name)
	default:
		v, err = c.Recent(ctx, name, want.age)
	}
	return v, err
}

// quietFor is how long a stream may have nothing to send before its node confirms that there is nothing.
const quietFor = time.Second

// awaitFresh is [Server.await] for a stream. To a node that is cut off every vault looks quiet, so it fails with
// [base.ErrBusy] once the replica cannot be shown to be as new as the request demands.
func (s *Server) awaitFresh(ctx context.Context, v *vault.Vault, size uint64) (*ledger.View, error) {
	want, _ := ctx.Value(demandKey{}).(demand)
	if s.opts.Cluster == nil || want.age < 0 {
		return s.await(ctx, v, size)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(s.drained, func() { cancel(errEnding) })()
	recent := context.WithValue(ctx, demandKey{}, demand{age: max(want.age, quietFor)}) // streams share a confirmation
	for {
		quiet, stop := context.WithTimeout(ctx, quietFor)
		w, err := v.Await(quiet, size)
		stop()
		if errors.Is(err, context.DeadlineExceeded) {
			_, err = s.find(recent, v.Name())
		}
		if w != nil {
			return w, nil
		}
		if err := cmp.Or(context.Cause(ctx), err); err != nil {
			return nil, err
		}
	}
}

// reach waits until a vault has the record that the request names. How long that takes says something
// of the vault, so it is for those who may know of it.
func (s *Server) reach(ctx context.Context, v *vault.Vault) error {
	want, _ := ctx.Value(demandKey{}).(demand)
	size := v.View().Size()
	switch {
	case want.after == nil || size > *want.after:
		return nil
	case s.opts.Cluster == nil:
		return fmt.Errorf("%s %d: %w: the log has %d records", routes.AfterHeader, *want.after, base.ErrFuture, size)
	}
	within, cancel := context.WithTimeout(ctx, freshWithin)
	defer cancel()
	_, err := s.await(within, v, *want.after)
	if err != nil && within.Err() != nil && ctx.Err() == nil { // the deadline is not the caller's
		err = fmt.Errorf("%s %d: %w: this node had %d records, and did not catch up within %v", routes.AfterHeader, *want.after, base.ErrBusy, size, freshWithin)
	}
	return err
}

// position says in an answer how new it is. Transactions of a stream share one answer, whose head
// has gone by then.
func (s *Server) position(ctx context.Context, size uint64) {
	b, ok := ctx.Value(bodyKey{}).(*body)
	if !ok || b.patient {
		return
	}
	b.checking.Lock()
	defer b.checking.Unlock()
	h := b.reader.Header()
	h.Set(positionHeader, strconv.FormatUint(size, 10))
	if c := s.opts.Cluster; c != nil {
		h.Set(nodeHeader, c.Name())
	}
}
