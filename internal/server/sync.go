package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/server/reads"
	"graven/internal/wire/conditional"
)

// Edge is a store elsewhere that may keep a mirror of one vault here.
type Edge struct {
	// Mirror is the name of the vault in this store.
	Mirror string
	// VKey is the verifier key of its log, or one that the log has had.
	VKey string
	// Credential is what the edge shows, as in a [Grant]. It gets nothing else for it.
	Credential string
}

// ParseEdges reads a list of edges: a line `MIRROR VKEY CREDENTIAL` for each. Empty lines and those that
// begin with # do not count. Errors wrap [base.ErrInvalid].
func ParseEdges(text string) (edges []Edge, err error) {
	keys := map[string]string{}
	for i, line := range strings.Split(text, "\n") {
		words := strings.Fields(line)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		if len(words) < 3 {
			return nil, invalid("line %d has %d words: expected the name of a mirror, its log's verifier key and a credential", i+1, len(words))
		}
		e := Edge{words[0], words[1], strings.Join(words[2:], " ")}
		if _, err := proof.NewVerifier(e.VKey); err != nil {
			return nil, invalid("line %d: %v", i+1, err)
		}
		if err := errors.Join(base.CheckName(e.Mirror), checkCredential(e.Credential)); err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
		if keys[e.Mirror] = cmp.Or(keys[e.Mirror], e.VKey); keys[e.Mirror] != e.VKey {
			return nil, invalid("line %d: an earlier line has a different key for the mirror %q; each log requires its own mirror name", i+1, e.Mirror)
		}
		edges = append(edges, e)
	}
	return edges, nil
}

// edge finds the one that shows a credential for a mirror; empty: for any.
func (s *Server) edge(credential, mirror string) (Edge, bool) {
	if s.opts.Edges != nil {
		for _, e := range s.opts.Edges() {
			if e.Credential == credential && (mirror == "" || e.Mirror == mirror) {
				return e, true
			}
		}
	}
	return Edge{}, false
}

// mirror is the one that a request may fill. What a vault grants does not count: the mirror of
// an edge has the edge's grants. Without an error, nil says that another node has answered the request.
func (s *Server) mirror(r *http.Request) (delta.Target, error) {
	name, who := r.PathValue("vault"), callerOf(r.Context())
	e, listed := s.edge(who.credential, name)
	if who.root {
		e.VKey = r.URL.Query().Get("vkey")
	} else if !listed {
		return nil, fmt.Errorf("%w: this server's list of edges has no line with the mirror %q and the credential %s", base.ErrDenied, name, who.credential)
	}
	leaseOf(r.Context()).useMirror(name)
	if answered, err := s.forwardPush(r); answered || err != nil {
		return nil, err
	}
	if asked := r.URL.Query().Get("vkey"); asked != "" && asked != e.VKey {
		// The list decides. The key of the mirror's log now is one that the list has accepted.
		if v, err := s.find(r.Context(), name); errors.Is(err, base.ErrBusy) {
			return nil, err
		} else if err != nil || v.VKeys()[0] != asked {
			return nil, fmt.Errorf("%w: this server's list of edges has the key %s for the mirror %q, not %.200s; name that key or none", base.ErrOtherKey, e.VKey, name, asked)
		}
	}
	if c := s.opts.Cluster; c != nil {
		return c.Mirror(name, delta.Options{VKey: e.VKey}), nil
	}
	if store, ok := s.store.(*store.Store); ok {
		return delta.NewMirror(store, name, delta.Options{VKey: e.VKey}), nil
	}
	return nil, invalid("this server's store cannot hold mirrors")
}

// getPosition says what a mirror has.
func (s *Server) getPosition(w http.ResponseWriter, r *http.Request) {
	var at delta.Position
	m, err := s.mirror(r)
	if m == nil && err == nil {
		return
	}
	if err == nil {
		s.deltas.abandon(r.PathValue("vault"))
		at, err = m.Position(r.Context())
	}
	if err != nil {
		fail(w, err)
		return
	}
	send(w, r, plainUTF8, fmt.Appendln(nil, at))
}

