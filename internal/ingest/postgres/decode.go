package postgres

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pglogrepl"
)

// relation is the stream's description of a table. Each message is a new one.
type relation = pglogrepl.RelationMessage

// Kinds of change.
const (
	inserted = iota
	updated
	deleted
	truncated
)

// change is one change of a row or a table.
type change struct {
	kind      int
	relation  *relation
	partition uint32    // under a root, the OID of the partition if the stream has just described it; otherwise 0
	old       []*string // the row's replica identity before; nil if that is unchanged
	wholeOld  bool      // old has all columns
	row       []*string
	unchanged []bool // of row: values in TOAST storage that were not sent; nil: there are none
}

// event is a source transaction, a part of a very large one, or only a position.
type event struct {
	xid       uint32
	committed time.Time
	commit    pglogrepl.LSN // where its commit record begins; 0 for a position
	end       pglogrepl.LSN // where that ends; 0 if more changes follow
	first     int           // how many changes of the transaction came before these
	changes   []change
	size      int  // of the messages, in bytes
	refusals  int  // how often it did not fit the ledger's rows
	defined   bool // the tables fit its changes
	claims    []claim
	undone    bool            // the next part begins by removing a row that this one inserts
	tables    map[uint32]bool // of a part: those that its whole transaction changes; nil: not known
}

// A transaction beyond these sizes is not held in memory. It is far beyond what one record takes.
const (
	maxEventChanges = 250_000
	maxEventBytes   = 128 << 20
)

// decoder turns the messages of pgoutput's protocol version 1 into events.
type decoder struct {
	relations map[uint32]*relation
	open      *event // nil between transactions
	described uint32 // the last table that was described since the last change
}

var errOrder = errors.New("a change outside a transaction, or of a table that was not described")

// parse is pglogrepl's, which trusts the lengths in a message.
func parse(data []byte) (_ pglogrepl.Message, err error) {
	defer func() {
		if recover() != nil {
			err = fmt.Errorf("a message of %d bytes ends too early", len(data))
		}
	}()
	return pglogrepl.Parse(slices.Clip(data))
}

// decode returns an event if the message completes one.
func (d *decoder) decode(data []byte) (*event, error) {
	message, err := parse(data)
	if err != nil {
		return nil, err
	}
	switch m := message.(type) {
	case *pglogrepl.BeginMessage:
		d.open = &event{xid: m.Xid, committed: m.CommitTime, commit: m.FinalLSN}
	case *pglogrepl.RelationMessage:
		d.relations[m.RelationID], d.described = m, m.RelationID
	case *pglogrepl.TypeMessage, *pglogrepl.OriginMessage:
	case *pglogrepl.LogicalDecodingMessage:
		if m.Transactional && m.Prefix == claimPrefix && d.open != nil {
			d.open.addClaim(m.Content)
		}
		return nil, nil
	case *pglogrepl.InsertMessage:
		err = d.add(inserted, m.RelationID, 0, nil, m.Tuple)
	case *pglogrepl.UpdateMessage:
		err = d.add(updated, m.RelationID, m.OldTupleType, m.OldTuple, m.NewTuple)
	case *pglogrepl.DeleteMessage:
		err = d.add(deleted, m.RelationID, m.OldTupleType, m.OldTuple, nil)
	case *pglogrepl.TruncateMessage:
		for _, oid := range m.RelationIDs {
			err = errors.Join(err, d.add(truncated, oid, 0, nil, nil))
		}
	case *pglogrepl.CommitMessage:
		e := d.open
		if d.open = nil; e == nil {
			return nil, errOrder
		}
		e.end = m.TransactionEndLSN
		return e, nil
	default:
		err = fmt.Errorf("a message of the unexpected type %q", data[0])
	}
	e := d.open
	if err != nil || e == nil {
		return nil, err
	}
	if e.size += len(data); len(e.changes) < maxEventChanges && e.size < maxEventBytes {
		return nil, nil
	}
	d.open = &event{xid: e.xid, committed: e.committed, commit: e.commit, first: e.first + len(e.changes), claims: slices.Clip(e.claims)}
	return e, nil
}

func (d *decoder) add(kind int, oid uint32, oldType uint8, old, row *pglogrepl.TupleData) error {
	c := change{kind: kind, relation: d.relations[oid], wholeOld: oldType == pglogrepl.UpdateMessageTupleTypeOld}
	if d.open == nil || c.relation == nil {
		return errOrder
	}
	if kind != truncated && d.described != oid { // a partition's first change follows descriptions of the root and of itself
		c.partition = d.described
	}
	d.described = 0
	c.old, _ = values(old, nil)
	c.row, c.unchanged = values(row, c.old)
	if n := len(c.relation.Columns); c.row != nil && len(c.row) != n || c.old != nil && len(c.old) != n {
		return fmt.Errorf("a row of table %s does not have the %d columns that the stream has announced", c.relation.RelationName, n)
	}
	d.open.changes = append(d.open.changes, c)
	return nil
}

// values reads a tuple. It takes an unchanged value from the old row if that has it.
func values(tuple *pglogrepl.TupleData, old []*string) (row []*string, unchanged []bool) {
	if tuple == nil {
		return nil, nil
	}
	row = make([]*string, len(tuple.Columns))
	for i, c := range tuple.Columns {
		switch {
		case c.DataType == pglogrepl.TupleDataTypeText:
			row[i] = new(string(c.Data))
		case c.DataType != pglogrepl.TupleDataTypeToast:
		case i < len(old) && old[i] != nil:
			row[i] = old[i]
		default:
			if unchanged == nil {
				unchanged = make([]bool, len(row))
			}
			unchanged[i] = true
		}
	}
	return row, unchanged
}
