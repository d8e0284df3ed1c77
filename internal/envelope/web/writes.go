package web

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/envelope/wire"
	"graven/internal/format/record"
	"graven/internal/wire/conditional"
	"graven/internal/wire/digest"
)

func (s *server) putValue(w http.ResponseWriter, r request) error {
	op, err := r.op(wire.Put)
	if err != nil {
		return err
	}
	return s.withBody(w, r, func(body []byte) error {
		op.Type, op.Value = r.Header.Get("Content-Type"), body
		receipt, err := s.commit(r, op)
		if err == nil {
			w.Header().Set("ETag", `"`+record.IDOf(body).String()+`"`)
			sendReceipt(w, receipt)
		}
		return err
	})
}

func (s *server) deleteValue(w http.ResponseWriter, r request) error {
	op, err := r.op(wire.Delete)
	if err != nil {
		return err
	}
	receipt, err := s.commit(r, op)
	if err == nil {
		sendReceipt(w, receipt)
	} else if errors.Is(err, base.ErrConflict) { // 404 takes precedence over 412: RFC 9110, section 13.2.1
		if _, absent := s.guest.Do(r.Context(), &wire.Get{Key: op.Key, At: wire.Newest}); errors.Is(absent, base.ErrNotFound) {
			return absent
		}
	}
	return err
}

// op returns the op on a request's key, with the condition that its preconditions mean.
func (r request) op(kind wire.OpKind) (op wire.Op, err error) {
	op.Kind = kind
	if op.Key, err = r.key(); err != nil {
		return op, err
	}
	c, err := conditional.Parse(r.Header)
	switch {
	case err != nil:
		return op, invalid("%v", err)
	case !c.UnmodifiedSince.IsZero():
	case c.Match == nil && c.NoneMatch == nil:
		return op, nil
	case c.Match == nil && c.NoneMatch.Any():
		op.If.Kind = record.Absent
	case c.NoneMatch == nil && c.Match.Any():
		op.If.Kind = record.Present
	case c.NoneMatch == nil && len(c.Match) == 1:
		op.If.Kind = record.HasValue
		if op.If.Value, err = record.ParseID(strings.Trim(c.Match[0], `"`)); err != nil {
			return op, fmt.Errorf("%w: If-Match: no value has the tag %.100s", base.ErrConflict, c.Match[0])
		}
	}
	if op.If.Kind == 0 {
		return op, invalid("a write takes one precondition: If-None-Match: *, If-Match: *, or If-Match with one tag")
	}
	return op, nil
}

// withBody reads a request's body, checks its digests, and calls use while the memory is reserved.
func (s *server) withBody(w http.ResponseWriter, r request, use func(body []byte) error) error {
	size := r.ContentLength
	if size > wire.MaxValues {
		return &base.LimitError{Field: "body", Value: uint64(size), Limit: wire.MaxValues}
	} else if size < 0 {
		size = wire.MaxValues
	}
	if err := s.memory.Acquire(r.Context(), size); err != nil {
		return fmt.Errorf("%w: %w", base.ErrBusy, err)
	}
	defer s.memory.Release(size)
	checked, err := digest.NewReader(http.MaxBytesReader(w, r.Body, wire.MaxValues), r.Header, r.Trailer)
	if err != nil {
		return invalid("%v", err)
	}
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(transferTime)) // not every connection has one
	body := bytes.NewBuffer(make([]byte, 0, max(r.ContentLength, 0)+bytes.MinRead))
	if _, err = body.ReadFrom(checked); errors.As(err, new(*http.MaxBytesError)) {
		return invalid("the body is longer than %d bytes; nothing was written", wire.MaxValues)
	} else if err != nil {
		return invalid("reading the body: %v; nothing was written", err)
	}
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{})
	return use(body.Bytes())
}

// commit waits for the guest even if the client leaves, because the values stay in memory until then.
func (s *server) commit(r request, ops ...wire.Op) (*wire.Receipt, error) {
	return ask[*wire.Receipt](context.WithoutCancel(r.Context()), s.guest, &wire.Commit{Actor: r.actor, ID: r.Header.Get("Idempotency-Key"), Ops: ops})
}

func sendReceipt(w http.ResponseWriter, r *wire.Receipt) {
	sendJSON(w, http.StatusOK, map[string]any{
		"seq": r.Seq, "size": r.Size, "root": r.Root.String(), "time": time.Unix(0, int64(r.Time)).UTC(),
		"replayed": r.Replayed, "checkpoint": string(r.Checkpoint),
	})
}

func (s *server) postCommit(w http.ResponseWriter, r request) error {
	// A browser sends this type to another site only after asking it.
	if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind != "application/json" {
		return invalid("the Content-Type is %.100q, expected application/json", kind)
	}
	if r.Header["If-Match"] != nil || r.Header["If-None-Match"] != nil || r.Header["If-Unmodified-Since"] != nil {
		return invalid(`a transaction takes no preconditions in headers; give each op an "if"`)
	}
	return s.withBody(w, r, func(body []byte) error {
		ops, err := parseOps(body)
		if err != nil {
			return err
		}
		receipt, err := s.commit(r, ops...)
		if err == nil {
			sendReceipt(w, receipt)
		}
		return err
	})
}
