package interop

import (
	"bytes"
	"database/sql"
	"encoding/csv"
	"os"
	"path/filepath"
	"strings"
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
			s := emptyServer(t)
			address := parseURL(t, s.database)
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
			checkPooledChanges(t, s)
		})
	}
}

// checkPooledChanges requires the same of the package, which the command verifies as it exports it.
func checkPooledChanges(t *testing.T, s *serving) {
	dir := filepath.Join(t.TempDir(), "package")
	execute(t, program, "--server", s.url, "--token-file", s.tokenFile, "--vkey", s.vkeys[0], "export", dir, "--audit-package", "--table", "visits")
	lines := sure(csv.NewReader(bytes.NewReader(sure(os.ReadFile(filepath.Join(dir, "changes.csv"))))).ReadAll())
	changes := map[string]bool{}
	for _, line := range lines[2:] { // after the header and the table's creation
		id, action, claimed, reason := strings.TrimPrefix(line[1], "id="), line[5], line[7], line[9]
		if changes[reason] = true; claimed != "user "+id || reason != strings.ToUpper(action)+" "+id {
			t.Errorf("changes.csv has the line %q", line)
		}
	}
	if len(changes) != 150 {
		t.Errorf("changes.csv has %d changes, expected 150", len(changes))
	}
}
