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
	"time"
	"unicode"

	"graven"
	"graven/record"
)

// asked finds what a request to /values/ is about, and who asks.
func (s *Server) asked(r *http.Request, a action) (v *graven.Vault, key []byte, d *desk, err error) {
	if d, err = s.desk(r.Context(), r.PathValue("vault")); err != nil {
		return nil, nil, nil, err
	}
	if key, err = namedKey(r); err != nil {
		return nil, nil, nil, err
	}
	if q := r.URL.Query(); a == write && r.URL.RawQuery != "" && (len(q) != 1 || !q.Has("key")) {
		return nil, nil, nil, invalid("query %q: a write takes no query parameter except key, and cannot change the past", r.URL.RawQuery)
	}
	v, err = d.vault(a, key)
	return v, key, d, err
}

// namedKey returns the key that a request to /values/ names, in its path or as ?key=. A proxy may
// decode and normalize a path, but it passes a query on unchanged.
func namedKey(r *http.Request) ([]byte, error) {
	q, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, invalid("query: %v", err)
	}
	key := r.PathValue("key")
	if len(q["key"]) > 1 || key != "" && q.Has("key") {
		return nil, invalid("the request names more than one key: put the key either in the path or in ?key=")
	}
	if key += q.Get("key"); key == "" {
		return nil, invalid("the request names no key: expected /values/VAULT/KEY or /values/VAULT?key=KEY")
	}
	return []byte(key), nil
}

// unbuffered tells a proxy such as nginx to pass each part of a response on at once.
func unbuffered(h http.Header) { h.Set("X-Accel-Buffering", "no") }

// asOf is the view that a request wants: ?seq=N or ?time=T, or now. What it does not know it
// refuses: a slip of the pen must not give another version.
func asOf(v *graven.Vault, query string) (*graven.View, error) {
	q, err := url.ParseQuery(query)
	if err != nil {
		return nil, invalid("query: %v", err)
	}
	for name, values := range q {
		if name != "seq" && name != "time" && name != "key" || len(values) > 1 {
			return nil, invalid("query %q: expected seq or time, at most once", name)
		}
	}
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
	view, err := asOf(v, r.URL.RawQuery)
	if err != nil {
		fail(w, err)
		return
	}
	e, err := view.Get(key)
	if err != nil {
		fail(w, err)
		return
	}
	value, err := view.Value(e)
	if err != nil {
		fail(w, err)
		return
	}
	w.Header().Set("Graven-Seq", fmt.Sprint(e.Seq))
	serveValue(w, r, value, e.Type, e.Value, e.Size)
}

// serveValue answers with a value, or the ranges of it that are asked for.
func serveValue(w http.ResponseWriter, r *http.Request, value io.ReaderAt, mediaType string, id record.ID, size uint64) {
	// Damage in the middle of an answer can only cut it off. Who goes on from there is told why.
	var from int64
	if _, err := fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-", &from); err == nil && from >= 0 && uint64(from) < size {
		if _, err := value.ReadAt(make([]byte, 1), from); errors.Is(err, graven.ErrDamaged) {
			fail(w, err)
			return
		}
	}
	h := w.Header()
	h.Set("Content-Type", "application/octet-stream")
	if mediaType != "" && !strings.ContainsFunc(mediaType, unicode.IsControl) {
		h.Set("Content-Type", mediaType)
	}
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Content-Security-Policy", "sandbox") // a value is not a page of this server
	h.Set("ETag", etag(id))
	unbuffered(h)
	if err := bodyOf(r.Context()).showValue(r, id, size); err != nil {
		fail(w, err)
		return
	}
	http.ServeContent(w, r, "", time.Time{}, io.NewSectionReader(value, 0, int64(size)))
}

// opsOf finds the ops of the transaction that a request to /records/ is about. The caller may
// see those with the numbers [from, to).
func (s *Server) opsOf(r *http.Request, from, to uint64) (view *graven.View, seq uint64, ops []record.Op, err error) {
	d, err := s.desk(r.Context(), r.PathValue("vault"))
	if err != nil {
		return nil, 0, nil, err
	}
	if seq, err = strconv.ParseUint(r.PathValue("seq"), 10, 64); err != nil {
		return nil, 0, nil, invalid("path %q: expected /records/VAULT/SEQ/OP, where SEQ and OP are numbers", r.URL.Path)
	}
	v, err := d.vault(read, nil)
	if err != nil {
		return nil, 0, nil, err
	}
	view = v.View()
	ops, err = view.Ops(seq)
	grants := func(op record.Op) bool {
		return op.Kind.WritesKey() && op.Space != record.SpaceUser && op.Space != record.SpaceSQL
	}
	if n := uint64(len(ops)); err == nil && slices.ContainsFunc(ops[min(from, n):min(to, n)], grants) {
		_, err = d.vault(manage, nil)
	}
	return view, seq, ops, err
}

