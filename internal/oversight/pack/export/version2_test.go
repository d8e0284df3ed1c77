package export

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/proof/custody"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/layout"
	"graven/internal/oversight/pack/verify"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/tally"
)

func putIn(tx *vault.Tx, space byte, key, value, mediaType string) {
	tx.In(space)
	tx.Put([]byte(key), vault.Bytes([]byte(value)), vault.PutOptions{Type: mediaType})
	tx.In(record.SpaceUser)
}

func (f *fixture) hide(key string, n uint64) {
	f.commit(func(tx *vault.Tx) {
		putIn(tx, record.SpaceHidden, retention.VersionScope([]byte(key), n).Value, "", "")
	})
}

func (f *fixture) bind(class string, kind retention.ScopeKind, value string) {
	_, err := retentionadmin.New(f.Vault).Bind(ctx, retention.Binding{Class: class, Scope: retention.Scope{Kind: kind, Value: value}}, retentiontest.By)
	f.Must(err)
}

// later returns a time between the records so far and the next one.
func (f *fixture) later() time.Time {
	f.Clock.Pass(time.Minute)
	defer f.Clock.Pass(time.Minute)
	return f.Clock.Now()
}

// omitted has a line for each op that is left out.
func (m memory) omitted() (list string) {
	for line := range strings.Lines(m.text(layout.Omitted)) {
		var cells []string
		for _, name := range []string{"kind", "key", "omitted"} {
			_, rest, _ := strings.Cut(line, `"`+name+`":"`)
			cell, _, _ := strings.Cut(rest, `"`)
			cells = append(cells, cell)
		}
		list += strings.Join(cells, "|") + "\n"
	}
	return list
}

// accompanied fills a vault with every kind of companion. Ann's last writes and all after them follow the time returned.
func accompanied(t testing.TB) (f *fixture, ann pack.Selection, since time.Time) {
	f = newFixture(t)
	f.Class("people", "none", retention.Governance, true)
	f.Class("mail", "1y", retention.Governance, false)
	f.bind("mail", retention.OfPrefix, "a/object")
	f.commit(func(tx *vault.Tx) {
		for _, key := range []string{"a/object", "b/object"} {
			putIn(tx, record.SpaceUser, key, "v", "")
			putIn(tx, record.SpaceObject, key, "{}", record.TypeObjectMeta)
			tx.Append(vault.Bytes([]byte(key)), custody.RecordType([]byte(key)))
		}
		putIn(tx, 'x', "new", "v", "")
	})
	f.put("p/1", "nobody's")
	f.Put("p/1", []byte("hers"), "people", "ann-4711")
	since = f.later()
	f.commit(func(tx *vault.Tx) {
		tx.Class, tx.DataSubject, tx.Reason = "people", "bob", "bob's reason"
		tx.Append(vault.Bytes([]byte("loose")).Encrypted("people", "ann-4711"), "")
		putIn(tx, record.SpaceUser, "p/1", "bob's value", "")
	})
	f.commit(func(tx *vault.Tx) {
		version := retention.VersionScope([]byte("a/object"), 1)
		f.Must(retentionadmin.Lock(tx, version, retention.Lock{Mode: retention.Governance, Until: f.Clock.Now().Add(time.Hour)}))
		f.Must(retentionadmin.Hold(tx, version, true))
	})
	f.hide("a/object", 1)
	f.hide("p/1", 2)

	// The vault stands in for the lane.
	seq := f.commit(func(tx *vault.Tx) {
		tx.Actor = "nurse"
		putIn(tx, record.SpaceUser, "lane", "v", "")
	})
	signed, err := prove.Record(f.Vault.View(), seq)
	f.Must(err)
	receipt := fmt.Sprintf(`{"name":"tablet","key":%q,"proof":%q}`, f.Vault.VKeys()[0], signed)
	f.put(retain.LaneReceipts+"1", receipt)
	f.commit(func(tx *vault.Tx) {
		putIn(tx, record.SpaceUser, "a/visit", "v", "")
		putIn(tx, record.SpaceUser, retain.LaneResolutions+"1", "{}", "")
	})
	f.commit(func(tx *vault.Tx) {
		tx.Reason = "duplicate"
		tx.Delete([]byte("a/visit"), vault.DeleteOptions{})
		putIn(tx, record.SpaceUser, retain.LaneReceipts+"2", receipt, "")
	})
	ann.Pseudonym, err = PseudonymOf(f.Vault, "ann-4711")
	f.Must(err)
	return f, ann, since
}

