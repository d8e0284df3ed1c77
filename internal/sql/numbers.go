package sql

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/sql/builtin"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// A sequence's counter is a key of its own: the last number that was taken. They are taken in lots, in transactions of
// their own: nobody waits for another's, and those of a transaction that never happened are left out.
//
// A lot is good as long as nobody writes the sequence's document again. ALTER SEQUENCE does, and so do setval and
// TRUNCATE … RESTART IDENTITY, which leave it as it is. So whoever has a lot, in whatever process, hears of them.
//
// Who has written the document in a transaction counts in that, too: before the commit no other may see these numbers,
// and without one they were never taken.

// A lot has leastLot numbers. One that is used up within quickLot is followed by one of twice its size, so that a load
// writes few records. A crash therefore skips only the numbers of a second or two.
const (
	leastLot = 32
	mostLot  = 1 << 16
	quickLot = time.Second
)

// counter has numbers that were taken from the ledger, and not given yet.
type counter struct {
	turn  chan struct{} // whoever has put something in has the rest for himself
	next  int64
	step  int64
	left  int64
	since uint64 // the record that has the sequence's document

	size  int64     // of the last lot
	taken time.Time // when that was taken
}

// nextLot returns how many numbers to take now. It is never more than a small part of the sequence's range.
func (n *counter) nextLot(q *tables.Sequence, now time.Time) int64 {
	if now.Sub(n.taken) < quickLot {
		n.size *= 2
	} else {
		n.size /= 2
	}
	share := (float64(q.Max) - float64(q.Min)) / math.Abs(float64(q.Increment)) / 256
	n.size, n.taken = max(min(n.size, int64(min(share, mostLot))), leastLot), now
	return n.size
}

