package sql

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/engine/ledger"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/sql/proven"
)

func TestProofsWithinCommit(t *testing.T) {
	t.Parallel()
	for _, options := range []string{"", " WITH (class = 'customers', data_subject = 'id')"} {
		source, want := newSecretKit(t), map[uint64]string{}
		source.must("CREATE TABLE alone (id int)")
		for _, step := range [][2]string{
			{"CREATE TABLE a (id int PRIMARY KEY, n int)" + options, ""},
			{"INSERT INTO a VALUES (1, 10), (2, 20), (9, 90)", "1 10|2 20"},
			{"UPDATE a SET n = 11 WHERE id = 1", "1 11|2 20"},
			{"DELETE FROM a WHERE id = 2", "1 11"},
			{"ALTER TABLE a ADD ok boolean DEFAULT true", "1 11 t"},
			{"TRUNCATE a", ""},
			{"INSERT INTO a VALUES (2, 21)", "2 21 t"},
		} {
			source.must(step[0])
			want[source.written] = step[1]
		}
		source.must("DROP TABLE a")
		k, at := source.regrouped(10)
		for seq, rows := range want {
			file := k.must(fmt.Sprintf("SELECT graven_prove('SELECT * FROM a AS OF SYSTEM TIME %d WHERE id < 5')", at[seq]))[0]
			if r, err := proven.Verify(k.verifier(), []byte(file)); err != nil || !r.Within || r.At != at[seq] || inOneLine(r.Rows) != rows {
				t.Errorf("record %d%s: %+v, %v; expected %q", at[seq], options, r, err, rows)
			}
			if forged := strings.Replace(file, `"n":"`, `"n":"9`, 1); rows != "" {
				if _, err := proven.Verify(k.verifier(), []byte(forged)); !errors.Is(err, proven.ErrRows) {
					t.Errorf("record %d%s with another value: %v", at[seq], options, err)
				}
			}
		}
	}
}

type goldenRowsAt struct {
	goldenRows
	At uint64 `json:"at,omitempty"`
}

// rowsWithinVectors makes files of version 3. The forged ones consist of true proofs.
func rowsWithinVectors(t *testing.T) (vkey string, files []goldenRowsAt) {
	source := newKit(t)
	source.must("CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a VALUES (0, 0), (1, 10); DELETE FROM a WHERE id = 0")
	source.must("INSERT INTO a VALUES (2, 20); INSERT INTO a VALUES (3, 30)")
	source.must("UPDATE a SET n = 21 WHERE id = 2")
	seq := source.written
	source.must("BEGIN; UPDATE a SET n = 22 WHERE id = 2; DELETE FROM a WHERE id = 3; INSERT INTO a VALUES (4, 40); COMMIT; ALTER TABLE a RENAME n TO m")
	k, moved := source.regrouped(4)
	at, end := moved[seq], k.vault.View().Seq()
	must := func(b []byte, err error) []byte {
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	view := func(seq uint64) View {
		w, err := Vault{k.vault}.View().In(record.SpaceSQL).At(seq)
		must(nil, err)
		return w
	}
	value := func(key []byte, seq uint64) []byte {
		e, err := view(seq).Get(key)
		must(nil, err)
		return must(view(seq).Bytes(e))
	}
	table, row := proven.TableKey("a"), func(id int) []byte { return fmt.Appendf(nil, "a1 a0 a%d ", id) }
	past := func(key []byte, seq uint64) []byte { return must(view(seq).ProveKey(key)) }
	list := func(prefix []byte, seq uint64) []byte {
		return must(view(seq).ProveList(ledger.Query{From: prefix, To: proven.After(prefix)}))
	}
	doc, schema, all := value(table, at), past(table, at), list(proven.RowPrefix(1), end)
	one, two, three, old := value(row(1), at), value(row(2), at), value(row(3), at), value(row(2), at-1)
	second, third := past(row(2), at), past(row(3), at)
	rows := func(n string) [][]*string {
		return [][]*string{{new("1"), new("10")}, {new("2"), &n}, {new("3"), new("30")}}
	}
	stale := proven.Make(doc, [][]byte{one, old, three}, list(table, at), list(proven.RowPrefix(1), at))
	files = []goldenRowsAt{
		{goldenRows{"rows that their commit changed and deleted", k.must(fmt.Sprintf("SELECT graven_prove('SELECT * FROM a AS OF SYSTEM TIME %d')", at))[0], rows("21")}, at},
		{goldenRows{"version 1 is about its commit, also if it names a later position", string(stale), rows("20")}, at - 1},
	}
	forge := func(what string, doc, schema, list []byte, rows [][]byte, earlier ...[]byte) {
		files = append(files, goldenRowsAt{goldenRows: goldenRows{What: what, File: string(proven.MakeWithin(doc, rows, nil, schema, list, earlier))}})
	}
	forge("the deleted row is left out", doc, schema, all, [][]byte{one, two}, second)
	forge("the deleted row has the proof of another key", doc, schema, all, [][]byte{one, two}, second, past(row(0), at))
	forge("a row of the commit", doc, schema, all, [][]byte{one, value(row(2), end), three}, third)
	forge("a row of an earlier position", doc, schema, all, [][]byte{one, old, three}, past(row(2), at-1), third)
	forge("a row that was inserted later", doc, schema, all, [][]byte{one, two, three, value(row(4), end)}, second, third)
	forge("the list of the commit before", doc, schema, list(proven.RowPrefix(1), at), [][]byte{one, old, three})
	forge("a later definition", value(table, end), past(table, end-1), all, [][]byte{one, two, three}, second, third)
	forge("a proof too many", doc, schema, all, [][]byte{one, two, three}, second, third, third)
	k.must("INSERT INTO a VALUES (5, 50)")
	forge("a proof under another checkpoint", doc, schema, all, [][]byte{one, two, three}, second, past(row(3), at))
	return k.vault.VKeys()[0], files
}

// TestGoldenRowsWithinCommit checks the vectors of graven-rows 3.
func TestGoldenRowsWithinCommit(t *testing.T) {
	t.Parallel()
	var list struct {
		VKey  string         `json:"vkey"`
		Files []goldenRowsAt `json:"files"`
	}
	if *update {
		list.VKey, list.Files = rowsWithinVectors(t)
		writeGolden(t, "rows3.json", list)
	}
	readGolden(t, "rows3.json", &list)
	v, err := proof.NewVerifier(list.VKey)
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range list.Files {
		switch r, err := proven.Verify(v, []byte(x.File)); {
		case x.Rows == nil && !errors.Is(err, proven.ErrRows), x.Rows != nil && err != nil:
			t.Errorf("%s: %v", x.What, err)
		case err == nil && (inOneLine(r.Rows) != inOneLine(x.Rows) || r.At != x.At):
			t.Errorf("%s: %s at %d, expected %s at %d", x.What, inOneLine(r.Rows), r.At, inOneLine(x.Rows), x.At)
		}
	}
}
