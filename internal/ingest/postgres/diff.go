package postgres

import (
	"context"
	"crypto/sha256"
	"encoding/binary"

	"graven/internal/ingest"
)

type digest [16]byte

func digestOf(values []*string) digest {
	var text []byte
	for _, v := range values {
		if v == nil {
			text = append(text, 0)
		} else {
			text = append(binary.AppendUvarint(text, uint64(len(*v))+1), *v...)
		}
	}
	sum := sha256.Sum256(text)
	return digest(sum[:])
}

// rowSet is the rows of a ledger table, as digests by key. The two sides sort by different collations, so they cannot be
// merged as they are read.
type rowSet struct {
	table *table
	rows  map[digest]heldRow
}

type heldRow struct {
	row   digest
	count int32 // more than one only in a table without a key
}

func (t *table) ledgerQuery() string { return "SELECT " + t.columnList() + " FROM " + t.sqlName() }

func readRowSet(ctx context.Context, db *ingest.DB, t *table) (rowSet, error) {
	s := rowSet{t, map[digest]heldRow{}}
	return s, db.Query(ctx, func(row []*string) error {
		key := digestOf(t.keyOf(row))
		s.rows[key] = heldRow{digestOf(row), s.rows[key].count + 1}
		return nil
	}, t.ledgerQuery())
}

// take removes the row with the key of the given one. It reports whether there was one, and whether it had the same values.
func (s rowSet) take(row []*string) (found, same bool) {
	if len(s.rows) == 0 {
		return false, false
	}
	key := digestOf(s.table.keyOf(row))
	held, found := s.rows[key]
	if held.count--; held.count > 0 {
		s.rows[key] = held
	} else {
		delete(s.rows, key)
	}
	return found, found && held.row == digestOf(row)
}

// storedRow is a row with its key in the ledger, which is valid until the table is rewritten.
type storedRow struct {
	key    *string
	values []*string
}

func (r storedRow) where(_ []*string, args *arguments) string {
	return " WHERE graven_key = " + args.add(r.key)
}

// rest passes the rows that were not taken to give.
func (s rowSet) rest(ctx context.Context, db *ingest.DB, give func(storedRow) error) error {
	if len(s.rows) == 0 {
		return nil
	}
	return db.Query(ctx, func(row []*string) error {
		if found, _ := s.take(row[1:]); found {
			return give(storedRow{row[0], row[1:]})
		}
		return nil
	}, "SELECT graven_key, "+s.table.columnList()+" FROM "+s.table.sqlName())
}