// postDelta applies one to a mirror.
func (s *Server) postDelta(w http.ResponseWriter, r *http.Request) {
	var report delta.Report
	m, err := s.mirror(r)
	if m == nil && err == nil {
		return
	}
	if err == nil {
		// What came before the line broke is applied all the same.
		report, err = s.readDelta(m, r)
	}
	if errors.Is(err, errMoreParts) {
		w.WriteHeader(http.StatusAccepted)
		return
	}
	if errors.Is(err, base.ErrFork) || errors.Is(err, base.ErrLost) { // the edge hears it, and may keep quiet
		s.metrics.contradicted.WithLabelValues(report.Vault).Inc()
	}
	if errors.Is(err, context.Canceled) {
		err = errEnding
	}
	if err != nil {
		fail(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(report) // who has gone asks for the position again
}

// whole returns a vault for who may read all of it, records and values.
func (s *Server) whole(w http.ResponseWriter, r *http.Request) (*vault.Vault, error) {
	d, err := s.desk(r.Context(), r.PathValue("vault"))
	if err != nil {
		return nil, err
	}
	d.Public = false // public logs have no values
	v, err := d.vault(readLog, nil)
	if err != nil {
		return nil, err
	}
	h := w.Header()
	h.Set("Content-Type", "application/octet-stream")
	h.Set("X-Content-Type-Options", "nosniff")
	unbuffered(h)
	return v, nil
}

// syncEvent returns the event for a read of the ledger's own bytes.
func syncEvent(what string) reads.Event { return reads.Event{How: "Sync", Range: true, Query: what} }

// deltaMemory is what the making of a delta holds, about.
const deltaMemory = 4<<20 + maxChunk

// getDelta answers with what a mirror elsewhere lacks.
func (s *Server) getDelta(w http.ResponseWriter, r *http.Request) {
	var v *vault.Vault
	at, err := delta.ParsePosition(cmp.Or(r.URL.Query().Get("position"), delta.Position{}.String()))
	if err == nil {
		v, err = s.whole(w, r)
	}
	var selected *conditional.Selection
	if err == nil {
		selected, err = conditional.Select(r, conditional.State{}, 0)
	}
	if err == nil && selected.Status != 0 {
		respond(w, r, selected, nil)
		return
	}
	if err == nil {
		err = reserve(r.Context(), deltaMemory)
	}
	body := bodyOf(r.Context()).meter(w, syncEvent(fmt.Sprintf("records and values from record %d on", at.Size)))
	out := &begun{Writer: body, head: r.Method == http.MethodHead}
	if err == nil {
		if !out.head {
			body.setItems(1)
		}
		if err = delta.Write(s.drained, v, out, at); out.head && out.written {
			err = nil
		}
		err = body.finish(err)
	}
	if errors.Is(err, context.Canceled) {
		err = errEnding
	}
	// A later error ends the delta early. It is the first thing that the next one meets.
	if err != nil && (!out.written || body.refusal() != nil) {
		fail(w, err)
	}
}

// begun knows whether an answer has.
type begun struct {
	io.Writer
	written bool
	head    bool // of a HEAD request: the delta is not needed once it has begun
}

func (b *begun) Write(p []byte) (int, error) {
	if b.written = true; b.head {
		return 0, http.ErrBodyNotAllowed
	}
	return b.Writer.Write(p)
}

// getFile answers a repair with a file of the ledger as it lies here, or with the names in a folder,
// a line each. Those of folders end with a slash.
func (s *Server) getFile(w http.ResponseWriter, r *http.Request) {
	name, isFolder := strings.CutSuffix(r.PathValue("path"), "/")
	v, err := s.whole(w, r)
	if err != nil {
		fail(w, err)
		return
	}
	var items reads.Items
	event := syncEvent("the file " + name)
	if isFolder {
		names, err := v.LedgerFolder(name)
		if err != nil {
			fail(w, err)
			return
		}
		var list []byte
		for _, name := range names {
			list = fmt.Appendln(list, name)
			items.Line([]byte(name))
		}
		if err = settle(r.Context(), int64(cap(list))); err == nil {
			err = bodyOf(r.Context()).record(event, &items)
		}
		if err != nil {
			fail(w, err)
			return
		}
		send(w, r, "application/octet-stream", list)
		return
	}
	f, size, err := v.LedgerFile(name)
	if err != nil {
		fail(w, err)
		return
	}
	defer f.Close()
	selected, err := conditional.Select(r, conditional.State{}, size) // no validator: the file may still grow
	if err == nil && selected.Status == 0 {
		items.AddUnhashed(1, selected.Length())
		err = bodyOf(r.Context()).record(event, &items)
	}
	if err != nil {
		fail(w, err)
		return
	}
	respond(w, r, selected, f)
}
