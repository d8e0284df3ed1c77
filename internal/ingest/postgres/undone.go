package postgres

import "slices"

// firstUndo returns the place of the first change that removes a row which an earlier one has inserted, or len(changes). A
// record has only the last version of each row, so that change must go into the next one.
func firstUndo(changes []change) int {
	if !slices.ContainsFunc(changes, func(c change) bool { return c.kind == inserted }) {
		return len(changes)
	}
	added := map[uint32]map[digest]bool{} // by table and identity
	for i, c := range changes {
		rows := added[c.relation.RelationID]
		switch {
		case c.kind == inserted:
			if rows == nil {
				rows = map[digest]bool{}
				added[c.relation.RelationID] = rows
			}
			rows[identify(c.relation, c.row)] = true
		case rows == nil:
		case c.kind == truncated, c.kind == deleted && rows[identify(c.relation, c.old)]:
			return i
		case c.kind == updated && c.old != nil && rows[identify(c.relation, c.old)]:
			rows[identify(c.relation, c.row)] = true
		}
	}
	return len(changes)
}

// identify digests the replica identity of a row, or all its values if the stream names no columns.
func identify(r *relation, row []*string) digest {
	var key []*string
	for i, value := range row {
		if r.Columns[i].Flags&1 != 0 {
			key = append(key, value)
		}
	}
	if key == nil {
		key = row
	}
	return digestOf(key)
}
