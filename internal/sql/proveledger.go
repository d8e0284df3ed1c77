package sql

import (
	"bytes"
	"cmp"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/format/proof"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

// ledgerProofs are the proofs in a file of rows.
type ledgerProofs struct {
	schema, list []byte
	within       bool     // the position is inside a group that changed the rows or their table afterwards
	earlier      [][]byte // as in proven.MakeWithin
	at           uint64   // the position that the file shows
}

// proveInLedger proves the key of a table's definition, and a range of its rows, at the position of asked.
// With errLogGrew, only the position of the result is valid.
func (s *Session) proveInLedger(asked tables.View, table []byte, rows ledger.Query) (*ledgerProofs, error) {
	end, err := committed(s.db.view(), asked)
	if err != nil {
		return nil, err
	}
	end = tables.NewReader(end, false).View
	p, definition := &ledgerProofs{}, ledger.Query{From: table, To: tables.After(table)}
	var again [][]byte
	if end.Seq() > asked.Seq() {
		if asked, err = end.At(asked.Seq()); err != nil { // so that both have one checkpoint
			return nil, tables.LedgerError(err)
		}
		_, redefined, err := writtenSince(asked, end, definition)
		if err != nil {
			return nil, err
		}
		if again, p.within, err = writtenSince(asked, end, rows); err != nil {
			return nil, err
		}
		p.within = p.within || redefined
	}
	if p.at = end.Seq(); p.within {
		p.at = asked.Seq()
	}
	// A server proves each part under its newest checkpoint, and a file must have only one.
	const attempts = 3
	for range attempts {
		if p.within {
			p.schema, err = asked.ProveKey(table)
		} else {
			p.schema, err = end.ProveList(definition)
		}
		if err == nil {
			p.list, err = end.ProveList(rows)
		}
		p.earlier = nil
		for last, size := p.list, 0; err == nil && sameCheckpoint(p.schema, last); {
			switch size += len(last); {
			case !p.within || len(p.earlier) == len(again):
				return p, nil
			case s.ctx.Err() != nil:
				return nil, canceled(s.ctx)
			case size > proof.MaxFile/2:
				return nil, sqlstate.New(sqlstate.LimitExceeded, "%d rows of the range changed again in the commit of record %d, and only %d of their proofs fit one file; prove smaller ranges", len(again), asked.Seq(), len(p.earlier))
			}
			last, err = asked.ProveKey(again[len(p.earlier)])
			p.earlier = append(p.earlier, last)
		}
		if err != nil {
			return nil, tables.LedgerError(err)
		}
	}
	return p, errLogGrew
}

var errLogGrew = sqlstate.New(sqlstate.NotInState, "the server's log grew during each attempt to fetch the parts of the proof; run the query through the server's SQL port, for example with psql")

// proveOnServer returns the server's proof for a query, if that is about the given range and position. An honest
// server can read another range, because it does not have the session's settings.
func (s *Session) proveOnServer(query string, t *tables.Table, from, to []byte, at uint64) (any, error) {
	server, can := s.db.ledger.(serverLedger)
	if !can {
		return nil, errLogGrew
	}
	file, rows, err := server.ProveRows(query)
	if err != nil {
		return nil, tables.LedgerError(err)
	}
	prefix := string(t.RowPrefix(0))
	end := prefix + rows.To
	if rows.To == "" {
		end = string(tables.After([]byte(prefix)))
	}
	if rows.Table != t.Name || prefix+rows.From != string(from) || end != string(to) || cmp.Or(rows.At, rows.Checkpoint.Size-1) != at {
		return nil, errLogGrew
	}
	return string(file), nil
}

// writtenSince returns the keys of a range that were written both up to the position of asked, and after it up to that
// of end. changed reports whether the two positions have different live versions.
func writtenSince(asked, end tables.View, q ledger.Query) (keys [][]byte, changed bool, err error) {
	q.Deleted = true
	wasLive := map[string]bool{}
	for e, err := range asked.List(q) {
		if err != nil {
			return nil, false, tables.LedgerError(err)
		}
		wasLive[string(e.Key)] = e.Live
	}
	for e, err := range end.List(q) {
		if err == nil && e.Seq == 0 { // a server's list does not say which record deleted a key
			for newest, failed := range end.History(e.Key) {
				e.Seq, err = newest.Seq, failed
				break
			}
		}
		if err != nil {
			return nil, false, tables.LedgerError(err)
		}
		if live, existed := wasLive[string(e.Key)]; e.Seq > asked.Seq() {
			if changed = changed || live || e.Live; existed {
				keys = append(keys, slices.Clone(e.Key))
			}
		}
	}
	return keys, changed, nil
}

// sameCheckpoint reports whether two proof files have the same one, whoever has signed it.
func sameCheckpoint(a, b []byte) bool {
	text := func(file []byte) []byte {
		_, note, _ := bytes.Cut(file, []byte("\n\n"))
		body, _, _ := bytes.Cut(note, []byte("\n\n"))
		return body
	}
	return bytes.Equal(text(a), text(b))
}
