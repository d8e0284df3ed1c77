package tables

// ViewSource lists the columns that a table, view, history or difference had when a view over it was created.
type ViewSource struct {
	// From counts the names and function calls in all FROM clauses of the query, in the order of the text and from 0.
	From    int            `json:"from"`
	Table   int64          `json:"table,omitempty"` // the table's identity; 0 for a view
	Columns []SourceColumn `json:"had,omitempty"`
}

// SourceColumn is a column of a [ViewSource]. A view's column is identified by its name alone.
type SourceColumn struct {
	Name   string `json:"name"`
	Number int    `json:"column,omitempty"` // of a table's column
	Ledger string `json:"ledger,omitempty"` // the short name of a column that describes a version, such as "actor"
	Hidden bool   `json:"hidden,omitempty"` // * leaves it out
}
