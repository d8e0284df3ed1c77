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

	"graven/internal/engine/base"
	"graven/internal/ingest"
	"graven/internal/sql/sqlstate"
)

// stateVersion is the version of the tables below, and of the JSON of a [table].
const stateVersion = 2

var ownTables = []string{"graven_ingest", "graven_ingest_sources", "graven_ingest_tables", "graven_ingest_gaps", "graven_ingest_erased"}

// stateTables creates the tables, or upgrades those of version 1.
var stateTables = []string{
	`CREATE TABLE IF NOT EXISTS graven_ingest (publication text PRIMARY KEY, step bigint NOT NULL, lsn text, xid bigint,
		commit_time timestamptz, part bigint NOT NULL, consistent boolean NOT NULL)`,
	`CREATE TABLE IF NOT EXISTS graven_ingest_sources (publication text PRIMARY KEY, version integer NOT NULL,
		system_identifier text NOT NULL, database_oid bigint NOT NULL, slot text NOT NULL)`,
	`CREATE TABLE IF NOT EXISTS graven_ingest_tables (publication text, source_oid bigint, definition json NOT NULL,
		PRIMARY KEY (publication, source_oid))`,
	`ALTER TABLE graven_ingest ADD IF NOT EXISTS step_kind text, ADD IF NOT EXISTS claimed_actor text, ADD IF NOT EXISTS source_time timestamptz,
		ADD IF NOT EXISTS complete_lsn text, ADD IF NOT EXISTS complete_time timestamptz,
		ADD IF NOT EXISTS last_lsn text, ADD IF NOT EXISTS last_xid bigint, ADD IF NOT EXISTS last_time timestamptz`,
	`ALTER TABLE graven_ingest_sources ADD IF NOT EXISTS timeline bigint, ADD IF NOT EXISTS compared_lsn text, ADD IF NOT EXISTS compared_time timestamptz`,
	`CREATE TABLE IF NOT EXISTS graven_ingest_gaps (publication text, opened_step bigint, source_oid bigint, cause text, table_name text, detail text NOT NULL,
		from_lsn text, from_time timestamptz, to_lsn text, to_time timestamptz, closed_step bigint, PRIMARY KEY (publication, opened_step, source_oid, cause))`,
}

// The values of graven_ingest.step_kind.
const (
	stepTransaction = "transaction"
	stepDefinition  = "definition"
	stepCopy        = "copy"
	stepRepair      = "repair"
	stepState       = "state"
)

// point is a position in the source's WAL, with a time by the source's clock. Zero values are unknown.
type point struct {
	lsn  pglogrepl.LSN
	time time.Time
}

// commitID identifies a source transaction. With xid 0, it is the snapshot with which the slot began.
type commitID struct {
	point
	xid uint32
}

// state is what the ledger knows about a publication. It is a value: plans work on a copy.
type state struct {
	publication string
	identity
	slot     string // empty: the ledger knows nothing
	version  int
	timeline uint32 // 0: not known

	step int64         // counts the ledger transactions
	lsn  pglogrepl.LSN // where the stream resumes; 0: a copy must come first
	part int           // how many changes are in the ledger of the transaction that commits at lsn

	last       commitID  // the newest that the ledger has
	sourceTime time.Time // from which the source's tables were as the ledger has them; it never decreases
	complete   point     // up to which all changes are in the ledger or in a gap
	compared   point     // at which all rows were last compared

	tables map[uint32]*table // by OID
	gaps   map[gap]gapRow    // the open ones
}

// consistent reports whether the tables are as the source had them between two transactions.
func (s state) consistent() bool { return s.lsn != 0 && s.part == 0 && len(s.gaps) == 0 }

