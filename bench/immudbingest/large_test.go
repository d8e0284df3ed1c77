package immudbingest

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/codenotary/immudb/pkg/api/schema"
)

// immudb's gateway passes on no answer above 4 MiB.
func TestTransactionsAboveTheGatewaysLimit(t *testing.T) {
	d := newDatabase(t, nil)
	large := strings.Repeat("x", 1500<<10)
	d.set("target", "small", "huge", "stale")
	operations := []*schema.Op{{Operation: &schema.Op_Ref{Ref: &schema.ReferenceRequest{Key: []byte("ref"), ReferencedKey: []byte("target")}}}}
	for _, key := range []string{"a", "b/?\xfb\xff", "c"} {
		operations = append(operations, &schema.Op{Operation: &schema.Op_Kv{Kv: &schema.KeyValue{Key: []byte(key), Value: []byte(key + large)}}})
	}
	must(d.ExecAll(d.ctx, &schema.ExecAllRequest{Operations: operations}))
	d.set("huge", strings.Repeat(large, 3))
	d.exec(`CREATE TABLE t (id INTEGER, k VARCHAR[4], u UUID, f FLOAT, at TIMESTAMP, s VARCHAR, PRIMARY KEY (id, k, u, f, at))`)
	const rest = `'k', '0f8fad5b-d9cb-469f-a165-70867728950e'::UUID, -0.5, CAST('2021-03-04 05:06:07.5' AS TIMESTAMP), @s)`
	must(d.SQLExec(d.ctx, `INSERT INTO t (id, k, u, f, at, s) VALUES (-1, `+rest+`, (2, `+rest+`, (3, `+rest, map[string]any{"s": large}))
	d.exec(`DELETE FROM t WHERE id = 2`, `ALTER TABLE t RENAME TO renamed`)

	v := newVault(t)
	equal(t, "findings", v.ingest(exitOther, d.url()).Findings, []finding{{"unreadable", "huge", "", 3}})
	v.sameHistory(d, "a", "b/?\xfb\xff", "c")
	v.sameJSON("ref", `{"key": "target", "atTx": 0}`)
	v.expect(exitNotFound, "get", "huge")
	equal(t, "rows", v.rows("SELECT "+line("id", "length(s)")+" FROM renamed ORDER BY id"), []string{fmt.Sprint("-1|", len(large)), fmt.Sprint("3|", len(large))})
}

func TestTransactionsAboveGravensLimit(t *testing.T) {
	if os.Getenv("GRAVEN_DEEP") == "" {
		t.Skip("it moves hundreds of megabytes; set GRAVEN_DEEP=1")
	}
	d := newDatabase(t, nil)
	const size = 250 << 10
	d.set("a", "1")
	d.exec(`CREATE TABLE t (id INTEGER AUTO_INCREMENT, s VARCHAR, PRIMARY KEY id)`)
	// JSON needs six bytes for each of these characters.
	must(d.SQLExec(d.ctx, `INSERT INTO t (s) VALUES (@s)`+strings.Repeat(", (@s)", 79), map[string]any{"s": strings.Repeat("\x01", size)}))

	bothWays(t, func(t *testing.T, v *vault) {
		equal(t, "entries", v.ingest(0, d.url()).Entries, counts{"value": 1, "row": 80, "definition": 4})
		equal(t, "rows", v.rows("SELECT "+line("count(*)", "min(length(s))")+" FROM t"), []string{fmt.Sprint("80|", size)})
		state, commits := v.recompute()
		equal(t, "the state from the evidence", state, d.state())
		if commits < 4 {
			t.Errorf("%d commits: a transaction was not split", commits)
		}
	})
}
