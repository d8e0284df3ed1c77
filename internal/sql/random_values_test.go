package sql

// arrayQuery writes comparisons with arrays and sets that are NULL, empty, or have NULL in them.
func (g generator) arrayQuery() []string {
	value := func() string { return g.one("i", "NULL::int", "1", "id") }
	array := func() string {
		return g.one("l", "l", "'{}'::int[]", "NULL::int[]", "ARRAY[1, NULL]", "ARRAY[i, 2]", "ARRAY(SELECT o.i FROM c o WHERE o.id > c.id ORDER BY o.id)")
	}
	set := "(SELECT o.i FROM c o WHERE " + g.one("false", "o.id > c.id", "o.i IS NULL", "o.i > 0") + ")"
	op := g.one(" = ", " <> ", " < ", " >= ") + g.one("ANY ", "ALL ")
	test := g.one(
		value()+op+"("+array()+")", value()+op+"("+array()+")", value()+op+set, value()+g.one(" IN ", " NOT IN ")+set,
		value()+g.one(" IN (", " NOT IN (")+value()+", "+value()+")", array()+g.one(" @> ", " <@ ", " && ", " = ", " < ")+array(),
		"("+value()+", id)"+g.one(" IN ", " NOT IN ")+"(SELECT o.i, o.id FROM c o WHERE "+g.one("false", "o.id < 6")+")",
	)
	return []string{g.one(
		"SELECT id, "+test+" FROM c", "SELECT id FROM c WHERE "+g.one("", "NOT ")+"("+test+")",
		"SELECT id, "+g.one(array()+" || "+array(), array()+" || "+value(), "cardinality("+array()+")", "array_length("+array()+", 1)", "array_to_string("+array()+", ',')")+" FROM c",
	)}
}

// overflowQuery writes arithmetic at the limits of the numeric types. Operands come from a subquery so that PostgreSQL
// does not fold them, and only one operation can fail.
func (g generator) overflowQuery() []string {
	edges := map[string][]string{
		"smallint": {"32767", "-32768", "200", "-1", "0"},
		"integer":  {"2147483647", "-2147483648", "65536", "-1", "0"},
		"bigint":   {"9223372036854775807", "-9223372036854775808", "4294967296", "-1", "1"},
		"real":     {"3e38", "-3e38", "1e-38", "16777216", "0.1"},
		"float8":   {"1.7e308", "-1.7e308", "1e-300", "1e200", "2147483647.5", "9223372036854775807"},
		"numeric":  {"9223372036854775807.5", "-2147483648.5", "32767.49", "1e40", "0.1"},
	}
	kind := func() string { return g.one("smallint", "integer", "bigint", "real", "float8", "numeric") }
	edge := func(kind string) string { return "'" + g.one(edges[kind]...) + "'::" + kind }
	if k := kind(); g.IntN(3) == 0 {
		return []string{"SELECT " + g.one("sum", "avg", "var_pop") + "(x)" + g.one("", " OVER (ORDER BY i ROWS 1 PRECEDING)", " OVER (ORDER BY i ROWS CURRENT ROW)") +
			" FROM (VALUES (1, " + edge(k) + "), (2, " + edge(k) + "), (3, " + edge(k) + ")) v(i, x)"}
	}
	return []string{"SELECT " + g.one("x + y", "x - y", "x * y", "x / y", "-x", "abs(x)", "x::"+kind()) + " FROM (SELECT " + edge(kind()) + " AS x, " + edge(kind()) + " AS y OFFSET 0) v"}
}

// caseQuery writes what depends on the case of letters. With C collation only ASCII letters have one.
func (g generator) caseQuery() []string {
	word := func() string {
		return "'" + g.one("Ärger", "ärger", "ÄRGER", "straße", "İ", "i", "K", "k", "K", "ǅ", "Σς", "aB c", "Ab C") + "'"
	}
	// No name has an unquoted capital letter outside ASCII. Graven folds those, as the tables of existing vaults require.
	name := func() string { return g.one("Ab", "aB", `"ab"`, `"Ab"`, "éa", "éA", `"éA"`) }
	return []string{g.one(
		"SELECT "+g.one("upper(", "lower(", "initcap(")+word()+")",
		"SELECT "+word()+g.one(" ILIKE ", " NOT ILIKE ", " ~* ", " !~* ", " LIKE ")+word(),
		"SELECT regexp_replace("+word()+", "+word()+", 'x', 'i')",
		"SELECT "+name()+" FROM (SELECT 1 AS "+name()+") q",
	)}
}

// timeQuery writes what depends on the session's time zone and DateStyle, around changes of the clocks.
func (g generator) timeQuery() []string {
	zone := func() string {
		return "'" + g.one("UTC", "Europe/Berlin", "America/New_York", "Asia/Kolkata", "Australia/Lord_Howe") + "'"
	}
	local := "'" + g.one("2021-03-28 02:30", "2021-10-31 02:30", "2021-03-13 12:00", "2021-11-07 01:30", "2020-12-31 23:59:59.5", "2021-06-01") + "'"
	instant := g.one(local+"::timestamptz", local+"::timestamp::timestamptz", "'2021-03-27 23:30+00'::timestamptz")
	value := g.one(
		instant, instant+"::date", instant+"::timestamp", instant+"::text", instant+" + interval '"+g.one("1 day", "24 hours", "-1 month")+"'",
		"date_trunc('"+g.one("day", "month", "hour")+"', "+instant+")", "extract("+g.one("hour", "epoch", "dow", "timezone")+" FROM "+instant+")",
		instant+" AT TIME ZONE "+zone(), local+"::timestamp AT TIME ZONE "+zone(), "to_char("+instant+", 'YYYY-MM-DD HH24:MI')", "to_json("+instant+")",
		instant+" > "+local+"::date", "ARRAY["+instant+"]", "'"+g.one("03/04/2021", "13/04/2021", "2021-04-03")+"'::date", "generate_series("+instant+", "+instant+" + interval '2 days', '1 day')",
	)
	return []string{
		"SET TIME ZONE " + zone(), "SET DateStyle = '" + g.one("ISO, MDY", "ISO, DMY", "SQL, DMY", "SQL, MDY", "German, DMY", "Postgres, MDY") + "'",
		"SELECT (" + value + ")::text", "SET TIME ZONE 'UTC'", "SET DateStyle = 'ISO, MDY'",
	}
}
