package sql

import (
	"strings"
	"testing"
)

func TestTheErasureReportNamesReadableRows(t *testing.T) {
	k := newSecretKit(t)
	const encrypt = ` SET (class = 'customers', data_subject = 'who')`
	for _, text := range []string{
		`CREATE TABLE first (id int PRIMARY KEY, who text)`, `INSERT INTO first VALUES (1, 'ada')`,
		`ALTER TABLE first` + encrypt, `ALTER TABLE first RENAME TO late`, `DROP TABLE late`, `CREATE TABLE late (id int)`,
		`CREATE TABLE early (id int PRIMARY KEY, who text)`, `ALTER TABLE early` + encrypt,
		`INSERT INTO early VALUES (7, 'adda'), (8, 'bob')`, `UPDATE early SET who = 'ada' WHERE id = 7`,
	} {
		k.must(text)
	}
	request := erasing("ada")
	for _, request.DryRun = range []bool{true, false, true} {
		report, err := Shred(t.Context(), k.vault, request)
		k.fixture.Must(err)
		said := strings.Join(report.Warnings, "\n")
		for text, want := range map[string]bool{`table "late" had rows before`: true, `table "early"`: false, `a7 " for another data subject`: true, `a8 "`: false} {
			if strings.Contains(said, text) != want {
				t.Errorf("expected %q (%v) in:\n%s", text, want, said)
			}
		}
	}
}
