package filetree

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"
	"time"

	"graven/cmd/graven/internal/files/treemeta"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
)

// Reader reads a vault, local or remote. Its methods are those of [ledger.View].
type Reader interface {
	Get(key []byte) (ledger.Entry, error)
	List(q ledger.Query) iter.Seq2[ledger.Entry, error]
	// WriteValue writes the verified value of e to w.
	WriteValue(w io.Writer, e ledger.Entry) error
}

// Source is a vault to export from, at one position.
type Source interface {
	Reader
	// ListToRead is List for a caller that reads the value of each entry before it takes the next.
	ListToRead(q ledger.Query) iter.Seq2[ledger.Entry, error]
	// EverHeld reports whether any version of key has this value, also one after the position. value and
	// size are those of the plaintext.
	EverHeld(key []byte, value record.ID, size uint64) bool
}

// Vault is a vault to import into.
type Vault interface {
	Reader
	// Keeps reports whether a version is neither erased nor deleted through S3. A missing value is an error.
	Keeps(e ledger.Entry) (bool, error)
	// StateOf says where a version is, or returns "" if that is unknown. It reads no value.
	StateOf(e ledger.Entry) retention.State
	// ErasedSince returns the erased versions of a key that were written after a time, as far as the caller may know them.
	// If the key is deleted, last is its last value if that is shredded, whenever it was written.
	ErasedSince(key []byte, since time.Time) (erased []ledger.Entry, last *ledger.Entry)
	// Committed reports whether Commit has written a record.
	Committed(seq uint64) bool
	// Stage reads a value for a later commit. It may call progress with each number of bytes read.
	// It returns a [*RefusedError] if the vault takes no value for this key.
	Stage(ctx context.Context, key []byte, r io.Reader, progress func(n int)) (Content, error)
	// Commit applies the changes in one transaction. It returns a [*RefusedError] if the vault might
	// accept some of them without the others.
	Commit(ctx context.Context, changes []Change) error
	// Admits returns the error that Commit would return because of a grant or the vault policy. It
	// writes nothing and does not use the values.
	Admits(ctx context.Context, changes []Change) error
	// WriteOnce reports whether the vault policy is known to make key write-once.
	WriteOnce(key []byte) bool
}

// Content is a staged value.
type Content interface {
	ID() record.ID
	Size() uint64
	Discard()
}

// unread stands for a value in a dry run.
type unread struct{}

func (unread) ID() record.ID { return record.ID{} }
func (unread) Size() uint64  { return 0 }
func (unread) Discard()      {}

// Change is a put, or a delete if Value is nil.
type Change struct {
	Key   []byte
	Value Content
	Type  string
	If    *record.Cond
}

// A RefusedError says that a vault refused a transaction because of one of its changes.
type RefusedError struct{ Err error }

func (e *RefusedError) Error() string { return e.Err.Error() }
func (e *RefusedError) Unwrap() error { return e.Err }

// recorded is a metadata entry with the seq of the part that holds it.
type recorded struct {
	treemeta.Entry
	seq uint64
}

// readPart returns the entries of a part. An erased part has none.
func readPart(r Reader, part ledger.Entry) ([]treemeta.Entry, error) {
	if part.Size > treemeta.MaxSize+encryption.Overhead {
		return nil, &partError{fmt.Errorf("it has %d bytes, the limit is %d", part.Size, treemeta.MaxSize)}
	}
	var text bytes.Buffer
	if err := r.WriteValue(&text, part); errors.Is(err, retention.ErrErased) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	if text.Len() > treemeta.MaxSize {
		return nil, &partError{fmt.Errorf("it has %d bytes, the limit is %d", text.Len(), treemeta.MaxSize)}
	}
	entries, err := treemeta.Parse(text.Bytes())
	if err != nil {
		return nil, &partError{err}
	}
	return entries, nil
}

// partError says that a part was read but cannot be used.
type partError struct{ err error }

func (e *partError) Error() string { return "the metadata cannot be used: " + e.err.Error() }
func (e *partError) Unwrap() error { return e.err }

// BadName says why a key, without its prefix, cannot be a path below a folder; "" if it can.
func BadName(name string) string {
	switch {
	case name == "":
		return "the key equals the prefix, which leaves no file name"
	case strings.ContainsRune(name, 0):
		return "a file name cannot contain a NUL byte"
	case strings.HasPrefix(name, "/"):
		return "the path begins with /"
	}
	for part := range strings.SplitSeq(name, "/") {
		switch {
		case part == "":
			return "the path has an empty component"
		case part == ".", part == "..":
			return "the path has the component " + part
		case len(part) > 255:
			return "a path component is longer than 255 bytes"
		}
	}
	return ""
}

// meter counts bytes for a progress display. Whatever happens to a file, it counts with the size
// that went into the total.
type meter struct {
	show        func(files int, done, total int64) // may be nil
	files       int
	done, total int64
	size, read  int64 // of the current file
}

func (m *meter) begin(size int64) { m.size, m.read = size, 0 }

func (m *meter) add(n int) {
	m.read = min(m.read+int64(n), m.size)
	if m.show != nil {
		m.show(m.files, m.done+m.read, m.total)
	}
}

func (m *meter) end() {
	m.files++
	m.done += m.size
	m.begin(0)
	m.add(0)
}
