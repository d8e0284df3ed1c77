package syntax

import "graven/internal/sql/types"

// Statement is one statement. It is one of the structs below that have its name.
type Statement any

// Name is a name that may have a schema, or of a column a table, before it.
type Name struct {
	Schema string // empty: none is given
	Name   string
	At     int
	Outer  string // the parts before Schema, joined by dots: a database, or the schema of a column's table
}

func (n Name) String() string {
	if n.Schema != "" {
		return n.Schema + "." + n.Name
	}
	return n.Name
}

// Query is a SELECT, VALUES or TABLE, with what stands around it.
type Query struct {
	With      []CTE
	Recursive bool
	Body      Body
	Order     []Order
	Limit     Expr // nil: all
	Offset    Expr // nil: from the first
	Locks     []Locking
	Ties      bool // also those that are equal to the last one
	At        int
}

// CTE is a query with a name, of a WITH.
type CTE struct {
	Name    string
	Columns []string
	Query   *Query
	Change  Statement // stands in place of the query in a Chain: *Insert, *Update or *Delete; nil: the query does
	At      int
	// Materialized is AS MATERIALIZED: conditions of the queries that read it are not moved into it.
	Materialized bool
}

// Body is a *Select, a *Values or a *SetOp.
type Body any

// Select is one SELECT.
type Select struct {
	Distinct   bool
	DistinctOn []Expr
	Items      []Item
	Into       *Name // the table that is to be made of it; nil: none
	From       []From
	Where      Expr // nil: all rows
	Group      []Expr
	// GroupDistinct is GROUP BY DISTINCT: of equal grouping sets there is one.
	GroupDistinct bool
	Having        Expr
	Windows       []Window
	At            int
}

// Item is what a SELECT returns: an expression, or all columns (Star) of a table or of all.
type Item struct {
	Expr  Expr
	Alias string
	Star  bool
	Table string // of Star; empty: all
	At    int
	Outer string // the parts before Table, as in Name
}

// Values are rows that are written down.
type Values struct {
	Rows [][]Expr
	At   int
}

// SetOp combines two queries.
type SetOp struct {
	Op          string // union, intersect, except
	All         bool
	Left, Right *Query
	At          int
}

// Order is one thing to order by.
type Order struct {
	Expr  Expr
	Desc  bool
	Nulls string // first, last, or empty: last, with Desc first
}

// From is a *TableRef, *SubQuery, *Call (a function that returns rows, in a *FuncRef) or *Join.
type From any

// TableRef is a table by its name.
type TableRef struct {
	Name    Name
	Alias   string
	Columns []string
	AsOf    Expr // nil: now, or what the session says; a *Period: the versions of that time
	At      Extent
}

// Extent has the offsets of a table or function in FROM, and of its alias with the list of columns.
type Extent struct {
	Start, End      int
	Alias, AliasEnd int  // equal if there is none
	Sampled         bool // it ends with TABLESAMPLE
}

// Period is FOR SYSTEM_TIME BETWEEN From AND To, FROM From TO To, or ALL, which has no bounds.
type Period struct {
	From, To Expr
	Closed   bool // BETWEEN: a version that begins at To is included
}

// SubQuery is a query in parentheses that is used as a table.
type SubQuery struct {
	Query   *Query
	Alias   string
	Columns []string
	Lateral bool
	At      int
	Of      *Name // the table without an alias that the query stands for; nil: the statement has the query
}

// FuncRef is a function whose rows are used as a table.
type FuncRef struct {
	Call    *Call
	Alias   string
	Columns []string
	Types   []types.Type // of the columns, if the statement says which they are
	Ordinal bool         // WITH ORDINALITY
	Of      *Name        // as in SubQuery
	At      Extent
}

// Join combines two tables.
type Join struct {
	Kind        string // inner, left, right, full, cross
	Left, Right From
	On          Expr
	Using       []string
	Natural     bool
	Alias       string // hides the names of the tables in it; empty: there is none
	Columns     []string
	At          int
}