func (db *DB) counter(ctx context.Context, q *tables.Sequence) (*counter, error) {
	db.mu.Lock()
	n := db.counters[q.Number]
	if n == nil {
		n = &counter{turn: make(chan struct{}, 1)}
		db.counters[q.Number] = n
	}
	db.mu.Unlock()
	select {
	case n.turn <- struct{}{}:
		return n, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// nextNumber gives the next number of a sequence.
func (s *Session) nextNumber(ctx context.Context, q *tables.Sequence) (int64, error) {
	if err := s.mayAdvance(q); err != nil {
		return 0, err
	}
	next, err := s.take(ctx, q)
	if err == nil {
		s.numbers[q.Number], s.numbers[0] = next, q.Number // for currval and lastval
	}
	return next, err
}

func (s *Session) take(ctx context.Context, q *tables.Sequence) (int64, error) {
	if q.Temporary() {
		return s.takeTemporary(q)
	}
	if s.readsOnly() {
		return 0, sqlstate.New(sqlstate.ReadOnlyTransaction, "cannot execute nextval() in a read-only transaction")
	}
	if r := s.countsIn(q); r != nil {
		next, _, err := q.Take(r, 1)
		return next, err
	}
	n, err := s.db.counter(ctx, q)
	if err != nil {
		return 0, err
	}
	defer func() { <-n.turn }()
	e, err := s.db.view().In(record.SpaceSQL).Get(q.Key())
	if n.left == 0 || err != nil || e.Seq != n.since {
		if e.Seq != n.since {
			n.size = 0
		}
		n.left = 0
		var left int64
		size := n.nextLot(q, s.db.opts.Now())
		if err := s.count(ctx, q, func(r *tables.Reader, now *tables.Sequence, since uint64) (err error) {
			n.step, n.since = now.Increment, since
			n.next, left, err = now.Take(r, size)
			return err
		}); err != nil {
			return 0, err
		}
		n.left = left
	}
	if n.size > leastLot {
		if s.largeLots == nil {
			s.largeLots = map[int64]*tables.Sequence{}
		}
		s.largeLots[q.Number] = q
	}
	next := n.next
	n.next, n.left = next+n.step, n.left-1
	return next, nil
}

// setNumber says which number was given last, or with called false which is the next.
func (s *Session) setNumber(ctx context.Context, q *tables.Sequence, to int64, called bool) error {
	if err := s.maySetNumber(q); err != nil {
		return err
	}
	if s.readsOnly() {
		return sqlstate.New(sqlstate.ReadOnlyTransaction, "cannot execute setval() in a read-only transaction")
	}
	set := func(r *tables.Reader, now *tables.Sequence, _ uint64) error {
		last := to
		if !called {
			last -= now.Increment
		}
		return errors.Join(now.Renew(r), now.Save(r, last))
	}
	if r := s.countsIn(q); r != nil {
		return set(r, q, 0)
	}
	return s.count(ctx, q, set)
}

// countsIn is the reader of a transaction that has written the sequence's document, or is a dry run; otherwise nil.
func (s *Session) countsIn(q *tables.Sequence) *tables.Reader {
	r := s.statement
	if s.txn != nil {
		r = s.txn.reader
	}
	if s.applyDryRun(r); r == nil || r.Written(q.Key()) == nil && !r.IsDryRun() {
		return nil
	}
	return r
}

// count changes a counter in a transaction of its own. The sequence is what it is now: the session may know an older one.
func (s *Session) count(ctx context.Context, q *tables.Sequence, change func(r *tables.Reader, now *tables.Sequence, since uint64) error) error {
	if err := s.allowed(ToWrite); err != nil {
		return err
	}
	defer func(was uint64) { s.written = was }(s.written) // that is about what clients write
	ctx = new(vault.Once).In(ctx)                         // and so is the idempotency id
	for tries := 0; ; tries++ {
		r := tables.NewReader(s.view(), true)
		it, there, err := r.Get(q.Key())
		now := &tables.Sequence{}
		if err == nil && there {
			var text []byte
			if text, err = r.Text(it); err == nil {
				err = json.Unmarshal(text, now)
			}
		}
		if err == nil && now.Number != q.Number {
			err = sqlstate.New(sqlstate.SerializationFailure, "sequence %q was concurrently dropped or renamed", q.Name)
		}
		if err == nil {
			err = change(r, now, it.Entry.Seq)
		}
		if err != nil {
			return err
		}
		if err = s.submit(ctx, r); !lost(err) || tries == 100 { // who has a claim may be waiting for this counter
			return err
		}
	}
}

// giveBack takes back what is left of a lot, if nobody has taken another one since: then the sequence goes on behind the
// last number that was given.
func giveBack(q *tables.Sequence, w *writer) error {
	n, err := w.session.db.counter(w.ctx, q)
	if err != nil {
		return err
	}
	defer func() { <-n.turn }()
	return n.giveBack(q, w.reader)
}

// returnLots gives back what is left of the large lots that the session has used, so that the numbers of the next
// process follow without a large gap. If that fails, the numbers are skipped.
func (s *Session) returnLots() {
	if s.largeLots == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), quickLot)
	defer cancel()
	for _, q := range s.largeLots {
		n, err := s.db.counter(ctx, q)
		if err != nil {
			return
		}
		if n.left > leastLot {
			_ = s.count(ctx, q, func(r *tables.Reader, now *tables.Sequence, _ uint64) error { return n.giveBack(now, r) })
		}
		<-n.turn
	}
	s.largeLots = nil
}

func (n *counter) giveBack(q *tables.Sequence, r *tables.Reader) error {
	doc, _, err := r.Get(q.Key())
	if err != nil || n.left == 0 || doc.Own != nil || doc.Entry.Seq != n.since {
		return err
	}
	it, there, err := r.Get(q.CounterKey())
	if err != nil || !there {
		return err
	}
	text, err := r.Text(it)
	if err != nil || string(text) != fmt.Sprint(n.next+(n.left-1)*n.step) {
		return err
	}
	n.left, n.size = 0, 0
	return q.Save(r, n.next-n.step)
}

