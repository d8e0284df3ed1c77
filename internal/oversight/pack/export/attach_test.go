package export

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/layout"
	"graven/internal/oversight/pack/verify"
	"graven/internal/testkit/retentiontest"
)

// wholeRecords gives two people a file with metadata and later tags, and a row, all from before their bindings.
func wholeRecords(t *testing.T) *fixture {
	f := newFixture(t)
	f.Class("people", "none", retention.Governance, true)
	for _, who := range []string{"ann", "bob"} {
		f.put("p/"+who+"/file", who)
		f.commit(func(tx *vault.Tx) {
			putIn(tx, record.SpaceUser, "p/"+who+"/.graven-meta.00000001", `{"name":"file","type":"file"}`, "application/vnd.graven.tree+jsonl")
			putIn(tx, record.SpaceTags, "p/"+who+"/file@1", `{"v":1}`, "application/json")
		})
	}
	f.sql(`CREATE TABLE t (id int PRIMARY KEY, who text); INSERT INTO t VALUES (1, 'ann'), (2, 'bob')`)
	f.sql(`ALTER TABLE t SET (class = 'people', data_subject = 'who')`)
	b := retention.Binding{Class: "people", Scope: retention.Scope{Kind: retention.OfPrefix, Value: "p/"}, SubjectSegment: 2}
	_, err := retentionadmin.New(f.Vault).Bind(ctx, b, retentiontest.By)
	f.Must(err)
	f.hold("file", retention.OfKey, "p/bob/file")
	f.hold("person", retention.OfDataSubject, "ann")
	return f
}

func TestAMatterHasTheWholeRecord(t *testing.T) {
	t.Parallel()
	f := wholeRecords(t)
	for matter, expected := range map[string]string{
		"file":   "p/bob/file|p/bob/.graven-meta.00000001|p/bob/file@1|",
		"person": "p/ann/file|p/ann/.graven-meta.00000001|p/ann/file@1|a1 a0 a1 |a2 a0 a1 |",
	} {
		for _, withLog := range []bool{false, true} {
			m, _ := f.export(pack.Selection{Hold: matter, WithLog: withLog}, 0)
			var keys string
			for _, e := range m.trail() {
				if e["kind"] != layout.KindHold && e["kind"] != layout.KindTable && e["file"] != "" {
					keys += e["key"] + "|"
				}
			}
			expect(t, matter, keys, expected)
		}
	}
	f.export(pack.Selection{}, 0)
}

func TestVersion3Vector(t *testing.T) {
	t.Parallel()
	dir, f := filepath.Join(vectors, "v3"), newFixture(t)
	vkey, err := os.ReadFile(filepath.Join(dir, "log.vkey"))
	f.Must(err)
	v, err := proof.NewVerifier(string(vkey))
	f.Must(err)
	m := readVector(t, filepath.Join(dir, "attached"))
	r, err := verify.Package(ctx, fstest.MapFS(m), v, verify.Options{})
	f.Must(err)
	f.page.off = false
	f.page.add(m, string(vkey), verify.Options{}, nil)
	if r.Report.Version != 3 || r.Report.Values != 4 {
		t.Errorf("the report is\n%s", r.Report.Text())
	}
}
