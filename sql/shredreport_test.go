package sql

import (
	"strings"
	"testing"
)

func TestTheErasureReportNamesReadableRows(t *testing.T) {
	k := newSecretKit(t)
	const encrypt = ` SET (class = 'customers', data_subject = 'who')`
	for _, text := range []string{
		`CREATE TABLE first (id int PRIMARY KEY, who text)`, `INSERT INTO first VALUES (1, 'ada'), (2, 'ada'), (3, 'bob'), (4, 'eda')`,
		`DELETE FROM first WHERE id = 2`, `UPDATE first SET who = 'ada' WHERE id = 4`,
		`ALTER TABLE first` + encrypt, `ALTER TABLE first RENAME TO late`, `DROP TABLE late`, `CREATE TABLE late (id int)`,
		`CREATE TABLE early (id int PRIMARY KEY, who text)`, `ALTER TABLE early` + encrypt,
		`INSERT INTO early VALUES (7, 'adda'), (8, 'bob')`, `UPDATE early SET who = 'ada' WHERE id = 7`,
		`INSERT INTO early VALUES (9, 'ada')`, `ALTER TABLE early ADD n serial`, `ALTER TABLE early ALTER who TYPE text USING CASE id WHEN 9 THEN 'eve' ELSE who END`,
	} {
		k.must(text)
	}
	request := erasing("ada")
	for _, request.DryRun = range []bool{true, false, true} {
		report, err := Shred(t.Context(), k.vault, request)
		k.fixture.Must(err)
		said := strings.Join(report.Warnings, "\n")
		for text, want := range map[string]int{
			`table "late" had rows before`: 1, `table "early" had`: 0, `stored key`: 0, `(id)=(3)`: 0, `(id)=(8)`: 0,
			`(id)=(1) of table "late" without encryption`: 1, `(id)=(2) of table "late" without encryption`: 1, `(id)=(4) of table "late"`: 2,
			`(id)=(7) of table "early" for another data subject`: 1, `(id)=(9) of table "early" for another data subject`: 1,
		} {
			if strings.Count(said, text) != want {
				t.Errorf("expected %q (%v) in:\n%s", text, want, said)
			}
		}
	}
}
