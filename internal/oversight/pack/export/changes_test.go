package export

import (
	"encoding/csv"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/layout"
	"graven/internal/oversight/pack/verify"
)

// changes returns changes.csv without its times and records, and with | between the cells.
func (m memory) changes() (text string) {
	rows, err := csv.NewReader(strings.NewReader(m.text(layout.ChangesFile))).ReadAll()
	if err != nil {
		panic(err)
	}
	for _, row := range rows[1:] {
		text += strings.TrimRight(strings.Join(append(row[:8:8], row[9], row[11]), "|"), "|") + "\n"
	}
	return text
}

func trial(t *testing.T) *fixture {
	f := newFixture(t)
	f.page.off = false
	f.Class("trial", "10y", retention.Governance, false)
	f.bind("trial", retention.OfTable, "visits")
	f.bind("trial", retention.OfPrefix, "other/")
	f.put("other/1", "v")
	f.hold("elsewhere", retention.OfPrefix, "other/")
	f.sql(`CREATE TABLE visits (id int PRIMARY KEY, kg numeric, note text);
		SET graven.claimed_actor = 'nurse.kim'; SET graven.reason = 'first entry';
		INSERT INTO visits VALUES (1, 72.50, NULL);
		SET graven.claimed_actor = '=dr.lee'; SET graven.reason = 'typo, "75"';
		UPDATE visits SET kg = 75, note = '';
		UPDATE visits SET kg = 75;
		RESET ALL;
		ALTER TABLE visits RENAME note TO remark; ALTER TABLE visits ADD site text DEFAULT 'A';
		UPDATE visits SET remark = '=1+1', site = NULL;
		ALTER TABLE visits DROP remark;
		DELETE FROM visits; INSERT INTO visits VALUES (1, -4, 'B');
		TRUNCATE visits; INSERT INTO visits VALUES (1, 1, NULL)`)
	return f
}

const trialChanges = `
visits|||||create table|clerk
visits|id=1|id||'1|insert|clerk|nurse.kim|first entry
visits|id=1|kg||'72.50|insert|clerk|nurse.kim|first entry
visits|id=1|kg|'72.50|'75|update|clerk|'=dr.lee|typo, "75"
visits|id=1|note|||update|clerk|'=dr.lee|typo, "75"
visits|id=1||||update|clerk|'=dr.lee|typo, "75"
visits|||||alter table|clerk
visits|||||alter table|clerk
visits|id=1|remark||'=1+1|update|clerk
visits|id=1|site|A||update|clerk
visits|||||alter table|clerk
visits|id=1|id|'1||delete|clerk
visits|id=1|kg|'75||delete|clerk
visits|id=1|id||'1|insert|clerk
visits|id=1|kg||'-4|insert|clerk
visits|id=1|site||B|insert|clerk
visits|||||replace all rows|clerk
visits|id=1|id||'1|insert|clerk
visits|id=1|kg||'1|insert|clerk
`

var visits = pack.Selection{Tables: []string{"visits"}}

func TestEachChangedFieldHasALine(t *testing.T) {
	t.Parallel()
	m, _ := trial(t).export(visits, 0)
	expect(t, "changes.csv", m.changes(), trialChanges)
	if !strings.Contains(m.text(layout.ChangesFile), `,note,,"",update,`) {
		t.Error("NULL and the empty text are spelled alike")
	}
	if !strings.Contains(m.outline("kind", "actor", "claimed_actor"), "row clerk nurse.kim\nclaimed-actor clerk nurse.kim\n") {
		t.Errorf("the trail is\n%s", m.text(layout.TrailCSV))
	}
}

