package sql

import (
	"context"
	"encoding/binary"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/sql/builtin"
	"graven/internal/sql/engine"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/locks"
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/scratch"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// Ledger is what SQL needs of a vault.
type Ledger interface {
	View() View
	Commit(ctx context.Context, tx *vault.Tx) (*vault.Receipt, error)
	StageBytes(ctx context.Context, b []byte, class string) (vault.Content, error)
	// Await returns when there is a record behind seq.
	Await(ctx context.Context, seq uint64) error
}

// Options of a database.
type Options struct {
	Rand io.Reader
	Now  func() time.Time
	// Name is what clients call the database; default "main".
	Name string
	// Rows is how many rows of tables a statement may look at; 0: any number.
	Rows int64
	// ProofURL is where somebody gets what graven_prove says to a query; nil: nobody serves it.
	ProofURL func(query string) string
	// ReadOnly: nothing can be written. Explicit locks are refused, since others would not hear of them.
	ReadOnly bool
	// ReadCommitted sets default_transaction_isolation to READ COMMITTED instead of SERIALIZABLE.
	ReadCommitted bool
	// Confirm is called when all of a transaction is durable, with its last record, before the client hears so. Its error is
	// the client's, and undoes nothing. Numbers of sequences and steps of an index do not wait for it. It may be nil.
	Confirm func(ctx context.Context, seq uint64) error
	// Users lists who has access now, for the privilege functions and the catalogues. The first is the database's owner,
	// whom every session may see. If it is nil, a session knows only its own rights.
	Users func(ctx context.Context) ([]User, error)
	// Node returns this node's place in a cluster, from 0, and the number of nodes. Sessions on different nodes then
	// get different process IDs. It may be nil.
	Node func() (place, nodes int)
	// Cluster, if set, makes locks hold on all nodes. It requires Rand.
	Cluster Cluster
}

// DB is a vault as a database. It is safe for concurrent use. Locks hold among its sessions, so open one for each vault.
type DB struct {
	ledger Ledger
	engine *engine.Engine
	opts   Options
	// prove is proveRows: a function that runs a query, and so cannot be named where functions are.
	prove func(s *Session, ctx context.Context, text string) (any, error)
	// check is checkTable, for the same reason.
	check func(s *Session, r *tables.Reader, c *tables.Catalog, t *tables.Table) (int64, error)
	// functions and setFunctions are the registries, for the same reason.
	functions, setFunctions func() builtin.Registry

	lockServer *locks.Server // nil without Options.Cluster
	lockClient *locks.Client // likewise

	notIngested sync.Map // tables, see ingested.go

	backends  backends
	memo      tables.Memo
	locks     *locks.Manager
	moves     atomic.Uint64                // commits that have changed a primary key, see Session.latest
	tempFile  func() (scratch.File, error) // the engine's, except in tests
	limits    tables.Limits                // of one record, except in tests
	joinBytes int64                        // of memory for each hash table of a join
	fast      *fastpath.Switches           // nil, except in tests
	claims    claims
	mu        sync.Mutex
	catalogs  map[uint64]*tables.Catalog // guarded by mu: by the record that changed them last
	latest    placedCatalog              // guarded by mu: the newest of them, from which the next is derived
	counters  map[int64]*counter         // guarded by mu: numbers of sequences that were taken, by theirs
	newest    uint64                     // guarded by mu: what the last id of a row began with
}

// engines: what SQLite is told stays for the life of the process, so it is told once.
var engines = sync.OnceValues(func() (*engine.Engine, error) {
	return engine.New(engine.Options{Aggregates: builtin.Aggregates, Compare: pgfmt.Collations()})
})

// Open makes a database of a vault. There is nothing to close.
func Open(l Ledger, o Options) (*DB, error) {
	e, err := engines()
	if err == nil && o.Rand != nil {
		err = e.Seed(o.Rand)
	}
	if o.Name == "" {
		o.Name = "main"
	}
	db := &DB{
		ledger: l, engine: e, opts: o, prove: (*Session).proveRows, check: (*Session).checkTable, catalogs: map[uint64]*tables.Catalog{}, counters: map[int64]*counter{},
		claims: claims{life: claimLife}, backends: backends{byPID: map[int64]*backend{}}, functions: functions, setFunctions: setFunctions,
		locks: locks.New(maxLocks, maxLocks/shareOfLocks), limits: tables.DefaultLimits(), joinBytes: 64 << 20,
	}
	db.locks.Now, db.tempFile = o.Now, func() (scratch.File, error) { return e.TempFile() }
	if v, is := l.(interface{ Memory() int64 }); is && v.Memory() > 0 {
		db.fit(v.Memory())
	}
	if v, is := l.(interface{ Switches() *fastpath.Switches }); is {
		db.fast = v.Switches()
		db.memo.Columns.ChunkRows = db.fast.Threshold(tables.DefaultChunkRows)
	}
	if err == nil && o.Cluster != nil {
		err = db.joinCluster()
	}
	return db, err
}

// fit sizes the caches for the memory budget of the vault's store.
func (db *DB) fit(budget int64) {
	db.joinBytes = min(budget/16, 1<<30)
	db.memo.Columns.Share(int(budget / 16))
	tables.LimitRowCache(budget / 16)
}

func (db *DB) random() (float64, error) {
	var b [8]byte
	if _, err := io.ReadFull(db.opts.Rand, b[:]); err != nil {
		return 0, err
	}
	n := uint64(0)
	for _, c := range b[:7] {
		n = n<<8 | uint64(c)
	}
	return float64(n>>3) / (1 << 53), nil
}

// newID draws the id of a row without a primary key: a UUID of version 7 (RFC 9562), whose first 60 bits are
// milliseconds and a counter. So rows that one process inserts stay in that order.
func (db *DB) newID() (u types.UUID, err error) {
	db.mu.Lock()
	db.newest = max(uint64(db.opts.Now().UnixMilli())<<12, db.newest+1)
	n := db.newest
	db.mu.Unlock()
	_, err = io.ReadFull(db.opts.Rand, u[8:])
	binary.BigEndian.PutUint64(u[:], n>>12<<16|0x7000|n&0xfff)
	u[8] = u[8]&0x3f | 0x80
	return u, err
}
