package wire

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
)

// Guest is a user in a database.
type Guest struct {
	DB    *sql.DB
	Actor string
	// May is asked before each statement whether he may still read, or write.
	May func(ctx context.Context, what sql.Need) error
	// Shown is told each time before rows, counts or errors leave, and they do not if it fails; nil: nobody wants to know. What
	// they are costs something to find out: call what only if it is wanted.
	Shown func(ctx context.Context, what func() Shown) error
	// Reads says before a statement whether he may have answers for a purpose, which is empty if he has not said any; nil: he
	// may.
	Reads func(ctx context.Context, purpose string) error
	// Bind returns a context that is cancelled when the user's access ends. The connection then ends, and the client
	// is told the context's cause. Nil: it never expires.
	Bind func(ctx context.Context) (_ context.Context, stop func())
	// Pace waits until the user may run a statement, and an error cancels the statement. It may be nil.
	Pace func(ctx context.Context) error
	// Ended is told the outcome of each statement. If it is nil, internal errors go to [Options.Logger].
	Ended func(began time.Time, err error)
	// Idle is called whenever the session has no statement, transaction or cursor in progress. It may be nil.
	Idle func()
}

// Shown is what is about to leave.
type Shown struct {
	Query         string
	Outcome       string   // the code of the error among it; empty: there is none
	Purpose, Case string   // the settings graven.purpose and graven.case when its statements started
	Rows          [][]byte // as messages of the protocol; they are only lent until Guest.Shown returns
}

// outlet is what a client hears. Before something of the tables leaves, somebody is told. Whether he wants to know is up to
// him each time, and not once for a statement: a policy may come into force while its rows are on their way.
type outlet struct {
	*pgproto3.Backend
	to    io.Writer
	tell  func(what func() Shown) error // nil: nobody wants to know
	told  int                           // how often tell was called
	ended error                         // nothing more leaves
}

func newOutlet(to io.Writer) *outlet {
	o := &outlet{to: to}
	o.Backend = pgproto3.NewBackend(nil, o)
	return o
}

// Write implements [io.Writer] for the Backend, which brings all messages since the last Flush at once. If nobody could be
// told of what they show, an error goes in their place, and the connection ends.
func (o *outlet) Write(text []byte) (int, error) {
	if o.ended == nil && o.tell != nil && showsAny(text) {
		o.told++
		if o.ended = o.tell(func() Shown { return shownIn(text) }); o.ended != nil {
			fatal, _ := response("FATAL", sqlstate.New(sqlstate.InsufficientPrivilege, "%v", o.ended)).Encode(nil)
			_, _ = o.to.Write(fatal) // he hears why, or has gone
		}
	}
	if o.ended != nil {
		return 0, o.ended
	}
	return o.to.Write(text)
}

// messages are those in a text of the protocol: each is a letter, a length that counts itself, and a body.
func messages(text []byte) iter.Seq2[byte, []byte] {
	return func(yield func(kind byte, msg []byte) bool) {
		for len(text) > 0 {
			end := 1 + binary.BigEndian.Uint32(text[1:])
			if !yield(text[0], text[:end]) {
				return
			}
			text = text[end:]
		}
	}
}

// silent are statements whose end says nothing of what is in the tables.
var silent = strings.Fields("BEGIN COMMIT DEALLOCATE DISCARD RELEASE RESET ROLLBACK SAVEPOINT SET START")

// showsAny reports whether there is something of the tables in messages.
func showsAny(text []byte) bool {
	for kind, msg := range messages(text) {
		switch kind {
		case 'D', 'd', 'E': // DataRow, CopyData, and ErrorResponse, which may have values in it
			return true
		case 'C': // CommandComplete, which counts rows
			verb, _, _ := bytes.Cut(bytes.TrimSuffix(msg[5:], []byte{0}), []byte(" "))
			if !slices.Contains(silent, string(verb)) {
				return true
			}
		}
	}
	return false
}

// shownIn finds what messages show.
func shownIn(text []byte) (s Shown) {
	for kind, msg := range messages(text) {
		switch kind {
		case 'E':
			var e pgproto3.ErrorResponse
			_ = e.Decode(msg[5:]) // it is ours
			s.Outcome = e.Code
			s.Rows = append(s.Rows, msg)
		case 'D', 'd':
			s.Rows = append(s.Rows, msg)
		}
	}
	return s
}
