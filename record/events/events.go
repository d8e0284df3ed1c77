// Package events has the arguments and results of the calls for audit events, which packages [graven/eventlog] and
// [graven/client] share. docs/build/clients.md is the manual.
//
// The types are aliases. For their fields and methods, run "go doc graven/internal/format/record/events.Query".
package events

import "graven/internal/format/record/events"

type (
	// AppendOptions are the optional parts of a call that appends events.
	AppendOptions = events.AppendOptions
	// Appended says where events are stored.
	Appended = events.Appended
	// UsedIDError means that a call stored nothing, because an earlier one had its idempotency id.
	UsedIDError = events.UsedIDError
	// Query selects events of one stream.
	Query = events.Query
	// SearchOptions say in which order a search delivers its matches, and how many.
	SearchOptions = events.SearchOptions
	// Match is an event that a search has found.
	Match = events.Match
	// Result says what a search has verified.
	Result = events.Result
	// WriterOptions configure a buffering writer of events.
	WriterOptions = events.WriterOptions
	// WhenFull is what a writer of events does while its buffer is full.
	WhenFull = events.WhenFull
	// Undelivered is events that a writer has given up.
	Undelivered = events.Undelivered
	// Stream describes a stream to its writers.
	Stream = events.Stream
	// Settings say how the events of a stream are filed.
	Settings = events.Settings
)

// What a writer does with an event when its buffer is full: it waits for space, or gives the event up.
const (
	Block = events.Block
	Drop  = events.Drop
)

var (
	// ErrInvalid means that an event, or a call with events, cannot be stored as it is.
	ErrInvalid = events.ErrInvalid
	// ErrNoEvents means that the searched stream has no events in any hour.
	ErrNoEvents = events.ErrNoEvents
	// ErrCursor means that a search cannot resume at a cursor, because that is malformed or of another stream.
	ErrCursor = events.ErrCursor
	// ErrUndecided means that a search cannot tell whether it has left out a match.
	ErrUndecided = events.ErrUndecided
	// ErrMisfiled means that a key of a stream is not a batch, or that an event is in the wrong batch.
	ErrMisfiled = events.ErrMisfiled
	// ErrBufferFull means that an event was dropped.
	ErrBufferFull = events.ErrBufferFull
	// ErrWriterClosed means that an event came after Close.
	ErrWriterClosed = events.ErrWriterClosed
	// ErrUndelivered means that a writer has given up events since it was created.
	ErrUndelivered = events.ErrUndelivered
)
