package matrix

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// pgbenchTables are those of pgbench --initialize, with few accounts.
const pgbenchTables = `
CREATE TABLE pgbench_branches (bid int PRIMARY KEY, bbalance int);
CREATE TABLE pgbench_tellers (tid int PRIMARY KEY, tbalance int);
CREATE TABLE pgbench_accounts (aid int PRIMARY KEY, abalance int);
CREATE TABLE pgbench_history (tid int, bid int, aid int, delta int, mtime timestamp);
INSERT INTO pgbench_branches VALUES (1, 0);
INSERT INTO pgbench_tellers SELECT n, 0 FROM generate_series(1, 10) AS n;
INSERT INTO pgbench_accounts SELECT n, 0 FROM generate_series(1, 100) AS n`

// pgbenchScript is a TPC-B transaction. The placeholder changes the branch.
const pgbenchScript = `\set a random(1, 100)
\set t random(1, 10)
\set d random(1, 5000)
BEGIN;
UPDATE pgbench_accounts SET abalance = abalance + :d WHERE aid = :a;
UPDATE pgbench_tellers SET tbalance = tbalance + :d WHERE tid = :t;
%s;
INSERT INTO pgbench_history VALUES (:t, 1, :a, :d, now());
COMMIT;
`

func (c *cell) postgresURL(n *node) string {
	return fmt.Sprintf("postgres://admin:%s@%s/%s?sslmode=disable", token, n.flag("--sql-listen"), c.vault)
}

// sqlValue runs statements in a new session, and returns the first value of the first result, if any.
func (c *cell) sqlValue(n *node, text string) (string, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), longEnough)
	defer cancel()
	conn, err := pgconn.Connect(ctx, c.postgresURL(n))
	if err != nil {
		return "", err
	}
	defer conn.Close(ctx)
	results, err := conn.Exec(ctx, text).ReadAll()
	if err != nil || len(results[0].Rows) == 0 {
		return "", err
	}
	return string(results[0].Rows[0][0]), nil
}

// awaitTransfers waits for more transactions of pgbench, and checks the totals meanwhile.
func (c *cell) awaitTransfers(n *node, more int) (count int) {
	c.t.Helper()
	target := -1
	eventually(c.t, func() error {
		text, err := c.sqlValue(n, `SELECT concat_ws(' ', count(*), sum(delta), (SELECT sum(abalance) FROM pgbench_accounts),
			(SELECT sum(tbalance) FROM pgbench_tellers), (SELECT sum(bbalance) FROM pgbench_branches)) FROM pgbench_history`)
		if err != nil {
			return err
		}
		var history, accounts, tellers, branches int
		if _, err := fmt.Sscan(text, &count, &history, &accounts, &tellers, &branches); err != nil || history != accounts || history != tellers || history != branches {
			c.t.Fatalf("node %s: the count and the four totals are %s", n.name, text)
		}
		if target < 0 {
			target = count + more
		}
		if count < target {
			return fmt.Errorf("node %s has %d of %d transactions", n.name, count, target)
		}
		return nil
	})
	return count
}

func (c *cell) leaderAndFollower() (leader, follower *node) {
	eventually(c.t, func() error {
		parts, _ := c.run(c.t, c.through(c.entry, "token", []string{"cluster", "residency", c.vault})...)
		for i, n := range c.nodes {
			if strings.Contains(parts, n.name+"\t\tleads") {
				leader, follower = n, c.nodes[(i+1)%len(c.nodes)]
				return nil
			}
		}
		return fmt.Errorf("expected a leader:\n%s", parts)
	})
	return leader, follower
}

// terms returns the sum of the Raft terms of the groups that carry vaults, which every election raises. The leadership
// of the directory, which is the first group, moves without a fault.
func (c *cell) terms() (sum uint64) {
	var status struct{ Groups []struct{ Term uint64 } }
	c.decode(c.admin("cluster", "status", "-o", "json"), &status)
	for _, g := range status.Groups[1:] {
		sum += g.Term
	}
	if sum == 0 {
		c.t.Fatal("the status has no terms")
	}
	return sum
}

// TestPgbenchThroughAllNodes runs at READ COMMITTED. Half of the transactions compute the branch's balance in the
// client, so that only LOCK TABLE keeps the totals equal.
func TestPgbenchThroughAllNodes(t *testing.T) {
	tally.FromCI(t)
	if _, err := exec.LookPath("pgbench"); err != nil {
		t.Skip("skipped: pgbench is not here; apt-get install postgresql-15")
	}
	d := deployment{replicated: true, listeners: []string{"--sql-listen"}, env: []string{"GRAVEN_SQL_READ_COMMITTED=true"}}
	c := newCell(t, newSite(t, proctest.Program(t), d), "bank")
	_, err := c.sqlValue(c.entry, pgbenchTables)
	must(t, err)
	adds := c.write(t, "adds", fmt.Sprintf(pgbenchScript, "UPDATE pgbench_branches SET bbalance = bbalance + :d WHERE bid = 1"))
	sets := c.write(t, "sets", fmt.Sprintf(pgbenchScript, `LOCK TABLE pgbench_branches IN EXCLUSIVE MODE;
SELECT bbalance + :d AS b FROM pgbench_branches \gset
UPDATE pgbench_branches SET bbalance = :b WHERE bid = 1`))
	pgbench := func(transactions string) (running []*proctest.Process) {
		for i, protocol := range []string{"simple", "extended", "prepared"} {
			running = append(running, proctest.Start(t, exec.Command("pgbench", "--no-vacuum", "--client", "2", "--jobs", "2", "--protocol", protocol,
				"--transactions", transactions, "--file", adds, "--file", sets, c.postgresURL(c.nodes[i]))))
		}
		return running
	}
	before, failures := c.terms(), ""
	for _, p := range pgbench("15") {
		if p.Wait() != nil || !strings.Contains(p.Printed(), "actually processed: 30/30") {
			failures += p.Printed() + p.Report()
		}
	}
	switch count := c.awaitTransfers(c.entry, 0); {
	case c.terms() != before: // a starved machine has caused a fault, after which only the totals must hold
		t.Logf("there was an election; %d of 90 transactions committed", count)
	case count != 90 || failures != "":
		t.Fatalf("without a fault, the history has %d of 90 transactions\n%s", count, failures)
	}

	for _, signal := range []syscall.Signal{syscall.SIGSTOP, syscall.SIGKILL} {
		running := pgbench("10000")
		leader, follower := c.leaderAndFollower()
		c.awaitTransfers(follower, 10)
		process := leader.server.Cmd.Process
		t.Cleanup(func() { _ = process.Signal(syscall.SIGCONT) })
		must(t, process.Signal(signal))
		if c.awaitTransfers(follower, 10); signal == syscall.SIGSTOP {
			must(t, process.Signal(syscall.SIGCONT))
		} else {
			_ = leader.server.Wait() // it was killed
			c.start(t, leader)
		}
		c.awaitTransfers(leader, 10)
		for _, p := range running {
			p.Kill()
		}
	}
}
