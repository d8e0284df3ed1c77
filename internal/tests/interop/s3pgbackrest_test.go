package interop

import (
	"bytes"
	"database/sql"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestS3PgBackRest archives the WAL of a PostgreSQL server, backs it up, and restores it into an empty folder.
func TestS3PgBackRest(t *testing.T) {
	t.Parallel()
	path := debianTools.find(t, "pgbackrest")
	if _, err := os.Stat(filepath.Join(postgresPrograms, "initdb")); err != nil {
		debianTools.missing(t, err)
	}
	g := startS3TLS(t)
	e, c := g.grant(t, "pgbackrest", "append,read"), newSourceCluster(t)
	data, config := filepath.Join(c.dir, c.data), filepath.Join(c.dir, "pgbackrest.conf")
	write := func(path string, content []byte) {
		sure(0, os.WriteFile(path, content, 0o600))
		if c.user != nil {
			sure(0, os.Chown(path, int(c.user.Uid), int(c.user.Gid)))
		}
	}
	write(filepath.Join(c.dir, "ca.crt"), sure(os.ReadFile(g.cert)))
	// pgBackRest 2.45 ignores the IP addresses in a certificate, so the endpoint is a name.
	write(config, fmt.Appendf(nil, `[global]
repo1-type=s3
repo1-path=/pg backups+é
repo1-s3-bucket=main
repo1-s3-endpoint=localhost:%s
repo1-s3-uri-style=path
repo1-s3-region=%s
repo1-s3-key=%s
repo1-s3-key-secret=%s
repo1-storage-ca-file=%[5]s/ca.crt
lock-path=%[5]s
log-path=%[5]s
spool-path=%[5]s
[db]
pg1-path=%s
pg1-socket-path=%[5]s
pg1-port=%[7]d
pg1-user=postgres
`, parseURL(t, g.url).Port(), s3Region, e.accessKey, e.secretKey, c.dir, data, c.port))
	pgbackrest := func(args ...string) []byte {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), path, append([]string{"--config=" + config, "--stanza=db"}, args...)...)
		cmd.Dir, cmd.Env, cmd.SysProcAttr = c.dir, e.env(), &syscall.SysProcAttr{Credential: c.user}
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("pgbackrest %q: %v\n%s", args, err, out)
		}
		return out
	}
	backups := func() (labels []string) {
		var info []struct{ Backup []struct{ Label string } }
		sure(0, json.Unmarshal(pgbackrest("info", "--output=json"), &info))
		for _, b := range info[0].Backup {
			labels = append(labels, b.Label)
		}
		return labels
	}

	db := sure(sql.Open("postgres", c.url("postgres", "postgres")))
	defer db.Close()
	db.SetMaxIdleConns(0) // the server restarts
	execute := func(statement string, args ...any) {
		t.Helper()
		if _, err := db.Exec(statement, args...); err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
	}
	rows := func() (digest string) {
		t.Helper()
		mustIngest(t, db.QueryRow("SELECT count(*) || ' rows, ' || md5(string_agg(id || md5(body), ',' ORDER BY id)) FROM files").Scan(&digest))
		return digest
	}
	execute("CREATE TABLE files (id int PRIMARY KEY, body bytea)")
	execute("INSERT INTO files SELECT i, sha256(i::text::bytea) FROM generate_series(1, 1000) i")
	// Each file costs a request, and the templates have two thirds of the files.
	execute("UPDATE pg_database SET datistemplate = false")
	execute("DROP DATABASE template0")
	execute("DROP DATABASE template1")
	execute("ALTER SYSTEM SET archive_mode = on")
	execute(fmt.Sprintf("ALTER SYSTEM SET archive_command = '%s --config=%s --stanza=db archive-push %%p'", path, config))
	pgbackrest("stanza-create")
	c.whileStopped("true")
	const odd = "é 日本 + & %20.txt"
	write(filepath.Join(data, odd), []byte("an unusual name\n"))

	// Without --start-fast, a backup waits for a checkpoint that PostgreSQL spreads over time.
	pgbackrest("backup", "--start-fast", "--type=full")
	execute("INSERT INTO files VALUES (0, $1)", seededBytes(1, 11<<20)) // more than one part, even when compressed
	pgbackrest("backup", "--start-fast", "--type=full")
	execute("UPDATE files SET body = sha256(body) WHERE id % 3 = 1")
	pgbackrest("backup", "--start-fast", "--type=incr")
	before := backups()
	pgbackrest("expire", "--repo1-retention-full=1")
	if after := backups(); len(before) != 3 || strings.Join(after, " ") != strings.Join(before[1:], " ") {
		t.Fatalf("expire left %q of the backups %q, expected the last two of three", after, before)
	}
	if left := pgbackrest("repo-ls", "--recurse", "backup/db/"+before[0]); len(left) > 0 {
		t.Errorf("the expired backup still has files:\n%s", left)
	}
	var large string
	mustIngest(t, db.QueryRow("SELECT pg_relation_filepath(reltoastrelid) FROM pg_class WHERE relname = 'files'").Scan(&large))
	checkMultipart(t, g, "/main/pg%20backups+é/backup/db/"+before[1]+"/pg_data/"+large+".gz")

	// Only the archived WAL has this change. check waits until it is in the bucket.
	execute("DELETE FROM files WHERE id % 5 = 1")
	pgbackrest("check")
	want := rows()
	c.server.end(syscall.SIGQUIT)
	sure(0, os.RemoveAll(data))
	pgbackrest("restore")
	if got := sure(os.ReadFile(filepath.Join(data, odd))); !bytes.Equal(got, []byte("an unusual name\n")) {
		t.Errorf("the restored file %q has %q", odd, got)
	}
	c.start("logical")
	awaitIngest(t, "the end of recovery", func() bool {
		var recovering bool
		return db.QueryRow("SELECT pg_is_in_recovery()").Scan(&recovering) == nil && !recovering
	})
	if got := rows(); got != want {
		t.Errorf("the restored table has %s, expected %s", got, want)
	}
	c.server.end(syscall.SIGINT) // waits for the archiver, which writes to the cluster's folder
}
