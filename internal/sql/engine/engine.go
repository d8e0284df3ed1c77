// Package engine runs relational algebra: it joins, groups, orders and combines rows that others give it. The
// work is done by SQLite, which gets no data of its own: tables are [Table]s of the caller, and what a scalar
// expression means is decided by Go functions that it calls. So nothing of SQLite's own types and conversions
// shows.
//
// Values here are nil, int64, float64, string or []byte, and compare within one of these as one expects; a
// string in a column that is declared with COLLATE numeric, or has that behind it, compares as a number.
package engine

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"

	"modernc.org/sqlite"
	"modernc.org/sqlite/vtab"

	"graven/internal/sql/sqlstate"
)

// Func is a function of values. It must not keep args.
type Func func(args []driver.Value) (driver.Value, error)

// Aggregate makes one value of those of many rows.
type Aggregate interface {
	Add(args []driver.Value) error
	// Remove takes back the oldest row that was added: windows slide.
	Remove(args []driver.Value) error
	Value() (driver.Value, error)
}

// Keeper is an Aggregate that keeps what it is given: so many bytes.
type Keeper interface{ Kept() int }

// Options are the functions that every statement can name. All others have numbers, see [Conn.Func].
type Options struct {
	Aggregates map[string]func() Aggregate // by name
	Compare    map[string]func(a, b string) int
}

// Engine makes connections. It is safe for concurrent use.
type Engine struct {
	Memory Room // for values that functions make
	disk   *disk
	driver sqlite.Driver

	mu    sync.RWMutex
	items map[int64]any // guarded by mu: a *call, a *table or an error, by number
	last  int64         // guarded by mu
}

// New makes an engine. There is to be one of a kind in a process: what is registered with SQLite stays.
func New(o Options) (*Engine, error) {
	heaps() // before SQLite begins
	disk, err := newDisk()
	e := &Engine{Memory: Room{most: maxMemory}, disk: disk, items: map[int64]any{}}
	errs := []error{
		err,
		e.driver.RegisterFunction("x", &sqlite.FunctionImpl{NArgs: -1, Scalar: e.call, VolatileArgs: true, Deterministic: true}),
		e.driver.RegisterFunction("v", &sqlite.FunctionImpl{NArgs: -1, Scalar: e.call, VolatileArgs: true}),
		e.driver.RegisterModule("t", module{e}),
	}
	for name, make := range o.Aggregates {
		errs = append(errs, e.driver.RegisterFunction(name, &sqlite.FunctionImpl{NArgs: -1, Deterministic: true, MakeAggregate: func(sqlite.FunctionContext) (sqlite.AggregateFunction, error) {
			return &aggregate{engine: e, is: make()}, nil
		}}))
	}
	for name, cmp := range o.Compare {
		errs = append(errs, e.driver.RegisterCollationUtf8(name, cmp))
	}
	return e, errors.Join(errs...)
}

func (e *Engine) add(item any) int64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.last++
	e.items[e.last] = item
	return e.last
}

func (e *Engine) item(n int64) any {
	e.mu.RLock()
	defer e.mu.RUnlock()
	return e.items[n]
}

// call is a function with the connection that it belongs to.
type call struct {
	conn *Conn
	do   Func
	last lastTexts
}

// call answers x(number, args…) and v(number, args…). SQLite may call the first less often than once a row.
func (e *Engine) call(_ *sqlite.FunctionContext, args []driver.Value) (v driver.Value, err error) {
	n, _ := args[0].(int64)
	c, ok := e.item(n).(*call)
	if !ok {
		return nil, fmt.Errorf("there is no function %v", args[0])
	}
	defer c.conn.guard(&err)
	c.own(args)
	v, err = c.do(args[1:])
	if text, ok := v.(string); ok && len(text) > longValue {
		if c.conn.made += len(text); c.conn.made > maxRow {
			return nil, fmt.Errorf("%w: a row with more than %d bytes", ErrLimit, maxRow)
		}
	}
	return v, err
}

// Conn is a connection. It is for one goroutine at a time.
type Conn struct {
	engine *Engine
	raw    driver.Conn
	fault  error             // the first error of ours in a statement that runs: SQLite would only keep its text
	own    map[int64]bool    // numbers of its functions and tables
	ctx    context.Context   // of the statement that runs
	locals map[any]io.Closer // of the statement that runs, see Local
	made   int               // bytes of long values that functions have made since a table was last moved
	call   string            // a statement that calls body, see within
	body   func()
	caller driver.Stmt // it is call, prepared; nil: it runs
}

// Open makes a connection.
func (e *Engine) Open() (*Conn, error) {
	raw, err := e.open()
	if err != nil {
		return nil, err
	}
	c := &Conn{engine: e, raw: raw, own: map[int64]bool{}, ctx: context.Background()}
	n := c.Func(func([]driver.Value) (driver.Value, error) {
		c.body()
		return nil, nil
	})
	c.call = "SELECT v(" + strconv.FormatInt(n, 10) + ")"
	c.caller, err = raw.Prepare(c.call)
	return c, err
}

// Close ends the connection, and its statements: SQLite keeps all of it as long as one is open.
func (c *Conn) Close() error {
	var errs []error
	for n := range c.own {
		if s, is := c.engine.item(n).(*Stmt); is {
			errs = append(errs, s.Close())
		}
	}
	err := errors.Join(append(errs, c.caller.Close(), c.raw.Close())...)
	c.engine.mu.Lock()
	defer c.engine.mu.Unlock()
	for n := range c.own {
		delete(c.engine.items, n)
	}
	return err
}