func TestCompanions(t *testing.T) {
	t.Parallel()
	f, _, since := accompanied(t)
	m, r := f.export(prefix("a/"), 0)
	const object = `put key a/object mail
put s3-metadata a/object mail
append custody main
put lock retention/lock/version:a/object@1
put s3-hold retention/hold/s3/version:a/object@1
delete s3-delete a/object@1
`
	columns := []string{"action", "kind", "key", "class", "author", "lane", "reason"}
	expect(t, "the trail", m.outline(columns...), object+`put lane .graven-lanes/merged/1 main nurse tablet
put key a/visit main nurse tablet
put lane .graven-lanes/resolved/1 main nurse tablet
delete key a/visit nurse tablet duplicate
put lane .graven-lanes/merged/2 main nurse tablet duplicate
append reason main nurse tablet duplicate
`)
	expect(t, "left out", m.omitted(), "unknown|new|unknown kind\n")
	if text := string(r.Text()); strings.Contains(text, "NOT PROVEN") || !strings.Contains(text, `"unknown kind": 1`) {
		t.Errorf("the report is\n%s", text)
	}
	m, _ = f.export(pack.Selection{Prefix: []byte("a/"), Dates: retention.Dates{Before: since}}, 0)
	expect(t, "the early trail", m.outline(columns...), object)
	expect(t, "left out of it", m.omitted(), "unknown|new|unknown kind\n"+strings.Repeat("key|a/visit|outside the dates\n", 2))
	f.export(pack.Selection{Dates: retention.Dates{From: since}}, f.Vault.View().Seq()-1)
	f.export(pack.Selection{Hold: retention.ObjectLockMatter}, 0)

	f.hold("mail", retention.OfClass, "mail")
	m, _ = f.export(pack.Selection{Hold: "mail"}, 0)
	expect(t, "the bound class", m.outline(columns...), object+"put hold retention/hold/mail/class:mail main\n")
}

// No list leads to the companions in a wide transaction, or to a version that is named by a hash.
func TestCompanionsThatOnlyTheLogProves(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.put("h/\xff", "v")
	f.hide("h/\xff", 1)
	f.commit(func(tx *vault.Tx) {
		tx.Reason = "import"
		for i := range 80 {
			putIn(tx, record.SpaceUser, fmt.Sprintf("w/%02d", i), "", "")
		}
		tx.Append(vault.Bytes([]byte("survey")), record.TypeReason)
	})
	for start, trail := range map[string]string{"h/": "key\ns3-delete\n", "w/07": "key survey; import\n" + strings.Repeat("reason survey; import\n", 2)} {
		for _, withLog := range []bool{false, true} {
			m, r := f.export(pack.Selection{Prefix: []byte(start), WithLog: withLog}, 0)
			if expect(t, start, m.outline("kind", "reason"), trail); strings.Contains(string(r.Text()), "NOT PROVEN") == withLog {
				t.Errorf("the report is\n%s", r.Text())
			}
		}
	}
}

