package sql

import (
	"fmt"
	"slices"
	"strings"
)

// randomSetup creates the schema and the types that random histories use. The labels of the enum are the constants that
// the generator writes for a uuid, in another order, so a column of the enum can pass for one of uuid.
func randomSetup() []string {
	var labels []string
	for i := range 12 {
		labels = append(labels, fmt.Sprintf("'00000000-0000-4000-8000-%012d'", i*5%12))
	}
	return []string{
		"CREATE SCHEMA annex", "SET search_path = public, annex", "CREATE TYPE tag AS ENUM (" + strings.Join(labels, ", ") + ")",
		"CREATE DOMAIN not_three AS integer CHECK (VALUE <> 3)", "CREATE DOMAIN annex.word AS varchar(4) NOT NULL DEFAULT 'w'",
	}
}

// randomKind returns the kind of constants that suit a column's type.
func randomKind(typ string) string {
	for prefix, kind := range map[string]string{
		"tag": "uuid", "not_three": "integer", "word": "character varying(4)", "character varying": "character varying(4)", "numeric(": "numeric(6,2)",
		"timestamp(0) without": "timestamp without time zone", "bigint[]": "integer[]",
	} {
		if strings.HasPrefix(typ, prefix) {
			return kind
		}
	}
	return typ
}

// retyped writes an ALTER COLUMN TYPE subcommand, which widens, narrows or converts.
func (s *series) retyped(t randomTable, c randomColumn) string {
	numbers := []string{"smallint", "integer", "bigint", "numeric", "numeric(6,2)", "numeric(9,2)", "numeric(7,1)", "double precision", "real", "not_three"}
	texts := []string{"text", "varchar(1)", "varchar(4)", "varchar(30)", "varchar", "word"}
	times := []string{"date", "timestamp", "timestamp(0)", "timestamptz", "time"}
	near := map[string][]string{"uuid": {"uuid", "tag"}, "integer[]": {"bigint[]", "integer[]"}, "boolean": {"integer"}}[c.kind]
	switch {
	case slices.Contains(numbers, c.kind):
		near = numbers
	case c.kind == "text", c.kind == "character varying(4)":
		near = texts
	case c.kind == "date", strings.HasPrefix(c.kind, "timestamp"):
		near = times
	}
	if near == nil || s.IntN(5) == 0 {
		near = []string{"text", "text", "integer"}
	}
	to := s.one(near...)
	text := "ALTER COLUMN " + c.name + " TYPE " + to
	switch s.IntN(6) {
	case 0:
		return text + " USING " + c.name + "::" + to
	case 1:
		return text + " USING " + c.name + "::text::" + to
	case 2:
		return text + " USING " + s.one(kin(t, c.kind)...) + "::" + to
	case 3:
		return text + " USING coalesce(" + c.name + ", " + s.value(c.kind) + ")::" + to
	}
	return text
}

// added writes an ADD COLUMN subcommand.
func (s *series) added(t randomTable) string {
	name, c := s.name("n"), t.column(s.generator)
	text := "ADD COLUMN " + name + " "
	switch s.IntN(7) {
	case 0:
		return text + "integer DEFAULT (random() * 0)::int + 4" + s.one("", " NOT NULL") // volatile, and yet the same everywhere
	case 1:
		return text + "boolean GENERATED ALWAYS AS (" + c.name + " IS NULL) STORED"
	case 2:
		return text + "integer" + s.one("", " NOT NULL") + s.one("", " DEFAULT "+s.value("integer")) + " CHECK (" + name + s.one(" > 1", " <> 0", " IS NOT NULL") + ")"
	case 3:
		return text + s.one("tag", "tag DEFAULT "+s.value("uuid"), "not_three", "not_three DEFAULT "+s.value("integer"), "word", "word DEFAULT "+s.value("text"))
	case 4:
		return text + "integer" + s.one(" UNIQUE", " DEFAULT 1 UNIQUE", " DEFAULT 1 PRIMARY KEY")
	}
	parent := s.table()
	for _, key := range parent.keys {
		if i := slices.IndexFunc(parent.columns, func(c randomColumn) bool { return c.name == key[0] }); len(key) == 1 && i >= 0 {
			kind := parent.columns[i].kind
			return text + kind + s.one("", "", " DEFAULT "+s.value(kind)) + " REFERENCES " + parent.name + " (" + key[0] + ")" + s.actions()
		}
	}
	return text + c.kind + " DEFAULT " + s.value(c.kind)
}

// migration writes a statement that changes a table's types, keys or number, as a migration would.
func (s *series) migration() statement {
	t := s.filled()
	c, other := t.column(s.generator), t.column(s.generator)
	alter := "ALTER TABLE " + t.name + " "
	text := alter + s.retyped(t, c)
	switch s.IntN(16) {
	case 0, 1, 2:
		text = alter + s.added(t)
	case 3:
		if other.name != c.name {
			text += ", " + s.one(s.retyped(t, other), s.added(t), "DROP COLUMN "+other.name)
		}
	case 4:
		text = "TRUNCATE " + t.name + " CASCADE"
	case 5, 6:
		if text = alter + "DROP CONSTRAINT " + t.primary + s.one("", " CASCADE"); t.primary == "" {
			text = alter + "ADD PRIMARY KEY (" + c.name + ")"
			if t.isKey([]string{c.name}) && len(t.named) > 0 {
				text = alter + "ADD " + s.one("PRIMARY KEY", "UNIQUE") + " USING INDEX " + s.one(t.named...)
			}
		}
	case 7:
		if len(t.columns) > 1 {
			text = alter + "DROP COLUMN " + c.name + ", ADD COLUMN " + c.name + " " + other.kind + s.one("", " DEFAULT "+s.value(other.kind))
		}
	case 8:
		text = alter + "SET SCHEMA " + s.one("annex", "public")
	case 9:
		text = "CREATE" + s.one("", " UNIQUE") + " INDEX " + s.name("i") + " ON " + t.name +
			s.one(" ("+c.name+") WHERE "+other.name+" IS NOT NULL", " (("+c.name+" IS NULL), "+other.name+")", " (coalesce("+c.name+", "+c.name+"))")
	case 10:
		if len(t.rules) > 0 {
			text = alter + "ALTER CONSTRAINT " + s.one(t.rules...) + s.one(" DEFERRABLE", " NOT DEFERRABLE", " DEFERRABLE INITIALLY DEFERRED")
		}
	}
	return statement{text: text, many: true}
}
