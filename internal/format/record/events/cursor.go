package events

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"time"
)

// ErrCursor means that a search cannot resume at a cursor, because that is malformed or of another stream.
var ErrCursor = errors.New("invalid cursor")

// Cursor is the place of an event in the order of a search for the newest: by descending time, key and line. Nothing that arrives
// later changes it. docs/spec/services.md §54.4 has its text.
type Cursor struct {
	Time   time.Time
	Key    []byte // of the event's batch
	Number int    // of its line in the batch, from 1
}

const cursorVersion, cursorHead, cursorSum = 1, 1 + 8 + 4, 4

// String returns the cursor's text, which is safe in a URL.
func (c *Cursor) String() string {
	b := binary.BigEndian.AppendUint64([]byte{cursorVersion}, uint64(c.Time.UnixNano()))
	b = append(binary.BigEndian.AppendUint32(b, uint32(c.Number)), c.Key...)
	sum := sha256.Sum256(b) // a cursor that was cut or mistyped must not name another place
	return base64.RawURLEncoding.EncodeToString(append(b, sum[:cursorSum]...))
}

// ParseCursor reads the text of a cursor of a stream. The error matches [ErrCursor].
func ParseCursor(text, stream string) (*Cursor, error) {
	malformed := fmt.Errorf("%w: it is malformed; pass the cursor of the previous page unchanged", ErrCursor)
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(b) <= cursorHead+cursorSum {
		return nil, malformed
	}
	nanos, number := binary.BigEndian.Uint64(b[1:]), binary.BigEndian.Uint32(b[9:])
	c := &Cursor{Time: time.Unix(0, int64(nanos)).UTC(), Key: b[cursorHead : len(b)-cursorSum], Number: int(number)}
	switch {
	case c.String() != text, nanos >= maxSeconds*1e9, number == 0, number > MaxBatch:
		return nil, malformed
	case !bytes.HasPrefix(c.Key, []byte(KeyPrefix(stream))):
		return nil, fmt.Errorf("%w: it belongs to another stream than %q", ErrCursor, stream)
	case !bytes.HasPrefix(c.Key, []byte(KeyPrefix(stream)+c.Time.Format(hourLayout)+"/")):
		return nil, malformed
	}
	return c, nil
}

// Precedes reports whether a search for the newest delivers the cursor's event before that of another.
func (c *Cursor) Precedes(other *Cursor) bool {
	return cmp.Or(c.Time.Compare(other.Time), bytes.Compare(c.Key, other.Key), cmp.Compare(c.Number, other.Number)) > 0
}
