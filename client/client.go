// Package client reads and writes a vault on a Graven server, without trusting the server.
//
//	c, err := client.New(client.Options{URL: url, Vault: "main", VKey: key, Token: token})
//	receipt, err := c.Commit(ctx, new(client.Tx).Put([]byte("a"), client.Bytes([]byte("1")), client.PutOptions{}))
//	found, err := c.Get(ctx, []byte("a"), record.Moment{})
//
// Get the log's verifier key from a source that you trust. Every answer comes with a proof under a signed checkpoint, and
// the [Client] returns only what that proof shows. It saves the newest checkpoint, and refuses a server whose log has not
// only grown since. A server can still refuse to answer. It can also show different histories to different clients, which
// goes unnoticed until they compare their checkpoints.
//
// A Client and an embedded vault share the interface [Ledger], with the same [Tx] and the same errors. So one function can
// serve both. Most types here are aliases. For their fields and methods, run go doc on the target, as in
// "go doc graven/internal/client.Options".
package client

import (
	"context"

	"graven/internal/client"
	"graven/internal/events/eventwriter"
	"graven/internal/format/proof"
	"graven/internal/format/record/events"
	"graven/internal/library"
)

// Options are the settings of a [Client]. URL, Vault and VKey are required. Token, or TokenFunc for tokens that expire,
// gives access. State names the file of the newest checkpoint, and HTTP is the place for TLS settings.
type Options = client.Options

// NoState as [Options.State] keeps the newest checkpoint only in memory. The next Client can then be shown an older history.
const NoState = client.NoState

// Client is one vault on a server. It is safe for concurrent use.
type Client client.Client

var _ Ledger = (*Client)(nil)

func (c *Client) inner() *client.Client { return (*client.Client)(c) }

// New makes a client. It asks the server nothing yet, unless the saved state has another origin than the key. If the log
// has taken that new origin after a loss, the old checkpoint is kept beside the state, and the client follows.
func New(o Options) (*Client, error) {
	c, err := client.New(o)
	return (*Client)(c), err
}

// Close ends the stream that concurrent commits share, and waits for the Client's goroutines. Commits in progress, and
// later ones, continue as single calls. Close is optional, because an idle stream ends by itself. The error is always nil.
func (c *Client) Close() error {
	return c.inner().Close()
}

// Update asks for the newest checkpoint, and accepts it. It refuses a server that is older than 0.5.0, with an error that
// matches [errors.ErrUnsupported].
func (c *Client) Update(ctx context.Context) error {
	return c.inner().Update(ctx)
}

// Checkpoint returns the newest checkpoint that the client has accepted, and the signed note.
// A size of 0: none.
func (c *Client) Checkpoint() (proof.Checkpoint, []byte) {
	return c.inner().Checkpoint()
}

// VKey returns the verifier key that the client now uses: the one that it was given, or a successor.
func (c *Client) VKey() string { return c.inner().VKey() }

// Retention administers retention classes, legal holds and erasure. An embedded vault has the same type. Its methods are
// those of [retention.Manager], [retention.Binder] and [retention.Disposer].
type Retention = library.Retention

// Retention returns the administration of the vault's retention. The server records the caller as the actor of each change.
//
// The client proves the record of each change, the classes, the bindings, the holds, and the shreds in a report. What Show
// explains, what blocks a shred, the clock and the keyring are unverified. A change is sent only once, so after a lost
// connection check whether it was made.
func (c *Client) Retention() *Retention { return library.RetentionOf(c.inner().Retention()) }

// EventWriter buffers the events of one stream, and appends them in batches. Its methods are Write, Handler for log/slog,
// Flush and Close. Events that are still buffered are lost if the program ends without Close.
type EventWriter = eventwriter.Writer

// NewEventWriter starts a writer for a stream. It asks the server nothing before the first event.
func (c *Client) NewEventWriter(stream string, o events.WriterOptions) (*EventWriter, error) {
	return c.inner().NewEventWriter(stream, o)
}

// AppendEvents stores events in one transaction, and returns when its receipt is verified. It creates a new stream, and
// requires only the role append for the stream's prefix.
//
// A string or a []byte is a line, which is stored as it is. Any other event must become a JSON object with encoding/json,
// and gets the member "time", or the stream's time field, unless it has a time of its own, which a field such as
// created_at is not. If an event or the call is malformed or too large, the error matches [events.ErrInvalid].
// For many small calls, use an [EventWriter], which takes far less disk space.
//
// After an [*UnconfirmedError], repeat the call with the error's ID. If the id was used for other events, or for events that
// cannot be compared with these, the error is an [*events.UsedIDError]. They can always be compared if the caller passes the
// same Time, or may read the whole vault. The Client remembers the times of its last 4,096 calls.
func (c *Client) AppendEvents(ctx context.Context, stream string, list []any, o events.AppendOptions) (*events.Appended, error) {
	return c.inner().AppendEvents(ctx, stream, list, o)
}

// SearchEvents calls found with each event that matches a query, and then says what the search proves. It verifies the list
// of the batches that may have its dates, hashes each batch and filters it itself, so the server cannot leave a match out and
// learns only the hours. Its memory does not depend on the number of matches. It requires the role read or audit, and for a
// grant with a prefix also prove.
//
// found gets one match at a time, possibly in another goroutine, and may be nil. Its error ends the search. Matches are
// complete only once SearchEvents has returned without an error. For a stream without events, the error matches
// [events.ErrNoEvents], and for one that breaks the rules of streams [events.ErrMisfiled].
func (c *Client) SearchEvents(ctx context.Context, q events.Query, o events.SearchOptions, found func(*events.Match) error) (*events.Result, error) {
	return c.inner().SearchEvents(ctx, q, o, found)
}
