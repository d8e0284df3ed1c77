package sql

import (
	"testing"

	"graven/internal/sql/sqlstate"
)

func TestIfNotExistsDropsNoProtection(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t).withPeople()
	k.must(`CREATE TABLE plain (who text)`)
	k.refusesBecause(sqlstate.NotInState, "option class", `CREATE TABLE IF NOT EXISTS plain WITH (class = 'customers') AS SELECT 'a' AS who`)
	k.refusesBecause(sqlstate.NotInState, "option data_subject", `CREATE TABLE IF NOT EXISTS people (name text) WITH (data_subject = 'name')`)
	k.must(`CREATE TABLE IF NOT EXISTS plain AS SELECT 'a' AS who`)
	k.must(`CREATE TABLE IF NOT EXISTS people WITH (class = 'customers', data_subject = 'who') AS SELECT 'a' AS who`)
}
