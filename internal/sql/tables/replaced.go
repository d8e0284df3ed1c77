package tables

// Releases 0.3.0 to 0.5.0 kept the number of a table of version 1 when they replaced all its rows.

// Replacements counts how often all rows of a table were replaced under the same number. Each time, an empty name was
// added to its members.
func Replacements(members []string) (n int) {
	for _, name := range members {
		if name == "" {
			n++
		}
	}
	return n
}

// Replaces reports whether all rows were replaced between another definition of the table and t.
func (t *Table) Replaces(o *Table) bool {
	return t.Number != o.Number || Replacements(t.Members) != Replacements(o.Members)
}
