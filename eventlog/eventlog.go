// Package eventlog appends audit events to an embedded vault, and searches them. Package [graven/client] has the same calls
// for a server, and package [graven/record/events] has their arguments and results.
//
//	log := &eventlog.Log{Vault: vault, Actor: "shop"}
//	done, err := log.AppendEvents(ctx, "app", []any{map[string]any{"user": "u-17"}}, events.AppendOptions{})
//	result, err := log.SearchEvents(ctx, events.Query{Stream: "app", Where: []string{"user=u-17"}}, events.SearchOptions{}, found)
//
// Each call is a transaction, which takes about a kilobyte besides its events. An [EventWriter] batches events, and has a
// handler for log/slog.
package eventlog

import (
	"context"
	"fmt"

	"graven"
	"graven/internal/engine/base"
	"graven/internal/events/eventcalls"
	streams "graven/internal/events/eventlog"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
)

// Log is the event streams of a vault. It is safe for concurrent use.
type Log struct {
	Vault *graven.Vault
	// Actor and Sign are those of its transactions; see [graven.Tx].
	Actor string
	Sign  func(vault record.VaultID, req record.ID) (record.Sig, error)
}

// AppendEvents stores events in one transaction, and returns when it is durable and signed. It creates a new stream.
//
// A string or a []byte is a line, which is stored as it is. Any other event must become a JSON object with encoding/json,
// and gets the member "time", or the stream's time field, unless it has a time of its own, which a field such as
// created_at is not. If an event or the call is malformed or too large, the error matches [events.ErrInvalid].
// For many small calls, use an [EventWriter], which takes far less disk space.
//
// Other errors are those of [graven.Vault.Commit]. To repeat a call after [graven.ErrUnknown] or a crash, give it an id. If the
// id was used for other events, or for events that are erased, the error is an [*events.UsedIDError].
func (l *Log) AppendEvents(ctx context.Context, stream string, list []any, o events.AppendOptions) (*events.Appended, error) {
	call, err := eventcalls.NewCall(stream, list, o)
	if err != nil {
		return nil, err
	}
	done, f := call.Append(ctx, l.engine())
	if f != nil {
		return nil, f.Err
	}
	return done, nil
}

// SearchEvents calls found with each event that matches a query, and then says what the search proves. It verifies the list
// of the batches that may have its dates against the vault's signed checkpoint, and hashes each batch. Its memory does not
// depend on the number of matches.
//
// found gets one match at a time, possibly in another goroutine, and may be nil. Its error ends the search. Matches are
// complete only once SearchEvents has returned without an error. For a stream without events, the error matches
// [events.ErrNoEvents], and for one that breaks the rules of streams [events.ErrMisfiled] and [graven.ErrDamaged].
func (l *Log) SearchEvents(ctx context.Context, q events.Query, o events.SearchOptions, found func(*events.Match) error) (*events.Result, error) {
	search, err := events.NewSearch(q)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	w := l.engine().Vault.View()
	source, err := streams.Local(w)
	if err != nil {
		return nil, err
	}
	r, err := eventcalls.Search(ctx, source, w.Seq(), search, o, found)
	return r, streams.Classify(err)
}
