package interop

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"graven/internal/testkit/proctest"
)

// transferScript is pgbench's built-in transaction on few accounts, so that summing them at every record is cheap.
const transferScript = `\set aid random(1, 50)
\set tid random(1, 10)
\set delta random(-5000, 5000)
BEGIN;
UPDATE pgbench_accounts SET abalance = abalance + :delta WHERE aid = :aid;
UPDATE pgbench_tellers SET tbalance = tbalance + :delta WHERE tid = :tid;
UPDATE pgbench_branches SET bbalance = bbalance + :delta WHERE bid = 1;
INSERT INTO pgbench_history (tid, bid, aid, delta, mtime) VALUES (:tid, 1, :aid, :delta, CURRENT_TIMESTAMP);
END;
`

// TestIngestKills ingests under pgbench while the ingester, PostgreSQL and a Graven server are killed. GRAVEN_INGEST_SEED
// chooses the order and the moments.
func TestIngestKills(t *testing.T) {
	seed, _ := strconv.ParseUint(os.Getenv("GRAVEN_INGEST_SEED"), 10, 64)
	kills := 6
	if os.Getenv("GRAVEN_DEEP") != "" {
		kills = 60
	}
	c := newSourceCluster(t)
	for _, remote := range []bool{false, true} {
		t.Run(fmt.Sprint("server=", remote), func(t *testing.T) {
			for _, fault := range underKills(c, c.pair(t, ""), seed, kills, remote) {
				t.Errorf("seed %d: %s", seed, fault)
			}
		})
	}
	t.Run("planted bug", func(t *testing.T) {
		p := c.pair(t, "")
		// The cursor names the beginning of the commit record, so a restart applies the last transaction again.
		p.program = plantInIngest(t, "follow.go", "e.committed, e.end, 0;", "e.committed, e.commit, 0;")
		faults := strings.Join(underKills(c, p, seed, 3, false), "\n")
		if !strings.Contains(faults, "is in the ledger twice") || !strings.Contains(faults, "pgbench_history has") || !strings.Contains(faults, "totals") {
			t.Errorf("the planted bug was not caught by every check:\n%s", faults)
		}
	})
}

// plantInIngest builds graven with one change in package postgres.
func plantInIngest(t *testing.T, file, right, wrong string) string {
	return proctest.Variant(t, proctest.Edit{File: "internal/ingest/postgres/" + file, Old: right, New: wrong})
}

