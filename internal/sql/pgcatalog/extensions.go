package pgcatalog

import (
	"maps"
	"slices"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/tables"
)

// extensions are those that CREATE EXTENSION accepts, with the version and the description that PostgreSQL 15 shows.
var extensions = map[string]struct{ version, comment string }{
	"btree_gin":  {"1.3", "support for indexing common datatypes in GIN"},
	"btree_gist": {"1.7", "support for indexing common datatypes in GiST"},
	"pg_trgm":    {"1.6", "text similarity measurement and index searching based on trigrams"},
	"pgcrypto":   {"1.3", "cryptographic functions"},
	"uuid-ossp":  {"1.1", "generate universally unique identifiers (UUIDs)"},
}

// ExtensionComment returns the comment that a newly created extension has.
func ExtensionComment(name string) string { return extensions[name].comment }

func extensionRows(c *Catalog) (rows [][]any) {
	for _, x := range c.Extensions.Values() {
		rows = append(rows, []any{tables.OID(x.Number), x.Name, UserOID, c.schemaOID(x.Schema), true, extensions[x.Name].version})
	}
	return rows
}

func availableExtensionRows(c *Catalog) (rows [][]any) {
	for _, name := range slices.Sorted(maps.Keys(extensions)) {
		x := extensions[name]
		rows = append(rows, []any{name, x.version, orNull(when(c.Extensions.Get(name) != nil, x.version)), x.comment})
	}
	return rows
}

func extensionVersionRows(c *Catalog) (rows [][]any) {
	for _, name := range slices.Sorted(maps.Keys(extensions)) {
		x := extensions[name]
		rows = append(rows, []any{name, x.version, c.Extensions.Get(name) != nil, true, true, true, nil, nil, x.comment})
	}
	return rows
}

// extensionPrefix returns the schema of an extension and a dot, unless the search path has that schema.
func (c *Catalog) extensionPrefix(name string) string {
	x := c.Extensions.Get(name)
	if x == nil || x.Schema == "pg_catalog" || c.SchemaVisible(x.Schema) {
		return ""
	}
	return builtin.QuoteName(x.Schema) + "."
}

// FunctionPrefix returns the schema and the dot that PostgreSQL needs to find a function of an extension, or "".
func (c *Catalog) FunctionPrefix(function string) string {
	switch {
	case strings.HasPrefix(function, "uuid_"):
		return c.extensionPrefix("uuid-ossp")
	case slices.Contains([]string{"digest", "hmac", "gen_random_bytes"}, function):
		return c.extensionPrefix("pgcrypto")
	}
	return ""
}
