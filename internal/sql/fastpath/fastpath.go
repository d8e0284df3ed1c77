// Package fastpath names the optimisations of SQL, so that tests can turn each one off and see which have run.
//
// An optimisation never changes an answer. Its code asks [Switches.Take] at the last point at which it can still do
// without, after its other conditions:
//
//	if usable && switches.Take(fastpath.IndexOrder) { … }
//
// Package answertest runs generated statements with and without each path, and fails if one was never
// taken. So a new optimisation needs a name here, and statements in the generator that reach it.
package fastpath

import "sync/atomic"

// Path is one optimisation.
type Path int

// The optimisations.
const (
	Direct            Path = iota // a simple query runs without the engine
	DirectTotals                  // and so do its totals
	IndexSearch                   // a condition or an order uses the primary key or a plain index
	Chunks                        // a scan continues in columns that are kept for the next one
	WideRange                     // a scan of the table replaces a wide range of an index
	WideLookup                    // and, in a query of totals, a wide search in a partial or expression index
	ParsedArguments               // a function parses an argument once while it stays the same
	RowMembership                 // a row is looked up in a subquery that may have NULL
	IndexOrder                    // ORDER BY with LIMIT reads one end of an index
	IndexEnds                     // and so do min and max
	ComputedIndex                 // a condition uses a partial or expression index
	PrefixBounds                  // a pattern gives a range of an index
	CastBounds                    // so does a comparison with a value of another type
	RowBounds                     // and a comparison of rows
	BareComparison                // a comparison has no COLLATE, so that an OR can use indexes
	ImpliedEquality               // an equality in all alternatives of an OR is tested on its own
	ImpliedFilter                 // and so is what they demand of one table
	UnpaddedChoice                // CASE or coalesce over char(n) skips padding that nothing shows
	ArrayAsList                   // = ANY of an array becomes IN
	LiteralTable                  // a long list of literals becomes a table
	QuantifiedEnds                // ANY or ALL of a subquery compares with its least and greatest value
	JoinKeys                      // a join searches by an expression
	OuterToInner                  // an equality makes an earlier outer join an inner one
	Gathering                     // a joined subquery is stored in a table
	Estimates                     // a join of many tables gets estimates of their rows
	HashSearch                    // a table takes equalities that no index serves
	HashRepeated                  // rows that are asked for again are hashed
	HashWhole                     // a hash table of all rows replaces many searches
	HashSpill                     // a hash table continues in a file
	PastByKey                     // a history, period or difference is searched by the primary key
	PastByPosition                // a history is searched by seq or time
	PastNewestFirst               // the history of one row is read from its newest version on
	ChangedKeys                   // a difference lists only the keys that were written between its positions
	DerivedCatalog                // a catalogue is derived from the one at an earlier position
	LedgerSearch                  // events, keys or the log are searched by their first columns
	EventNeedles                  // events are ruled out by their bytes
	EventMembers                  // the column event has only the members that a query reads
	EventsNewestFirst             // ORDER BY time DESC with LIMIT reads the hours backwards
	LogByTime                     // the log is searched by time
	LogByActor                    // the log is searched by actor
	CatalogSearch                 // a system table is searched by a column
	CatalogParts                  // and has only the rows of the definitions that the search can find
	Count                         // the number of paths
)

// Switches controls the optimisations of one database. A nil *Switches, as outside tests, allows all and counts none.
// Its methods are safe for concurrent use.
type Switches struct {
	// Off marks the paths that are not taken.
	Off [Count]bool
	// Eager takes the paths for large tables after a few rows, so that small tests reach them.
	Eager bool

	taken [Count]atomic.Int64
}

// Take reports whether a path is allowed, and then counts it as taken.
func (s *Switches) Take(p Path) bool {
	if s == nil {
		return true
	}
	if s.Off[p] {
		return false
	}
	s.taken[p].Add(1)
	return true
}

// Taken returns how often a path was taken.
func (s *Switches) Taken(p Path) int64 { return s.taken[p].Load() }

// Threshold returns the size from which a path pays: usual, or a very small one if the switches are eager.
func (s *Switches) Threshold(usual int) int {
	const few = 3
	if s != nil && s.Eager {
		return min(usual, few)
	}
	return usual
}
