package sql

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/sql/bind"
	"graven/internal/sql/engine"
	"graven/internal/sql/hashjoin"
	"graven/internal/sql/locks"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// Session is one client's use of the database: his transaction and settings. It is for one goroutine at a time.
type Session struct {
	// Notify hears what is said beside the answers: NOTICE or WARNING, and what. Nil: nobody hears it.
	Notify func(severity string, what *sqlstate.Error)

	db    *DB
	actor string
	conn  *engine.Conn
	configured
	first configured // what it began with
	isolated
	databaseAlias string // see AliasDatabase

	txn         *transaction               // nil: none was begun
	statement   *tables.Reader             // of the statement that runs outside of a transaction; nil: none does
	readers     []*tables.Reader           // what the statement that runs reads: the present, then older positions
	tables      map[tableAt]string         // tables that the engine knows, by their names there
	numbered    []int64                    // and their numbers
	tidied      int                        // how often it has forgotten them
	rows        int64                      // that the statement has looked at
	start       time.Time                  // of the statement, outside of a transaction
	insists     bool                       // if its commit loses, it claims what it has read
	endClaim    context.CancelFunc         // nil: it has no claim
	ctx         context.Context            // of the statement that runs
	planning    planning                   // ends the planning of long statements
	indirect    bool                       // tests: the engine runs all queries
	may         *userRights                // nil if the user may do everything; the sessions of cursors and proofs share it
	defining    *tables.Catalog            // that a statement is changing; nil: none is
	written     uint64                     // the last record that it has written
	numbers     map[int64]int64            // that it took last, by sequence; 0: of whichever
	largeLots   map[int64]*tables.Sequence // whose large lots it has used, by their numbers
	made        bind.Made                  // by functions, for the value that is computed
	joinSpace   hashjoin.Space
	erased      map[string]*leftOut  // by table: the rows that the statement has left out
	deleting    int64                // the number of the table whose lost rows a DELETE is searching too, or 0
	setByRows   map[string][]string  // the first two different reasons and claimed actors that set_config has set during a write
	authorships map[authorshipOp]any // those that the statement has read
	backend     *backend             // nil until others can see the session
	observed    observed
	content     contentWatch
	warnings    receiptWarnings
	naming      naming
	temporaries temporaries
	programs    programs
	statements  map[string]*Prepared // that PREPARE has named
	cursors     map[string]*portal
}

// tableAt is a table as it is read at one of the session's positions.
type tableAt struct {
	table *tables.Table
	slot  int
}

// transaction is what lies between BEGIN and COMMIT.
type transaction struct {
	reader     *tables.Reader
	began      time.Time
	failed     bool // a statement has, and nothing goes any more but its end
	readOnly   bool
	implicit   bool // nobody has said BEGIN: it ends with the message
	soft       bool // its serializable writes take soft locks, see Session.optimistic
	savepoints []savepoint
	catalog    *tables.Catalog // nil: as the ledger has it
	base       *tables.Catalog // the committed one that catalog was derived from
	indexed    []int64         // the numbers of the tables for which it has filled an index, see outgrown.go
	newLabels  []enumLabel     // that it has added to enums
	before     configured
	level      string // of isolation
	pinned     bool   // its snapshot and its level are fixed
	past       bool   // it reads the position of graven.as_of
	asked      bool   // there was a statement that reads or writes
	ingests    bool   // it has moved the cursor of an ingest, see ingested.go
	kept       int    // bytes of settings that savepoints keep, about
	waiting
}

type savepoint struct {
	name string
	at   int // the reader's mark
	// What else it goes back to.
	configured
	readOnly bool
	locked   int // how many locks it had
	waiting
}

// Session begins one. Close it after use. actor is in the records of what it changes.
func (db *DB) Session(actor string) (*Session, error) {
	conn, err := db.engine.Open()
	if err != nil {
		return nil, err
	}
	s := &Session{db: db, actor: actor, conn: conn, configured: configured{defaults, defaults}, first: configured{defaults, defaults}, tables: map[tableAt]string{}, numbers: map[int64]int64{}, ctx: context.Background()}
	s.made.Memory = &db.engine.Memory
	s.joinSpace = hashjoin.Space{Engine: db.engine, Conn: conn, Switches: db.fast, Bytes: db.joinBytes, Tick: s.tick}
	s.owner, s.locks, s.waits = &locks.Owner{Group: actor}, db.locks, s.beginWait
	if db.lockClient != nil {
		s.useLeaderLocks()
	}
	if db.opts.ReadCommitted {
		s.put(defaultIsolation, readCommitted, false)
		s.first = s.configured
	}
	return s, nil
}

