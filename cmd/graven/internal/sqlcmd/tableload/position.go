package tableload

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"graven/cmd/graven/internal/sqlcmd/tabular"
	"graven/internal/engine/base"
	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
)

const createPositions = `CREATE TABLE IF NOT EXISTS graven_loads (table_name text, load_number bigint, source text NOT NULL,
	row_count bigint NOT NULL, digest text NOT NULL, complete boolean NOT NULL, table_oid bigint NOT NULL, PRIMARY KEY (table_name, load_number))`

// ofTable selects the loads of the table named $1. They include those under a name that it no longer has.
const ofTable = " WHERE (table_name = $1 OR table_oid = to_regclass($1)::oid::bigint AND to_regclass(table_name) IS NULL)"

// position is one row of graven_loads, and what must be done before it is first saved.
type position struct {
	table    string // its name at the first batch
	number   int64
	source   string
	rows     int64
	digest   string
	complete bool

	noTable bool // graven_loads did not exist; another load may have created it since
	forget  bool // the earlier loads of this table are gone
}

// findPosition compares the file with the earlier loads of the table, and decides where to begin.
func (l *Load) findPosition(ctx context.Context) error {
	var earlier []position
	err := l.query(ctx, func(row []any) {
		p := position{}
		p.number, _ = row[0].(int64)
		p.source, _ = row[1].(string)
		p.rows, _ = row[2].(int64)
		p.digest, _ = row[3].(string)
		p.complete, _ = row[4].(bool)
		p.table, _ = row[5].(string)
		if l.position.number = p.number + 1; p.rows > 0 {
			earlier = append(earlier, p)
		}
	}, "SELECT load_number, source, row_count, digest, complete, table_name FROM graven_loads"+ofTable+" ORDER BY load_number", l.Table())
	l.position.table, l.position.number = l.Table(), max(l.position.number, 1)
	if l.position.noTable = err != nil && sqlstate.Of(err) == sqlstate.UndefinedTable; l.position.noTable {
		return nil
	} else if err != nil || len(earlier) == 0 {
		return err
	}
	// A table that was dropped or emptied has nothing that could be doubled.
	if n, err := l.countRows(ctx, 1); err != nil || n == 0 {
		l.position.forget = true
		return err
	}
	if l.opts.Again {
		return nil
	}
	match, err := l.longestMatch(ctx, earlier)
	if err != nil {
		return err
	}
	for _, p := range slices.Backward(earlier) {
		if p.source != l.opts.Source {
			continue
		}
		// Standard input has no name, so other data on it is a change only if the last load did not finish.
		if match.rows < l.Rows && !sameRows(p.digest, match.digest) && (p.source != "" || !p.complete) {
			fewer := ""
			if l.Rows < p.rows {
				fewer = "; the loaded rows stay, so remove an unwanted one, such as a total, with DELETE instead"
			}
			return tabular.Errorf(0, "", "the file or the flags have changed: its first %d rows are not those that were loaded from it into %s; "+
				"restore those rows and flags to resume, or set --again to add every row of the file%s", p.rows, l.Table(), fewer)
		}
		break
	}
	if match.rows == 0 {
		return nil
	}
	if match.complete && match.rows < l.Rows && (match.source != l.opts.Source || match.source == "") && !l.opts.Resume {
		return tabular.Errorf(0, "", "the first %d rows equal those of an earlier load into %s; set --resume to skip them, or --again to add them again", match.rows, l.Table())
	}
	if n, err := l.countRows(ctx, match.rows); err != nil {
		return err
	} else if n < match.rows && !l.opts.Resume {
		return tabular.Errorf(0, "", "an earlier load added %d of this file's rows, but %s has only %d now; if the others were deleted or erased on purpose, "+
			"set --resume to skip them; otherwise empty the table, or set --again to add every row of the file", match.rows, l.Table(), n)
	}
	l.position, l.Loaded = match, match.rows
	return nil
}

// countRows counts the table's rows, up to a limit.
func (l *Load) countRows(ctx context.Context, limit int64) (n int64, err error) {
	if l.Create != "" {
		return 0, nil
	}
	err = l.query(ctx, func(row []any) { n = row[0].(int64) }, "SELECT count(*) FROM (SELECT 1 FROM "+l.Table()+" LIMIT $1) AS t", limit)
	return n, err
}

// longestMatch returns the earlier load that has brought the most rows of the file's beginning. An
// unfinished load of the same source comes first, because it may repeat a finished one on purpose.
func (l *Load) longestMatch(ctx context.Context, earlier []position) (match position, err error) {
	byRows, most := map[int64][]position{}, int64(0)
	for _, p := range earlier {
		byRows[p.rows], most = append(byRows[p.rows], p), max(most, p.rows)
	}
	h, enough := newRowHash(l.columns), errors.New("enough")
	_, err = each(ctx, l, "comparing", l.convert, func(converted sql.CopyRow) error {
		h.add(converted)
		for _, p := range byRows[h.rows] {
			if !h.matches(p.digest) {
				continue
			}
			if match = p; !p.complete && p.source == l.opts.Source {
				return enough
			}
		}
		if h.rows == most {
			return enough
		}
		return nil
	})
	if errors.Is(err, enough) {
		err = nil
	}
	return match, err
}

// preparePositions makes graven_loads ready, in the first transaction.
func (l *Load) preparePositions(ctx context.Context) error {
	switch {
	case l.position.noTable:
		return l.exec(ctx, createPositions)
	case l.position.forget:
		return l.exec(ctx, "DELETE FROM graven_loads"+ofTable+" AND load_number < $2", l.Table(), l.position.number)
	}
	return nil
}

// savePosition fails if another load has moved the position, as one through the same server can.
func (l *Load) savePosition(ctx context.Context, h *rowHash, complete bool) error {
	tag, err := l.opts.Writer.Exec(ctx, `INSERT INTO graven_loads VALUES ($1, $2, $3, $4, $5, $6, $7::text::regclass::oid::bigint) ON CONFLICT (table_name, load_number)
		DO UPDATE SET source = excluded.source, row_count = excluded.row_count, digest = excluded.digest, complete = excluded.complete,
		table_oid = excluded.table_oid WHERE graven_loads.row_count = $8`,
		l.position.table, l.position.number, l.opts.Source, h.rows, h.sum(), complete, l.Table(), l.position.rows)
	if l.position.rows = h.rows; err == nil && tag != "INSERT 0 1" {
		return fmt.Errorf("%w: another load has written to %s since this one began", base.ErrConflict, l.Table())
	}
	return err
}

// LastLine returns the line after which the load skips the rest of the file, or 0.
func (l *Load) LastLine() int { return l.opts.LastLine }
