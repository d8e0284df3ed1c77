package interop

import (
	"cmp"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"graven/internal/testkit/migrations"
	"graven/internal/testkit/proctest"
)

// TestIngestMigrations runs random changes of rows and definitions through the ingest, with lag, kills, a restored source
// and a promoted standby. The history must equal what triggers in the source have recorded, or a gap must be marked.
// GRAVEN_INGEST_SEED is the first seed, and GRAVEN_NEWEST_POSTGRES another folder with the programs of release 17 or later.
func TestIngestMigrations(t *testing.T) {
	t.Parallel()
	first, _ := strconv.ParseUint(os.Getenv("GRAVEN_INGEST_SEED"), 10, 64)
	seeds := uint64(1)
	if os.Getenv("GRAVEN_DEEP") != "" {
		seeds = 20
	}
	newest := cmp.Or(os.Getenv("GRAVEN_NEWEST_POSTGRES"), "/opt/graven-postgresql-18/bin")
	for i, version := range []struct{ name, programs, gaps string }{{"15", postgresPrograms, "failover restored"}, {"newest", newest, "restored"}} {
		for n := range seeds {
			seed := first + 2*n + uint64(i)
			t.Run(fmt.Sprint(version.name, "/", seed), func(t *testing.T) {
				t.Parallel()
				m := newMigration(t, version.programs, seed)
				for _, disturb := range []func(){m.kill, m.restore, m.kill, m.promote} {
					for range 4 {
						m.advance(1 + m.random.IntN(3))
						m.sync()
					}
					disturb()
					m.sync()
				}
				exact, all := m.checkHistory()
				for _, fault := range m.faults {
					t.Error(fault)
				}
				if t.Logf("%d of %d changes are outside gaps", exact, all); exact < 10 {
					t.Error("the gaps leave almost nothing to compare")
				}
				m.wantValue("SELECT string_agg(cause, ' ' ORDER BY cause) FROM graven_ingest_gaps WHERE table_name IS NULL", version.gaps)
			})
		}
	}
	t.Run("planted bug", func(t *testing.T) {
		t.Parallel()
		m := newMigration(t, postgresPrograms, 0)
		m.program = plantInIngest(t, "continuity.go", "if same {", "if true {") // it trusts every slot that is behind
		m.restore()
		m.sync()
		m.checkHistory()
		if faults := strings.Join(m.faults, "\n"); !strings.Contains(faults, "no gap is marked") || !strings.Contains(faults, "rows in the source") {
			t.Errorf("the planted bug was not caught by both checks:\n%s", faults)
		}
	})
}

// migration is one run of [TestIngestMigrations].
type migration struct {
	*ingestPair
	cluster *sourceCluster
	random  *rand.Rand
	steps   []migrations.Step // the first is the last that has run
	done    []auditedTransaction
	faults  []string
}

func newMigration(t *testing.T, programs string, seed uint64) *migration {
	c := newSourceClusterOf(t, programs)
	m := &migration{ingestPair: c.pair(t, ""), cluster: c, random: rand.New(rand.NewPCG(seed, 7)), steps: migrations.Generate(seed, 70, migrations.All)}
	m.db.SetMaxIdleConns(0) // the server restarts
	m.exec(m.steps[0].SQL(), auditTriggers, "CREATE PUBLICATION p FOR TABLE t0, t1")
	m.catchUp()
	return m
}

// advance runs the next steps. A table keeps its replica identity until it loses or gets its key.
func (m *migration) advance(n int) {
	for range n {
		m.steps = m.steps[1:]
		var statements []string
		for _, text := range m.steps[0].Statements {
			statements = append(statements, text)
			switch words := strings.Fields(text); {
			case strings.Contains(text, "DROP CONSTRAINT"):
				statements = append(statements, "ALTER TABLE "+words[2]+" REPLICA IDENTITY FULL")
			case strings.Contains(text, "ADD CONSTRAINT"):
				statements = append(statements, "ALTER TABLE "+words[2]+" REPLICA IDENTITY "+[]string{"DEFAULT", "FULL", "USING INDEX " + words[5]}[m.random.IntN(3)])
			}
		}
		m.audited(m.steps[0].Actor, strings.Join(statements, "; "))
	}
}