// Close ends the session. A transaction that was not committed never happened.
func (s *Session) Close() error {
	s.forgetTemporaries()
	s.closeCursors(outlived - 1)
	s.forgetStatements()
	if s.txn != nil {
		s.txn.reader.Close()
	}
	s.unlock(0)
	s.locks.FreeAll(s.owner)
	if s.leader != nil {
		s.db.lockClient.Forget(s.leader)
	}
	s.detach()
	s.returnLots()
	return s.conn.Close()
}

// Status is what the protocol calls the state of the transaction: I, T, or E when it has failed.
func (s *Session) Status() byte {
	switch {
	case s.txn == nil:
		return 'I'
	case s.txn.failed:
		return 'E'
	}
	return 'T'
}

// began is the time that now() tells.
func (s *Session) began() time.Time {
	if s.txn != nil {
		return s.txn.began
	}
	return s.start
}

// tick counts a row that is looked at.
func (s *Session) tick() error {
	if s.rows++; s.db.opts.Rows > 0 && s.rows > s.db.opts.Rows {
		return sqlstate.New(sqlstate.LimitExceeded, "the statement reads more than %d rows", s.db.opts.Rows)
	}
	if s.rows&1023 == 0 {
		return s.ctx.Err()
	}
	return nil
}

// reader is what statements read now: the position of the transaction, or of the statement that runs, or the newest.
func (s *Session) reader(watched bool) (*tables.Reader, error) {
	if s.txn != nil {
		return s.txn.reader, s.resume()
	}
	if s.statement != nil {
		return s.statement, nil
	}
	w := s.view()
	if text := s.settings["graven.as_of"]; text != "" {
		var err error
		if w, err = s.then(text); err != nil {
			return nil, err
		}
		watched = false
	}
	return s.newReader(w, watched), nil
}

func (s *Session) newReader(w tables.View, watched bool) *tables.Reader {
	r := tables.NewReader(w, watched)
	r.Outlet, r.Admit = outlet{s}, s.admitRows
	return r
}

// catalogOf is the catalogue that a reader sees.
func (s *Session) catalogOf(r *tables.Reader) (*tables.Catalog, error) {
	if s.defining != nil {
		return s.defining, nil
	}
	if s.txn != nil && r == s.txn.reader && s.txn.catalog != nil {
		return s.txn.catalog, nil
	}
	return s.catalogAt(r.View)
}

// catalogAt is the catalogue as the ledger has it at a view of its space.
func (s *Session) catalogAt(w tables.View) (*tables.Catalog, error) {
	e, err := w.Get([]byte(tables.CatalogKey))
	if err != nil && !errors.Is(err, base.ErrNotFound) {
		return nil, tables.LedgerError(err)
	}
	if c, err := s.catalogWithTemporaries(w, e.Seq); c != nil || err != nil {
		return c, err
	}
	ledger, _ := tables.Layers(w)
	return s.db.catalog(ledger, e.Seq)
}