func TestNoCellOfTheChangesCanBeDoctored(t *testing.T) {
	t.Parallel()
	f := trial(t)
	good, _ := f.export(visits, 0)
	text := good.text(layout.ChangesFile)
	lines := strings.SplitAfter(text, "\n")
	line := lines[4] // the correction of kg
	forgeries := []string{"", line + line, lines[5] + line}
	for _, cell := range []string{"visits", "id=1", "kg", "72.50", "'75", "update", "clerk", "dr.lee", "Z,", "typo", ",\n"} {
		forgeries = append(forgeries, strings.Replace(line, cell, "9"+cell, 1))
	}
	for _, forged := range forgeries {
		m := good.with(layout.ChangesFile, []byte(strings.Replace(text, line, forged, 1)))
		f.reseal(m, nil)
		_, err := f.verify(m, verify.Options{})
		refused(t, "the line "+forged, err, layout.ChangesFile)
	}
	// The same lie in every file that repeats the name.
	m := memory{}
	for name, file := range good {
		if m[name] = file; !strings.HasPrefix(name, "files/") {
			m.set(name, strings.ReplaceAll(string(file.Data), "nurse.kim", "nurse.joe"))
		}
	}
	f.reseal(m, nil)
	_, err := f.verify(m, verify.Options{})
	refused(t, "another claimed actor", err, "claimed actor")
}

func TestChangesSayWhatTheyCannotShow(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.page.off = false
	f.Class("people", "none", retention.Governance, true)
	f.sql(`CREATE TABLE p (id int PRIMARY KEY, who text) WITH (class = 'people', data_subject = 'who'); INSERT INTO p VALUES (1, 'ann'), (2, 'bob')`)
	since := f.later()
	f.sql(`UPDATE p SET who = 'cy' WHERE id = 1; DELETE FROM p WHERE id = 2`)
	m, _ := f.export(pack.Selection{Tables: []string{"p"}, Dates: retention.Dates{From: since}}, 0)
	expect(t, "the changes within dates", m.changes(), `
p|||||create table|clerk
p|id=1|id||'1|update|clerk|||the old row is not in the package
p|id=1|who||cy|update|clerk|||the old row is not in the package
p|id=2||||delete|clerk|||the old row is not in the package
`)
	f.shred("ann")
	m, _ = f.export(pack.Selection{Tables: []string{"p"}}, 0)
	expect(t, "the changes after an erasure", m.changes(), `
p|||||create table|clerk
p|id=1||||insert|clerk|||the new row is erased
p|id=2|id||'2|insert|clerk
p|id=2|who||bob|insert|clerk
p|id=1|id||'1|update|clerk|||the old row is erased
p|id=1|who||cy|update|clerk|||the old row is erased
p|id=2|id|'2||delete|clerk
p|id=2|who|bob||delete|clerk
`)
}

// A large transaction writes its rows before the definition that names their number.
func TestEarlyRowsNameTheRecordFromWhichTheyCount(t *testing.T) {
	t.Parallel()
	model, f := newFixture(t), newFixture(t)
	f.page.off = false
	model.sql(`CREATE TABLE p (id int PRIMARY KEY); INSERT INTO p VALUES (1)`)
	keys := model.Vault.View().In(record.SpaceSQL)
	var last uint64
	for _, definitions := range []bool{false, true} {
		last = f.commit(func(tx *vault.Tx) {
			tx.In(record.SpaceSQL)
			tx.Reason = "load"
			for e, err := range keys.List(ledger.Query{}) {
				f.Must(err)
				if (e.Key[0] == '/') == definitions {
					f.Must(keys.ReadValues([]ledger.Entry{e}, func(_ int, value []byte) error {
						tx.Put(e.Key, vault.Bytes(slices.Clone(value)), vault.PutOptions{Type: e.Type})
						return nil
					}))
				}
			}
		})
	}
	m, _ := f.export(pack.Selection{Tables: []string{"p"}}, 0)
	expect(t, "changes.csv", m.changes(), fmt.Sprintf(`
p|id=1|id||'1|insert|||load|it was written before record %d defined its table
p|||||create table|||load
`, last))
}

