package server

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/stampkeys"
	"graven/internal/server/filing"
	"graven/internal/server/routes"
	"graven/internal/wire/conditional"
)

// asked finds what a request to /values/ is about, and who asks.
func (s *Server) asked(r *http.Request, a action) (v *vault.Vault, key []byte, d *desk, err error) {
	if key, err = namedKey(r); err != nil {
		return nil, nil, nil, err
	}
	if d, err = s.desk(r.Context(), r.PathValue("vault")); err != nil {
		return nil, nil, nil, err
	}
	v, err = d.vault(a, key)
	return v, key, d, err
}

// namedKey returns the key that a request to /values/ names, in its path or as ?key=. A proxy may
// decode and normalize a path, but it passes a query on unchanged.
func namedKey(r *http.Request) ([]byte, error) {
	q := r.URL.Query()
	key := r.PathValue("key")
	if key != "" && q.Get("key") != "" {
		return nil, invalid("the request names more than one key: put the key either in the path or in ?key=")
	}
	if key += q.Get("key"); key == "" {
		return nil, invalid("the request names no key: expected /values/VAULT/KEY or /values/VAULT?key=KEY")
	}
	return []byte(key), nil
}

// unbuffered tells a proxy such as nginx to pass each part of a response on at once.
func unbuffered(h http.Header) { h.Set("X-Accel-Buffering", "no") }

// asOf is the view that a request wants: ?seq=N or ?time=T, or now.
func asOf(v *vault.Vault, q url.Values) (*ledger.View, error) {
	seq, at := q.Get("seq"), q.Get("time")
	switch {
	case seq != "" && at != "":
		return nil, invalid("seq and time: set only one of them")
	case seq != "":
		n, err := strconv.ParseUint(seq, 10, 64)
		if err != nil {
			return nil, invalid("seq %q: expected a record number", seq)
		}
		return v.View().At(n)
	case at != "":
		t, err := time.Parse(time.RFC3339Nano, at)
		if err != nil {
			return nil, invalid("time %q: expected a time such as 2026-11-21T12:00:00Z", at)
		}
		return v.View().AtTime(t)
	}
	return v.View(), nil
}

// getValue answers with a value, or a range of it. Its ETag is its id.
func (s *Server) getValue(w http.ResponseWriter, r *http.Request) {
	v, key, _, err := s.asked(r, read)
	if err != nil {
		fail(w, err)
		return
	}
	view, err := asOf(v, r.URL.Query())
	if err != nil {
		fail(w, err)
		return
	}
	e, err := view.Get(key)
	if err != nil {
		fail(w, err)
		return
	}
	state, err := stateOf(v, e)
	if err != nil && r.Header["If-Unmodified-Since"] != nil { // otherwise a damaged record does not hide an intact value
		fail(w, err)
		return
	}
	w.Header().Set("Graven-Seq", fmt.Sprint(e.Seq))
	s.serveValue(w, r, v, e, state, func(stored bool) (*ledger.Value, error) {
		if stored {
			return v.View().StoredValue(e)
		}
		return sealed(v.View().Value(e))
	})
}

// serveValue answers with a value, or the ranges of it that are asked for. It may call open more than once.
func (s *Server) serveValue(w http.ResponseWriter, r *http.Request, v *vault.Vault, e ledger.Entry, state conditional.State, open func(stored bool) (*ledger.Value, error)) {
	stored, err := wantsStored(r)
	value := &valueReader{s: s, ctx: r.Context(), open: func() (*ledger.Value, error) { return open(stored) }, memory: int64(e.Size)}
	defer value.close()
	if e.Chunks != nil {
		value.memory = min(value.memory, maxChunk)
	}
	var key *encryption.ValueKey
	if err == nil && retains(v) { // before the preconditions: an erased value is gone, whatever a cache holds
		key, err = value.key()
	}
	size := int64(e.Size)
	if key != nil {
		size -= encryption.Overhead
	}
	if err != nil {
		fail(w, s.withEvidence(r.Context(), v, e, err))
		return
	}
	selected, err := conditional.Select(r, state, size)
	reads := r.Method == http.MethodGet || e.Chunks == nil || isGone(v.View(), e) // the read says what is missing
	if err == nil && selected.Status == 0 && reads {
		var first int64
		if selected.Ranges != nil {
			first = selected.Ranges[0].First
		}
		err = value.probe(r, first, selected.Size)
	}
	if err == nil {
		err = bodyOf(r.Context()).showValue(r, e.Value, e.Size)
	}
	if err != nil {
		fail(w, err)
		return
	}
	h := w.Header()
	h.Set("Content-Type", "application/octet-stream")
	if e.Type != "" && !strings.ContainsFunc(e.Type, unicode.IsControl) {
		h.Set("Content-Type", e.Type)
	}
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Content-Security-Policy", "sandbox") // a value is not a page of this server
	unbuffered(h)
	policy := "no-cache"
	if key != nil {
		policy = "no-store" // a shred cannot reach a cache
		selected.Digest = sync.OnceValue(func() *record.ID { return plainDigest(value, size) })
		if r.Method == http.MethodGet && selected.Status == 0 {
			h.Set(routes.ValueKeyHeader, key.Text())
		}
	}
	private(w, r, policy)
	respond(w, r, selected, value)
}

