package immudbingest

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/codenotary/immudb/embedded/store"
	"github.com/codenotary/immudb/pkg/api/schema"
	engine "github.com/codenotary/immudb/pkg/database"
	"google.golang.org/protobuf/encoding/protojson"
)

func fill(d *database, amount string) {
	d.set("opening", "0")
	d.set("alice", amount, "bob", "5")
	d.exec(`CREATE TABLE t (id INTEGER, s VARCHAR, PRIMARY KEY id); INSERT INTO t (id, s) VALUES (1, 'true')`)
	d.setWith("old", "x", expiring(past))
	d.set("closing", "0")
}

// forgeValue changes a value with its digest and the root, so that the transaction is consistent in itself.
func forgeValue(tx *schema.Tx) {
	e := tx.Entries[0]
	forged := []byte("\x00999")
	sum := sha256.Sum256(forged)
	if e.HValue = sum[:]; len(e.Value) > 0 {
		e.Value = forged
	}
	tx.Header.EH = rebuild(tx.Header, tx.Entries).Eh[:]
}

func TestAlteredAnswersAreRefused(t *testing.T) {
	d, v := newDatabase(t, nil), newVault(t)
	fill(d, "100")
	for _, c := range []struct {
		name    string
		tx      uint64
		change  func(*schema.Tx)
		message string
	}{
		{"a value", 2, func(tx *schema.Tx) { tx.Entries[0].Value = []byte("\x00999") }, `the value of "alice"`},
		{"a row", 3, func(tx *schema.Tx) {
			row := tx.Entries[len(tx.Entries)-1]
			row.Value = bytes.Replace(row.Value, []byte("true"), []byte("fake"), 1)
		}, "does not have the hash"},
		{"a key", 2, func(tx *schema.Tx) { tx.Entries[0].Key = []byte("\x00mallory") }, "have the root"},
		{"a value with its hashes", 2, forgeValue, "transaction 3 follows the hash"},
		{"the last value with its hashes", 5, forgeValue, "the server contradicts itself"},
		{"a time", 1, func(tx *schema.Tx) { tx.Header.Ts-- }, "transaction 2 follows the hash"},
		{"a value called deleted", 2, func(tx *schema.Tx) { tx.Entries[0].Metadata = &schema.KVMetadata{Deleted: true} }, "have the root"},
		{"a value called expired", 2, func(tx *schema.Tx) { tx.Entries[0].Metadata, tx.Entries[0].Value = expiring(past), nil }, "have the root"},
		{"a dropped entry", 2, func(tx *schema.Tx) { tx.Entries = tx.Entries[1:] }, "its header counts 2"},
		{"a withheld value", 2, func(tx *schema.Tx) { tx.Entries[0].Value = nil }, "withholds values of transaction 2"},
		{"an invented truncation", 5, func(tx *schema.Tx) { tx.Header.Metadata = &schema.TxMetadata{TruncatedTxID: 4} }, "contradicts itself"},
	} {
		t.Run(c.name, func(t *testing.T) {
			v := &vault{t, v.dir, v.env}
			v.refuses(exitDamage, c.message, d.through(t, func(x *exchange) { x.transaction(c.tx, c.change) }))
		})
	}
	v.refuses(exitDamage, "expected transaction 2, but got 3", d.through(t, func(x *exchange) {
		x.transactions(func(list *schema.TxList) {
			list.Txs = slices.DeleteFunc(list.Txs, func(tx *schema.Tx) bool { return tx.Header.Id == 2 })
		})
	}))

	// A server that is honest during the check gets only the true transactions before its lie imported.
	var pass passes
	_, said := v.expect(exitDamage, "ingest", d.through(t, func(x *exchange) {
		if pass.count(x) == 2 {
			x.transaction(2, forgeValue)
		}
	}))
	contains(t, said, "transaction 2 has changed since the chain was checked")
	equal(t, "keys", v.ok("list"), ".immudb/cursor\nopening\n")
	v.ingest(0, d.url())
	v.sameHistory(d, "alice")
}

