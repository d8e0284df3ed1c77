package federation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/lanes"
	"graven/internal/maintenance/filing"
	"graven/internal/util/syncx"
)

// A transaction has at most batchKeys keys, and is closed once its values have batchBytes. workers keys are read at a time.
const (
	batchKeys  = 128
	batchBytes = 8 << 20
	workers    = 8
)

// Writer writes to the vault that receives the values. Stage and Admits are called concurrently.
type Writer interface {
	// Stage reads the value of a key, or its custody record, to its end.
	Stage(ctx context.Context, key []byte, r io.Reader) (Staged, error)
	// Admits returns the error with which the vault's policy would refuse a put of the key.
	Admits(key []byte) error
	// Commit makes the writes in one transaction, and returns the number of its record.
	Commit(ctx context.Context, writes []Write) (seq uint64, err error)
}

// Staged is a value on its way into a transaction.
type Staged interface{ Discard() }

// Write is a put, or an append if it has no key.
type Write struct {
	Key   []byte
	Value Staged
	Type  string
	If    *record.Cond
}

// Fetch copies values from a source into a vault. Call one of its methods, once.
type Fetch struct {
	Source *client.Client
	// Into and Writer are the same vault.
	Into   Vault
	Writer Writer
	// Rules are that vault's. A copy that they bind to an encrypted class does not need Decrypt.
	Rules filing.Rules
	// Examine reports whether the copy that record seq wrote has the class and the data subject that Writer would give it.
	// It returns the error of a read if the copy is erased or missing. It is called concurrently, and may be nil.
	Examine func(key []byte, seq uint64) (filed bool, err error)

	// Reference stores only the proof of each value.
	Reference bool
	// Overwrite also replaces values that did not come from the same key of the source.
	Overwrite bool
	// Decrypt allows copying the plaintext of a value that the source encrypts.
	Decrypt bool
	// Report is called for each key in order, once its outcome is durable. An error ends the fetch.
	Report func(Outcome) error

	source, into reader
	consistent   sync.Map // checkpoints of earlier fetches that the source has extended; kept for one batch
}

// Outcome is what happened to one key.
type Outcome struct {
	// Key is the name in the source, and As that of the copy.
	Key, As []byte
	// Version is the source's.
	Version proof.Version
	// Seq is the record that wrote the copy, now or earlier. It is 0 if the key was skipped.
	Seq       uint64
	Unchanged bool
	Reference bool
	// Hidden is true if the source did not let the caller see whether it had fetched the value itself.
	Hidden bool
	// Skipped says why the key was not copied. It matches [ErrExists], [ErrEncrypted], [ErrBadCustody], or one of
	// retention.ErrErased, retention.ErrNoKey, base.ErrDenied, base.ErrInvalid and base.ErrLimit.
	Skipped error
}

// Reasons for which a key is skipped.
var (
	ErrExists    error = &kindError{"your vault has a value under this key that did not come from this key of the source", base.ErrConflict}
	ErrEncrypted error = &kindError{"the source encrypts this value, and a copy would be outside that protection", base.ErrInvalid}
)

// SourceError is a failure of the source, as opposed to one of the vault that receives the values.
type SourceError struct{ Err error }

func (e *SourceError) Error() string { return e.Err.Error() }
func (e *SourceError) Unwrap() error { return e.Err }

func fromSource(err error) error {
	if err == nil {
		return nil
	}
	return &SourceError{err}
}

// Key copies the present value of one key. It returns the position of the source that it read.
func (f *Fetch) Key(ctx context.Context, key, as []byte) (at uint64, err error) {
	f.source.Vault, f.into.Vault = Served(f.Source), f.Into
	version, _, err := f.source.lookup(ctx, key)
	if err != nil {
		return 0, fromSource(err)
	}
	at = f.position()
	return at, f.batch(ctx, []*item{{Outcome: Outcome{Key: key, As: as, Version: version}}})
}

// Prefix copies all keys that begin with prefix, as of the source's newest known checkpoint. In the names of the
// copies, as replaces prefix. The source's records of its lanes are left out unless prefix names them. It returns the
// position of the source that it read.
func (f *Fetch) Prefix(ctx context.Context, prefix, as []byte) (at uint64, err error) {
	f.source.Vault, f.into.Vault = Served(f.Source), f.Into
	if err := f.Source.Update(ctx); err != nil {
		return 0, fromSource(err)
	}
	at = f.position()
	var items []*item
	var size uint64
	for listed, err := range f.Source.List(ctx, record.RangeSubject{Prefix: prefix, At: at}, client.ListOptions{}) {
		if err != nil {
			return at, fromSource(err)
		}
		if lanes.Reserved(listed.Key) && !lanes.AsksForReserved(prefix) {
			continue
		}
		name := append(as[:len(as):len(as)], listed.Key[len(prefix):]...)
		items = append(items, &item{Outcome: Outcome{Key: listed.Key, As: name, Version: client.VersionOf(listed.Present)}, at: at})
		if !f.Reference {
			size += listed.Size
		}
		if len(items) == batchKeys || size >= batchBytes {
			if err := f.batch(ctx, items); err != nil {
				return at, err
			}
			items, size = nil, 0
		}
	}
	return at, f.batch(ctx, items)
}

func (f *Fetch) position() uint64 {
	head, _ := f.Source.Checkpoint()
	return head.Size - 1
}

// batch copies keys in one transaction. After an error, none of them is written.
func (f *Fetch) batch(ctx context.Context, items []*item) error {
	f.consistent.Clear()
	defer func() {
		for _, it := range items {
			it.discard()
		}
	}()
	if err := f.prepareAll(ctx, items); err != nil {
		return err
	}
	var writes []Write
	for _, it := range items {
		writes = append(writes, it.writes...)
	}
	var seq uint64
	if len(writes) > 0 {
		var err error
		if seq, err = f.Writer.Commit(ctx, writes); err != nil {
			return err
		}
	}
	for _, it := range items {
		if len(it.writes) > 0 {
			it.Seq, it.writes = seq, nil
		}
	}
	for _, it := range items {
		if err := f.Report(it.Outcome); err != nil {
			return err
		}
	}
	return nil
}

func (f *Fetch) prepareAll(ctx context.Context, items []*item) error {
	return syncx.Each(ctx, workers, items, func(ctx context.Context, it *item) error {
		err := f.prepare(ctx, it)
		if skips(err) {
			it.Skipped = err
			it.discard()
		} else if err != nil {
			return fmt.Errorf("key %q: %w", it.Key, err)
		}
		return nil
	})
}

// skips reports whether an error concerns only one key.
func skips(err error) bool {
	if errors.Is(err, client.ErrLie) {
		return false
	}
	for _, reason := range []error{ErrExists, ErrEncrypted, ErrBadCustody, errName, errReserved, errRefused, errShared, retention.ErrErased, retention.ErrNoKey, client.ErrUnproven} {
		if errors.Is(err, reason) {
			return true
		}
	}
	return false
}
