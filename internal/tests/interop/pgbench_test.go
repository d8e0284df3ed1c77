package interop

import (
	"context"
	"database/sql"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/vault"
)

// TestPgbench initialises with the default steps, and runs four clients at READ COMMITTED. GRAVEN_PGBENCH_SCALE sets
// the scale, which is otherwise 2, or 10 with GRAVEN_DEEP.
func TestPgbench(t *testing.T) {
	if _, err := exec.LookPath("pgbench"); err != nil {
		t.Skip("skipped: pgbench is not here; apt-get install postgresql-15")
	}
	scale, err := strconv.Atoi(os.Getenv("GRAVEN_PGBENCH_SCALE"))
	if err != nil {
		if scale = 2; os.Getenv("GRAVEN_DEEP") != "" {
			scale = 10
		}
	}
	t.Setenv("GRAVEN_SQL_READ_COMMITTED", "true")
	s, err := serve(filepath.Join(t.TempDir(), "store"), func(context.Context, *vault.Vault) error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := s.stop(); err != nil {
			t.Error(err)
		}
	}()
	pgbench := func(args ...string) string {
		t.Helper()
		began := time.Now()
		out, err := exec.CommandContext(t.Context(), "pgbench", append(args, s.database)...).CombinedOutput()
		if err != nil {
			t.Fatalf("pgbench %s: %v\n%s", args, err, out)
		}
		t.Logf("pgbench %s took %v", args, time.Since(began).Round(time.Millisecond))
		return string(out)
	}
	pgbench("--initialize", "--quiet", "--scale", strconv.Itoa(scale))
	for _, protocol := range []string{"simple", "prepared"} {
		// pgbench empties the history before a run unless it is told not to.
		out := pgbench("--no-vacuum", "--client", "4", "--transactions", "100", "--protocol", protocol)
		if !strings.Contains(out, "actually processed: 400/400") || !strings.Contains(out, "failed transactions: 0 ") {
			t.Errorf("%s protocol:\n%s", protocol, out)
		}
	}

	db, err := sql.Open("postgres", s.database)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	var rows, entries, accounts, tellers, branches, deltas int
	if err := db.QueryRowContext(t.Context(), `SELECT count(*), (SELECT count(*) FROM pgbench_history), sum(abalance),
		(SELECT sum(tbalance) FROM pgbench_tellers), (SELECT sum(bbalance) FROM pgbench_branches), (SELECT sum(delta) FROM pgbench_history)
		FROM pgbench_accounts`).Scan(&rows, &entries, &accounts, &tellers, &branches, &deltas); err != nil {
		t.Fatal(err)
	}
	if rows != scale*100_000 || entries != 800 || accounts != deltas || tellers != deltas || branches != deltas {
		t.Errorf("%d accounts and %d history rows; totals: accounts %d, tellers %d, branches %d, history %d", rows, entries, accounts, tellers, branches, deltas)
	}
}
