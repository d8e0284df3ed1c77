package immudbingest

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/codenotary/immudb/pkg/api/schema"
)

func expiring(at time.Time) *schema.KVMetadata {
	return &schema.KVMetadata{Expiration: &schema.Expiration{ExpiresAt: at.Unix()}}
}

var (
	past   = time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC)
	future = time.Date(2200, 1, 2, 3, 4, 5, 0, time.UTC)
)

func TestKeysArriveWithTheirHistory(t *testing.T) {
	d := newDatabase(t, nil)
	long := strings.Repeat("k", 1000)
	first := d.set("a", "1", "b", "", "\xff\x00bin", "\x00\x01", "b64:x", "odd")
	d.set("a", "2", "session", "old")
	d.remove("a")
	d.set("a", "3")
	d.remove("b")
	d.setWith("session", "gone", expiring(past))
	d.setWith("ticket", "valid", expiring(future))
	d.setWith("a", "hidden", &schema.KVMetadata{NonIndexable: true})
	d.set(".immudb/cursor", "not ours", long, "long")
	must(d.SetReference(d.ctx, []byte("latest"), []byte("a")))
	must(d.SetReferenceAt(d.ctx, []byte("pinned"), []byte("a"), first))
	must(d.ZAdd(d.ctx, []byte("top/10"), 1.5, []byte("a")))
	must(d.ZAddAt(d.ctx, []byte("top/10"), math.Inf(-1), []byte("a"), first))
	saved := d.rest("GET", "/db/state", "")

	bothWays(t, func(t *testing.T, v *vault) {
		check(t, os.WriteFile(filepath.Join(v.dir, "state.json"), saved, 0o600))
		r := v.ingest(0, d.url(), "--state", "@state.json")
		equal(t, "entries", r.Entries, counts{
			"value": 11, "delete": 2, "reference": 2, "set_member": 2, "expired": 1, "expiring": 1, "unindexed": 1, "moved": 1,
		})
		equal(t, "findings", r.Findings, []finding{
			{"expired", "session", "2020-01-02T03:04:05Z", 6},
			{"expiring", "ticket", "2200-01-02T03:04:05Z", 7},
			{"unindexed", "a", ".immudb/unindexed/a", 8},
			{"moved", ".immudb/cursor", ".immudb/keys/.immudb/cursor", 9},
		})
		equal(t, "the saved state", r.SavedState.Tx, d.lastTx())
		v.sameHistory(d, "a", "b", "\xff\x00bin", "b64:x", "session", "ticket", long)
		equal(t, "the unindexed value", v.ok("get", ".immudb/unindexed/a"), "hidden")
		equal(t, "the reserved key", v.ok("get", ".immudb/keys/.immudb/cursor"), "not ours")
		v.sameJSON("latest", `{"key": "a", "atTx": 0}`)
		v.sameJSON("pinned", `{"key": "a", "atTx": 1}`)
		v.sameJSON(".immudb/sets/top%2F10/a/1.5/0", `{"set": "top/10", "key": "a", "score": 1.5, "atTx": 0}`)
		v.sameJSON(".immudb/sets/top%2F10/a/-Inf/1", `{"set": "top/10", "key": "a", "score": "-Inf", "atTx": 1}`)
		equal(t, "the record of the first transaction", v.history("b")[0].Seq, v.history(".immudb/cursor")[0].Seq)
		state, commits := v.recompute()
		equal(t, "the state from the evidence", state, d.state())
		equal(t, "commits", uint64(commits), d.lastTx())
	})

	t.Run("text report, with a prefix that makes a key too long", func(t *testing.T) {
		v, prefix := newVault(t), strings.Repeat("p", 40)+"/"
		out := v.ok("ingest", d.url(), "--prefix", prefix)
		t.Log(out)
		contains(t, out, "Imported 13 transactions", d.state(), "only self-consistency", "expired in the source", "transaction 6: session")
		equal(t, "a", v.ok("get", prefix+"a"), "3")
		equal(t, "the long key", v.ok("get", fmt.Sprintf("%s.immudb/keys-sha256/%x", prefix, sha256.Sum256([]byte(long)))), "long")
		v.ok("check")
		check(t, filepath.WalkDir(v.dir, func(path string, e os.DirEntry, err error) error {
			if err == nil && e.Type().IsRegular() && strings.Contains(string(must(os.ReadFile(path))), password) {
				t.Errorf("%s contains the password", path)
			}
			return err
		}))
	})
}

