package sql

import "strings"

// AliasDatabase gives the database a second name for this session: the one to which the client has connected, such as
// TENANT/VAULT. Call it before the first statement.
//
// The catalogues keep showing [Options.Name], because programs rely on that. The alias is accepted wherever a client
// names its database: before a schema, in a function, and in a comparison with a catalogue's column.
func (s *Session) AliasDatabase(name string) { s.databaseAlias = name }

// databaseNamed returns the database's own name for its alias, and any other name unchanged.
func (s *Session) databaseNamed(name string) string {
	if name != "" && name == s.databaseAlias {
		return s.db.opts.Name
	}
	return name
}

// namesDatabase reports whether a column of a system table holds the name of a database.
func namesDatabase(column string) bool {
	return column == "datname" || column == "catalog_name" || strings.HasSuffix(column, "_catalog")
}
