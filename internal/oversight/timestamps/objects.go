package timestamps

import (
	"bytes"
	"context"
	"crypto"
	"encoding/hex"
	"fmt"
	"io"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/util/iox"
)

// objectKind says what the data of an object is.
type objectKind byte

const (
	groupObject      objectKind = iota // the lines of a group, without its commit line
	opLinesObject                      // the op lines of a wide transaction
	valueObject                        // a stored value
	checkpointObject                   // the text of the checkpoint at the end of a stamp
)

// object is something that an initial stamp covers.
type object struct {
	kind objectKind
	seq  uint64 // its record; for a group its first, and for a checkpoint its size
	id   record.ID
}

// objects are those of some groups, in order.
type objects []object

// A record has one spelling, and a quotation mark inside a string is escaped. So these find fields without a parser,
// which would cost a busy vault several times as much.
var (
	txFrame    = []byte(`{"v":1,"kind":"tx",`)
	blockFrame = []byte(`{"v":1,"kind":"block",`)
	wideField  = []byte(`,"wide":{"lines":"sha256:`)
	valueField = []byte(`value":"sha256:`)
	sizeField  = []byte(`","size":`) // follows the id of a value, but not that in a condition
)

const hexLength = 2 * len(record.ID{})

func (list objects) addGroup(w *ledger.View, g *ledger.Group) (objects, error) {
	list = append(list, object{groupObject, g.First, g.ID})
	for i, line := range g.Lines {
		if !bytes.HasPrefix(line, txFrame) {
			continue
		}
		seq := g.First + uint64(i)
		if bytes.HasSuffix(line, []byte("]}")) {
			list = list.addInline(seq, line)
			continue
		}
		ops, err := w.Ops(seq)
		if err != nil {
			return nil, err
		}
		_, rest, _ := bytes.Cut(line, wideField) // Ops has parsed the line
		list = append(list, object{opLinesObject, seq, idAt(rest)})
		for i := range ops {
			if ops[i].HasValue() {
				list = append(list, object{valueObject, seq, ops[i].Value})
			}
		}
	}
	return list, nil
}

func (list objects) addInline(seq uint64, line []byte) objects {
	for _, rest, found := bytes.Cut(line, valueField); found; _, rest, found = bytes.Cut(rest, valueField) {
		if len(rest) > hexLength && bytes.HasPrefix(rest[hexLength:], sizeField) {
			list = append(list, object{valueObject, seq, idAt(rest)})
		}
	}
	return list
}

// blockBytes returns the size of the blocks that a group records. Every large value has one.
func blockBytes(g *ledger.Group) (size uint64) {
	for _, line := range g.Lines {
		if !bytes.HasPrefix(line, blockFrame) {
			continue
		}
		if rec, err := record.Parse(line); err == nil {
			size += rec.Body.(*record.Block).Size
		}
	}
	return size
}

// idAt reads the hex digits of an id in a line that the vault has accepted.
func idAt(text []byte) (id record.ID) {
	_, _ = hex.Decode(id[:], text[:hexLength])
	return id
}

func (list objects) addCheckpoint(w *ledger.View, size uint64) (objects, error) {
	head, err := w.HeadAt(size)
	return append(list, object{checkpointObject, size, record.IDOf(head.Text())}), err
}

func (list objects) leaves() []byte {
	leaves := make([]byte, 0, len(list)*len(record.ID{}))
	for i := range list {
		leaves = append(leaves, list[i].id[:]...)
	}
	return leaves
}

// objectReader reads the data of objects. It is fastest in their order.
type objectReader struct {
	view  *ledger.View
	bytes uint64 // read so far

	seq uint64 // the transaction that was read last
	ops []record.Op
	by  map[record.ID]*record.Op
}

// digest hashes an object's data. end is a boundary of groups after the object.
func (r *objectReader) digest(ctx context.Context, h crypto.Hash, o object, end uint64) ([]byte, error) {
	state := h.New()
	count := iox.Count(func(n int) { r.bytes += uint64(n) })
	err := r.writeTo(iox.ContextWriter(ctx, io.MultiWriter(count, state)), o, end)
	return state.Sum(nil), err
}

func (r *objectReader) writeTo(out io.Writer, o object, end uint64) error {
	switch o.kind {
	case checkpointObject:
		head, err := r.view.HeadAt(o.seq)
		if err == nil {
			_, err = out.Write(head.Text())
		}
		return err
	case groupObject:
		for g, err := range r.view.Groups(o.seq, end) {
			for i := 0; err == nil && i < len(g.Lines); i++ {
				_, err = fmt.Fprintf(out, "%s\n", g.Lines[i])
			}
			return err
		}
	}
	if err := r.readOps(o.seq); err != nil {
		return err
	}
	if o.kind == opLinesObject {
		return r.writeOpLines(out)
	}
	value, err := r.view.StoredValueAt(o.seq, r.by[o.id])
	if err == nil {
		_, err = value.WriteTo(out)
	}
	return err
}

func (r *objectReader) readOps(seq uint64) (err error) {
	if r.seq == seq {
		return nil
	}
	if r.ops, err = r.view.Ops(seq); err != nil {
		return err
	}
	r.seq, r.by = seq, make(map[record.ID]*record.Op, len(r.ops))
	for i := range r.ops {
		if r.ops[i].HasValue() {
			r.by[r.ops[i].Value] = &r.ops[i]
		}
	}
	return nil
}

func (r *objectReader) writeOpLines(out io.Writer) (err error) {
	var line []byte
	for i := 0; err == nil && i < len(r.ops); i++ {
		if line, err = r.ops[i].Append(line[:0]); err == nil {
			_, err = out.Write(append(line, '\n'))
		}
	}
	return err
}