// sequenceFunctions take numbers: what they do is not undone.
func sequenceFunctions(m builtin.Registry) {
	named := func(e *builtin.Env, name any) (*tables.Sequence, error) {
		c, err := sessionOf(e).catalogNow()
		if err != nil {
			return nil, err
		}
		oid := name
		if text, is := name.(string); is {
			if oid, err = sessionOf(e).registered(types.Regclass, text); err != nil {
				return nil, err
			}
		}
		q := sequenceWithOID(c, oid.(int64))
		if q == nil {
			return nil, sqlstate.New(sqlstate.WrongObjectType, "%v is not a sequence", name)
		}
		return q, nil
	}
	for _, kind := range []string{"regclass", "text"} {
		m.Add("nextval", kind, "bigint", func(e *builtin.Env, a []any) (any, error) {
			q, err := named(e, a[0])
			if err != nil {
				return nil, err
			}
			return sessionOf(e).nextNumber(sessionOf(e).ctx, q)
		}).Wild = true
		m.Add("currval", kind, "bigint", func(e *builtin.Env, a []any) (any, error) {
			q, err := named(e, a[0])
			if err != nil {
				return nil, err
			}
			n, took := sessionOf(e).numbers[q.Number]
			if !took {
				return nil, sqlstate.New(sqlstate.NotInState, "currval of sequence %q is not yet defined in this session", q.Name)
			}
			return n, nil
		}).Wild = true
		set := func(e *builtin.Env, a []any) (any, error) {
			q, err := named(e, a[0])
			if err != nil {
				return nil, err
			}
			last := a[1].(int64)
			if last < q.Min || last > q.Max {
				return nil, sqlstate.New(sqlstate.OutOfRange, "setval: value %d is out of bounds for sequence %q (%d..%d)", last, q.Name, q.Min, q.Max)
			}
			called := len(a) < 3 || a[2].(bool)
			if err := sessionOf(e).setNumber(sessionOf(e).ctx, q, last, called); err != nil {
				return nil, err
			}
			if called {
				sessionOf(e).numbers[q.Number] = last
			}
			return last, nil
		}
		m.Add("setval", kind+" bigint", "bigint", set).Wild = true
		m.Add("setval", kind+" bigint boolean", "bigint", set).Wild = true
	}
	m.Add("pg_get_serial_sequence", "text text", "text", func(e *builtin.Env, a []any) (any, error) {
		c, err := sessionOf(e).catalogNow()
		if err != nil {
			return nil, err
		}
		t := c.Tables.Get(sessionOf(e).relationNamed(c, a[0].(string)))
		if t == nil { // a view or a system table has no sequence
			_, err := sessionOf(e).registeredAs(types.Regclass, a[0].(string))
			return nil, err
		}
		column := t.Column(a[1].(string))
		if column == nil {
			return nil, sqlstate.New(sqlstate.UndefinedColumn, "column %q of relation %q does not exist", a[1], t.Name)
		}
		if q := c.SequenceOf(t, column.Number); q != nil {
			return builtin.QuoteName(c.SchemaOf(q.Name)) + "." + builtin.QuoteName(c.Local(q.Name)), nil
		}
		return nil, nil
	})
	m.Add("lastval", "", "bigint", func(e *builtin.Env, _ []any) (any, error) {
		n, took := sessionOf(e).numbers[sessionOf(e).numbers[0]]
		if !took {
			return nil, sqlstate.New(sqlstate.NotInState, "lastval is not yet defined in this session")
		}
		return n, nil
	}).Wild = true
	m.Add("gen_random_uuid", "", "uuid", func(e *builtin.Env, _ []any) (any, error) {
		var u types.UUID
		_, err := io.ReadFull(sessionOf(e).db.opts.Rand, u[:])
		u[6], u[8] = u[6]&15|0x40, u[8]&0x3f|0x80
		return u, err
	}).Wild = true
}