func TestAccessRequest(t *testing.T) {
	t.Parallel()
	f, ann, _ := accompanied(t)
	f.delete("p/1") // Bob's by now
	m, _ := f.export(ann, 0)
	expect(t, "the trail", m.outline("kind", "key", "content"), "key p/1 hers\nkeyless loose\ns3-delete p/1@2\n")
	expect(t, "left out", strings.ReplaceAll(m.omitted(), layout.OtherSubject, ""), "key|p/1|\nkey|p/1|\nreason||\nkey|p/1|\n")
	for name := range m {
		for _, secret := range []string{"bob's", "nobody's", "ann-4711"} {
			if strings.Contains(m.text(name), secret) {
				t.Errorf("%s has %q", name, secret)
			}
		}
	}
	f.shred("ann-4711")
	if _, r := f.export(ann, 0); r.Erased != 2 {
		t.Errorf("after the erasure: %+v", r.Counts)
	}
	if _, err := PseudonymOf(f.Vault, "cy-17"); !errors.Is(err, base.ErrNotFound) || strings.Contains(err.Error(), "cy-17") {
		t.Errorf("an unknown subject gives %v", err)
	}
}

func TestHoldsOnTablesAndDates(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	f := newFixture(t)
	f.Class("mail", "1y", retention.Governance, false)
	f.sql(`CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE other (id int PRIMARY KEY); INSERT INTO t VALUES (1); INSERT INTO other VALUES (9)`)
	f.hold("table", retention.OfTable, "t")
	dates := retention.Dates{From: f.later()}
	for matter, s := range map[string]retention.Scope{"late": {Kind: retention.OfTable, Value: "t"}, "all": {Kind: retention.OfPrefix}, "main": {Kind: retention.OfClass, Value: "main"}} {
		f.hold(matter, retention.OfDates, s.During(dates).Value)
	}
	f.sql(`ALTER TABLE t RENAME TO u; TRUNCATE u; INSERT INTO u VALUES (2); DROP TABLE u`)
	f.bind("mail", retention.OfTable, "t")
	f.sql(`CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (3)`)
	const late = "id=2 main\nid=3 mail\n"
	for matter, expected := range map[string]string{"table": "id=1 main\n" + late, "late": late, "all": late, "main": "id=2 main\n"} {
		m, r := f.export(pack.Selection{Hold: matter}, 0)
		var rows string
		for _, e := range m.trail() {
			if e["kind"] == layout.KindRow && e["action"] == "put" {
				rows += e["row"] + " " + e["class"] + "\n"
			}
		}
		if expect(t, matter, rows, expected); r.Complete == (matter == "main") || (r.Tables == 1) != (matter == "table") {
			t.Errorf("the report is\n%s", r.Text())
		}
	}
	f.commit(func(tx *vault.Tx) {
		tx.Reason = "typo"
		tx.In(record.SpaceSQL)
		tx.Delete([]byte("a2 a0 a9 "), vault.DeleteOptions{})
	})
	m, _ := f.export(pack.Selection{Tables: []string{"other"}, Dates: dates}, 0)
	expect(t, "a row's reason", m.outline("action", "kind", "row", "reason"), "put table\ndelete row id=9 typo\nappend reason typo\n")

	withoutMarker := replan(t, func(b layout.Basis) layout.Basis {
		return slices.DeleteFunc(b, func(v layout.Version) bool { return string(v.Op.Key) == retain.TableMarker("t", 1) })
	})
	refused(t, "a package without a table's first number", f.forge(pack.Selection{Hold: "table"}, withoutMarker, func(*seqSet) {}), layout.BasisFile)
}

