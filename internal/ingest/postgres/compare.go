package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/jackc/pglogrepl"

	"graven/internal/engine/base"
	"graven/internal/ingest"
	"graven/internal/util/timex"
)

// Kinds of [Difference].
const (
	OnlyInSource = "only_in_source"
	OnlyInLedger = "only_in_ledger"
	Changed      = "changed"
	Definition   = "definition" // the rows were not compared
)

// Difference is a row, or a table, in which the source differs from the ledger.
type Difference struct {
	Table  string             `json:"table"`
	Kind   string             `json:"difference"`
	Key    []string           `json:"key,omitempty"` // the columns that identify the row
	Source map[string]*string `json:"source,omitempty"`
	Ledger map[string]*string `json:"ledger,omitempty"`
	Detail string             `json:"detail,omitempty"`

	Columns []string `json:"-"` // in their order
}

// Comparison sums up a [Compare].
type Comparison struct {
	Tables      int    `json:"tables"`
	Rows        int64  `json:"rows"`
	Differences int64  `json:"differences"`
	LSN         string `json:"lsn"` // of the source's snapshot
	Seq         uint64 `json:"seq"` // the ledger's position that was read
	// Erased counts the rows of the source that are erased in the ledger. They are no differences.
	Erased int `json:"erased,omitempty"`
	// Behind says why the ledger is not at the snapshot. Differences may then be changes that it has yet to get.
	Behind string `json:"behind,omitempty"`
}

// Opener runs fn with the newest state of the vault, which it opens for reading.
type Opener func(fn func(*ingest.DB) error) error

// comparePatience is how long a comparison waits for a running ingest that makes no progress.
const comparePatience = time.Minute

// Compare passes every difference between a snapshot of the source and the ledger to found. It writes to neither. If an
// ingest is running, it reads the ledger as of the same source transaction, so concurrent writes make no difference.
func Compare(ctx context.Context, open Opener, o Options, found func(Difference) error) (result Comparison, err error) {
	for tries := 1; ; tries++ {
		result, err = compareOnce(ctx, open, o, found)
		if !errors.Is(err, errRepairing) || result.Behind != "" || tries == compareTries {
			return result, err
		}
		if err := timex.Sleep(ctx, positionEvery); err != nil {
			return result, err
		}
	}
}

// compareTries is how many snapshots a comparison takes while the running ingest is not consistent at them.
const compareTries = 5

var errRepairing = cannotTell("a table is being repaired, or a large transaction is only partly written")

func compareOnce(ctx context.Context, open Opener, o Options, found func(Difference) error) (result Comparison, err error) {
	var ledger state
	var src *source
	var before uint64
	err = open(func(db *ingest.DB) (err error) {
		if before, err = newestRecord(ctx, db); err == nil {
			ledger, src, err = connectKnown(ctx, db, o)
		}
		return err
	})
	if src != nil {
		defer src.close()
	}
	if err == nil {
		err = src.checkPublication(ctx)
	}
	if err != nil {
		return result, err
	}
	if ledger.lsn == 0 {
		return result, cannotTell("the copy has not finished")
	}
	snap, err := src.snapshot(ctx)
	if err != nil {
		return result, err
	}
	defer snap.close()
	for _, t := range snap.tables {
		if err := snap.pin(ctx, t); err != nil {
			return result, err
		}
	}
	if err := src.awaitIngest(ctx, open, ledger.slot, snap.lsn); err != nil {
		return result, err
	}
	c := comparer{snap: snap, found: found, result: Comparison{LSN: snap.lsn.String()}}
	err = open(func(db *ingest.DB) (err error) {
		c.db = db
		if c.result.Behind, err = src.behind(ctx, db, snap.lsn); err != nil {
			return err
		}
		if err := c.seek(ctx, o.Publication, before); err != nil {
			return err
		}
		return c.run(ctx)
	})
	return c.result, err
}

func cannotTell(why string) error {
	return ingest.Errorf(base.ErrBusy, "Let graven ingest run until the tables are consistent, and compare again.", "the tables cannot be compared now: %s", why)
}

func newestRecord(ctx context.Context, db *ingest.DB) (uint64, error) {
	rows, err := db.Rows(ctx, "SHOW graven.position")
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(*rows[0][0], 10, 64)
}

// awaitIngest returns when the ledger has reached a position, or nothing reads its slot.
func (s *source) awaitIngest(ctx context.Context, open Opener, name string, lsn pglogrepl.LSN) error {
	for last, moved := pglogrepl.LSN(0), time.Now(); time.Since(moved) < comparePatience; {
		found, err := s.slot(ctx, name)
		if err != nil || found == nil || !found.active {
			return err
		}
		if found.confirmed >= lsn { // other processes see a commit up to a second after its receipt
			var ledger state
			err := open(func(db *ingest.DB) (err error) { ledger, err = loadState(ctx, db, s.publication); return err })
			if err != nil || ledger.lsn >= lsn {
				return err
			}
		} else if found.confirmed != last {
			last, moved = found.confirmed, time.Now()
		}
		if err := timex.Sleep(ctx, statusEvery); err != nil {
			return err
		}
	}
	return cannotTell(fmt.Sprintf("a process reads slot %s, but this ledger has not advanced for %v", name, comparePatience))
}

