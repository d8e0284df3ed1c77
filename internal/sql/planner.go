package sql

import (
	"strconv"

	"graven/internal/sql/bind"
	"graven/internal/sql/tables"
)

// planner plans the statements of a session. Its binder checks expressions and queries, and calls back for stored
// relations (relations.go). Use a copy only through sub, because the binder refers to its planner.
type planner struct {
	bind.Binder
	session  *Session
	args     []any                    // their values; nil: they come later
	slots    []*bind.Node             // older positions that are read
	defined  map[string]bool          // keys of the definitions that say what the names mean; nil: nobody asks
	decrypts map[string]bool          // names of the encrypted tables that are read; nil: nobody asks
	selects  *[]readTable             // all tables that are read; nil: nobody asks
	around   moment                   // what tables are read at that say nothing themselves
	reads    map[string]*tables.Table // what is read, by the engine's name; nil: nobody asks
	locked   *lockedRows              // what the statement's locking clauses require; nil: they are ignored

	partial *partialSearch // the last one that the binder has chosen; nil if there is none
	lookups *lookups       // nil: nobody asks
}

// planner gives names the meaning that they have in a catalogue. text is the statement's, for the places of errors.
func (s *Session) planner(c *tables.Catalog, text string) *planner {
	b := &planner{session: s}
	b.Binder = bind.New(host{s}, s.conn, b, c, text)
	return b
}

// sub makes a planner for another query of the same statement: the engine's functions are its own.
func (b *planner) sub() *planner {
	c := *b
	c.Binder, c.slots = b.Fork(&c), nil
	return &c
}

// forDefinition is [planner.sub] for the expressions of a definition. They follow the vault's rules, whatever the statement reads.
func (b *planner) forDefinition() *planner {
	c := b.sub()
	c.ComputedText = nil
	return c
}

func itoa(n int) string { return strconv.Itoa(n) }