// control runs what begins and ends transactions, and settings. false: it is another statement.
func (s *Session) control(ctx context.Context, st syntax.Statement, give func(row []any) error) (tag string, done bool, err error) {
	switch st := st.(type) {
	case *syntax.Begin:
		fresh := s.txn == nil
		if fresh {
			if err := s.begin(); err != nil {
				return "", true, err
			}
		} else if !s.txn.implicit {
			s.warn(sqlstate.ActiveTransaction, "there is already a transaction in progress")
		}
		s.txn.implicit = false
		err := s.setModes(st.Isolation, st.Access)
		if err != nil && fresh { // it never began
			s.txn = nil
		}
		return "BEGIN", true, err
	case *syntax.Commit:
		tag := "COMMIT"
		if s.txn != nil && s.txn.failed {
			tag = "ROLLBACK"
		}
		return tag, true, s.endAnd(ctx, st.Chain, "COMMIT")
	case *syntax.Rollback:
		if st.To == "" {
			s.Fail()
			return "ROLLBACK", true, s.endAnd(ctx, st.Chain, "ROLLBACK")
		}
		return "ROLLBACK", true, s.rollbackTo(st.To)
	case *syntax.Savepoint:
		if s.txn == nil {
			return "", true, sqlstate.New(sqlstate.NoTransaction, "SAVEPOINT can only be used in transaction blocks")
		}
		s.txn.savepoints = append(s.txn.savepoints, savepoint{st.Name, s.txn.reader.Mark(), s.configured, s.txn.readOnly, s.owner.Mark(), s.txn.waiting})
		return "SAVEPOINT", true, nil
	case *syntax.Release:
		if s.txn == nil {
			return "", true, sqlstate.New(sqlstate.NoTransaction, "RELEASE SAVEPOINT can only be used in transaction blocks")
		}
		i := s.savepoint(st.Name)
		if i < 0 {
			return "", true, sqlstate.New(sqlstate.BadSavepoint, "savepoint %q does not exist", st.Name)
		}
		s.txn.readOnly = s.txn.savepoints[i].readOnly
		s.txn.reader.Release(s.txn.savepoints[i].at)
		s.txn.savepoints = s.txn.savepoints[:i]
		for _, c := range s.cursors {
			c.savepoint = min(c.savepoint, i)
		}
		return "RELEASE", true, nil
	case *syntax.Set:
		if s.txn == nil && (st.Local || st.Name == "transaction") {
			s.warn(sqlstate.NoTransaction, map[bool]string{true: "SET LOCAL", false: "SET TRANSACTION"}[st.Local]+" can only be used in transaction blocks")
		}
		return map[bool]string{true: "RESET", false: "SET"}[st.Reset], true, s.set(st)
	case *syntax.SetConstraints:
		return "SET CONSTRAINTS", true, s.setConstraints(ctx, st)
	case *syntax.Show:
		v, ok := s.setting(st.Name)
		switch st.Name {
		case "all":
			return "SHOW", true, s.showAll(give)
		case "graven.position": // the newest record that the next statement sees
			r, err := s.reader(false)
			if err != nil {
				return "", true, err
			}
			if v, ok = strconv.FormatUint(r.View.Seq(), 10), true; s.txn != nil {
				s.pin()
			}
		case "graven.record": // the last one that this session has written; 0: none
			v, ok = strconv.FormatUint(s.written, 10), true
		}
		if !ok {
			return "", true, sqlstate.New(sqlstate.UndefinedObject, "unrecognized configuration parameter %q", st.Name)
		}
		return "SHOW", true, give([]any{v})
	case *syntax.Chore:
		if st.Lock != nil {
			return st.Tag, true, s.lockTables(ctx, st.Lock)
		}
		if st.Tag == "REINDEX" {
			s.warnOfReindex()
		}
		return st.Tag, true, nil
	case *syntax.Discard:
		if st.What == "all" {
			if s.txn != nil {
				return "", true, sqlstate.New(sqlstate.ActiveTransaction, "DISCARD ALL cannot run inside a transaction block")
			}
			s.configured = s.first
			s.closeCursors(outlived - 1)
			s.forgetStatements()
			s.forgetTemporaries()
			s.locks.FreeAll(s.owner)
		}
		if st.What == "all" || st.What == "sequences" {
			clear(s.numbers)
		}
		if st.What == "temp" || st.What == "temporary" {
			return "DISCARD TEMP", true, s.discardTemporaries(ctx)
		}
		return "DISCARD " + strings.ToUpper(st.What), true, nil
	}
	if s.txn != nil {
		s.txn.asked = true
	}
	return "", false, nil
}

// endAnd ends the transaction that somebody has begun, and with chain begins another one of the same kind.
func (s *Session) endAnd(ctx context.Context, chain bool, verb string) error {
	begun := s.txn != nil && !s.txn.implicit
	if !begun && chain {
		return sqlstate.New(sqlstate.NoTransaction, "%s AND CHAIN can only be used in transaction blocks", verb)
	}
	if !begun {
		s.warn(sqlstate.NoTransaction, "there is no transaction in progress")
	}
	readOnly, level := begun && s.txn.readOnly, s.level()
	if err := s.end(ctx); err != nil || !chain {
		return err
	}
	s.unlock(0)
	if err := s.begin(); err != nil {
		return err
	}
	s.txn.readOnly, s.txn.level = readOnly, level
	return nil
}

func (s *Session) savepoint(name string) int {
	if s.txn == nil {
		return -1
	}
	for i := len(s.txn.savepoints) - 1; i >= 0; i-- {
		if s.txn.savepoints[i].name == name {
			return i
		}
	}
	return -1
}

