// Package sqlgen generates SQL for differential tests: a schema, its data, and transactions and queries over it.
//
// A script is a function of its seed. Each statement is a tree of [Node]s, which is written out for a [Dialect] and
// can be made smaller by [Node.Shrink]. For PostgreSQL the script also keeps the versions of all rows in ordinary
// tables (past.go), so that histories, differences and periods have an oracle too.
//
// [Parameters] generates single statements whose parameters have no declared type, over a fixed schema.
//
// Every statement of a script has one right answer, up to the order of unsorted rows and the choice among equal values such as
// 1.5 and 1.50. A few statements are invalid. The package uses no code of Graven's SQL.
//
//	for _, step := range sqlgen.Script(seed, 100) {
//		run(step.SQL.Render(sqlgen.Dialect{Postgres: true}))
//	}
package sqlgen