func (c *Conn) add(item any) int64 {
	n := c.engine.add(item)
	c.own[n] = true
	return n
}

// guard keeps an error, and makes one of a panic: SQLite stands between that and whoever could take it.
func (c *Conn) guard(err *error) {
	if r := recover(); r != nil {
		*err = fmt.Errorf("panic: %v", r)
	}
	if *err != nil && c.fault == nil {
		c.fault = *err
	}
}

// Func gives a function a number, by which statements of this connection call it: x(N, …). Of equal arguments it
// must make equal values; one that does not is called as v(N, …).
func (c *Conn) Func(f Func) int64 { return c.add(&call{conn: c, do: f}) }

// Table makes a table that statements of this connection can read, and returns its name. columns are their
// names, each maybe with COLLATE.
func (c *Conn) Table(columns string, t Table) (name string, number int64, err error) {
	if strings.Count(columns, ",") >= maxColumns { // SQLite would give no reason
		return "", -1, sqlstate.New(sqlstate.TooManyColumns, "a relation can have at most %d columns", maxColumns)
	}
	number = c.add(&table{conn: c, is: t, columns: columns})
	name = "t" + strconv.FormatInt(number, 10)
	err = c.exec("CREATE VIRTUAL TABLE temp." + name + " USING t(" + strconv.FormatInt(number, 10) + ")")
	return name, number, err
}

// Forget lets go of functions, and of tables, which no statement may use any more.
func (c *Conn) Forget(numbers []int64) error {
	var errs []error
	for _, n := range numbers {
		if _, ok := c.engine.item(n).(*table); ok {
			errs = append(errs, c.exec("DROP TABLE temp.t"+strconv.FormatInt(n, 10)))
		}
	}
	c.engine.mu.Lock()
	defer c.engine.mu.Unlock()
	for _, n := range numbers {
		delete(c.engine.items, n)
		delete(c.own, n)
	}
	return errors.Join(errs...)
}

// Made is a mark for Undo.
func (c *Conn) Made() int64 {
	c.engine.mu.RLock()
	defer c.engine.mu.RUnlock()
	return c.engine.last
}

// Undo closes the statements, and forgets the functions and tables, that were made since, but for some.
func (c *Conn) Undo(since int64, but []int64) error {
	var errs []error
	var numbers []int64
	for n := range c.own {
		if n <= since || slices.Contains(but, n) {
			continue
		}
		if s, is := c.engine.item(n).(*Stmt); is {
			errs = append(errs, s.Close())
			continue
		}
		numbers = append(numbers, n)
	}
	return errors.Join(append(errs, c.Forget(numbers))...)
}

func (c *Conn) exec(text string) error {
	_, err := c.raw.(driver.ExecerContext).ExecContext(context.Background(), text, nil)
	return err
}

// Stmt is a statement that can run again and again.
type Stmt struct {
	conn   *Conn
	raw    driver.Stmt
	number int64
	plain  bool // it reads tables, and nothing that it has put together itself
}

// Prepare reads a SELECT.
func (c *Conn) Prepare(text string) (*Stmt, error) {
	c.fault = nil
	raw, err := c.raw.Prepare(text)
	if err != nil {
		return nil, c.because(err)
	}
	s := &Stmt{conn: c, raw: raw, plain: strings.Count(text, "SELECT") == 1 && !strings.Contains(text, "VALUES")}
	s.number = c.add(s)
	return s, nil
}

// because returns our own error if there was one.
func (c *Conn) because(err error) error {
	if c.fault != nil {
		return c.fault
	}
	if _, text, ok := strings.Cut(err.Error(), fault); ok {
		text, _, _ = strings.Cut(text, " ") // the engine puts its own code behind it
		n, _ := strconv.ParseInt(text, 10, 64)
		if kept, ok := c.engine.item(n).(error); ok {
			c.engine.mu.Lock()
			defer c.engine.mu.Unlock()
			delete(c.engine.items, n)
			return kept
		}
	}
	return limited(err)
}

// Close lets go of the statement. It may come twice.
func (s *Stmt) Close() error {
	if s.raw == nil {
		return nil
	}
	raw := s.raw
	s.raw = nil
	return errors.Join(raw.Close(), s.conn.Forget([]int64{s.number}))
}

// aggregate is an Aggregate as SQLite wants it.
type aggregate struct {
	engine  *Engine
	is      Aggregate
	counted int64 // bytes that it has of the engine's memory
}

// fault is what stands in the text of an error before its number. An aggregate does not know its connection, and
// SQLite only keeps the text.
const fault = "fault "

func (e *Engine) named(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s%d", fault, e.add(err))
}

func (a *aggregate) Step(_ *sqlite.FunctionContext, args []driver.Value) error {
	err := a.is.Add(args)
	if k, ok := a.is.(Keeper); ok && err == nil && int64(k.Kept()) > a.counted+CountedBy {
		if !a.engine.Memory.Change(a.counted, int64(k.Kept())) {
			return a.engine.named(ErrMemory)
		}
		a.counted = int64(k.Kept())
	}
	return a.engine.named(err)
}

func (a *aggregate) WindowInverse(_ *sqlite.FunctionContext, args []driver.Value) error {
	return a.engine.named(a.is.Remove(args))
}

func (a *aggregate) WindowValue(*sqlite.FunctionContext) (driver.Value, error) {
	v, err := a.is.Value()
	return v, a.engine.named(err)
}

func (a *aggregate) Final(*sqlite.FunctionContext) { a.engine.Memory.Change(a.counted, 0) }

var _ vtab.Module = module{}