// behind says why the ledger may lack transactions up to a position, or returns "".
func (s *source) behind(ctx context.Context, db *ingest.DB, lsn pglogrepl.LSN) (string, error) {
	ledger, err := loadState(ctx, db, s.publication)
	if err != nil || ledger.lsn >= lsn {
		return "", err
	}
	if _, err := s.checkSlot(ctx, ledger); ingest.Temporary(err) {
		return "", err
	} else if err != nil {
		return err.Error(), nil
	}
	// A commit message begins with C, and has the end of its transaction as its LSN. Peeking does not move the slot.
	row, err := s.row(ctx, `SELECT count(*) FROM pg_logical_slot_peek_binary_changes($1, $2, NULL, 'proto_version', '1', 'publication_names', $3)
		WHERE get_byte(data, 0) = ascii('C') AND lsn > $4 AND lsn <= $2`, ledger.slot, lsn.String(), ingest.Quote(s.publication), ledger.lsn.String())
	if err != nil || row[0] == "0" {
		return "", err
	}
	return "no ingest is running, and the ledger lacks " + row[0] + " of the source's transactions", nil
}

type comparer struct {
	db     *ingest.DB
	snap   *snapshot
	ledger state
	found  func(Difference) error
	result Comparison
}

// seek makes the session read the newest position that has no transaction after the snapshot. low is such a position.
func (c *comparer) seek(ctx context.Context, publication string, low uint64) error {
	high, err := newestRecord(ctx, c.db)
	if err != nil {
		return err
	}
	read := func(seq uint64) (err error) {
		if _, err = c.db.Rows(ctx, fmt.Sprintf("SET graven.as_of = '%d'", seq)); err == nil {
			c.ledger, err = loadState(ctx, c.db, publication)
		}
		return err
	}
	for low < high {
		middle := high - (high-low)/2
		if err := read(middle); err != nil {
			return err
		}
		if c.ledger.lsn < c.snap.lsn || c.ledger.lsn == c.snap.lsn && c.ledger.part == 0 {
			low = middle
		} else {
			high = middle - 1
		}
	}
	c.result.Seq = low
	return read(low)
}

func (c *comparer) run(ctx context.Context) error {
	if !c.ledger.atRest() {
		return errRepairing
	}
	published := byOID(c.snap.tables)
	for _, t := range c.ledger.sorted() {
		if published[t.OID] != nil || t.Left && !c.ledger.hasGap(t.OID, gapLeft) {
			continue
		}
		if err := c.report(Difference{Table: t.String(), Kind: Definition, Detail: "the source no longer publishes the table"}); err != nil {
			return err
		}
	}
	for _, source := range c.snap.tables {
		var err error
		switch t := c.ledger.tables[source.OID]; {
		case t == nil || t.Staged:
			err = c.report(Difference{Table: source.String(), Kind: Definition, Detail: "the ledger does not have the table"})
		case !t.sameColumns(source):
			err = c.report(Difference{Table: source.String(), Kind: Definition, Detail: "the columns or their types differ"})
		default:
			err = c.compareRows(ctx, t, source)
		}
		if c.result.Tables++; err != nil {
			return fmt.Errorf("comparing table %s: %w", source, advise(err))
		}
	}
	return nil
}

func (c *comparer) compareRows(ctx context.Context, t, source *table) error {
	held, err := readRowSet(ctx, c.db, t)
	if err != nil {
		return err
	}
	absent := sieve{mixed: c.ledger.hasGap(t.OID, gapErased)}
	if absent.erasures, err = readErasures(ctx, c.db, t); err != nil {
		return err
	}
	differs := func(kind string, source, ledger []*string) error {
		return c.report(Difference{Table: t.String(), Kind: kind, Key: t.Key, Source: t.byName(source), Ledger: t.byName(ledger), Columns: t.columnNames()})
	}
	err = c.snap.scan(ctx, source, func(row []*string) error {
		c.result.Rows++
		found, same := held.take(t.convert(row))
		if same {
			return nil
		}
		if !found {
			rows, err := absent.pass(ctx, row)
			for i := 0; i < len(rows) && err == nil; i++ {
				err = differs(OnlyInSource, rows[i], nil)
			}
			return err
		}
		var args arguments
		text := t.ledgerQuery() + t.where(row, &args)
		rows, err := c.db.Rows(ctx, text, args...)
		if err != nil {
			return err
		}
		return differs(Changed, row, slices.Concat(rows...))
	})
	if err != nil {
		return err
	}
	c.result.Erased += absent.erased()
	return held.rest(ctx, c.db, func(row storedRow) error { return differs(OnlyInLedger, nil, row.values) })
}

func (t *table) byName(row []*string) map[string]*string {
	values := map[string]*string{}
	for i, v := range row {
		values[t.Columns[i].Name] = v
	}
	return values
}

func (c *comparer) report(d Difference) error {
	c.result.Differences++
	return c.found(d)
}
