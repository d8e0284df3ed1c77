package client

import (
	"context"
	"io"
	"iter"

	"graven/internal/client"
	"graven/internal/client/watch"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
)

type (
	// ListOptions say whether a list has Values, and Deleted keys.
	ListOptions = client.ListOptions
	// Item is a Key of a list, with its version, and its Content if that was asked for.
	Item = client.Item
	// FindOptions give the Size of a value, with which [Client.Find] also compares encrypted values.
	FindOptions = client.FindOptions
	// ProveOptions say what a proof must come with, such as the cosignatures of Witnesses.
	ProveOptions = client.ProveOptions
	// Proof is a verified result, and the File that shows it to others.
	Proof = client.Proof
	// WatchOptions give the position After which a watch resumes.
	WatchOptions = client.WatchOptions
	// Change is a new version of a Key, with its Position. It is a deletion unless it is Live.
	Change = watch.Change
	// WatchedEvent is an event of a watch, with its Position.
	WatchedEvent = watch.Event
)

// Get returns the version of a key that is in force now, or was at a moment. [ErrNotFound] and [ErrErased] are proven too.
// A value above 256 MiB is refused: read it with [Client.Lookup] and [Client.Value].
func (c *Client) Get(ctx context.Context, key []byte, at record.Moment) (*Found, error) {
	return c.inner().Get(ctx, key, at)
}

// Lookup is Get without the bytes of the value.
func (c *Client) Lookup(ctx context.Context, key []byte, at record.Moment) (*Found, error) {
	return c.inner().Lookup(ctx, key, at)
}

// Value streams the value of a version, of any size, and decrypts it if it is encrypted. It resumes after a lost connection.
// The bytes are verified only when the reader has returned [io.EOF].
func (c *Client) Value(ctx context.Context, key []byte, v proof.Version) io.ReadCloser {
	return c.inner().Value(ctx, key, v)
}

// List yields the keys of a range that have a value, all as of one moment, and proves that none is left out.
func (c *Client) List(ctx context.Context, s record.RangeSubject, o ListOptions) iter.Seq2[Item, error] {
	return c.inner().List(ctx, s, o)
}

// History returns all versions of a key up to a moment, deletes included, from the newest to the oldest.
func (c *Client) History(ctx context.Context, key []byte, at record.Moment) ([]proof.Version, error) {
	return c.inner().History(ctx, key, at)
}

// Authorship returns who wrote the transaction in a record, for whom it claims to act, when and why, all verified. Pass
// the Seq of a version or of an event. It requires a grant for the whole vault, and the role read or audit for the reason.
// An encrypted reason is decrypted, and one that is proven to be erased is no error. If the record is not a transaction,
// the error is [ErrNotFound].
func (c *Client) Authorship(ctx context.Context, seq uint64) (record.Authorship, error) {
	return c.inner().Authorship(ctx, seq)
}

// Find yields the puts and appends that wrote the value with a SHA-256, the oldest first. Each hit is proven, but only
// the server says that there are no others. The rows of tables are not searched. It requires the role audit.
func (c *Client) Find(ctx context.Context, value record.ID, o FindOptions) iter.Seq2[Hit, error] {
	return c.inner().Find(ctx, value, o)
}

// Follow yields the verified records of the log from a number on, and then waits for new ones, until ctx ends or there is
// an error. It resumes if the stream breaks. [Client.OpsOf] gives the ops of a transaction.
func (c *Client) Follow(ctx context.Context, from uint64) iter.Seq2[*proof.RecordProven, error] {
	return c.inner().Follow(ctx, from)
}

// Watch yields the changes of the keys under a prefix, by record and then by key, until ctx ends or there is an error. It
// proves that none is left out, and requires only the roles read and prove for the prefix. With those it yields each
// changed key's newest version. With the right to read history it yields every version, and says so in EveryVersion.
//
// To resume, pass the Position of the last change that you have handled. One of another prefix or vault is [ErrInvalid],
// or [ErrFuture] if it is beyond the log. The watch outlasts an outage of up to [Options.Patience].
func (c *Client) Watch(ctx context.Context, prefix []byte, o WatchOptions) iter.Seq2[*Change, error] {
	return c.inner().Watch(ctx, prefix, o)
}

// WatchEvents is [Client.Watch] for the events of a stream that match a query, in the order in which they were stored.
// It waits for a stream that does not exist yet, and skips events that are proven to be erased.
func (c *Client) WatchEvents(ctx context.Context, q events.Query, o WatchOptions) iter.Seq2[*WatchedEvent, error] {
	return c.inner().WatchEvents(ctx, q, o)
}

// OpsOf is [Client.Ops] for a record of any kind. Only a transaction has ops.
func (c *Client) OpsOf(ctx context.Context, r *proof.RecordProven) ([]record.Op, error) {
	return c.inner().OpsOf(ctx, r)
}

// Record returns a record of the log.
func (c *Client) Record(ctx context.Context, seq uint64) (*proof.RecordProven, error) {
	return c.inner().Record(ctx, seq)
}

// Prove asks for a proof of a subject, as [proof.Result.Subject] writes it. Of a time behind
// which the log has no record yet, the proof is about now.
func (c *Client) Prove(ctx context.Context, subject string, o ProveOptions) (*Proof, error) {
	return c.inner().Prove(ctx, subject, o)
}