func TestHeaderVersionZero(t *testing.T) {
	d := newDatabase(t, &schema.DatabaseNullableSettings{WriteTxHeaderVersion: &schema.NullableUint32{Value: 0}})
	v := newVault(t)
	equal(t, "transactions of an empty database", v.ingest(0, d.url()).Transactions, 0)
	d.set("a", "1", "b", "2", "c", "3")
	d.set("a", "4")
	equal(t, "the header's version", must(d.TxByID(d.ctx, 1)).Header.Version, 0)
	v.ingest(0, d.url(), "--state", d.state())
	v.sameHistory(d, "a", "b", "c")
}

func TestDocuments(t *testing.T) {
	d := newDatabase(t, nil)
	d.rest("POST", "/v2/collection/empty", `{}`)
	d.rest("POST", "/v2/collection/people", `{"fields": [{"name": "name", "type": "STRING"}]}`)
	var inserted struct{ DocumentIDs []string }
	check(t, json.Unmarshal(d.rest("POST", "/v2/collection/people/documents",
		`{"documents": [{"name": "Ada", "born": 1815, "tags": ["x", null]}, {"name": "Bob"}]}`), &inserted))
	named := `"query": {"expressions": [{"fieldComparisons": [{"field": "name", "operator": "EQ", "value": "%s"}]}]}`
	d.rest("PUT", "/v2/collection/people/documents/replace", fmt.Sprintf(`{`+named+`, "document": {"name": "Robert"}}`, "Bob"))
	d.rest("POST", "/v2/collection/people/documents/delete", fmt.Sprintf(`{`+named+`}`, "Robert"))

	v := newVault(t)
	r := v.ingest(0, d.url())
	equal(t, "documents and deletes", []int{r.Entries["document"], r.Entries["delete"]}, []int{3, 1})
	ada, bob := inserted.DocumentIDs[0], inserted.DocumentIDs[1]
	v.sameJSON(".immudb/documents/people/"+ada, `{"_id": "`+ada+`", "name": "Ada", "born": 1815, "tags": ["x", null]}`)
	var versions []string
	for _, version := range v.history(".immudb/documents/people/" + bob) {
		versions = append(versions, version.Value)
	}
	equal(t, "the versions of a document", versions, []string{hashOf(`{"_id":"` + bob + `","name":"Bob"}`), hashOf(`{"_id":"` + bob + `","name":"Robert"}`), ""})
	state, _ := v.recompute()
	equal(t, "the state from the evidence", state, d.state())

	// immudb no longer sends the documents of a deleted collection.
	d.rest("DELETE", "/v2/collection/people", "")
	equal(t, "unreadable documents", newVault(t).ingest(exitOther, d.url()).Entries["unreadable"], 4)
}

func TestExistingData(t *testing.T) {
	d := newDatabase(t, nil)
	d.set("a", "1")
	d.set("mine", "theirs")
	d.exec("CREATE TABLE t (id INTEGER, PRIMARY KEY id)", "INSERT INTO t (id) VALUES (7)")
	v := newVault(t)
	v.put("mine", "original")
	v.ok("sql", "CREATE TABLE t (other text PRIMARY KEY)")
	v = v.served()

	v.refuses(exitConflict, `writes key "mine"`, d.url())
	v.refuses(exitConflict, `table "public"."t" exists already`, d.url(), "--overwrite")
	r := v.ingest(0, d.url(), "--overwrite", "--schema", "old")
	equal(t, "findings", r.Findings, []finding{{"overwritten", "mine", "", 2}})
	equal(t, "rows", v.rows("SELECT id AS line FROM old.t"), []string{"7"})
	v.refuses(exitConflict, `are in schema "old"`, d.url(), "--schema", "new")

	// A later run replaces its own values, but not one that was changed in the vault.
	v.put("mine", "changed")
	d.set("a", "2")
	d.set("mine", "again")
	_, said := v.expect(exitConflict, "ingest", d.url())
	contains(t, said, `writes key "mine"`)
	equal(t, "values", v.ok("get", "a")+v.ok("get", "mine"), "2changed")

	other := newDatabase(t, nil)
	for i := range 8 {
		other.set("a", fmt.Sprint("other", i))
	}
	v.refuses(exitDamage, "this is another database, which needs a --prefix", other.url())
	v.ingest(0, other.url(), "--prefix", "other/")
	equal(t, "the other source's key", v.ok("get", "other/a"), "other7")
}
