package ledger

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/storage/block"
	"graven/internal/storage/flaw"
	"graven/internal/storage/index"
	"graven/internal/util/iox"
)

// Value is a stored value, ready to be read. Every byte that it hands out has
// been hashed again and belongs to the id that the ledger names.
type Value struct {
	size   uint64
	whole  []byte   // a value that lies in one artifact
	chunks *chunked // a chunked one

	// dataKey and salt are set if the value is encrypted. size and whole are then those of its plaintext.
	dataKey *encryption.DataKey
	salt    *[16]byte

	// These are set instead for the plaintext of a shared batch.
	sealed   *Value
	lineKeys *encryption.ValueKey
}

// StoredValue opens the value of an entry as it is stored, which for an encrypted value is its ciphertext.
func (w *View) StoredValue(e Entry) (*Value, error) {
	if !e.Live {
		return nil, errDeleted(&e)
	}
	return w.ledger.openVersion(storedEntry(&e), e.Place)
}

// StoredValueAt is [View.StoredValue] for a put or an append of record seq.
func (w *View) StoredValueAt(seq uint64, op *record.Op) (*Value, error) {
	if !op.HasValue() {
		return nil, errNoValue(op)
	}
	return w.ledger.openVersion(storedOp(seq, op), nil)
}

func errDeleted(e *Entry) error {
	return fmt.Errorf("key %s: %w: record %d deletes it", base.KeyText(e.Key), base.ErrNotFound, e.Seq)
}

func errNoValue(op *record.Op) error {
	return fmt.Errorf("op %s: %w: this kind of op has no value", op.Kind, base.ErrNotFound)
}

// openVersion opens the stored bytes of a version. place is where the index expects them, or nil.
func (l *Ledger) openVersion(s stored, place *index.ValuePlace) (*Value, error) {
	if by, _ := l.erasedBy(s); by != nil { // a damaged disposal must not withhold bytes that are intact
		return nil, by
	}
	if place != nil {
		p := block.Place{Class: place.Class, ID: s.value, Number: place.Number, Offset: place.Offset, Size: uint32(s.size)}
		if b, err := l.Blocks.ReadPlace(p); err == nil {
			return &Value{size: s.size, whole: b}, nil
		} else if errors.Is(err, block.ErrUnavailable) {
			return nil, l.Damaged(err)
		} // it may lie elsewhere too; if not, what is wrong is said below
	}
	v, err := l.Value(s.value, s.size, s.chunks)
	if stub, is := errors.AsType[*retention.ErasedError](err); is {
		return nil, l.explainStub(s, stub)
	}
	return v, err
}

// StoredValueOf is [View.StoredValueAt] for any version with the bytes of an op.
func (w *View) StoredValueOf(op *record.Op) (*Value, error) {
	if !op.HasValue() {
		return nil, errNoValue(op)
	}
	if err := w.ledger.checkDoomed(op.Value, op.Chunks); err != nil {
		return nil, err
	}
	return w.ledger.Value(op.Value, op.Size, op.Chunks)
}

func (l *Ledger) Value(id record.ID, size uint64, chunks *record.ID) (*Value, error) {
	if chunks != nil {
		c, err := l.Blocks.OpenValue(*chunks, id, size)
		if err != nil {
			return nil, l.DamagedIn(readOf(id), err)
		}
		return &Value{size: size, chunks: &chunked{c, l, id}}, nil
	}
	b, err := l.Artifact(id)
	if errors.Is(err, errNoArtifact) { // a record names it, so it must be there
		return nil, l.Report(readOf(id), err)
	}
	if err != nil {
		return nil, err
	}
	if uint64(len(b)) != size {
		return nil, flaw.Errorf("%w: value %v has %d bytes, its record says %d", base.ErrDamaged, flaw.Value(id), len(b), size)
	}
	return &Value{size: size, whole: b}, nil
}

// Size is the length of the value in bytes.
func (v *Value) Size() uint64 { return v.size }

// Prepare verifies the chunk that is so many chunks after the one with an offset, if there is one.
func (v *Value) Prepare(off int64, ahead int) {
	if v.chunks == nil {
		return
	}
	if v.dataKey != nil {
		off += encryption.Overhead
	}
	v.chunks.value.Prepare(off + int64(ahead)*int64(v.chunks.value.ChunkSize()))
}

