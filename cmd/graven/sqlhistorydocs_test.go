package main

import "testing"

func TestDocsSQLHistory(t *testing.T) { docsPlay(t, "docs/sql-history.md", 20) }

func TestDocsSQLTransactions(t *testing.T) { docsPlay(t, "docs/sql-transactions.md", 3) }
