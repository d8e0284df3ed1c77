package wire

import (
	"errors"
	"strings"

	"graven/internal/sql/sqlstate"
)

type badText struct{ name, text, want string }

// nested puts n times something around a text.
func nested(n int, before, inner, behind string) string {
	return strings.Repeat(before, n) + inner + strings.Repeat(behind, n)
}

const deep = 100_000

func badStatements() []badText {
	chains := "n"
	for range 100 {
		chains = "(" + chains + strings.Repeat("+n", 800) + ")"
	}
	return []badText{
		// bytes
		{"bytes that are not UTF-8", "SELECT '\xff'", sqlstate.BadBytes},
		{"half of a pair of UTF-16", "SELECT '\xed\xa0\x80'", sqlstate.BadBytes},
		{"a letter that is cut off", "SELECT 'é"[:len("SELECT 'é")-1], sqlstate.BadBytes},
		{"a byte order mark", "\ufeffSELECT 1", sqlstate.Syntax},
		{"a control character", "SELECT \x01", sqlstate.Syntax},
		{"a NUL by an escape", `SELECT E'\x00'`, sqlstate.BadBytes},
		{"a NUL by an escape of four digits", `SELECT E'\u0000'`, sqlstate.Syntax},
		{"half of a pair by an escape", `SELECT '"\ud800"'::jsonb`, sqlstate.BadText},
		{"a NUL in a document", `SELECT '"\u0000"'::jsonb`, "22P05"},
		{"bytes by chr", "SELECT chr(0)", "54000"},
		// nothing, and what does not end
		{"nothing", "", ""},
		{"semicolons alone", strings.Repeat(";", deep), ""},
		{"a comment alone", "-- DELETE FROM a", ""},
		{"a comment in stars alone", "/* DELETE FROM a; */", ""},
		{"a comment that does not end", "/* DELETE FROM a", sqlstate.Syntax},
		{"comments 100,000 deep", nested(deep, "/*", "", "*/"), ""},
		{"comments 100,000 deep and one end too few", nested(deep, "/*", "", "*/")[2:], sqlstate.Syntax},
		{"a string that does not end", "SELECT 'DELETE FROM a", sqlstate.Syntax},
		{"a name that does not end", `SELECT "a`, sqlstate.Syntax},
		{"an empty name", `SELECT ""`, sqlstate.Syntax},
		{"dollars that do not end", "SELECT $$ DELETE FROM a", sqlstate.Syntax},
		{"dollars that end otherwise", "SELECT $a$ DELETE FROM a $b$", sqlstate.Syntax},
		{"an escape that does not end", `SELECT E'\`, sqlstate.Syntax},
		{"half a statement", "SELECT", ""}, // PostgreSQL takes it: a row of nothing
		{"a word that is none", "SELEC 1", sqlstate.Syntax},
		{"another language", "db.a.find({})", sqlstate.Syntax},
		// depth
		{"parentheses 100,000 deep", "SELECT " + nested(deep, "(", "1", ")"), sqlstate.TooComplex},
		{"parentheses that do not close", "SELECT " + strings.Repeat("(", deep), sqlstate.TooComplex},
		{"CASE 100,000 deep", "SELECT " + nested(deep, "CASE WHEN true THEN ", "1", " END"), sqlstate.TooComplex},
		{"queries 100,000 deep", nested(deep, "SELECT (", "1", ")"), sqlstate.TooComplex},
		{"tables 100,000 deep", nested(deep, "SELECT * FROM (", "SELECT 1", ") AS a"), sqlstate.TooComplex},
		{"queries of WITH 100,000 deep", nested(deep, "WITH a AS (", "SELECT 1", ") SELECT 1"), sqlstate.TooComplex},
		{"joins 100,000 deep", "SELECT * FROM " + nested(deep, "(", "a", ")"), sqlstate.TooComplex},
		{"arrays 100,000 deep", "SELECT " + nested(deep, "ARRAY[", "1", "]"), sqlstate.TooComplex},
		{"functions 100,000 deep", "SELECT " + nested(deep, "abs(", "1", ")"), sqlstate.TooComplex},
		{"subscripts 100,000 deep", "SELECT " + nested(deep, "a[", "1", "]"), sqlstate.TooComplex},
		{"a document 100,000 deep", "SELECT '" + nested(deep, "[", "", "]") + "'::jsonb", sqlstate.BadText},
		{"members 100,000 deep", "SELECT '" + nested(deep, `{"a":`, "1", "}") + "'::jsonb", sqlstate.BadText},
		{"NOT 100,000 times", "SELECT " + strings.Repeat("NOT ", deep) + "true", sqlstate.TooComplex},
		{"a sign 100,000 times", "SELECT " + strings.Repeat("- ", deep) + "1", sqlstate.TooComplex},
		{"chains in chains", "SELECT " + chains + " FROM a", sqlstate.TooComplex},
		{"expressions of a CHECK 100,000 deep", "CREATE TABLE b (n int CHECK " + nested(deep, "(", "n > 0", ")") + ")", sqlstate.TooComplex},
		// length
		{"AND 100,000 times", "SELECT true" + strings.Repeat(" AND true", deep), sqlstate.TooComplex},
		{"OR 100,000 times", "SELECT 1 FROM a WHERE id = 1" + strings.Repeat(" OR id = 1", deep), sqlstate.TooComplex},
		{"a sum of 100,000 numbers", "SELECT 1" + strings.Repeat("+1", deep), sqlstate.TooComplex},
		{"100,000 texts put together", "SELECT 'a'" + strings.Repeat("||'a'", deep), sqlstate.TooComplex},
		{"100,000 casts", "SELECT 1" + strings.Repeat("::int", deep), sqlstate.TooComplex},
		{"UNION ALL 100,000 times", "SELECT 1" + strings.Repeat(" UNION ALL SELECT 1", deep), sqlstate.TooComplex},
		{"INTERSECT 100,000 times", "SELECT 1" + strings.Repeat(" INTERSECT SELECT 1", deep), sqlstate.TooComplex},
		{"100,000 joins", "SELECT 1 FROM a" + strings.Repeat(" CROSS JOIN a", deep), sqlstate.TooComplex},
		{"IN with 100,000 values", "SELECT id FROM a WHERE id IN (1" + strings.Repeat(",2", deep) + ")", ""},
		{"100,000 values for one column", "INSERT INTO a VALUES (1" + strings.Repeat(",2", deep) + ")", sqlstate.Syntax},
		{"a million commas", "SELECT " + strings.Repeat(",", 1_000_000), sqlstate.Syntax},
		{"three million signs", "SELECT 1" + strings.Repeat(",1", 1_500_000), sqlstate.TooComplex},
		{"a string over 100,000 lines", "SELECT 'x'" + strings.Repeat("\n'x'", deep), ""},
		{"a name of 1 MB", `SELECT "` + strings.Repeat("x", 1_000_000) + `" FROM a`, sqlstate.UndefinedColumn},
		{"a table with a name of 1 MB", `CREATE TABLE "` + strings.Repeat("x", 1_000_000) + `" (id int)`, sqlstate.LimitExceeded},
		{"a statement of 10 MB", "SELECT length('" + strings.Repeat("x", 10_000_000) + "') + 'x'::int", sqlstate.BadText},
		// parameters
		{"parameter 0", "SELECT $0", sqlstate.UndefinedParameter},
		{"parameter 99,999,999", "SELECT $99999999", sqlstate.UndefinedParameter},
		{"a parameter with 100,000 digits", "SELECT $" + strings.Repeat("9", deep), sqlstate.UndefinedParameter},
		{"a parameter without a value", "SELECT $1", sqlstate.UndefinedParameter},
		// numbers
		{"a number of a million digits", "SELECT " + strings.Repeat("9", 1_000_000), sqlstate.OutOfRange},
		{"a million digits behind the point", "SELECT 0." + strings.Repeat("9", 1_000_000), sqlstate.OutOfRange},
		{"1e999999999", "SELECT 1e999999999", sqlstate.BadText},
		{"1e-999999999", "SELECT 1e-999999999", sqlstate.BadText},
		{"a number with letters", "SELECT 12abc", sqlstate.Syntax},
		{"a smallint that is too great", "SELECT 32767::smallint + 1::smallint", sqlstate.OutOfRange},
		{"an integer that is too great", "SELECT 2147483647 + 1", sqlstate.OutOfRange},
		{"a bigint that is too great", "SELECT 9223372036854775807 + 1", sqlstate.OutOfRange},
		{"the least bigint without its sign", "SELECT abs((-9223372036854775808)::bigint)", sqlstate.OutOfRange},
		{"the least bigint by -1", "SELECT (-9223372036854775808)::bigint / -1", sqlstate.OutOfRange},
		{"a product that is too great", "SELECT 9223372036854775807 * 9223372036854775807", sqlstate.OutOfRange},
		{"a sum of bigints that is too great", "SELECT sum(9223372036854775807 - id)::bigint FROM a", sqlstate.OutOfRange},
		{"a float that is too great", "SELECT 1e308::float8 * 10", sqlstate.OutOfRange},
		{"a numeric that is too great", "SELECT 1e131071 * 10", sqlstate.OutOfRange},
		{"a numeric with too many digits", "SELECT 1000::numeric(3)", sqlstate.OutOfRange},
		{"a division by 0", "SELECT 1 / 0", sqlstate.DivisionByZero},
		{"a division by 0.0", "SELECT 1.0 / 0.0", sqlstate.DivisionByZero},
		{"a rest of 0", "SELECT 1 % 0", sqlstate.DivisionByZero},
		{"a power that is too great", "SELECT 10::float8 ^ 1000", sqlstate.OutOfRange},
		{"a root of -1", "SELECT sqrt(-1)", sqlstate.BadPower},
		{"a logarithm of 0", "SELECT ln(0)", sqlstate.BadLogarithm},
		{"a numeric with a scale of 2^31", "SELECT 1::numeric(10, 2147483647)", sqlstate.InvalidParameter},
		{"a varchar of 2^31 letters", "SELECT 'x'::varchar(2147483648)", sqlstate.InvalidParameter},
		// times
		{"the 13th month", "SELECT '2026-13-01'::date", sqlstate.DatetimeOverflow},
		{"the 30th of February", "SELECT '2026-02-30'::date", sqlstate.DatetimeOverflow},
		{"the year 10,000,000", "SELECT '10000000-01-01'::date", sqlstate.DatetimeOverflow},
		{"a billion years from now", "SELECT now() + interval '1000000000 years'", sqlstate.DatetimeOverflow},
		{"a time of noise", "SELECT 'next tuesday'::timestamp", sqlstate.BadDatetime},
		// memory
		{"a text of 2^31 letters", "SELECT repeat('x', 2147483647)", sqlstate.LimitExceeded},
		{"a text of 2^31 letters by lpad", "SELECT lpad('x', 2147483647, 'ab')", sqlstate.LimitExceeded},
		{"texts put together beyond the limit", "SELECT repeat('x', 60000000) || repeat('x', 60000000)", sqlstate.LimitExceeded},
		{"a text that grows by replace", "SELECT replace(repeat('a', 10000), 'a', repeat('b', 10000))", sqlstate.LimitExceeded},
		{"an array of 30 million texts", "SELECT string_to_array(repeat('a,', 30000000), ',')", sqlstate.LimitExceeded},
		{"a document of 5 million parts", "SELECT ('[' || repeat('1,', 5000000) || '1]')::jsonb", sqlstate.LimitExceeded},
		{"gigabytes of array_agg", "SELECT array_agg(repeat('x', 2000000)) FROM a", sqlstate.LimitExceeded},
		{"gigabytes of json_agg", "SELECT json_agg(repeat('x', 2000000)) FROM a", sqlstate.LimitExceeded},
		// time
		{"rows without end", "SELECT count(*) FROM generate_series(1::bigint, 9223372036854775807)", sqlstate.Canceled},
		{"rows without end in order", "SELECT n FROM generate_series(1::bigint, 9223372036854775807) AS g(n) ORDER BY -n", sqlstate.Canceled},
		{"rows without end, each another one", "SELECT DISTINCT n FROM generate_series(1::bigint, 9223372036854775807) AS g(n) OFFSET 1e18::bigint", sqlstate.Canceled},
		{"rows without end to keep", "INSERT INTO a SELECT n, 'x' FROM generate_series(100, 2000000000) AS g(n)", sqlstate.Canceled},
		{"joins without end", "SELECT count(*) FROM a, a AS b, a AS c, a AS d, a AS e, a AS f", sqlstate.Canceled},
		{"recursion without end", "WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n FROM r) SELECT count(*) FROM r", sqlstate.Canceled},
		{"recursion without end behind a row", "SELECT 1::bigint UNION ALL (WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n FROM r) SELECT count(*) FROM r)", sqlstate.Canceled},
		{"recursion that grows", "WITH RECURSIVE r(n) AS (SELECT 'x' UNION ALL SELECT n || n FROM r) SELECT count(*) FROM r", sqlstate.Canceled},
		{"windows over all rows for each row", "SELECT array_agg(n) OVER (ORDER BY n) FROM generate_series(1, 100000) AS g(n)", sqlstate.Canceled},
		{"a step of 0", "SELECT * FROM generate_series(1, 2, 0)", sqlstate.InvalidParameter},
		// patterns
		{"a regular expression that explodes", "SELECT repeat('a', 100000) ~ '(a*)*b'", ""}, // not here
		{"a regular expression with a billion repetitions", "SELECT 'a' ~ '((a{1000}){1000}){1000}'", sqlstate.BadRegexp},
		{"a regular expression 100,000 deep", "SELECT 'a' ~ '" + nested(deep, "(", "a", ")") + "'", sqlstate.BadRegexp},
		{"a regular expression that does not end", "SELECT 'a' ~ '('", sqlstate.BadRegexp},
		{"LIKE that explodes", "SELECT repeat('a', 10000) LIKE repeat('%a', 1000) || 'b'", ""},
		{"LIKE that ends with its escape", `SELECT 'a' LIKE 'a\'`, sqlstate.BadEscape},
		// what is not there, or not allowed
		{"a table that is not there", "SELECT * FROM nowhere", sqlstate.UndefinedTable},
		{"a column that is not there", "SELECT nothing FROM a", sqlstate.UndefinedColumn},
		{"a function that is not there", "SELECT pg_read_file('/etc/passwd')", sqlstate.UndefinedFunction},
		{"a type that is not there", "SELECT 1::nothing", sqlstate.UndefinedObject},
		{"a file of the server", "COPY a FROM '/etc/passwd'", sqlstate.FeatureNotSupported},
		{"a program of the server", "COPY a FROM PROGRAM 'id'", sqlstate.FeatureNotSupported},
		{"a file of the engine", "ATTACH DATABASE '/tmp/x' AS x", sqlstate.Syntax},
		{"a setting of the engine", "PRAGMA writable_schema = 1", sqlstate.Syntax},
		{"a table of the engine", "SELECT * FROM sqlite_master", sqlstate.UndefinedTable},
		{"a function of the engine", "SELECT x(1), v(1), load_extension('x')", sqlstate.UndefinedFunction},
		{"a table without its rows", "TRUNCATE a; SELECT 1 / 0", sqlstate.DivisionByZero},
		{"a table that goes and comes", "DROP TABLE a; CREATE TABLE a (id int); SELECT 1 / 0", sqlstate.DivisionByZero},
		{"a row twice", "INSERT INTO a VALUES (100, 'x', 1), (100, 'x', 1)", sqlstate.UniqueViolation},
		{"a key that is NULL", "INSERT INTO a VALUES (NULL, 'x', 1)", sqlstate.NotNullViolation},
		{"a key of 2 KB", "CREATE TABLE b (t text PRIMARY KEY); INSERT INTO b VALUES (repeat('x', 2000))", sqlstate.LimitExceeded},
		{"two rows for a value", "SELECT (SELECT id FROM a)", sqlstate.CardinalityViolation},
		{"an aggregate in an aggregate", "SELECT sum(sum(id)) FROM a", sqlstate.Grouping},
		{"a savepoint without a transaction", "SAVEPOINT x", sqlstate.NoTransaction},
		{"a record that does not come", "SELECT * FROM a AS OF SYSTEM TIME 99999999", sqlstate.InvalidParameter},
		{"a record before the first", "SELECT * FROM a AS OF SYSTEM TIME '-1'", sqlstate.InvalidParameter},
		{"a view of itself", "CREATE VIEW v AS SELECT * FROM v", sqlstate.UndefinedTable},
		{"a proof of noise", "SELECT graven_prove('DELETE FROM a')", sqlstate.FeatureNotSupported},
		{"a proof of its own proof", "SELECT graven_prove('SELECT graven_prove(''SELECT 1'')')", sqlstate.FeatureNotSupported},
		{"a LIMIT below 0", "SELECT 1 LIMIT -1", sqlstate.BadLimit},
		{"an OFFSET below 0", "SELECT 1 OFFSET -1", sqlstate.BadOffset},
	}
}

func stateOf(err error) string {
	switch {
	case err == nil:
		return ""
	case errors.As(err, new(*sqlstate.Error)):
		return sqlstate.Of(err)
	}
	return err.Error()
}

// badRequests are those over HTTP.
func badRequests() []badText {
	ask := func(sql, args string) string { return `{"sql": "` + sql + `", "args": [` + args + `]}` }
	return []badText{
		{"nothing", "", sqlstate.Syntax},
		{"null", "null", sqlstate.Syntax},
		{"a number", "7", sqlstate.Syntax},
		{"half an object", `{"sql": "SELECT 1`, sqlstate.Syntax},
		{"a bracket too many", `{"sql": "SELECT 1"}}`, sqlstate.Syntax},
		{"a list in a list", `[[{"sql": "SELECT 1"}]]`, sqlstate.Syntax},
		{"null in a list", `[null]`, sqlstate.Syntax},
		{"brackets 100,000 deep", nested(deep, "[", "", "]"), sqlstate.Syntax},
		{"a name that is not known", `{"sql": "SELECT 1", "user": "admin"}`, sqlstate.Syntax},
		{"a statement that is a number", `{"sql": 1}`, sqlstate.Syntax},
		{"a comment alone", `{"sql": "-- SELECT 1"}`, sqlstate.Syntax},
		{"a NUL in a statement", ask(`SELECT '\u0000'`, ""), sqlstate.BadBytes},
		{"a NUL in a value", ask("SELECT $1::text", `"\u0000"`), sqlstate.BadBytes},
		{"half of a pair of UTF-16", ask("SELECT $1::int", `"\ud800"`), sqlstate.BadText},
		{"a document that is too deep", ask("SELECT $1::jsonb", nested(9_990, "[", "", "]")), ""},
		{"a value too many", ask("SELECT 1", "1"), sqlstate.UndefinedParameter},
		{"100,000 values too many", ask("SELECT 1", "1"+strings.Repeat(",1", deep)), sqlstate.UndefinedParameter},
		{"an object for a number", ask("SELECT $1::int", "{}"), sqlstate.InvalidParameter},
		{"a list for a number", ask("SELECT $1::int", "[1]"), sqlstate.InvalidParameter},
		{"a list in a list for an array", ask("SELECT $1::int[]", "[[1]]"), sqlstate.InvalidParameter},
		{"a number of a million digits", ask("SELECT $1::numeric", strings.Repeat("9", 1_000_000)), sqlstate.OutOfRange},
		{"1e999999999", ask("SELECT $1::numeric", "1e999999999"), sqlstate.BadText},
		{"parentheses 100,000 deep", ask("SELECT "+nested(deep, "(", "1", ")"), ""), sqlstate.TooComplex},
		{"an answer of 20 MB", ask("SELECT repeat('x', 1000000) FROM generate_series(1, 20)", ""), sqlstate.LimitExceeded},
		{"rows without end", ask("SELECT count(*) FROM generate_series(1::bigint, 9223372036854775807)", ""), sqlstate.Canceled},
		{"a transaction without an end", ask("BEGIN; DELETE FROM a", ""), sqlstate.NoTransaction},
		{"a transaction that fails", `[{"sql": "DELETE FROM a"}, {"sql": "SELECT 1 / 0"}]`, sqlstate.DivisionByZero},
		{"a transaction that is ended twice", `[{"sql": "DELETE FROM a"}, {"sql": "ROLLBACK"}, {"sql": "COMMIT"}, {"sql": "SELEC"}]`, sqlstate.Syntax},
	}
}
