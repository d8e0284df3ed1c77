package sql

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

var randomKinds = []string{
	"integer", "integer", "integer", "bigint", "smallint", "numeric(6,2)", "text", "text", "character varying(4)", "boolean", "date", "timestamp with time zone",
	"uuid", "bytea", "double precision", "jsonb", "numeric", "timestamp without time zone", "real", "time without time zone", "integer[]",
}

// value writes a constant. There are few, so that rows meet.
func (s *series) value(kind string) string {
	if s.IntN(14) == 0 {
		return "NULL"
	}
	n := s.IntN(1 + s.IntN(12))
	d := strconv.Itoa(n)
	switch kind {
	case "bigint":
		return s.one(d, d, d, "-"+d, "900000000000000000"+d[:1])
	case "integer", "smallint":
		return s.one(d, d, d, d, d, "-"+d, d+"00")
	case "numeric(6,2)":
		return s.one(d, d+".5", "-"+d+".25", d+".125", "'"+d+".10'")
	case "numeric":
		return s.one(d, d+".5", "-"+d+".25", d+"00000000000000000000", "0.0000"+d+"1")
	case "text", "character varying(4)":
		return "'" + s.one("", "a", "b", "ab", "a b", "Zz", "ä", "!", " ", "~", "''", `\`, "a\n", d, d, d) + "'"
	case "boolean":
		return s.one("true", "false")
	case "date":
		return "'2026-01-" + strconv.Itoa(10+n) + "'"
	case "timestamp with time zone":
		return "'2026-01-" + strconv.Itoa(10+n) + " 12:00" + s.one("", ":01.5") + s.one("", "+00", "+02") + "'"
	case "timestamp without time zone":
		return "'2026-01-" + strconv.Itoa(10+n) + s.one(" 12:00", " 23:59:59.123456", "") + "'"
	case "time without time zone":
		return "'" + strconv.Itoa(10+n) + s.one(":00", ":59:59.5") + "'"
	case "uuid":
		return "'00000000-0000-4000-8000-" + fmt.Sprintf("%012d", n) + "'"
	case "bytea":
		return `'\x` + s.one("", "00", "ff") + fmt.Sprintf("%02d", n) + "'"
	case "double precision", "real":
		return s.one(d, d+".5", "-"+d+".25", "1e"+d, "0.1", "'-Infinity'")
	case "integer[]":
		return "'" + s.one("{}", "{"+d+"}", "{1,NULL,"+d+"}") + "'"
	}
	return "'" + s.one(`{"a": `+d+`}`, `{"b": [1, null], "a": "x"}`, "["+d+"]", d, `"x"`, "null", "true") + "'"
}

// overwhelmed are values that do not fit.
var overwhelmed = map[string]string{"smallint": "70000", "integer": "3000000000", "numeric(6,2)": "12345.6", "character varying(4)": "'abcdef'", "date": "'2026-02-30'"}

// present writes a constant for a column, which is seldom NULL where it must not be.
func (s *series) present(c randomColumn) string {
	v := s.value(c.kind)
	for v == "NULL" && c.wanted && s.IntN(20) > 0 {
		v = s.value(c.kind)
	}
	return v
}

// linked are values for the columns of foreign keys that refer to rows which are there.
func (s *series) linked(t randomTable) map[string]string {
	given, n := map[string]string{}, s.IntN(100)
	for _, l := range t.links {
		for i, c := range l.columns {
			if given[c] = "NULL"; len(l.keys) > 0 {
				given[c] = l.keys[n%len(l.keys)][i]
			}
		}
	}
	return given
}

// kin are the columns of a table that have a type.
func kin(t randomTable, kind string) (names []string) {
	for _, c := range t.columns {
		if c.kind == kind {
			names = append(names, c.name)
		}
	}
	return names
}

func (s *series) table() randomTable { return s.tables[s.IntN(len(s.tables))] }

// filled picks a table that has rows, if it can.
func (s *series) filled() (t randomTable) {
	for range 4 {
		if t = s.table(); t.rows > 0 {
			break
		}
	}
	return t
}

// isKey reports whether some columns are unique already. Of two such keys a foreign key rests on one, and which that
// is shows when it is dropped.
func (t randomTable) isKey(columns []string) bool {
	return slices.ContainsFunc(t.keys, func(k []string) bool {
		return len(k) == len(columns) && !slices.ContainsFunc(columns, func(c string) bool { return !slices.Contains(k, c) })
	})
}

// loop reports whether rows of a table refer to others of it.
func (t randomTable) loop() bool {
	return slices.ContainsFunc(t.links, func(l randomLink) bool { return l.to == t.name })
}

func (t randomTable) column(g generator) randomColumn { return t.columns[g.IntN(len(t.columns))] }

// compute writes an expression for a column, over the columns of a table that is called as.
func (s *series) compute(kind string, t randomTable, as string) string {
	names := kin(t, kind)
	if len(names) == 0 || s.IntN(3) == 0 {
		if s.IntN(8) == 0 {
			if o := s.table(); len(kin(o, kind)) > 0 && !slices.Contains([]string{"boolean", "uuid", "bytea", "jsonb", "integer[]", "numeric"}, kind) {
				return "(SELECT " + s.one("max", "min") + "(" + s.one(kin(o, kind)...) + ") FROM " + o.name + ")"
			}
		}
		return s.value(kind)
	}
	x := as + "." + s.one(names...)
	if s.IntN(5) == 0 {
		return s.one("coalesce("+x+", "+s.value(kind)+")", "CASE WHEN "+s.condition(t, as, 0)+" THEN "+x+" ELSE "+s.value(kind)+" END", "nullif("+x+", "+s.value(kind)+")")
	}
	switch kind {
	case "integer", "bigint", "smallint":
		return s.one(x, x+" + 1", x+" - 1", x+" * 3 % 11", "abs("+x+" - 5)", "-"+x)
	case "numeric(6,2)", "numeric":
		return s.one(x, x+" + 1", x+" * 1.5", "round("+x+", 1)", x+" / 3")
	case "text", "character varying(4)":
		return s.one(x, x+" || 'x'", "upper("+x+")", "left("+x+", 1)", "length("+x+")::text", "replace("+x+", 'a', '')")
	case "boolean":
		return s.one(x, "NOT "+x)
	case "date":
		return s.one(x, x+" + 1", x+" - 2", x+" + interval '1 day'")
	case "timestamp with time zone", "timestamp without time zone":
		return s.one(x, x+" + interval '1 day'", x+" - interval '90 minutes'", "date_trunc('day', "+x+")")
	case "bytea":
		return s.one(x, x+` || '\x01'`)
	case "double precision":
		return s.one(x, x+" * 2", x+" + 0.5")
	case "jsonb":
		return s.one(x, x+` || '[1]'`, "jsonb_build_object('k', "+x+")")
	case "integer[]":
		return s.one(x, x+" || 4", x+" || "+x)
	}
	return x
}

// condition writes one over the columns of a table.
func (s *series) condition(t randomTable, as string, depth int) string {
	c := t.column(s.generator)
	x := as + "." + c.name
	if depth > 0 {
		switch s.IntN(5) {
		case 0:
			return "(" + s.condition(t, as, depth-1) + s.one(" AND ", " OR ") + s.condition(t, as, depth-1) + ")"
		case 1:
			return "NOT (" + s.condition(t, as, depth-1) + ")"
		case 2:
			if o := s.table(); len(kin(o, c.kind)) > 0 && c.kind != "jsonb" {
				y := "z." + s.one(kin(o, c.kind)...)
				return s.one(x+" IN (SELECT "+y+" FROM "+o.name+" AS z WHERE "+s.condition(o, "z", 0)+")", "EXISTS (SELECT 1 FROM "+o.name+" AS z WHERE "+y+" = "+x+")", "(SELECT count(*) FROM "+o.name+" AS z WHERE "+y+" = "+x+") > 1")
			}
		}
	}
	if s.IntN(8) == 0 {
		return x + s.one(" IS NULL", " IS NOT NULL")
	}
	if c.kind == "jsonb" {
		return x + s.one(" = ", " <> ") + s.value(c.kind)
	}
	if s.IntN(8) == 0 {
		return x + " IN (" + s.value(c.kind) + ", " + s.value(c.kind) + ")"
	}
	return x + s.one(" = ", " = ", " < ", " > ", " <> ", " <= ", " IS DISTINCT FROM ") + s.value(c.kind)
}

// name gives something a name that nothing else has had.
func (s *series) name(prefix string) string {
	s.names++
	return prefix + strconv.Itoa(s.names)
}

// some picks different columns that can stand in a key.
func (s *series) some(columns []randomColumn, n int) (names []string) {
	for range 3 * n {
		if c := columns[s.IntN(len(columns))]; !slices.Contains(names, c.name) && c.kind != "jsonb" && len(names) < n {
			names = append(names, c.name)
		}
	}
	return names
}

// createTable writes one with all that may stand in it.
func (s *series) createTable() string {
	t := randomTable{name: s.name("t")}
	var parts []string
	add := func(kind string) {
		c := randomColumn{name: s.name(s.one("a", "b", "c")), kind: kind}
		t.columns = append(t.columns, c)
		parts = append(parts, c.name+" "+kind+s.one("", "", "", " NOT NULL")+s.one("", "", "", "", "", " DEFAULT "+s.value(kind), " DEFAULT "+s.value(kind), " CHECK ("+s.rule(t, c)+")"))
	}
	add(s.one("integer", "integer", "text", "bigint"))
	for range 1 + s.IntN(5) {
		add(s.one(randomKinds...))
	}
	own := t.columns
	switch s.IntN(4) {
	case 0, 1:
		parts[0] += " PRIMARY KEY"
		t.keys = append(t.keys, []string{own[0].name})
	case 2:
		if key := s.some(own, 2); len(key) > 0 {
			parts = append(parts, "PRIMARY KEY ("+strings.Join(key, ", ")+")")
			t.keys = append(t.keys, key)
		}
	}
	if key := s.some(own, 1+s.IntN(2)); s.IntN(3) == 0 && len(key) > 0 && !t.isKey(key) {
		parts = append(parts, "UNIQUE ("+strings.Join(key, ", ")+")")
		t.keys = append(t.keys, key)
	}
	for _, parent := range append(slices.Clone(s.tables), t) {
		if len(parent.keys) == 0 || s.IntN(2) == 0 {
			continue
		}
		refs := parent.keys[s.IntN(len(parent.keys))]
		var columns []string
		for _, r := range refs {
			c := randomColumn{name: s.name("r"), kind: parent.columns[slices.IndexFunc(parent.columns, func(c randomColumn) bool { return c.name == r })].kind}
			t.columns, columns = append(t.columns, c), append(columns, c.name)
			parts = append(parts, c.name+" "+c.kind+s.one("", "", "", "", " NOT NULL", " UNIQUE"))
		}
		parts = append(parts, "FOREIGN KEY ("+strings.Join(columns, ", ")+") REFERENCES "+parent.name+" ("+strings.Join(refs, ", ")+")"+s.actions())
	}
	if s.IntN(3) == 0 {
		parts = append(parts, "CHECK ("+s.rule(t, t.column(s.generator))+")")
	}
	return "CREATE TABLE " + t.name + " (" + strings.Join(parts, ", ") + ")"
}

func (s *series) actions() string {
	return s.one("", "", "", " MATCH FULL") + s.one("", " ON DELETE CASCADE", " ON DELETE SET NULL", " ON DELETE SET DEFAULT", " ON DELETE RESTRICT", " ON DELETE NO ACTION") + s.one("", " ON UPDATE CASCADE", " ON UPDATE CASCADE", " ON UPDATE SET NULL", " ON UPDATE SET DEFAULT", " ON UPDATE RESTRICT") + s.one("", "", " DEFERRABLE", " DEFERRABLE INITIALLY DEFERRED")
}

// rule writes a condition that most rows fulfil.
func (s *series) rule(t randomTable, c randomColumn) string {
	if o := s.one(kin(t, c.kind)...); o != c.name && s.IntN(2) == 0 {
		return c.name + s.one(" <> ", " IS DISTINCT FROM ") + o
	}
	if c.kind == "text" && s.IntN(2) == 0 {
		return "length(" + c.name + ") < 4"
	}
	return c.name + " <> " + s.value(c.kind)
}

func (s *series) returning(t randomTable, as string) string {
	if s.IntN(3) > 0 {
		return ""
	}
	c := t.column(s.generator)
	return " RETURNING " + s.one("*", as+"."+c.name, s.compute(c.kind, t, as)+" AS x, "+as+".*")
}

// sets writes the assignments of an UPDATE.
func (s *series) sets(t randomTable, as string, value func(c randomColumn) string) (text string, keys bool) {
	var parts []string
	for _, i := range s.Perm(len(t.columns))[:1+s.IntN(min(2, len(t.columns)))] {
		c := t.columns[i]
		parts = append(parts, c.name+" = "+value(c))
		keys = keys || slices.ContainsFunc(t.keys, func(k []string) bool { return slices.Contains(k, c.name) })
	}
	return strings.Join(parts, ", "), keys
}

func (s *series) insert() statement {
	t := s.table()
	if t.rows > 0 {
		t = s.table()
	}
	columns := t.columns
	text := "INSERT INTO " + t.name
	if s.IntN(3) == 0 {
		columns = nil
		for _, i := range s.Perm(len(t.columns)) {
			if c := t.columns[i]; s.IntN(2) == 0 || c.wanted || len(columns) == 0 {
				columns = append(columns, c)
			}
		}
		var names []string
		for _, c := range columns {
			names = append(names, c.name)
		}
		text += " (" + strings.Join(names, ", ") + ")"
	}
	many := 1
	row := func(value func(c randomColumn) string) string {
		var values []string
		for _, c := range columns {
			values = append(values, value(c))
		}
		return strings.Join(values, ", ")
	}
	if s.IntN(6) == 0 {
		o := s.filled()
		many = 2
		text += " SELECT " + row(func(c randomColumn) string { return "(" + s.compute(c.kind, o, "o") + ")::" + c.kind }) + " FROM " + o.name + " AS o WHERE " + s.condition(o, "o", 1)
		if !slices.ContainsFunc(columns, func(c randomColumn) bool { return c.kind == "jsonb" }) {
			var places []string
			for i := range columns {
				places = append(places, strconv.Itoa(i+1))
			}
			text += " ORDER BY " + strings.Join(places, ", ")
		} else {
			text += " LIMIT 0"
		}
	} else {
		many = 1 + s.IntN(4)
		var rows []string
		for range many {
			given := s.linked(t)
			rows = append(rows, "("+row(func(c randomColumn) string {
				text := overwhelmed[c.kind]
				switch {
				case text != "" && s.IntN(400) == 0:
					return text
				case given[c.name] != "" && s.IntN(40) > 0:
					return given[c.name]
				case s.IntN(10) == 0 && !c.wanted:
					return "DEFAULT"
				}
				return s.present(c)
			})+")")
		}
		text += " VALUES " + strings.Join(rows, ", ")
	}
	keys := false
	if s.IntN(5) == 0 {
		text += " ON CONFLICT DO NOTHING"
	} else if len(t.keys) > 0 && s.IntN(2) == 0 {
		text += " ON CONFLICT (" + strings.Join(t.keys[s.IntN(len(t.keys))], ", ") + ") DO "
		if s.IntN(3) == 0 {
			text += "NOTHING"
		} else {
			var sets string
			sets, keys = s.sets(t, t.name, func(c randomColumn) string { return s.compute(c.kind, t, s.one("excluded", t.name)) })
			text += "UPDATE SET " + sets
			if s.IntN(3) == 0 {
				text += " WHERE " + s.condition(t, s.one("excluded", t.name), 0)
			}
		}
	}
	return statement{text: text + s.returning(t, t.name), keys: keys, loop: keys && t.loop(), many: many > 1}
}

func (s *series) update() statement {
	t := s.filled()
	if o := s.filled(); s.IntN(4) == 0 { // each row meets one of the other table at most
		if by := o.column(s.generator); by.kind != "jsonb" && by.kind != "numeric" && len(kin(t, by.kind)) > 0 {
			if v := o.column(s.generator); v.kind != "jsonb" && v.kind != "numeric" {
				sets, keys := s.sets(t, "u", func(c randomColumn) string {
					if c.kind == v.kind {
						return "o.v"
					}
					return s.compute(c.kind, t, "u")
				})
				text := "UPDATE " + t.name + " AS u SET " + sets + " FROM (SELECT DISTINCT ON (" + by.name + ") " + by.name + " AS k, " + v.name + " AS v FROM " + o.name + " ORDER BY 1, 2) AS o WHERE u." + s.one(kin(t, by.kind)...) + " = o.k"
				return statement{text: text + s.returning(t, "u"), keys: keys, loop: keys && t.loop(), many: true}
			}
		}
	}
	given := s.linked(t)
	sets, keys := s.sets(t, "u", func(c randomColumn) string {
		if s.IntN(12) == 0 && !c.wanted {
			return "DEFAULT"
		}
		if given[c.name] != "" && s.IntN(3) > 0 {
			return given[c.name]
		}
		return s.compute(c.kind, t, "u")
	})
	text := "UPDATE " + t.name + " AS u SET " + sets
	if s.IntN(4) > 0 {
		text += " WHERE " + s.condition(t, "u", 2)
	}
	return statement{text: text + s.returning(t, "u"), keys: keys, loop: keys && t.loop(), many: true}
}

func (s *series) delete() statement {
	t, o := s.filled(), s.filled()
	text := "DELETE FROM " + t.name + " AS u"
	if c := t.column(s.generator); s.IntN(3) == 0 && len(kin(o, c.kind)) > 0 && c.kind != "jsonb" {
		text += " USING " + o.name + " AS o WHERE u." + c.name + " = o." + s.one(kin(o, c.kind)...) + " AND " + s.condition(o, "o", 0)
		if s.IntN(2) == 0 { // which row of the other table it has met is anybody's guess
			text += " RETURNING u.*"
		}
		return statement{text: text, many: true}
	}
	text += " WHERE " + s.condition(t, "u", 1)
	if s.IntN(3) == 0 {
		text += " AND " + s.condition(t, "u", 0)
	}
	return statement{text: text + s.returning(t, "u"), many: true}
}

// alter changes a definition.
func (s *series) alter() string {
	t := s.table()
	c := t.column(s.generator)
	text := "ALTER TABLE " + t.name
	column := text + " ALTER COLUMN " + c.name
	switch s.IntN(15) {
	case 14:
		other := t.column(s.generator)
		for other.name == c.name && len(t.columns) > 1 {
			other = t.column(s.generator)
		}
		return column + " SET DEFAULT " + s.value(c.kind) + ", ADD COLUMN " + s.name("n") + " integer DEFAULT 1, " + s.one("ALTER COLUMN "+other.name+" DROP NOT NULL", "DROP COLUMN "+other.name, "ADD UNIQUE ("+other.name+")")
	case 0, 1:
		kind := s.one(randomKinds...)
		return text + " ADD COLUMN " + s.name("n") + " " + kind + s.one("", "", " NOT NULL") + s.one("", " DEFAULT "+s.value(kind))
	case 2:
		return text + " DROP COLUMN " + c.name + s.one("", " CASCADE")
	case 3:
		return text + " RENAME COLUMN " + c.name + " TO " + s.name("m")
	case 4:
		return column + s.one(" SET", " DROP") + " NOT NULL"
	case 5:
		return column + s.one(" DROP DEFAULT", " SET DEFAULT "+s.value(c.kind))
	case 6:
		return column + " TYPE " + s.one("text", "bigint", "integer", c.kind)
	case 7:
		if len(t.rules) > 0 {
			return text + " DROP CONSTRAINT " + s.one(t.rules...) + s.one("", " CASCADE")
		}
	case 8:
		return text + " ADD" + s.one("", " CONSTRAINT "+s.name("k")) + " CHECK (" + s.rule(t, c) + ")"
	case 9:
		if key := s.some(t.columns, 1+s.IntN(2)); len(key) > 0 && !t.isKey(key) {
			return text + " ADD" + s.one("", " CONSTRAINT "+s.name("k")) + s.one(" UNIQUE (", " UNIQUE (", " PRIMARY KEY (") + strings.Join(key, ", ") + ")"
		}
	case 10:
		if o := s.table(); len(o.keys) > 0 {
			refs := o.keys[s.IntN(len(o.keys))]
			if key := s.some(t.columns, len(refs)); len(key) == len(refs) {
				return text + " ADD FOREIGN KEY (" + strings.Join(key, ", ") + ") REFERENCES " + o.name + " (" + strings.Join(refs, ", ") + ")" + s.actions()
			}
		}
	case 11:
		if len(t.named) > 0 {
			return "DROP INDEX " + s.one(t.named...)
		}
	case 12:
		return text + " RENAME TO " + s.name("t")
	}
	if key := s.some(t.columns, 1+s.IntN(2)); len(key) > 0 && !t.isKey(key) {
		return "CREATE" + s.one("", " UNIQUE") + " INDEX " + s.one("", s.name("i")+" ") + "ON " + t.name + " (" + strings.Join(key, ", ") + ")"
	}
	return text + " DROP COLUMN " + c.name
}

// next writes the next statement. status is that of the transaction.
func (s *series) next(status byte) statement {
	if status == 'I' {
		s.savepoints = nil
	}
	back := func() string {
		if len(s.savepoints) > 0 && s.IntN(4) > 0 {
			return "ROLLBACK TO SAVEPOINT " + s.one(s.savepoints...)
		}
		return s.one("ROLLBACK", "COMMIT")
	}
	switch {
	case len(s.tables) < 2 || len(s.tables) < 4 && s.IntN(20) == 0 && status != 'E':
		return statement{text: s.createTable()}
	case status == 'E' && s.IntN(8) > 0:
		return statement{text: back()}
	case status == 'I' && s.IntN(9) == 0:
		return statement{text: "BEGIN"}
	case status == 'T' && s.IntN(15) == 0:
		return statement{text: s.one("ROLLBACK", "COMMIT", "COMMIT", "SET CONSTRAINTS ALL DEFERRED", "SET CONSTRAINTS ALL IMMEDIATE")}
	case status == 'T' && s.IntN(8) == 0:
		if len(s.savepoints) > 0 && s.IntN(2) == 0 {
			return statement{text: s.one(back(), "RELEASE SAVEPOINT "+s.one(s.savepoints...))}
		}
		s.savepoints = append(s.savepoints, s.one("s1", "s2", "s3"))
		return statement{text: "SAVEPOINT " + s.savepoints[len(s.savepoints)-1]}
	}
	switch n := s.IntN(40); {
	case n < 17:
		return s.insert()
	case n < 29:
		return s.update()
	case n < 33:
		return s.delete()
	case n == 33 && s.IntN(3) == 0:
		return statement{text: s.one("DROP TABLE ", "TRUNCATE ") + s.table().name + s.one("", "", ", "+s.table().name) + s.one("", " CASCADE")}
	}
	return statement{text: s.alter(), many: true}
}