// underKills returns what is wrong with the ledger at the end.
func underKills(c *sourceCluster, p *ingestPair, seed uint64, kills int, remote bool) (faults []string) {
	pgbench := filepath.Join(postgresPrograms, "pgbench")
	if out, err := exec.Command(pgbench, "--initialize", "--init-steps", "dtGp", "--quiet", p.url).CombinedOutput(); err != nil {
		p.Fatalf("pgbench: %v\n%s", err, out)
	}
	p.exec("DELETE FROM pgbench_accounts WHERE aid > 11000", "CREATE PUBLICATION p FOR ALL TABLES")
	script := p.store + ".pgbench"
	mustIngest(p.T, os.WriteFile(script, []byte(transferScript), 0o600))
	startLoad := func() *ingestProcess {
		return startIngestProcess(p.T, exec.Command(pgbench, "--no-vacuum", "--client", "4", "--rate", "200", "--transactions", "40", "--file", script, p.url))
	}
	var server *ingestProcess
	var address string
	ingesters := make([]*ingestProcess, 1)
	if remote {
		server, address = p.serve("127.0.0.1:0")
		ingesters = append(ingesters, nil) // a second one, started by mistake
	}
	load, random := startLoad(), rand.New(rand.NewPCG(seed, 42))
	running := func() {
		for i, in := range ingesters {
			if in != nil && in.ended() && in.cmd.ProcessState.ExitCode() != -1 {
				p.Fatalf("the ingest has ended by itself:\n%s", in.output())
			} else if in == nil || in.ended() {
				ingesters[i] = p.follow()
				ingesters[i].await(p.T, "\n")
			}
		}
	}
	// advance waits until the slot has passed a few more transactions. More load comes only when the backlog is small, which
	// bounds the work on a slow machine.
	advance := func() {
		goal := int64(0)
		awaitIngest(p.T, "the slot to advance", func() bool {
			running()
			var confirmed, backlog int64
			const query = "SELECT confirmed_flush_lsn - '0/0', pg_current_wal_lsn() - confirmed_flush_lsn FROM pg_replication_slots WHERE database = $1 AND NOT temporary"
			if p.db.QueryRow(query, p.name).Scan(&confirmed, &backlog) != nil {
				return false
			}
			if goal == 0 {
				goal = confirmed + 4096
			}
			if load.ended() && backlog < 64<<10 {
				load = startLoad()
			}
			return confirmed > goal
		})
	}
	victims := random.Perm(kills)
	for i, victim := range victims {
		if running(); i%3 != 0 { // the others hit the copy, or a startup
			advance()
		}
		time.Sleep(time.Duration(random.IntN(250)) * time.Millisecond)
		switch {
		case victim%3 == 0 && i > 0:
			c.server.end(syscall.SIGKILL)
			c.start("logical")
		case victim%3 == 1 && remote:
			server.end(syscall.SIGKILL)
			server, _ = p.serve(address)
		default:
			for _, in := range ingesters {
				in.end(syscall.SIGKILL)
			}
		}
	}
	advance()
	if load.ended() {
		load = startLoad()
	}
	if out, err := p.command(p.words("--compare")...).CombinedOutput(); err != nil {
		faults = append(faults, fmt.Sprintf("--compare under load: %v\n%.1000s", err, out))
	}
	load.end(syscall.SIGKILL)
	for _, in := range ingesters {
		if code := in.end(syscall.SIGTERM); code != 0 {
			faults = append(faults, fmt.Sprintf("exit code %d after SIGTERM:\n%s", code, in.output()))
		}
	}
	p.catchUp()
	if remote {
		server.end(syscall.SIGTERM)
		p.where = []string{"--store", p.store}
	}
	p.want(0, []string{"check"})
	faults = append(faults, p.differences("pgbench_accounts", "pgbench_tellers", "pgbench_branches", "pgbench_history")...)
	return append(faults, unbalanced(p)...)
}

// unbalanced checks every ledger transaction from the end of the copy on.
func unbalanced(p *ingestPair) (faults []string) {
	records := p.ledgerRows(`SELECT l.seq, c.xid FROM graven.log l LEFT JOIN (SELECT seq, xid FROM graven.graven_ingest_history) c USING (seq)
		WHERE l.kind = 'tx' AND l.seq >= (SELECT min(seq) FROM graven.graven_ingest_history WHERE consistent) ORDER BY l.seq`)
	var script strings.Builder
	for _, r := range records {
		script.WriteString(strings.ReplaceAll(`SELECT count(*) AS entries, coalesce(sum(delta), 0) AS history, (SELECT sum(abalance) FROM pgbench_accounts @ WHERE aid <= 50) AS accounts,
			(SELECT sum(tbalance) FROM pgbench_tellers @) AS tellers, (SELECT sum(bbalance) FROM pgbench_branches @) AS branches FROM pgbench_history @;`, "@", "AS OF SYSTEM TIME "+*r["seq"]))
	}
	totals, seen, expected, wrong := p.ledgerRows(script.String()), map[string]bool{}, 0, 0
	for i, r := range records {
		sums := totals[i]
		entries, _ := strconv.Atoi(*sums["entries"])
		if xid := r["xid"]; i == 0 {
			expected = entries
		} else if xid != nil {
			if seen[*xid] {
				faults = append(faults, "source transaction "+*xid+" is in the ledger twice")
			}
			seen[*xid], expected = true, expected+1
		}
		if h := *sums["history"]; entries != expected || h != *sums["accounts"] || h != *sums["tellers"] || h != *sums["branches"] {
			if wrong++; wrong == 1 {
				text, _ := json.Marshal(sums)
				faults = append(faults, fmt.Sprintf("the totals as of record %s are %s, with %d entries expected", *r["seq"], text, expected))
			}
		}
	}
	if p.Logf("%d source transactions, and totals at %d records", len(seen), len(records)); len(seen) < 10 {
		faults = append(faults, "almost nothing was ingested")
	}
	return faults
}
