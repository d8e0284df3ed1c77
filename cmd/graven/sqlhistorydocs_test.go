package main

import (
	"testing"

	"graven/internal/testkit/tally"
)

func TestDocsSQLHistory(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	docsPlay(t, "docs/build/sql-history.md", 20)
}

func TestDocsSQLTransactions(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	docsPlay(t, "docs/reference/sql-transactions.md", 5)
}

func TestDocsSQLCatalogs(t *testing.T) {
	t.Parallel()
	docsPlay(t, "docs/reference/sql-dialect.md", 5)
}