// opsMemory estimates what the ops of a record take in memory while they are parsed and encoded.
func opsMemory(view *ledger.View, seq uint64) int64 {
	line, _ := view.Record(seq) // reading the ops reports what is wrong
	if rec, err := record.Parse(line); err == nil {
		if tx, ok := rec.Body.(*record.Tx); ok && tx.Wide != nil {
			return int64(2*tx.Wide.Size + tx.Wide.Count*opMemory)
		}
	}
	return 0
}

// dataSpaces are the spaces whose ops anyone may see who can read the entire vault.
var dataSpaces = []byte{record.SpaceUser, record.SpaceSQL, record.SpaceObject, record.SpaceHidden, record.SpaceTags}

// opsOf finds the ops of the transaction that a request to /records/ is about, if the caller may see
// them: all, or only the one with a number.
func (s *Server) opsOf(r *http.Request, only *uint64) (v *vault.Vault, seq uint64, ops []record.Op, err error) {
	d, err := s.desk(r.Context(), r.PathValue("vault"))
	if err != nil {
		return nil, 0, nil, err
	}
	if seq, err = strconv.ParseUint(r.PathValue("seq"), 10, 64); err != nil {
		return nil, 0, nil, invalid("path %q: expected /records/VAULT/SEQ/OP, where SEQ and OP are numbers", r.URL.Path)
	}
	if v, err = d.vault(read, nil); err != nil {
		return nil, 0, nil, err
	}
	view := v.View()
	if err := reserve(r.Context(), opsMemory(view, seq)); err != nil {
		return nil, 0, nil, err
	}
	if only == nil {
		ops, err = view.Ops(seq)
	} else {
		ops = make([]record.Op, 1)
		ops[0], err = view.Op(seq, *only)
	}
	grants := func(op record.Op) bool {
		return op.Kind.WritesKey() && !slices.Contains(dataSpaces, op.Space) && !isFact(op.Space, op.Key) && !stampkeys.Writes(&op)
	}
	if err == nil && slices.ContainsFunc(ops, grants) {
		_, err = d.vault(manage, nil)
	}
	return v, seq, ops, err
}

// getOps answers with the op lines of a transaction, as they are hashed: each with a line
// feed. Of a wide one the record has no more than their hash.
func (s *Server) getOps(w http.ResponseWriter, r *http.Request) {
	_, _, ops, err := s.opsOf(r, nil)
	var lines []byte
	for i := 0; err == nil && i < len(ops); i++ {
		lines, err = ops[i].Append(lines)
		lines = append(lines, '\n')
	}
	if err == nil {
		err = settle(r.Context(), int64(cap(lines)))
	}
	if err == nil {
		err = bodyOf(r.Context()).showLines(r.URL.RequestURI(), lines)
	}
	if err != nil {
		fail(w, err)
		return
	}
	private(w, r, "no-cache")
	send(w, r, "application/jsonl", lines)
}

// getOp answers with the value of an op of a transaction.
func (s *Server) getOp(w http.ResponseWriter, r *http.Request) {
	number, err := strconv.ParseUint(r.PathValue("op"), 10, 31)
	if err != nil {
		fail(w, invalid("path %q: expected /records/VAULT/SEQ/OP, where SEQ and OP are numbers", r.URL.Path))
		return
	}
	v, seq, ops, err := s.opsOf(r, &number)
	if err != nil {
		fail(w, err)
		return
	}
	s.serveOp(w, r, v, seq, ops[0])
}

