package sql

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"graven/internal/format/proof"
	"graven/internal/sql/proven"
	"graven/internal/sql/sqlstate"
)

func TestProofOfEncryptedRows(t *testing.T) {
	k := newSecretKit(t).withPeople()
	v, err := proof.NewVerifier(k.vault.VKeys()[0])
	k.fixture.Must(err)
	proves := func(file string, ids ...string) {
		t.Helper()
		r, err := proven.Verify(v, []byte(file))
		k.fixture.Must(err)
		if !slices.EqualFunc(r.Rows, ids, func(row []*string, id string) bool { return *row[0] == id && *row[2] == "s3cr3t "+id }) {
			t.Errorf("the file proves %v, expected the rows %v", lines(r.Rows), ids)
		}
	}
	ask := func(query string) string { return k.must(`SELECT graven_prove($1)`, query)[0] }
	before, past := ask(`SELECT * FROM people`), fmt.Sprintf(`SELECT * FROM people AS OF SYSTEM TIME %d`, k.vault.View().Seq())
	k.shredded(Shred(t.Context(), k.vault, erasing("s3cr3t-ada")))
	proves(before, "1", "2", "3")
	proves(ask(`SELECT * FROM people`), "3")
	proves(ask(`SELECT * FROM people WHERE id = 1`))
	proves(ask(past+` WHERE id > 2`), "3")
	k.fails(sqlstate.NotInState, `SELECT graven_prove($1)`, past)
}

// TestGoldenEncryptedRows checks the vectors of graven-rows 2.
func TestGoldenEncryptedRows(t *testing.T) {
	var list struct {
		VKey  string       `json:"vkey"`
		Files []goldenRows `json:"files"`
	}
	if *update {
		k := newSecretKit(t)
		k.must(`CREATE TABLE people (id int PRIMARY KEY, name text) WITH (class = 'customers', data_subject = 'id'); INSERT INTO people VALUES (1, 'Ada'), (2, 'Bob')`)
		list.VKey = k.vault.VKeys()[0]
		file := k.must(`SELECT graven_prove('SELECT * FROM people')`)[0]
		list.Files = []goldenRows{
			{What: "all rows", File: file, Rows: [][]*string{{new("1"), new("Ada")}, {new("2"), new("Bob")}}},
			{What: "no row", File: k.must(`SELECT graven_prove('SELECT * FROM people WHERE id = 5')`)[0], Rows: [][]*string{}},
		}
		rows := strings.Split(file, "\n")[2:4]
		first, second := strings.Fields(rows[0])[1], strings.Fields(rows[1])[1]
		for what, changes := range map[string][]string{
			"another name":                    {"Ada", "Eve"},
			"a row is missing":                {rows[0] + "\n", ""},
			"the key of another row":          {first, second},
			"the salt of another row":         {first[24:40], second[24:40]},
			"a row without its key":           {first + " ", ""},
			"a key without its padding":       {first, strings.TrimRight(first, "=")},
			"version 1":                       {"graven-rows 2", "graven-rows 1"},
			"version 1, without the keys":     {"graven-rows 2", "graven-rows 1", first + " ", "", second + " ", ""},
			"a version that is not specified": {"graven-rows 2", "graven-rows 3"},
		} {
			list.Files = append(list.Files, goldenRows{What: what, File: strings.NewReplacer(changes...).Replace(file)})
		}
		slices.SortFunc(list.Files[2:], func(a, b goldenRows) int { return strings.Compare(a.What, b.What) })
		writeGolden(t, "rows2.json", list)
	}
	readGolden(t, "rows2.json", &list)
	v, err := proof.NewVerifier(list.VKey)
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range list.Files {
		switch r, err := proven.Verify(v, []byte(x.File)); {
		case x.Rows == nil && !errors.Is(err, proven.ErrRows), x.Rows != nil && err != nil:
			t.Errorf("%s: %v", x.What, err)
		case err == nil && fmt.Sprint(lines(r.Rows)) != fmt.Sprint(lines(x.Rows)):
			t.Errorf("%s: %v, expected %v", x.What, lines(r.Rows), lines(x.Rows))
		}
	}
}