// maxWhole bounds a value in memory. Its size is the word of whoever signs the log, who for a mirror
// is a stranger, and one chunk may stand in it any number of times.
const maxWhole = 256 << 20

// Bytes returns the whole value, which must not be changed. One of many megabytes is better
// written somewhere, with WriteTo; above 256 MiB the error is a [*base.LimitError].
func (v *Value) Bytes() ([]byte, error) {
	if v.chunks == nil {
		return v.whole, nil
	}
	if v.size > maxWhole {
		return nil, &base.LimitError{Field: "value in memory (read larger ones in parts)", Value: v.size, Limit: maxWhole}
	}
	b := bytes.NewBuffer(make([]byte, 0, v.size))
	_, err := v.WriteTo(b)
	return b.Bytes(), err
}

// WriteTo writes the whole value. Of a chunked value it writes each chunk once
// that chunk is verified, so after an error w holds a correct prefix.
func (v *Value) WriteTo(w io.Writer) (int64, error) {
	if v.chunks != nil && v.dataKey != nil {
		return v.decryptTo(w)
	}
	if v.chunks != nil {
		return v.chunks.WriteTo(w)
	}
	n, err := w.Write(v.whole)
	return int64(n), err
}

// ReadAt reads a range. Of a chunked value it reads and verifies only the
// chunks that the range touches.
func (v *Value) ReadAt(p []byte, off int64) (int, error) {
	if v.chunks != nil && v.dataKey != nil {
		return v.decryptAt(p, off)
	}
	if v.chunks != nil {
		return v.chunks.ReadAt(p, off)
	}
	return bytes.NewReader(v.whole).ReadAt(p, off)
}

// chunked reads a chunked value, and tells the ledger of the damage that it meets.
type chunked struct {
	value  *block.Value
	ledger *Ledger
	id     record.ID
}

func (c *chunked) ReadAt(p []byte, off int64) (int, error) {
	n, err := c.value.ReadAt(p, off)
	return n, c.ledger.DamagedIn(readOf(c.id), err)
}

func (c *chunked) WriteTo(w io.Writer) (int64, error) {
	to := &iox.ErrWriter{W: w}
	n, err := c.value.WriteTo(to)
	if to.Err != nil { // the caller's error says nothing about this vault
		return n, err
	}
	return n, c.ledger.DamagedIn(readOf(c.id), err)
}

// errNoArtifact is damage only if a record of this ledger names the artifact. A peer may ask for a newer one.
var errNoArtifact = errors.New("not in any block")

// Artifact reads an artifact of any class and hashes it again.
func (l *Ledger) Artifact(id record.ID) ([]byte, error) { return l.ArtifactBy(id, l.Blocks.Read) }

func (l *Ledger) ArtifactBy(id record.ID, read func(block.Ref, record.ID) ([]byte, error)) ([]byte, error) {
	if b, ok := l.Arriving.Load(id); ok {
		return b.([]byte), nil // hashed when it arrived
	}
	ref, ok, err := l.Blocks.LookupAny(id)
	if err != nil {
		return nil, l.Damaged(err)
	}
	if !ok {
		return nil, flaw.Errorf("%w: artifact %v is %w of vault %q", base.ErrDamaged, flaw.Value(id), errNoArtifact, l.Name)
	}
	b, err := l.orMoved(read(ref, id))
	if err != nil {
		return nil, l.DamagedIn(readOf(id), err)
	}
	return b, nil
}

// OpsOf gives the ops of a transaction's record and their lines. The op lines of
// a wide one are read and checked against the record.
func (l *Ledger) OpsOf(line []byte, seq uint64, tx *record.Tx) (ops []record.Op, lines [][]byte, err error) {
	if tx.Wide == nil {
		lines, err = record.InlineOps(line)
		ops = tx.Ops
	} else {
		var b []byte
		if b, err = l.Artifact(tx.Wide.Lines); err != nil {
			return nil, nil, fmt.Errorf("op lines of record %d: %w", seq, err)
		}
		ops, lines, err = tx.Wide.Open(b)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%w: op lines of record %d: %w", base.ErrDamaged, seq, err)
	}
	return ops, lines, nil
}
