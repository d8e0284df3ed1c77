package main

import "testing"

func TestDocsSQLHistory(t *testing.T) { docsPlay(t, "docs/sql-history.md", 20) }