func (s *Session) rollbackTo(name string) error {
	if s.txn == nil {
		return sqlstate.New(sqlstate.NoTransaction, "ROLLBACK TO SAVEPOINT can only be used in transaction blocks")
	}
	i := s.savepoint(name)
	if i < 0 {
		return sqlstate.New(sqlstate.BadSavepoint, "savepoint %q does not exist", name)
	}
	t := s.txn
	t.reader.Rewind(t.savepoints[i].at)
	s.configured, t.readOnly, t.waiting = t.savepoints[i].configured, t.savepoints[i].readOnly, t.savepoints[i].waiting
	t.savepoints, t.failed = t.savepoints[:i+1], false
	s.closeCursors(i)
	s.unlock(t.savepoints[i].locked)
	return s.refresh()
}

// begin begins a transaction. In the past there is nothing to write.
func (s *Session) begin() error {
	r, err := s.reader(true)
	if err == nil {
		s.txn = &transaction{reader: r, began: s.db.opts.Now(), readOnly: s.readsOnly(), before: s.configured, level: s.level(), past: !r.Watched}
		s.txn.pinned, s.txn.soft = !s.readsPresent(), s.retries
		s.snapshot = r.View
	}
	return err
}

// end commits the transaction, or undoes it where it has failed. What SET has said in it goes the same way.
func (s *Session) end(ctx context.Context) (err error) {
	t := s.txn
	if t == nil {
		return nil
	}
	defer t.reader.Close()
	s.ctx = ctx // that of the last statement may have ended
	written := s.written
	if !t.failed {
		err = s.settle(ctx, true)
	}
	if s.txn = nil; !t.failed && err == nil {
		err = s.commit(ctx, t.reader)
	}
	if t.failed || err != nil {
		s.configured = t.before
	} else {
		s.holdCursors()
	}
	s.closeCursors(outlived)
	s.settings = s.lasting
	return s.confirm(ctx, written, err)
}

// abandon rolls the transaction back if st, which has failed, was meant to end it. Drivers send no ROLLBACK after that.
func (s *Session) abandon(ctx context.Context, st syntax.Statement) {
	_, commits := st.(*syntax.Commit)
	if r, is := st.(*syntax.Rollback); commits || is && r.To == "" {
		s.Fail()
		_ = s.end(ctx) // only a commit can fail
		s.unlock(0)
	}
}

// confirm waits for Options.Confirm, if the session has written since a record, and without an error.
func (s *Session) confirm(ctx context.Context, since uint64, err error) error {
	if err != nil || s.written == since || s.db.opts.Confirm == nil {
		return err
	}
	return tables.LedgerError(s.db.opts.Confirm(ctx, s.written))
}

// Begin begins the transaction that several statements of one message are, unless there is one. End ends it.
func (s *Session) Begin() error {
	if s.txn != nil {
		return nil
	}
	err := s.begin()
	if err == nil {
		s.txn.implicit = true
	}
	return err
}

// End commits what Begin began, or undoes it where a statement has failed. A transaction that a client has begun
// himself goes on.
func (s *Session) End(ctx context.Context) error {
	if !s.Implicit() {
		return nil
	}
	if s.backend != nil && s.backend.now.state != stateActive {
		defer s.Idle()
	}
	defer s.unlock(0)
	return s.end(ctx)
}

// atomically calls do in the transaction that there is, or in one of its own. An error makes that fail.
func (s *Session) atomically(ctx context.Context, do func() error) error {
	alone := s.txn == nil
	if err := s.Begin(); err != nil {
		return err
	}
	err := do()
	if err != nil {
		s.Fail()
	}
	if alone {
		if ended := s.End(ctx); err == nil {
			err = ended
		}
	}
	return err
}

// Fail notes that something of the transaction has failed: nothing of it is to be committed.
func (s *Session) Fail() {
	if t := s.txn; t != nil && !t.failed {
		t.failed = true
		to := 0
		if n := len(t.savepoints); n > 0 {
			to = t.savepoints[n-1].locked
		}
		s.unlock(to) // others need not wait until the client has said ROLLBACK
	}
}

// Implicit reports whether the transaction is one that End ends.
func (s *Session) Implicit() bool { return s.txn != nil && s.txn.implicit }

// Writing reports whether there is something to commit.
func (s *Session) Writing() bool {
	return s.txn != nil && !s.txn.failed && len(s.txn.reader.Writes) > 0
}

// Setting returns a setting; "" if there is none of that name.
func (s *Session) Setting(name string) string {
	if name == "lc_ctype" {
		return s.locale()
	}
	return s.settings[name]
}
