// Package answertest has the differential test of SQL: an index, an optimisation or a budget never changes an answer.
//
// Each script of package sqlgen runs on several databases at once, which must agree on every statement:
//
//	plain       no indexes, and every optimisation of package fastpath off
//	usual       as users have it; for some seeds behind a server, with parameters and verified queries
//	squeezed    a tiny budget, parameters, and the paths for large tables; for some seeds without indexes, or some paths
//	PostgreSQL  in CI; Graven may refuse a statement, but then in all its databases
//
// A failure prints a minimised script. GRAVEN_SEED gives the first seed, and GRAVEN_STATEMENTS the size of a run:
//
//	GRAVEN_SEED=$RANDOM GRAVEN_STATEMENTS=500000 go test -v -timeout 3h -run PostgreSQL ./internal/sql/answertest
package answertest
