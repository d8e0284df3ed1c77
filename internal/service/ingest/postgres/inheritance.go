package postgres

import (
	"fmt"
	"strings"
)

// inheritanceWarning returns "" unless other tables inherit from a table. PostgreSQL publishes their rows under their own names.
func inheritanceWarning(t *table) string {
	const most = 5
	children := t.catalog.Children
	if len(children) == 0 {
		return ""
	}
	names := strings.Join(children[:min(len(children), most)], ", ")
	if len(children) > most {
		names += fmt.Sprintf(" and %d more", len(children)-most)
	}
	return fmt.Sprintf("warning: the ledger does not follow inheritance, so its table %s has only the rows of SELECT * FROM ONLY %[1]s; "+
		"those of the child tables %s are in tables of their own, if they are published", t, names)
}

// warnOfInheritance warns once for each parent table, and again if its children change.
func (in *ingester) warnOfInheritance(tables []*table) {
	for _, t := range tables {
		if text := inheritanceWarning(t); text != "" && in.parents[t.OID] != text {
			if in.parents == nil {
				in.parents = map[uint32]string{}
			}
			in.parents[t.OID] = text
			in.Note(text)
		}
	}
}