// insert adds a row with an id that the generator does not use.
func (m *migration) insert() {
	m.audited("dave", fmt.Sprintf("INSERT INTO %s (id) VALUES (%d)", m.steps[0].Tables[0].Name, -1-len(m.done)))
}

// sync ingests, and compares the rows.
func (m *migration) sync() {
	m.Helper()
	m.catchUp()
	var selects []string
	for _, t := range m.steps[0].Tables {
		selects = append(selects, "SELECT '"+t.Name+"', to_jsonb(r) FROM "+t.Name+" r")
	}
	for _, text := range m.differences("(" + strings.Join(selects, " UNION ALL ") + ") tables") {
		m.faults = append(m.faults, fmt.Sprintf("after transaction %d: %s", len(m.done)-1, text))
	}
}

// kill ends the ingest while it works on a backlog, and then the source.
func (m *migration) kill() {
	m.advance(4)
	in := m.follow()
	in.await(m.T, "following publication")
	m.advance(m.random.IntN(3))
	in.end(syscall.SIGKILL)
	m.cluster.server.end(syscall.SIGQUIT)
	m.cluster.start("logical")
}

// restore puts back a copy of the source's files, slot included, and lets its WAL pass the ledger's position.
func (m *migration) restore() {
	m.cluster.whileStopped("cp -a data copy")
	m.exec("SELECT pg_logical_emit_message(true, 'filler', repeat('x', 100000))")
	m.insert()
	m.catchUp()
	m.cluster.whileStopped("rm -r data && mv copy data")
	m.insert()
	m.exec("SELECT pg_logical_emit_message(true, 'filler', repeat('x', 2000000))")
}

// promote fails over to a standby while the ledger is behind. From PostgreSQL 17 on, the standby has the slot.
func (m *migration) promote() {
	primary, standby := m.cluster, *m.cluster
	standby.data, standby.port = "standby", sure(net.ResolveTCPAddr("tcp", proctest.Address(m.T))).Port
	if out, err := primary.command("pg_basebackup", "-d", m.url, "-D", standby.data, "-RNC", "-S", "standby", "-c", "fast", "--no-manifest").CombinedOutput(); err != nil {
		m.Fatalf("pg_basebackup: %v\n%s", err, out)
	}
	standby.start("logical")
	m.Cleanup(func() { standby.server.end(syscall.SIGQUIT) })
	db := sure(sql.Open("postgres", standby.url("postgres", m.name)))
	holds := func(query string, args ...any) (is bool) {
		mustIngest(m.T, db.QueryRow(query, args...).Scan(&is))
		return is
	}
	replay := func() {
		var end string
		mustIngest(m.T, m.db.QueryRow("SELECT pg_current_wal_flush_lsn()").Scan(&end))
		awaitIngest(m.T, "the standby", func() bool { return holds("SELECT pg_last_wal_replay_lsn() >= $1", end) })
	}
	if holds("SELECT to_regproc('pg_sync_replication_slots') IS NOT NULL") {
		awaitIngest(m.T, "the standby to keep the slot", func() bool { // the slot must first pass the standby's oldest WAL
			m.exec("CHECKPOINT")
			m.catchUp()
			replay()
			sure(db.Exec("SELECT pg_sync_replication_slots()"))
			return holds("SELECT count(*) = 1 FROM pg_replication_slots WHERE synced AND NOT temporary")
		})
	}
	m.insert()
	m.catchUp()
	m.insert()
	m.advance(2)
	replay()
	primary.server.end(syscall.SIGQUIT)
	if !holds("SELECT pg_promote()") {
		m.Fatal("the standby was not promoted")
	}
	mustIngest(m.T, m.db.Close())
	m.cluster, m.db, m.url = &standby, db, standby.url("postgres", m.name)
	m.advance(2)
}