// serveOp answers with the value of an op. It takes a copy, so that the other ops do not stay in memory.
func (s *Server) serveOp(w http.ResponseWriter, r *http.Request, v *vault.Vault, seq uint64, op record.Op) {
	var err error
	downloadOf(r.Context()).release()
	open := func(stored bool) (*ledger.Value, error) {
		if stored {
			return v.View().StoredValueAt(seq, &op)
		}
		return sealed(v.View().ValueAt(seq, &op))
	}
	state := conditional.State{ETag: etag(op.Value), OnlyChange: func() bool { return true }}
	if state.Modified, err = timeOfRecord(v, seq); err == nil && !op.HasValue() {
		_, err = open(true) // says why there is none
	}
	if err != nil {
		fail(w, err)
		return
	}
	s.serveValue(w, r, v, ledger.Entry{Seq: seq, Live: true, Value: op.Value, Size: op.Size, Type: op.Type, Chunks: op.Chunks}, state, open)
}

func etag(id record.ID) string { return `"` + id.String() + `"` }

// txOf returns the empty transaction that the headers of a write describe.
func txOf(d *desk, h http.Header) *vault.Tx {
	return &vault.Tx{
		Actor: d.actor(), ID: h.Get(routes.IdempotencyHeader), Class: h.Get(routes.ClassHeader),
		DataSubject: h.Get(routes.SubjectHeader), Reason: h.Get(routes.ReasonHeader), ClaimedActor: h.Get(routes.ClaimedActorHeader),
	}
}

// putValue sets a key to the body of the request.
func (s *Server) putValue(w http.ResponseWriter, r *http.Request) {
	v, key, d, err := s.asked(r, write)
	if err != nil {
		fail(w, err)
		return
	}
	guarded, err := s.guard(r)
	if err == nil {
		err = guarded.beforeBody(v, key)
	}
	asked := txOf(d, r.Header)
	if err == nil {
		_, err = filing.Check(v, *asked, key)
	}
	if err != nil {
		fail(w, err)
		return
	}
	content, err := v.StageKey(r.Context(), r.Body, asked.Class, key)
	if err != nil {
		fail(w, cutOff(err))
		return
	}
	v, _, d, err = s.asked(r, write) // again: what was granted may have ended while the body came
	if err != nil {
		content.Discard()
		fail(w, err)
		return
	}
	receipt, err := guarded.commit(d, key, func(tx *vault.Tx, cond *record.Cond) {
		tx.Put(key, content, vault.PutOptions{Type: r.Header.Get("Content-Type"), If: cond})
	})
	if err != nil {
		content.Discard() // does nothing if the transaction took it
		fail(w, err)
		return
	}
	if id, err := storedID(v, receipt.Seq, content); err == nil { // the write is durable even if its record cannot be read
		w.Header().Set("ETag", etag(id))
	}
	s.answer(w, r, receipt)
}

// deleteValue ends the life of a key.
func (s *Server) deleteValue(w http.ResponseWriter, r *http.Request) {
	_, key, d, err := s.asked(r, write)
	if err != nil {
		fail(w, err)
		return
	}
	guarded, err := s.guard(r)
	if err != nil {
		fail(w, err)
		return
	}
	receipt, err := guarded.commit(d, key, func(tx *vault.Tx, cond *record.Cond) { tx.Delete(key, vault.DeleteOptions{If: cond}) })
	if err != nil {
		fail(w, err)
		return
	}
	s.answer(w, r, receipt)
}

// cutOff is the error of a body that ended before its end.
func cutOff(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: the body is shorter than its declared length; nothing was written", base.ErrInvalid)
	}
	return err
}

// answer answers with a receipt.
func (s *Server) answer(w http.ResponseWriter, of *http.Request, r *vault.Receipt) {
	w.Header().Set("Content-Type", "application/json")
	receipt := map[string]any{
		"seq": r.Seq, "size": r.Size, "root": r.Root.String(), "time": r.Time, "replayed": r.Replayed, "checkpoint": string(r.Checkpoint),
	}
	if warnings := append(w.Header()[routes.WarningHeader], r.Warnings...); len(warnings) > 0 {
		receipt["warnings"], w.Header()[routes.WarningHeader] = warnings, warnings
	}
	_ = json.NewEncoder(w).Encode(receipt) // who has gone finds it in the log
}