func TestRewrittenHistoryIsRefused(t *testing.T) {
	d, rewritten, v := newDatabase(t, nil), newDatabase(t, nil), newVault(t)
	fill(d, "100")
	early, earlyAnswer := d.state(), d.rest("GET", "/db/state", "")
	d.set("later", "1")
	fill(rewritten, "999")
	rewritten.set("later", "1")

	v.refuses(exitDamage, "but the saved state has", rewritten.url(), "--state", early)
	contains(t, v.ok("ingest", d.url(), "--state", early), "matches your saved state at transaction 5")
	v.refuses(exitDamage, "the history has changed", rewritten.url())
	// A state from before the cursor is checked too.
	v.ingest(0, d.url(), "--state", early)
	v.refuses(exitDamage, "but the saved state has", d.url(), "--state", "2"+early[1:])
	v.refuses(exitDamage, "the source ends at transaction 5", d.through(t, func(x *exchange) {
		if x.path == "/api/db/state" && x.status == http.StatusOK {
			x.answer = earlyAnswer
		}
	}))
}

// The rewritten header has both kinds of metadata, and immudb's own code computes its hash.
func TestOnlyASavedStateRevealsAConsistentRewrite(t *testing.T) {
	d, v := newDatabase(t, nil), newVault(t)
	d.set("alice", "100")
	forge := func(tx *schema.Tx) {
		tx.Header.Metadata = &schema.TxMetadata{TruncatedTxID: 1, Extra: []byte(`{"usr":"mallory"}`)}
		forgeValue(tx)
	}
	var stored schema.Tx
	check(t, protojson.Unmarshal(d.rest("GET", "/db/tx/1", ""), &stored))
	forge(&stored)
	hash := schema.TxHeaderFromProto(stored.Header).Alh()
	url := d.through(t, func(x *exchange) {
		if x.transaction(1, forge); x.path == "/api/db/state" {
			x.answer = must(protojson.Marshal(&schema.ImmutableState{Db: d.name, TxId: 1, TxHash: hash[:]}))
		}
	})
	v.refuses(exitDamage, "but the saved state has", url, "--state", d.state())
	contains(t, v.ok("ingest", url), "only self-consistency")
}

// replaceInFile changes the only file under a directory that contains old.
func replaceInFile(t *testing.T, dir, old, forged string) {
	t.Helper()
	changed := 0
	for _, name := range must(filepath.Glob(filepath.Join(dir, "*"))) {
		if text := must(os.ReadFile(name)); bytes.Contains(text, []byte(old)) {
			check(t, os.WriteFile(name, bytes.Replace(text, []byte(old), []byte(forged), 1), 0o600))
			changed++
		}
	}
	equal(t, "changed files", changed, 1)
}

func TestChangedFiles(t *testing.T) {
	values, keys := newDatabase(t, nil), newDatabase(t, nil)
	fill(values, "one hundred")
	fill(keys, "one hundred")

	const fileSize = 4096
	truncated := newDatabase(t, &schema.DatabaseNullableSettings{FileSize: &schema.NullableUint32{Value: fileSize}})
	truncated.exec(`CREATE TABLE t (id INTEGER, s VARCHAR, PRIMARY KEY id)`, `INSERT INTO t (id, s) VALUES (1, 'lost')`)
	truncated.set("a", "lost", "b", "lost")
	truncated.set("filler", strings.Repeat("x", 2*fileSize))
	cut := truncated.set("a", "kept")
	truncated.exec(`INSERT INTO t (id, s) VALUES (2, 'kept')`)

	check(t, source.stop())
	replaceInFile(t, filepath.Join(source.dir, values.name, "val_0"), "one hundred", "six hundred")
	replaceInFile(t, filepath.Join(source.dir, keys.name, "tx"), "alice", "alica")
	// The server truncates only what is a day old.
	db := must(engine.OpenDB(truncated.name, nil, engine.DefaultOptions().WithDBRootPath(source.dir).
		WithStoreOptions(store.DefaultOptions().WithLogger(quiet).WithSynced(false)), quiet))
	check(t, engine.NewVlogTruncator(db, quiet).TruncateUptoTx(t.Context(), cut))
	check(t, db.Close())
	check(t, source.start())

	v := newVault(t)
	v.refuses(exitDamage, "transaction 2", values.url())
	v.refuses(exitDamage, "transaction 2", keys.url())

	r := v.ingest(0, truncated.url())
	var lost []string
	for _, f := range r.Findings {
		lost = append(lost, fmt.Sprint(f.Outcome, " ", f.Tx, " ", f.What))
	}
	equal(t, "findings", lost, []string{"truncated 2 a row of table t with the key 1", "truncated 3 a", "truncated 3 b", "truncated 4 filler"})
	equal(t, "a", v.ok("get", "a"), "kept")
	equal(t, "rows", v.rows("SELECT "+line("id", "s")+" FROM t"), []string{"2|kept"})
	state, _ := v.recompute()
	equal(t, "the state from the evidence", state, openDatabase(t, truncated.name).state())
}
