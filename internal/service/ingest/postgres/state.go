package postgres

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/jackc/pglogrepl"

	"graven"
	"graven/internal/service/ingest"
	"graven/sql/sqlstate"
)

// stateVersion is the version of the three tables below, and of the JSON of a [table].
const stateVersion = "1"

var ownTables = []string{"graven_ingest", "graven_ingest_sources", "graven_ingest_tables", "graven_ingest_erased"}

var stateTables = []string{
	`CREATE TABLE IF NOT EXISTS graven_ingest (publication text PRIMARY KEY, step bigint NOT NULL, lsn text, xid bigint,
		commit_time timestamptz, part bigint NOT NULL, consistent boolean NOT NULL)`,
	`CREATE TABLE IF NOT EXISTS graven_ingest_sources (publication text PRIMARY KEY, version integer NOT NULL,
		system_identifier text NOT NULL, database_oid bigint NOT NULL, slot text NOT NULL)`,
	`CREATE TABLE IF NOT EXISTS graven_ingest_tables (publication text, source_oid bigint, definition json NOT NULL,
		PRIMARY KEY (publication, source_oid))`,
}

// state is what the ledger knows about a publication. It is a value: plans work on a copy.
type state struct {
	publication string
	identity
	slot string // empty: the ledger knows nothing

	step int64         // counts the ledger transactions
	lsn  pglogrepl.LSN // where the stream resumes; 0: a copy must come first
	part int           // how many changes are in the ledger of the transaction that commits at lsn

	tables map[uint32]*table // by OID
}

// consistent reports whether the tables are as the source had them between two transactions.
func (s state) consistent() bool {
	for _, t := range s.tables {
		if t.Stale && !t.Left && !t.Staged {
			return false
		}
	}
	return s.lsn != 0 && s.part == 0
}

func (s state) sorted() []*table {
	return slices.SortedFunc(maps.Values(s.tables), func(a, b *table) int { return cmp.Compare(a.OID, b.OID) })
}

func registration(publication, slot string, id identity) (tx ingest.Transaction) {
	for _, text := range stateTables {
		tx = append(tx, ingest.Statement{SQL: text})
	}
	return append(tx,
		ingest.Statement{SQL: "INSERT INTO graven_ingest_sources VALUES ($1, $2, $3, $4, $5)", Args: ingest.Texts(publication, stateVersion, id.system, id.database, slot)},
		ingest.Statement{SQL: "INSERT INTO graven_ingest VALUES ($1, 0, NULL, NULL, NULL, 0, false)", Args: ingest.Texts(publication)})
}

// loadState reads the state with one query, and so at one position.
func loadState(ctx context.Context, db *ingest.DB, publication string) (state, error) {
	s := state{publication: publication, tables: map[uint32]*table{}}
	rows, err := db.Rows(ctx, `SELECT s.version, s.system_identifier, s.database_oid, s.slot, c.step, coalesce(c.lsn, '0/0'), c.part, t.definition
		FROM graven_ingest_sources s, graven_ingest c LEFT JOIN graven_ingest_tables t ON t.publication = $1
		WHERE s.publication = $1 AND c.publication = $1`, &publication)
	if sqlstate.Of(err) == sqlstate.UndefinedTable || err == nil && len(rows) == 0 {
		return s, nil
	}
	if err != nil {
		return s, err
	}
	first := rows[0]
	if *first[0] != stateVersion {
		return s, fmt.Errorf("graven_ingest_sources has version %s for publication %q: %w", *first[0], publication, graven.ErrUnsupported)
	}
	s.identity, s.slot = identity{*first[1], *first[2]}, *first[3]
	if _, err := fmt.Sscan(*first[4]+" "+*first[6], &s.step, &s.part); err != nil {
		return s, fmt.Errorf("the row of publication %q in graven_ingest: %w", publication, err)
	}
	if s.lsn, err = pglogrepl.ParseLSN(*first[5]); err != nil {
		return s, fmt.Errorf("the row of publication %q in graven_ingest: %w", publication, err)
	}
	for _, row := range rows {
		if row[7] == nil {
			continue
		}
		t := &table{}
		if err := json.Unmarshal([]byte(*row[7]), t); err != nil {
			return s, fmt.Errorf("a row of publication %q in graven_ingest_tables: %w", publication, err)
		}
		s.tables[t.OID] = t
	}
	return s, nil
}

// plan is one ledger transaction under construction, and the state after it.
type plan struct {
	state
	xid       uint32 // of the source transaction; 0: there is none
	committed time.Time
	notes     []string // to tell when it is durable

	statements ingest.Transaction
	dirty      map[uint32]bool    // tables whose stored definition changes
	screens    map[uint32]*screen // by OID, for the plan of an event
	ownsTables bool               // tables is not shared with an earlier state
}

func (s state) plan() *plan {
	s.step++
	return &plan{state: s}
}

func (p *plan) empty() bool { return len(p.statements)+len(p.dirty) == 0 }

func (p *plan) add(text string, args ...*string) {
	p.statements = append(p.statements, ingest.Statement{SQL: text, Args: args})
}

func (p *plan) notef(format string, args ...any) {
	p.notes = append(p.notes, fmt.Sprintf(format, args...))
}

// keep replaces a table in memory only.
func (p *plan) keep(t *table) {
	if !p.ownsTables {
		p.tables, p.dirty, p.ownsTables = maps.Clone(p.tables), map[uint32]bool{}, true
	}
	p.tables[t.OID] = t
}

func (p *plan) save(t *table) {
	p.keep(t)
	p.dirty[t.OID] = true
}

func (p *plan) forget(t *table) {
	p.save(t)
	delete(p.tables, t.OID)
}

func (p *plan) setIdentity(id identity) {
	p.identity = id
	p.add("UPDATE graven_ingest_sources SET system_identifier = $2, database_oid = $3 WHERE publication = $1", ingest.Texts(p.publication, id.system, id.database)...)
}

// transaction returns the statements. The first moves the cursor, and fails if another process has moved it.
func (p *plan) transaction() ingest.Transaction {
	args := append(ingest.Texts(p.publication, strconv.FormatInt(p.step-1, 10), strconv.Itoa(p.part), strconv.FormatBool(p.consistent())), nil, nil, nil)
	if p.lsn != 0 {
		args[4] = new(p.lsn.String())
	}
	if p.xid != 0 {
		args[5], args[6] = new(strconv.FormatUint(uint64(p.xid), 10)), new(p.committed.UTC().Format("2006-01-02 15:04:05.999999+00"))
	}
	tx := append(ingest.Transaction{{
		SQL:  "UPDATE graven_ingest SET step = step + 1, part = $3, consistent = $4, lsn = $5, xid = $6, commit_time = $7 WHERE publication = $1 AND step = $2",
		Args: args, One: true,
	}}, p.statements...)
	for _, oid := range slices.Sorted(maps.Keys(p.dirty)) {
		st := ingest.Statement{SQL: "DELETE FROM graven_ingest_tables WHERE publication = $1 AND source_oid = $2", Args: ingest.Texts(p.publication, strconv.FormatUint(uint64(oid), 10))}
		if t := p.tables[oid]; t != nil {
			definition, _ := json.Marshal(t) // it has only strings and numbers
			st.SQL = "INSERT INTO graven_ingest_tables VALUES ($1, $2, $3) ON CONFLICT (publication, source_oid) DO UPDATE SET definition = excluded.definition"
			st.Args = append(st.Args, new(string(definition)))
		}
		tx = append(tx, st)
	}
	return tx
}