// atRest reports whether no copy, repair or transaction is unfinished.
func (s state) atRest() bool {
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

// reach moves sourceTime to t, or further. What was answered about a time up to complete must stay true.
func (s *state) reach(t time.Time) {
	if !s.complete.time.IsZero() && !t.After(s.complete.time) {
		t = s.complete.time.Add(time.Microsecond)
	}
	if t.After(s.sourceTime) {
		s.sourceTime = t
	}
}

func createState() (tx ingest.Transaction) {
	for _, text := range stateTables {
		tx = append(tx, ingest.Statement{SQL: text})
	}
	return tx
}

func registration(publication, slot string, id identity) ingest.Transaction {
	return append(createState(),
		ingest.Statement{SQL: "INSERT INTO graven_ingest_sources VALUES ($1, $2, $3, $4, $5)", Args: ingest.Texts(publication, strconv.Itoa(stateVersion), id.system, id.database, slot)},
		ingest.Statement{SQL: "INSERT INTO graven_ingest VALUES ($1, 0, NULL, NULL, NULL, 0, false)", Args: ingest.Texts(publication)})
}

// storedLSN is an LSN in JSON.
type storedLSN struct{ pglogrepl.LSN }

func (l *storedLSN) UnmarshalText(text []byte) (err error) {
	l.LSN, err = pglogrepl.ParseLSN(string(text))
	return err
}

// cursorRow is a row of graven_ingest together with that of graven_ingest_sources, in either version.
type cursorRow struct {
	Version      int         `json:"version"`
	System       string      `json:"system_identifier"`
	Database     json.Number `json:"database_oid"`
	Slot         string      `json:"slot"`
	Timeline     uint32      `json:"timeline"`
	ComparedLSN  storedLSN   `json:"compared_lsn"`
	ComparedTime time.Time   `json:"compared_time"`

	Step         int64     `json:"step"`
	LSN          storedLSN `json:"lsn"`
	XID          uint32    `json:"xid"`
	CommitTime   time.Time `json:"commit_time"`
	Part         int       `json:"part"`
	SourceTime   time.Time `json:"source_time"`
	CompleteLSN  storedLSN `json:"complete_lsn"`
	CompleteTime time.Time `json:"complete_time"`
	LastLSN      storedLSN `json:"last_lsn"`
	LastXID      uint32    `json:"last_xid"`
	LastTime     time.Time `json:"last_time"`
}

// loadState reads the cursor first. If another process writes before the rest is read, no plan from this state commits.
func loadState(ctx context.Context, db *ingest.DB, publication string) (state, error) {
	s := state{publication: publication, tables: map[uint32]*table{}, gaps: map[gap]gapRow{}}
	rows, err := db.Rows(ctx, "SELECT to_json(s), to_json(c) FROM graven_ingest_sources s, graven_ingest c WHERE s.publication = $1 AND c.publication = $1", &publication)
	if sqlstate.Of(err) == sqlstate.UndefinedTable || err == nil && len(rows) == 0 {
		return s, nil
	}
	if err != nil {
		return s, err
	}
	var c cursorRow
	err = cmp.Or(json.Unmarshal([]byte(*rows[0][0]), &c), json.Unmarshal([]byte(*rows[0][1]), &c))
	if c.Version < 1 || c.Version > stateVersion {
		return s, fmt.Errorf("graven_ingest_sources has version %d for publication %q: %w", c.Version, publication, base.ErrUnsupported)
	} else if err != nil {
		return s, fmt.Errorf("the row of publication %q in graven_ingest: %w", publication, err)
	}
	s.version, s.identity, s.slot, s.timeline = c.Version, identity{c.System, c.Database.String()}, c.Slot, c.Timeline
	s.step, s.lsn, s.part, s.sourceTime = c.Step, c.LSN.LSN, c.Part, c.SourceTime
	s.complete, s.compared = point{c.CompleteLSN.LSN, c.CompleteTime}, point{c.ComparedLSN.LSN, c.ComparedTime}
	if s.last = (commitID{point{c.LastLSN.LSN, c.LastTime}, c.LastXID}); c.XID != 0 {
		s.last = commitID{point{s.lsn, c.CommitTime}, c.XID}
	}
	err = db.Query(ctx, func(row []*string) error {
		t := &table{}
		if err := json.Unmarshal([]byte(*row[0]), t); err != nil {
			return fmt.Errorf("a row of publication %q in graven_ingest_tables: %w", publication, err)
		}
		s.tables[t.OID] = t
		return nil
	}, "SELECT definition FROM graven_ingest_tables WHERE publication = $1", &publication)
	if err != nil || s.version == 1 {
		return s, err
	}
	return s, db.Query(ctx, func(row []*string) error {
		g, open := gap{cause: *row[2]}, gapRow{detail: *row[3]}
		_, err := fmt.Sscan(*row[0]+" "+*row[1], &open.step, &g.oid)
		s.gaps[g] = open
		return err
	}, "SELECT opened_step, source_oid, cause, detail FROM graven_ingest_gaps WHERE publication = $1 AND closed_step IS NULL", &publication)
}

// plan is one ledger transaction under construction, and the state after it.
type plan struct {
	state
	kind          string
	xid           uint32 // of the source transaction; 0: there is none
	committed     time.Time
	actor, reason string   // as the source claims them
	notes         []string // to tell when it is durable
	opened        []gap
	marks         []markedColumn

	statements ingest.Transaction
	records    ingest.Transaction // statements about the state
	dirty      map[uint32]bool    // tables whose stored definition changes; nil while the maps are shared with an earlier state
	screens    map[uint32]*screen // by OID, for the plan of an event

	indexes  map[uint32]*indexedRows // likewise
	inserted map[uint32]int          // likewise: how many rows it inserts
}

func (s state) plan(kind string) *plan {
	s.step++
	return &plan{state: s, kind: kind}
}

func (p *plan) empty() bool { return len(p.statements)+len(p.records)+len(p.dirty) == 0 }

func (p *plan) record(text string, args ...*string) {
	p.records = append(p.records, ingest.Statement{SQL: text, Args: args})
}

func (p *plan) add(text string, args ...*string) {
	p.statements = append(p.statements, ingest.Statement{SQL: text, Args: args})
}

func (p *plan) notef(format string, args ...any) {
	p.notes = append(p.notes, fmt.Sprintf(format, args...))
}

// own must be called before the plan changes tables or gaps.
func (p *plan) own() {
	if p.dirty == nil {
		p.tables, p.gaps, p.dirty = maps.Clone(p.tables), maps.Clone(p.gaps), map[uint32]bool{}
	}
}

// keep replaces a table in memory only.
func (p *plan) keep(t *table) {
	p.own()
	p.tables[t.OID] = t
}

func (p *plan) save(t *table) {
	p.markColumns(p.tables[t.OID], t)
	p.keep(t)
	p.dirty[t.OID] = true
}

func (p *plan) forget(t *table) {
	p.save(t)
	delete(p.tables, t.OID)
}

// saveSource plans to write the row of graven_ingest_sources.
func (p *plan) saveSource() {
	p.version = stateVersion
	p.record("UPDATE graven_ingest_sources SET version = $2, system_identifier = $3, database_oid = $4, timeline = $5, compared_lsn = $6, compared_time = $7 WHERE publication = $1",
		&p.publication, number(p.version), &p.system, &p.database, unlessZero(p.timeline), unlessZero(p.compared.lsn), timeText(p.compared.time))
}

func number[T int | int64 | uint32](n T) *string { return new(strconv.FormatInt(int64(n), 10)) }

// unlessZero returns the text of a value, or NULL for the zero value.
func unlessZero[T comparable](value T) *string {
	var zero T
	if value == zero {
		return nil
	}
	return new(fmt.Sprint(value))
}

const timeLayout = "2006-01-02 15:04:05.999999+00"

func timeText(t time.Time) *string {
	if t.IsZero() {
		return nil
	}
	return new(t.UTC().Format(timeLayout))
}

// transaction returns the statements. The first moves the cursor, and fails if another process has moved it.
func (p *plan) transaction() ingest.Transaction {
	last := p.last
	if p.xid != 0 { // the row has it already
		last = commitID{}
	}
	tx := slices.Concat(ingest.Transaction{{
		SQL: `UPDATE graven_ingest SET step = step + 1, part = $3, consistent = $4, lsn = $5, xid = $6, commit_time = $7, step_kind = $8, claimed_actor = $9,
			source_time = $10, complete_lsn = $11, complete_time = $12, last_lsn = $13, last_xid = $14, last_time = $15 WHERE publication = $1 AND step = $2`,
		Args: []*string{
			&p.publication, number(p.step - 1), number(p.part), new(strconv.FormatBool(p.consistent())), unlessZero(p.lsn), unlessZero(p.xid), timeText(p.committed),
			&p.kind, unlessZero(p.actor), timeText(p.sourceTime), unlessZero(p.complete.lsn), timeText(p.complete.time), unlessZero(last.lsn), unlessZero(last.xid), timeText(last.time),
		},
		One: true,
	}}, p.statements, p.comments(), p.records)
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
