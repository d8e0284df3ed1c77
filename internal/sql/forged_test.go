package sql

import (
	"strings"
	"testing"

	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/sql/proven"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

// rewritten changes the document of a table or a view as somebody could who holds the vault, or as an older program had it.
func (k *kit) rewritten(key []byte, old, text string) {
	k.t.Helper()
	was := k.document(key)
	if !strings.Contains(was, old) {
		k.t.Fatal(was)
	}
	k.forge(string(key), strings.Replace(was, old, text, 1))
}

// document is what stands under a key.
func (k *kit) document(key []byte) string {
	k.t.Helper()
	w := k.vault.View().In(record.SpaceSQL)
	e, err := w.Get(key)
	if err != nil {
		k.t.Fatal(err)
	}
	v, err := w.Value(e)
	if err != nil {
		k.t.Fatal(err)
	}
	text, err := v.Bytes()
	if err != nil {
		k.t.Fatal(err)
	}
	return string(text)
}

// forge writes a key past all rules, or with no text deletes it.
func (k *kit) forge(key, text string) {
	k.t.Helper()
	tx := &vault.Tx{}
	tx.In(record.SpaceSQL)
	if text == "" {
		tx.Delete([]byte(key), vault.DeleteOptions{})
	} else {
		tx.Put([]byte(key), vault.Bytes([]byte(text)), vault.PutOptions{})
	}
	catalog := []byte(tables.CatalogKey) // by which sessions see that there is something new
	tx.Put(catalog, vault.Bytes([]byte(k.document(catalog))), vault.PutOptions{})
	if _, err := k.vault.Commit(k.t.Context(), tx); err != nil {
		k.t.Fatal(err)
	}
}

// TestNoCommentInDumps: what stands behind a definition in a dump is no part of a comment within it.
func TestNoCommentInDumps(t *testing.T) {
	k := newKit(t)
	look := func() {
		t.Helper()
		k.wants("SELECT t FROM a;", "SELECT pg_get_viewdef('v'::regclass)")
		k.wants("7\n(t + 1)", "SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef ORDER BY adnum")
		k.wants("CHECK ((t > 0))", "SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE contype = 'c'")
	}
	k.must("CREATE TABLE a (t int DEFAULT 7 -- note\n, u int GENERATED ALWAYS AS (t + 1) STORED, CHECK (t > 0) --\n)")
	k.must("CREATE VIEW v AS SELECT t FROM a --\n;")
	look()
	k.rewritten(tables.DocKey(tables.ViewPrefix, "v"), "FROM a", "FROM a --")
	k.rewritten(proven.TableKey("a"), `"7"`, `"7 -- note"`)
	k.rewritten(proven.TableKey("a"), "(t + 1)", "(t + 1) /**/")
	k.rewritten(proven.TableKey("a"), "0)", "0) --")
	look()
	k.must("DROP VIEW v; ALTER TABLE a DROP u, DROP CONSTRAINT a_t_check, ALTER t SET DEFAULT '7'")
	k.rewritten(proven.TableKey("a"), "'7'", "'7' --")
	k.must("ALTER TABLE a ALTER t TYPE bigint; INSERT INTO a DEFAULT VALUES")
	k.wants("7", "SELECT t FROM a")
}

// TestOneAnswer: what could be read in two ways is not read at all, though the log has it.
func TestOneAnswer(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE t (id int PRIMARY KEY, x text); INSERT INTO t VALUES (1, 'one'), (2, 'two'); CREATE VIEW v AS SELECT 1")
	table := k.document(proven.TableKey("t"))
	renumbered := strings.Replace(table, `"table":1`, `"table":99`, 1)
	for _, x := range []struct{ what, key, text string }{
		{"a table under another's key", "/table 'zz ", renumbered},
		{"a view with the name of a table", "/view 't ", `{"name":"t","view":99,"query":"SELECT 2"}`},
		{"a sequence under another's key", "/sequence 'zz ", `{"sequence":99,"name":"q","type":"bigint","start":"1","increment":"1","min":"1","max":"9"}`},
		{"two tables of one number", "/table 'u ", strings.Replace(table, `"name":"t"`, `"name":"u"`, 1)},
	} {
		k.forge(x.key, x.text)
		if _, _, err := run(k.Session, "SELECT * FROM t"); sqlstate.Of(err) != sqlstate.DataCorrupted {
			t.Errorf("%s: %v", x.what, err)
		}
		k.forge(x.key, "")
	}
	k.wants("1|one\n2|two", "SELECT * FROM t")
	c, err := k.catalogNow()
	if err != nil {
		t.Fatal(err)
	}
	key := string(c.Tables.Get("t").RowPrefix(0)) + "a1 "
	for what, text := range map[string]string{
		"a row that another key has too": `{"id":"2","x":"two"}`,
		"a row of another key":           `{"id":"3","x":"two"}`,
		"a row without its key":          `{"x":"two"}`,
		"a row with two values":          `{"id":"1","x":"one","x":"two"}`,
		"a row with other letters":       `{"id":"1","x":"\u000A"}`,
	} {
		k.forge(key, text)
		for _, q := range []string{"SELECT * FROM t", "SELECT x FROM t WHERE id = 1", "SELECT * FROM t_history"} {
			if _, _, err := run(k.Session, q); sqlstate.Of(err) != sqlstate.DataCorrupted {
				t.Errorf("%s, %s: %v", what, q, err)
			}
		}
		k.forge(key, `{"id":"1","x":"one"}`)
	}
}

// TestNamesInStrings: a name in a string is that of one table alone.
func TestNamesInStrings(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE s (id int PRIMARY KEY); CREATE TABLE "a.s" (id int PRIMARY KEY); INSERT INTO "a.s" VALUES (1), (2)`)
	k.wants("2|0|0", `SELECT graven_check('"a.s"'), graven_check('public.S'), graven_check('"s"')`)
	k.fails(sqlstate.UndefinedTable, "SELECT graven_check('a.s')")
	k.fails(sqlstate.UndefinedTable, "SELECT graven_proof('a.s', '1')")
	k.wants("t", `SELECT graven_proof('"a.s"', '1') LIKE '%"name":"a.s"%'`)
}
