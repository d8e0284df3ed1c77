package interop

import (
	"database/sql"
	"testing"
)

// TestUsersShareAPool requires that each change has its own user and reason, beside the one authenticated actor.
func TestUsersShareAPool(t *testing.T) {
	t.Parallel()
	if *postgresURL != "" {
		t.Skip("PostgreSQL keeps no history")
	}
	const jars = "/usr/share/java/postgresql.jar:/usr/share/java/HikariCP.jar:/usr/share/java/slf4j-api.jar:/usr/share/java/slf4j-nop.jar"
	for _, pool := range []struct {
		name, packages string
		probe, run     []string
	}{
		{"psycopg", "python3-psycopg-pool", []string{systemPython, "-c", "import psycopg_pool"}, []string{systemPython, "pooled_users.py"}},
		{"JDBC", "a JDK and libhikaricp-java", []string{"javap", "-cp", jars, "com.zaxxer.hikari.HikariDataSource"}, []string{"java", "-cp", jars, "PooledUsers.java"}},
	} {
		t.Run(pool.name, func(t *testing.T) {
			skipWithout(t, pool.packages, pool.probe[0], pool.probe[1:]...)
			address := emptyDatabase(t)
			db := sure(sql.Open("postgres", address.String()))
			defer db.Close()
			sure(db.Exec("CREATE TABLE visits (id int PRIMARY KEY, pulse int) WITH (require_reason = on)"))
			runScriptIn(t, address, "testdata", pool.run[0], pool.run[1:]...)

			var all, right int
			err := db.QueryRow(`SELECT count(*), count(*) FILTER (WHERE actor = current_user AND graven_claimed_actor(seq) = 'user ' || id
				AND graven_reason(seq) = upper(operation) || ' ' || id) FROM visits_history`).Scan(&all, &right)
			if err != nil || all != 150 || right != all {
				t.Errorf("%d of %d changes have their user and reason, expected 150: %v", right, all, err)
			}
		})
	}
}