// getOps answers with the op lines of a transaction, as they are hashed: each with a line
// feed. Of a wide one the record has no more than their hash.
func (s *Server) getOps(w http.ResponseWriter, r *http.Request) {
	_, _, ops, err := s.opsOf(r, 0, record.MaxOps)
	var lines []byte
	for i := 0; err == nil && i < len(ops); i++ {
		lines, err = ops[i].Append(lines)
		lines = append(lines, '\n')
	}
	if err == nil {
		err = bodyOf(r.Context()).keep(cap(lines))
	}
	if err == nil {
		err = bodyOf(r.Context()).showLines(r.URL.RequestURI(), lines)
	}
	if err != nil {
		fail(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/jsonl")
	_, _ = w.Write(lines) // who has gone reads nothing
}

// getOp answers with the value of an op of a transaction.
func (s *Server) getOp(w http.ResponseWriter, r *http.Request) {
	number, err := strconv.ParseUint(r.PathValue("op"), 10, 31)
	if err != nil {
		fail(w, invalid("path %q: expected /records/VAULT/SEQ/OP, where SEQ and OP are numbers", r.URL.Path))
		return
	}
	view, seq, ops, err := s.opsOf(r, number, number+1)
	if err == nil && number >= uint64(len(ops)) {
		err = fmt.Errorf("op %d of record %d: %w: the record has %d ops", number, seq, graven.ErrNotFound, len(ops))
	}
	if err != nil {
		fail(w, err)
		return
	}
	op := &ops[number]
	value, err := view.ValueOf(op)
	if err != nil {
		fail(w, err)
		return
	}
	serveValue(w, r, value, op.Type, op.Value, op.Size)
}

func etag(id record.ID) string { return `"` + id.String() + `"` }

// condition is what If-None-Match and If-Match demand of the key that a request writes.
func condition(h http.Header) (*record.Cond, error) {
	match, none := strings.Join(h["If-Match"], ","), strings.Join(h["If-None-Match"], ",")
	switch {
	case h["If-Match"] == nil && h["If-None-Match"] == nil:
		return nil, nil
	case h["If-Match"] == nil && none == "*":
		return &record.Cond{Kind: record.Absent}, nil
	case h["If-None-Match"] != nil:
		return nil, invalid("expected either If-None-Match: * or If-Match, not both")
	case match == "*":
		return &record.Cond{Kind: record.Present}, nil
	}
	id, err := record.ParseID(strings.Trim(match, `"`))
	if err != nil || etag(id) != match {
		return nil, invalid("If-Match %q: expected * or the ETag of a value", match)
	}
	return &record.Cond{Kind: record.HasValue, Value: id}, nil
}

// putValue sets a key to the body of the request.
func (s *Server) putValue(w http.ResponseWriter, r *http.Request) {
	v, _, _, err := s.asked(r, write)
	if err != nil {
		fail(w, err)
		return
	}
	cond, err := condition(r.Header)
	if err == nil && r.Header["Content-Range"] != nil {
		err = invalid("Content-Range is not supported: send the entire value")
	}
	if e := r.Header.Get("Content-Encoding"); err == nil && e != "" && e != "identity" {
		err = invalid("Content-Encoding %q is not supported: a value is stored as it is sent, without a record of its encoding", e)
	}
	if err != nil {
		fail(w, err)
		return
	}
	content, err := v.Stage(r.Context(), r.Body)
	if err != nil {
		fail(w, cutOff(err))
		return
	}
	v, key, d, err := s.asked(r, write) // again: what was granted may have ended while the body came
	if err != nil {
		content.Discard()
		fail(w, err)
		return
	}
	tx := &graven.Tx{Actor: d.actor(), ID: r.Header.Get("Idempotency-Key")}
	tx.Put(key, content, graven.PutOptions{Type: r.Header.Get("Content-Type"), If: cond})
	receipt, err := s.commit(r.Context(), v, tx)
	if err != nil {
		content.Discard() // does nothing if the transaction took it
		fail(w, d.hush(err))
		return
	}
	w.Header().Set("ETag", etag(content.ID()))
	s.answer(w, r, receipt)
}

// deleteValue ends the life of a key.
func (s *Server) deleteValue(w http.ResponseWriter, r *http.Request) {
	v, key, d, err := s.asked(r, write)
	if err != nil {
		fail(w, err)
		return
	}
	cond, err := condition(r.Header)
	if err != nil {
		fail(w, err)
		return
	}
	tx := &graven.Tx{Actor: d.actor(), ID: r.Header.Get("Idempotency-Key")}
	tx.Delete(key, graven.DeleteOptions{If: cond})
	receipt, err := s.commit(r.Context(), v, tx)
	if err != nil {
		fail(w, d.hush(err))
		return
	}
	s.answer(w, r, receipt)
}

// cutOff is the error of a body that ended before its end.
func cutOff(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: the body is shorter than its declared length; nothing was written", graven.ErrInvalid)
	}
	return err
}

// answer answers with a receipt.
func (s *Server) answer(w http.ResponseWriter, of *http.Request, r *graven.Receipt) {
	s.position(of.Context(), r.Size)
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]any{ // who has gone finds it in the log
		"seq": r.Seq, "size": r.Size, "root": r.Root.String(), "time": r.Time, "replayed": r.Replayed, "checkpoint": string(r.Checkpoint),
	})
}