func TestChangesFollowATableThroughItsNames(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.page.off = false
	f.sql(`CREATE TABLE unrelated (id int PRIMARY KEY); CREATE TABLE a (id int PRIMARY KEY, dose int); INSERT INTO a VALUES (1, 10);
		SET graven.reason = 'wipe'; TRUNCATE a; RESET ALL;
		ALTER TABLE a DROP dose, ADD ok bool DEFAULT true; ALTER TABLE a RENAME TO b;
		CREATE TABLE a (id int PRIMARY KEY, who text); INSERT INTO a VALUES (1, 'stranger');
		ALTER TABLE b RENAME TO c; ALTER TABLE c RENAME ok TO fine; TRUNCATE c; INSERT INTO c VALUES (2)`)
	const expected = `
a|||||create table|clerk
a|id=1|id||'1|insert|clerk
a|id=1|dose||'10|insert|clerk
a|||||replace all rows|clerk||wipe
a|||||alter table|clerk
a|||||drop or rename table|clerk
b|||||alter table|clerk
a|||||create table|clerk
b|||||drop or rename table|clerk
c|||||alter table|clerk
c|||||alter table|clerk
c|||||replace all rows|clerk
c|id=2|id||'2|insert|clerk
c|id=2|fine||t|insert|clerk
`
	for _, s := range []pack.Selection{{Tables: []string{"b"}}, {Tables: []string{"c"}}, {Tables: []string{"c"}, WithLog: true}} {
		m, report := f.export(s, 0)
		expect(t, fmt.Sprint("changes.csv of ", s), m.changes(), expected)
		if !slices.Contains(report.Notes, "ALSO DISCLOSED in files/, definitions of other tables that have had a name of a selected one: 1.") {
			t.Errorf("the notes of %v are %q", s, report.Notes)
		}
		for name, file := range m {
			if text := string(file.Data); strings.Contains(text, "stranger") || !s.WithLog && strings.Contains(text, `"unrelated"`) {
				t.Errorf("%s of %v has data of another table", name, s)
			}
		}
	}
	until := f.later()
	f.sql(`ALTER TABLE c ADD later text`)
	_, report := f.export(pack.Selection{Tables: []string{"c"}, Dates: retention.Dates{Before: until}}, 0)
	if !slices.Contains(report.Notes, "ALSO DISCLOSED in files/, definitions of the selected tables from outside the dates: 1.") {
		t.Errorf("the notes are %q", report.Notes)
	}
}

func TestAFieldCanBeLongerThanABuffer(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.sql(`CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t VALUES (1, repeat('x', 1500000)); UPDATE t SET v = v || 'y'`)
	if m, _ := f.export(pack.Selection{}, 0); strings.Count(m.text(layout.ChangesFile), "x") != 3*1500000 {
		t.Errorf("changes.csv has %d bytes", len(m.text(layout.ChangesFile)))
	}
}

func TestVersion6Vector(t *testing.T) {
	t.Parallel()
	dir, f := filepath.Join(vectors, "v6/trial"), newFixture(t)
	f.page.off = false
	if *update {
		f := trial(t)
		m, _ := f.export(pack.Selection{Prefix: []byte("none/"), Tables: visits.Tables}, 0)
		m.set(layout.Page, "<!doctype html>\n")
		m.set(layout.Readme, "A test vector.\n")
		f.reseal(m, nil)
		f.Must(os.RemoveAll(dir))
		f.Must(os.CopyFS(dir, fstest.MapFS(m)))
		f.Must(os.WriteFile(dir+".vkey", []byte(f.Vault.VKeys()[0]), 0o666))
	}
	vkey, err := os.ReadFile(dir + ".vkey")
	f.Must(err)
	v, err := proof.NewVerifier(string(vkey))
	f.Must(err)
	m := readVector(t, dir)
	r, err := verify.Package(ctx, fstest.MapFS(m), v, verify.Options{})
	f.Must(err)
	f.page.add(m, string(vkey), verify.Options{}, nil)
	if expect(t, "changes.csv", m.changes(), trialChanges); r.Report.Version != 6 || len(r.Report.Withheld) == 0 {
		t.Errorf("the report is\n%s", r.Report.Text())
	}
}