// Expr is an expression: one of the structs below.
type Expr any

type (
	// Const is a literal. Of a number Text is as it was written, of a string its bytes.
	Const struct {
		Kind     ConstKind
		Text     string
		At       int
		Collated bool
	}
	// Param is $N.
	Param struct {
		N, At    int
		Collated bool
	}
	// Column is a column, maybe of a table that is named.
	Column struct {
		Name
		Collated bool // see [Collated]
	}
	// Unary is an operator before its operand: -, +, not, ~.
	Unary struct {
		Op string
		X  Expr
		At int
	}
	// Binary is an operator between two operands; also and, or, like, ilike, and "is distinct from".
	Binary struct {
		Op   string
		L, R Expr
		At   int
		// CollateC says that the result can depend on letter case, and that an operand has COLLATE "C".
		CollateC bool
		Collated bool
	}
	// Is is X IS [NOT] null, true, false or unknown.
	Is struct {
		X    Expr
		What string
		Not  bool
	}
	// Between is X [NOT] BETWEEN [SYMMETRIC] Low AND High.
	Between struct {
		X, Low, High   Expr
		Not, Symmetric bool
		At             int
	}
	// In is X [NOT] IN (List…) or (Query).
	In struct {
		X     Expr
		List  []Expr
		Query *Query
		Not   bool
		At    int
	}
	// Quantified is L Op ANY|ALL (R), R an array, or (Query).
	Quantified struct {
		Op       string
		L        Expr
		All      bool
		R        Expr
		Query    *Query
		At       int
		CollateC bool // as in [Binary]
	}
	// Exists is EXISTS (Query).
	Exists struct{ Query *Query }
	// Scalar is a query whose one value is used.
	Scalar struct {
		Query    *Query
		At       int
		Collated bool
	}
	// ArrayQuery is ARRAY(Query), Array is ARRAY[List…], Row is (List…).
	ArrayQuery struct {
		Query *Query
		At    int
	}
	Array struct {
		List []Expr
		At   int
	}
	Row struct {
		List     []Expr
		At       int
		Explicit bool // it was written as ROW(…)
	}
	// Grouping stands in GROUP BY: rollup, cube, or sets, of expressions, rows of them, and in sets of each other.
	Grouping struct {
		Kind string
		List []Expr
		At   int
	}
	// Cast is X::Type.
	Cast struct {
		X        Expr
		Type     types.Type
		At       int
		Collated bool
	}
	// Case is CASE [X] WHEN … THEN … ELSE … END.
	Case struct {
		X        Expr
		When     []When
		Else     Expr
		At       int
		Collated bool
	}
	// Subscript is X[I].
	Subscript struct {
		X, I     Expr
		At       int
		Collated bool
	}
	// Field is (X).Name, a column of a row.
	Field struct {
		X        Expr
		Name     string
		At       int
		Collated bool
	}
	// Call is a function with arguments, an aggregate or a window function.
	Call struct {
		Name     Name
		Args     []Expr
		Names    []string // of the arguments, where they have some: make_interval(1, days => 7); nil: none has one
		Star     bool
		Distinct bool
		Order    []Order
		Within   bool // the order is that of WITHIN GROUP
		Slice    bool // x[a:b]: the arguments are x, a and b, and the name is that of x
		Filter   Expr
		Over     *Window // nil: it is none of a window
		At       int
		CollateC bool // as in [Binary]
		Collated bool
	}
)

// When is one case.
type When struct{ If, Then Expr }

// Window says over which rows a function goes.
type Window struct {
	Name      string // of WINDOW name AS (…), or of the one that is meant
	Partition []Expr
	Order     []Order
	Frame     string // its words, with ? for each of Offsets; empty: the usual one
	Offsets   []Expr
	Base      string // the window that is named first in the parentheses, which this one extends
}

// ConstKind is the kind of a literal.
type ConstKind uint8

// The kinds.
const (
	NullConst ConstKind = iota
	BoolConst
	NumberConst
	StringConst
)