func TestVersion2Forgeries(t *testing.T) {
	t.Parallel()
	f, ann, since := accompanied(t)
	s := pack.Selection{Prefix: []byte("a/"), Dates: retention.Dates{From: since}}
	good, _ := f.export(s, 0)
	bound, _ := f.export(prefix("a/"), 0)
	bound.set(layout.BasisFile, strings.ReplaceAll(bound.text(layout.BasisFile), `"mail"`, `"main"`))
	f.reseal(bound, nil)
	_, err := f.verify(bound, verify.Options{})
	refused(t, "another binding", err, layout.BasisFile)
	edit := func(old, new string, names ...string) func(memory) {
		return func(m memory) {
			for _, name := range names {
				m.set(name, strings.ReplaceAll(m.text(name), old, new))
			}
		}
	}
	trail := []string{layout.TrailCSV, layout.TrailJSONL, layout.PageFile(1)}
	for what, c := range map[string]struct {
		change func(memory)
		words  string
	}{
		"another author":     {edit("nurse", "night", trail...), "author, lane, reason and"},
		"another lane":       {edit("tablet", "phone", trail...), "author, lane, reason and"},
		"another reason":     {edit("duplicate", "mistake", trail...), "author, lane, reason and"},
		"one other reason":   {func(m memory) { m.replace(t, "duplicate", "mistake") }, "the proofs give"},
		"another kind":       {edit("s3-delete", "lock", trail...), "the proofs give"},
		"no omissions":       {func(m memory) { m.set(layout.Omitted, "") }, layout.Omitted},
		"another excuse":     {edit(layout.UnknownKind, layout.OtherDate, layout.Omitted), layout.Omitted},
		"a superseded value": {edit("true", "false", layout.Omitted), "incomplete"},
		"malformed keys":     {edit("key ", "key 0", layout.NamedFile), layout.NamedFile},
	} {
		m := maps.Clone(good)
		c.change(m)
		f.reseal(m, nil)
		_, err := f.verify(m, verify.Options{})
		refused(t, what, err, c.words)
	}
	for what, change := range map[string]func(*pack.Report){
		"wider dates": func(r *pack.Report) { r.Selection.Dates = retention.Dates{} },
		"a subject":   func(r *pack.Report) { r.Selection.Pseudonym = ann.Pseudonym },
		"a count":     func(r *pack.Report) { r.Omitted = 0 },
		"version 1":   func(r *pack.Report) { r.Version = 1 },
	} {
		m := maps.Clone(good)
		f.reseal(m, change)
		_, err := f.verify(m, verify.Options{})
		refused(t, what, err, "")
	}
	for _, e := range good.trail() {
		if e["kind"] == layout.KindLock || e["kind"] == layout.KindObjectDelete {
			var seq uint64
			_, err := fmt.Sscan(e["record"], &seq)
			f.Must(err)
			refused(t, "no "+e["kind"], f.forge(s, func(*writer) {}, func(w *seqSet) { w.stretches[0][seq/64] &^= 1 << (seq % 64) }), "incomplete")
		}
	}
	asIs := func(*seqSet) {}
	refused(t, "no binding", f.forge(pack.Selection{Prefix: s.Prefix, WithLog: true}, replan(t, func(layout.Basis) layout.Basis { return nil }), asIs), layout.BasisFile)
	refused(t, "no other versions", f.forge(ann, func(w *writer) { clear(w.plan.Named) }, asIs), layout.NamedFile)
}

func TestVersion2Vectors(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	dir, f := filepath.Join(vectors, "v2"), newFixture(t)
	vkey, err := os.ReadFile(filepath.Join(dir, "log.vkey"))
	f.Must(err)
	v, err := proof.NewVerifier(string(vkey))
	f.Must(err)
	f.page.off = false
	for name, expected := range map[string]pack.Counts{
		"companions": {Entries: 12, Keys: 2, Values: 11, Lists: 6, Parts: 1, Omitted: 1},
		"subject":    {Entries: 3, Values: 3, Lists: 3, Parts: 1, Omitted: 3},
	} {
		m := readVector(t, filepath.Join(dir, name))
		r, err := verify.Package(ctx, fstest.MapFS(m), v, verify.Options{})
		f.Must(err)
		if f.page.add(m, string(vkey), verify.Options{}, nil); r.Report.Counts != expected {
			t.Errorf("%s has %+v, expected %+v", name, r.Report.Counts, expected)
		}
	}
}
