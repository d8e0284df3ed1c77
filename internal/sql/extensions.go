package sql

import (
	"maps"
	"slices"
	"strings"

	"graven/internal/sql/leftout"
	"graven/internal/sql/pgcatalog"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// extensions are those that CREATE EXTENSION accepts, with a notice if Graven has only a part of one.
// Their functions and operator classes are built in, so the statement only records the name.
var extensions = map[string]string{
	"uuid-ossp":  "",
	"pgcrypto":   "",
	"btree_gin":  "",
	"btree_gist": "",
	"pg_trgm":    "only the operator classes of pg_trgm are available, and indexes that use them are not built",
}

// plpgsql is installed in every PostgreSQL database, so schema files name it even if they have no function.
const plpgsql = "plpgsql"

func (d *definer) createExtension(st *syntax.CreateExtension) error {
	if st.Name == plpgsql || d.catalog.Extensions.Get(st.Name) != nil {
		return d.session.unless(st.IfNotExists, sqlstate.New(sqlstate.DuplicateObject, "extension %q already exists", st.Name))
	}
	notice, known := extensions[st.Name]
	if !known {
		e := sqlstate.New(sqlstate.FeatureNotSupported, "extension %q is not available", st.Name)
		e.Hint = "The available extensions are " + strings.Join(slices.Sorted(maps.Keys(extensions)), ", ") + "."
		if leftout.IsTextSearch(st.Name) {
			e.Hint += " " + leftout.TextSearchHint
		} else if leftout.IsLanguage(st.Name) {
			e.Hint += " " + leftout.StoredCodeHint
		}
		return e
	}
	schema, err := st.Schema, error(nil)
	if schema != "pg_catalog" {
		if schema, err = d.session.creationSchema(d.catalog, schema); err != nil {
			return err
		}
	}
	if notice != "" {
		d.session.tell("NOTICE", sqlstate.New(sqlstate.Success, "%s", notice))
	}
	return d.save(tables.ExtensionPrefix, st.Name, &tables.Extension{Number: d.number(""), Name: st.Name, Schema: schema, Comment: pgcatalog.ExtensionComment(st.Name)})
}
