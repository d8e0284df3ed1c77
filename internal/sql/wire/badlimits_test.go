package wire

import (
	"fmt"
	"strings"

	"graven/internal/sql/sqlstate"
)

// badLimits are statements that are right, and ask for more than there is to have.
func badLimits() []badText {
	twice := func(n int, before, behind string) string {
		return "SELECT " + nested(n, before, "id", behind) + " FROM a"
	}
	names := "WITH a0 AS (SELECT 1 AS n)"
	for i := 1; i < 30; i++ {
		names += fmt.Sprintf(", a%d AS (SELECT x.n FROM a%d x, a%[2]d y)", i, i-1)
	}
	return []badText{
		{"names that double 30 times", names + " SELECT count(*) FROM a29", sqlstate.TooComplex},
		{"NULLIF that doubles 40 times", twice(40, "nullif(", ", 7)"), sqlstate.TooComplex},
		{"100,000 columns", "SELECT 1" + strings.Repeat(",1", deep), sqlstate.TooManyColumns},
		{"100,000 arguments", "SELECT coalesce(id" + strings.Repeat(",id", deep) + ") FROM a", sqlstate.TooComplex},
		{"parameter 65,535 in its place", "SELECT $65535::int", sqlstate.UndefinedParameter},
		{"a row of 3 GB", "SELECT " + strings.Repeat("repeat('x', 30000000),", 100) + "1", sqlstate.TooComplex},
		{"gigabytes of string_agg", "SELECT length(string_agg(repeat('x', 3000000), '')) FROM a", sqlstate.LimitExceeded},
		{"a transaction of gigabytes", "WITH w AS (INSERT INTO a SELECT n, repeat('x', 10000000), 1 FROM generate_series(100, 1000000) AS g(n)) SELECT 1", sqlstate.LimitExceeded},
		{"3,000 savepoints of 10,000 rows", "BEGIN; INSERT INTO a SELECT n, 'x', 1 FROM generate_series(100, 10100) AS g(n);" + strings.Repeat("SAVEPOINT x;", 3000) + "SELECT 1 / 0", sqlstate.DivisionByZero},
		{"a million advisory locks", "SELECT count(pg_advisory_lock(n)) FROM generate_series(1, 1000000) AS g(n)", sqlstate.OutOfMemory},
		{"a setting of 1 MB", "SET a.b = '" + strings.Repeat("x", 1<<20) + "'", sqlstate.LimitExceeded},
		{"a regular expression of 1 MB", "SELECT 'a' ~ repeat('(a|b)?', 200000)", sqlstate.BadRegexp},
		{"a regular expression for minutes", "SELECT repeat('a', 30000000) ~ (repeat('a?', 900) || 'b')", sqlstate.LimitExceeded},
		{"a regular expression that fits everywhere", "SELECT length(regexp_replace(repeat('a', 2000000), 'a', 'bb', 'g'))", sqlstate.LimitExceeded},
		{"a day after all others", "SELECT '9999-12-31'::date + 2147483647", sqlstate.DatetimeOverflow},
		{"a day before all others", "SELECT '0001-01-01'::date - 2147483647", sqlstate.DatetimeOverflow},
	}
}
