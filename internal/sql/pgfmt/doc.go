// Package pgfmt formats, parses and orders values as PostgreSQL 15 does.
//
// It has the patterns of to_char, to_number and to_timestamp ([NumberFormat], [Clock], [ReadTime]),
// and the collations by which the query engine compares values that
// it holds as strings. Nothing here depends on a session or a table.
//
//	text, err := pgfmt.ClockOf(t, "UTC", 0).Write("YYYY-MM-DD HH24:MI")
package pgfmt
