package tables

import (
	"graven/internal/sql/ctype"
	"graven/internal/sql/sqlstate"
)

// CtypeVersion is the version of the format that adds the member "ctype". A writer of an older version would answer
// and index with ASCII's letter case.
const CtypeVersion = 4

// firstCounters are those of a vault that has no catalogue yet.
func firstCounters() Counters { return Counters{Ctype: ctype.Unicode15} }

// Versioned returns the counters with at least the version that storing them requires.
func (c Counters) Versioned() Counters {
	if c.V = max(c.V, 1); c.Ctype != ctype.C {
		c.V = max(c.V, CtypeVersion)
	}
	return c
}

// checkCtypes refuses a document that names a rule which this program does not have.
func checkCtypes(doc any) error {
	var rules []ctype.Rule
	var checks []Check
	switch doc := doc.(type) {
	case *Counters:
		rules = append(rules, doc.Ctype)
	case *Domain:
		checks = doc.Checks
	case *Table:
		checks = doc.Checks
		for i := range doc.Columns {
			rules = append(rules, doc.Columns[i].Ctype)
		}
		for i := range doc.Indexes {
			rules = append(rules, doc.Indexes[i].Ctype)
		}
	}
	for _, k := range checks {
		rules = append(rules, k.Ctype)
	}
	for _, r := range rules {
		if !r.Known() {
			return sqlstate.New(sqlstate.FeatureNotSupported, "the tables use the rule %q for letter case, which this version of graven does not know; a newer release wrote them, so upgrade Graven", string(r))
		}
	}
	return nil
}
