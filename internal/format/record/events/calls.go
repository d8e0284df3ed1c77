package events

// These are the arguments and results of the calls for events, which packages client and eventlog share.

import (
	"errors"
	"fmt"
	"time"
)

// One call that appends events is one transaction. It takes so many events, and so many bytes with a line feed after each.
const (
	MaxAppendEvents = 50_000
	MaxAppendBytes  = 16 << 20
)

var (
	// ErrInvalid means that an event, or a call with events, cannot be stored as it is. Nothing was stored.
	ErrInvalid = errors.New("invalid events")
	// ErrNoEvents means that the searched stream has no events in any hour. Most likely its name is mistyped.
	ErrNoEvents = errors.New("it does not exist, or has no events")
)

// AppendOptions are the optional parts of a call that appends events.
type AppendOptions struct {
	// ID is the idempotency id; empty means a random one. Give each call another one, also across streams. A call that
	// the same actor repeats with it stores nothing, for as long as the first is among the vault's newest 1,048,576 transactions.
	ID string
	// Time is the moment of the call, which values without a time get; zero means now. With the same ID, Time and events, a
	// repeated call is the same request. It then needs no right to read, and stores nothing however late it comes.
	Time time.Time
}

// Appended says where events are stored.
type Appended struct {
	Seq uint64 // the record of their transaction
	ID  string // its idempotency id
	// Replayed is set if an earlier call with this id has stored the same events.
	Replayed bool
	// Warnings say which events have an uncertain time, and what else was not filed as the caller may expect.
	Warnings []string
}

// UsedIDError means that a call stored nothing, because an earlier one had its idempotency id.
type UsedIDError struct {
	ID  string
	Seq uint64 // the earlier record, or 0 if the vault no longer knows the id
	// Different is set if it is verified that the record has other events. Otherwise they could not be compared, because
	// they are erased or the caller may not read them, and Seq is the vault's claim.
	Different bool
}

func (e *UsedIDError) Error() string {
	switch {
	case e.Different:
		return fmt.Sprintf("nothing was stored: the id %q was used in record %d for other events; give each call its own id", e.ID, e.Seq)
	case e.Seq == 0:
		return fmt.Sprintf("nothing was stored: the stream already has a batch with the id %q and this time, whose events were not compared with these", e.ID)
	}
	return fmt.Sprintf("nothing was stored: the id %q was used in record %d, whose events could not be read and compared with these; "+
		"a new call needs a new id, also in another stream, and a repeated one needs the same time unless the caller may read", e.ID, e.Seq)
}

// SearchOptions say in which order a search delivers its matches, and how many.
type SearchOptions struct {
	// NewestFirst orders the matches by descending time. Otherwise they come by hour, and then by arrival.
	NewestFirst bool
	// Limit ends the search after so many matches; 0 means no limit.
	Limit uint64
	// Cursor is the [Result.NextCursor] of the previous page, or empty for the first. It requires NewestFirst. If it is malformed
	// or of another stream, the error matches [ErrCursor].
	Cursor string
}

// Match is an event that a search has found. The caller may keep it.
type Match struct {
	Event
	Seq uint64 // the record that wrote its batch
}

// Result says what a search has verified.
type Result struct {
	// Tally counts what was read. If the search was Limited, it is incomplete, and Matches are those that were delivered.
	Tally
	Position uint64 // the last record that the search covers
	Limited  bool   // it stopped at its limit, so more events may match
	// NextCursor is the [SearchOptions.Cursor] of the next page. It is empty unless the search was NewestFirst and Limited.
	NextCursor string
	// Verdict says in sentences what the search proves, and what it does not.
	Verdict []string
}

// WhenFull is what a writer of events does while its buffer is full.
type WhenFull int

// There is no default, because only the program knows whether it may wait or lose events.
const (
	Block WhenFull = iota + 1 // wait until there is space
	Drop                      // report the new event as undelivered
)

// WriterOptions configure a buffering writer of events.
type WriterOptions struct {
	// WhenFull is required.
	WhenFull WhenFull
	// MaxDelay is how long an event waits for others. The default is one second.
	MaxDelay time.Duration
	// BatchBytes is the size at which waiting events are sent at once. The default is 1 MiB, and the maximum is 4 MiB.
	BatchBytes int
	// BufferBytes bounds the events that are not yet stored; each counts 64 bytes more than its line. The default is 16 MiB.
	// An empty buffer also takes an event that is larger.
	BufferBytes int

	// OnUndelivered gets every event that the writer gives up. By default, their number and the cause go to standard error.
	OnUndelivered func(*Undelivered)
	// OnWarning gets each kind of warning about the filing of events once, and a warning for a failure that is retried, at
	// most once a minute. By default they go to standard error.
	//
	// The writer calls one of these two functions at a time. They must not use the writer, also not through a logger.
	OnWarning func(string)
}

// Undelivered is events that a writer has given up.
type Undelivered struct {
	Stream string
	Lines  [][]byte // one for each event; nil for a value that could not become JSON
	// Unknown is set if the events may be stored all the same. Otherwise they are not.
	Unknown bool
	Err     error // the cause
}

func (u *Undelivered) Error() string {
	if u.Unknown {
		return fmt.Sprintf("stream %q: events that may or may not be stored: %d: %v", u.Stream, len(u.Lines), u.Err)
	}
	return fmt.Sprintf("stream %q: events that were not stored: %d: %v", u.Stream, len(u.Lines), u.Err)
}

// Unwrap returns the cause.
func (u *Undelivered) Unwrap() error { return u.Err }

// Errors of a writer of events.
var (
	// ErrBufferFull means that an event was dropped.
	ErrBufferFull = errors.New("the writer's buffer is full")
	// ErrWriterClosed means that an event came after Close.
	ErrWriterClosed = errors.New("the writer is closed")
	// ErrUndelivered means that a writer has given up events since it was created.
	ErrUndelivered = errors.New("events were not delivered")
)
