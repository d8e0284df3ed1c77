package sql

import (
	"testing"

	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

// TestCheck plants what only somebody with the log's key can write: a table whose index does not fit its rows.
func TestCheck(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE a (id int PRIMARY KEY, x int, y text UNIQUE); CREATE INDEX ON a (x); INSERT INTO a VALUES (1, 5, 'one'), (2, 5, NULL), (3, NULL, 'three'); CREATE TABLE b (x int); CREATE INDEX ON b (x); INSERT INTO b VALUES (1), (1)")
	k.wants("3|2|2", "SELECT graven_check('a'), graven_check('public.b'), (SELECT count(*) FROM a WHERE x = 5)")
	k.fails(sqlstate.UndefinedTable, "SELECT graven_check('c')")
	c, err := tables.ReadCatalog(tables.NewReader(tables.Stored(k.vault.View()), false))
	if err != nil {
		t.Fatal(err)
	}
	a := c.Tables.Get("a")
	key := func(row []any) []byte { k, _ := a.RowKey(row, nil); return k }
	entry := func(i int, row []any) (string, string) {
		at, text, err := a.IndexKey(&a.Indexes[i], row, key(row))
		if err != nil {
			t.Fatal(err)
		}
		return string(at), string(text)
	}
	one, other := []any{int64(1), int64(5), "one"}, []any{int64(4), int64(5), "four"}
	write := func(key string, text *string) {
		tx := &vault.Tx{}
		tx.In(record.SpaceSQL)
		if text == nil {
			tx.Delete([]byte(key), vault.DeleteOptions{})
		} else {
			tx.Put([]byte(key), vault.Bytes([]byte(*text)), vault.PutOptions{})
		}
		if _, err := k.vault.Commit(t.Context(), tx); err != nil {
			t.Fatal(err)
		}
	}
	row, empty := `{"id":"4","x":"5","y":"four"}`, ""
	for i := range a.Indexes {
		at, text := entry(i, one)
		write(at, nil)
		k.fails(sqlstate.IndexCorrupted, "SELECT graven_check('a')")
		wrong := text + "0"
		write(at, &wrong)
		k.fails(sqlstate.IndexCorrupted, "SELECT graven_check('a')")
		write(at, &text)
		k.wants("3", "SELECT graven_check('a')")
		at, text = entry(i, other)
		write(at, &text)
		k.fails(sqlstate.IndexCorrupted, "SELECT graven_check('a')")
		write(at, nil)
	}
	write(string(key(other)), &row)
	k.fails(sqlstate.IndexCorrupted, "SELECT graven_check('a')")
	write(string(key(other)), nil)
	elsewhere := string(key([]any{int64(7), nil, nil}))
	write(elsewhere, &row)
	k.fails(sqlstate.DataCorrupted, "SELECT graven_check('a')")
	write(elsewhere, &empty)
	k.fails(sqlstate.DataCorrupted, "SELECT graven_check('a')")
	write(elsewhere, nil)
	k.wants("3", "SELECT graven_check('a')")
}
