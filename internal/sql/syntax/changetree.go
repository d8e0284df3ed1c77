package syntax

// Statements that change rows.
type (
	// Insert is INSERT.
	Insert struct {
		Table     Name
		Alias     string
		Columns   []string
		Query     *Query // nil: DEFAULT VALUES
		Conflict  *Conflict
		Returning []Item
		// Overriding: columns that are GENERATED ALWAYS take what is given.
		Overriding bool
	}
	// Conflict is what happens to a row that is there already.
	Conflict struct {
		Columns    []string // empty: any, unless there are Keys
		Keys       []IndexKey
		IndexWhere string // the condition of a partial index, as it was written
		Constraint string
		Update     []Assign // none: nothing happens
		Where      Expr
		At         int
	}
	// Update is UPDATE.
	Update struct {
		Table     Name
		Alias     string
		Set       []Assign
		From      []From
		Where     Expr
		Returning []Item
		With      *Query // what stands before it, and nothing else; nil: nothing does
	}
	// Assign gives a column a value. Default is a Const of kind DefaultValue.
	Assign struct {
		Column string
		Value  Expr
		At     int
	}
	// Delete is DELETE.
	Delete struct {
		Table     Name
		Alias     string
		Using     []From
		Where     Expr
		Returning []Item
		With      *Query
	}
	// Chain is a statement behind a WITH in which others change rows.
	Chain struct {
		With *Query    // the WITH, and nothing else
		Then Statement // *Query, *Insert, *Update or *Delete
	}
	// Default stands where a value is to be the column's own.
	Default struct{ At int }
	// Truncate deletes all rows.
	Truncate struct {
		Tables  []Name
		Restart bool // the sequences of the columns begin anew
		Cascade bool
	}
)
