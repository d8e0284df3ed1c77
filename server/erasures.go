package server

// This file gives clients what they need to verify that a value is erased.

import (
	"bytes"
	"context"
	"errors"
	"strings"

	"graven"
	"graven/internal/format/retain"
	"graven/record"
	"graven/record/retention"
	"graven/server/ledgerpb"
)

// shredScope returns the caller's own prefix if a request is for the proof of a shred that has happened, and otherwise
// nil. Such a proof says what a read of the erased value says already, so a reader with a prefix may have it.
func (s *Server) shredScope(ctx context.Context, r *ledgerpb.ProveRequest) []byte {
	rest, past := strings.CutPrefix(r.Subject, "past:")
	if !past || r.Values || r.Cosigned {
		return nil
	}
	space, key, at, err := record.ParseSubjectAt(rest)
	if err != nil || space != record.SpaceSystem || at != (record.Moment{}) || !bytes.HasPrefix(key, []byte(retain.ShredPrefix)) {
		return nil
	}
	d, err := s.desk(ctx, r.Vault)
	if err != nil || d.Prefix == "" {
		return nil
	}
	v, err := d.May(read, []byte(d.Prefix))
	if err == nil {
		_, err = v.View().In(space).Get(key)
	}
	if err != nil {
		return nil
	}
	return []byte(d.Prefix)
}

// disposedError adds to a disposal the first record that wrote the value. A repeated value is in that record's block.
type disposedError struct {
	error
	first uint64
}

func (e *disposedError) Unwrap() error { return e.error }

// withFirstRecord saves a reader of the entire vault the search for the block of a disposed value.
func (s *Server) withFirstRecord(ctx context.Context, v *graven.Vault, value record.ID, cause error) error {
	if erased, is := errors.AsType[*retention.ErasedError](cause); !is || erased.DataKey != "" {
		return cause
	}
	if d, err := s.desk(ctx, v.Name()); err != nil || d.Prefix != "" {
		return cause
	}
	for hit, err := range graven.Find(ctx, v.View(), value) {
		if err == nil {
			return &disposedError{cause, hit.Seq}
		}
	}
	return cause
}
