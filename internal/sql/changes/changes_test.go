package changes_test

import (
	"crypto/rand"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/maintenance/scrub"
	"graven/internal/sql"
	"graven/internal/sql/changes"
	"graven/internal/storage/fsx"
)

// database is a vault in memory with a session. It is the source of its own decoder.
type database struct {
	t       *testing.T
	vault   *vault.Vault
	session *sql.Session
	listed  int // entries that the decoder has listed, apart from definitions
}

func newDatabase(t *testing.T) *database {
	t.Helper()
	d := &database{t: t}
	store, err := store.Create(t.Context(), base.Host{Disk: fsx.NewMem(), Now: time.Now, Rand: rand.Reader, Owner: "a test"}, base.CreateOptions{}, base.Options{}, scrub.New)
	d.check(err)
	t.Cleanup(func() { _ = store.Close() })
	d.vault, err = store.Vault(t.Context(), "main")
	d.check(err)
	db, err := sql.Open(sql.Vault{Vault: d.vault}, sql.Options{Rand: rand.Reader, Now: time.Now})
	d.check(err)
	d.session, err = db.Session("alice")
	d.check(err)
	t.Cleanup(func() { _ = d.session.Close() })
	return d
}

func (d *database) check(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *database) at(seq uint64) *ledger.View {
	w, err := d.vault.View().In(record.SpaceSQL).At(seq)
	d.check(err)
	return w
}

func (d *database) Get(at uint64, key []byte) (ledger.Entry, error) { return d.at(at).Get(key) }

func (d *database) List(at uint64, prefix []byte) iter.Seq2[ledger.Entry, error] {
	return func(yield func(ledger.Entry, error) bool) {
		for e, err := range d.at(at).List(ledger.Query{Prefix: prefix}) {
			if prefix[0] != '/' {
				d.listed++
			}
			if !yield(e, err) {
				return
			}
		}
	}
}

func (d *database) Diff(from, to uint64, prefix []byte) iter.Seq2[ledger.Change, error] {
	return ledger.Diff(d.List(from, prefix), d.List(to, prefix))
}

func (d *database) Bytes(e ledger.Entry) ([]byte, error) {
	v, err := d.at(e.Seq).Value(e)
	if err != nil {
		return nil, err
	}
	return v.Bytes()
}

// run runs statements as one transaction and returns its record.
func (d *database) run(text string) (seq uint64) {
	d.t.Helper()
	list, err := sql.Parse("BEGIN; " + text + "; COMMIT")
	d.check(err)
	for _, st := range list {
		p, err := d.session.Prepare(st, nil)
		d.check(err)
		_, err = p.Run(d.t.Context(), nil, func([]any) error { return nil })
		d.check(err)
		d.check(p.Close())
	}
	return d.vault.View().Seq() - 1 // a commit record follows it
}

// write commits keys and values as another program would.
func (d *database) write(pairs ...string) uint64 {
	d.t.Helper()
	tx := &vault.Tx{}
	tx.In(record.SpaceSQL)
	for pair := range slices.Chunk(pairs, 2) {
		tx.Put([]byte(pair[0]), vault.Bytes([]byte(pair[1])), vault.PutOptions{})
	}
	receipt, err := d.vault.Commit(d.t.Context(), tx)
	d.check(err)
	return receipt.Seq
}

// describe gives one line for a change. That of a row has its values before and after, and no random row id.
func (d *database) describe(decoder *changes.Decoder, c changes.Change) string {
	d.t.Helper()
	before, after, err := decoder.Detail(&c)
	d.check(err)
	if c.Object != changes.Row {
		return strings.TrimSpace(c.String())
	}
	return strings.Replace(c.String(), c.RowID, "", 1) + " [" + strings.Join(before.Lines, ", ") + "] [" + strings.Join(after.Lines, ", ") + "]"
}

func (d *database) ops(seq uint64) []record.Op {
	ops, err := d.vault.View().Ops(seq)
	d.check(err)
	return ops
}

func (d *database) wantRecord(seq uint64, want ...string) {
	d.t.Helper()
	decoder := changes.NewDecoder(d)
	list, err := decoder.Outline(seq, d.ops(seq))
	d.check(err)
	for _, table := range list {
		for c, err := range decoder.Rows(&table) {
			d.check(err)
			list = append(list, c)
		}
	}
	var got []string
	for _, c := range list {
		got = append(got, d.describe(decoder, c))
	}
	if !slices.Equal(got, want) {
		d.t.Errorf("record %d has\n%s\nexpected\n%s", seq, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func (d *database) wantDiff(from, to uint64, want ...string) {
	d.t.Helper()
	decoder := changes.NewDecoder(d)
	var got []string
	for c, err := range decoder.Diff(from, to, "") {
		d.check(err)
		got = append(got, d.describe(decoder, c))
	}
	if !slices.Equal(got, want) {
		d.t.Errorf("from %d to %d there is\n%s\nexpected\n%s", from, to, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestRowsAndDefinitions(t *testing.T) {
	d := newDatabase(t)
	created := d.run("CREATE TABLE a (id int PRIMARY KEY, s text UNIQUE); INSERT INTO a VALUES (1, 'x'), (2, NULL)")
	d.wantRecord(created, "CREATE TABLE a", "INSERT a (id=1) [] [id = 1, s = 'x']", "INSERT a (id=2) [] [id = 2, s = NULL]")
	d.wantRecord(d.run("UPDATE a SET s = 'y' WHERE id = 1; DELETE FROM a WHERE id = 2"),
		"UPDATE a (id=1) [id = 1, s = 'x'] [id = 1, s = 'y']", "DELETE a (id=2) [id = 2, s = NULL] []")
	renamed := d.run("ALTER TABLE a RENAME TO b; ALTER TABLE b RENAME s TO t")
	d.wantRecord(renamed, "RENAME TABLE a TO b")
	d.wantDiff(created, renamed, "RENAME TABLE a TO b", "UPDATE b (id=1) [id = 1, s = 'x'] [id = 1, t = 'y']", "DELETE b (id=2) [id = 2, s = NULL] []")
	dropped := d.run("DROP TABLE b")
	d.wantDiff(renamed, dropped, "DROP TABLE b", "DELETE b (id=1) [id = 1, t = 'y'] []")
	if name, found, err := changes.NewDecoder(d).FindTable(dropped, "public.A"); name != "a" || !found || err != nil {
		t.Errorf("FindTable returns %q, %v, %v", name, found, err)
	}
}

func TestTruncate(t *testing.T) {
	d := newDatabase(t)
	created := d.run("CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1), (2)")
	truncated := d.run("INSERT INTO a VALUES (3); TRUNCATE a")
	d.wantRecord(truncated, "TRUNCATE TABLE a", "DELETE a (id=1) [id = 1] []", "DELETE a (id=2) [id = 2] []")
	d.wantRecord(d.run("TRUNCATE a; INSERT INTO a VALUES (9); TRUNCATE a; INSERT INTO a VALUES (2)"), "LOAD TABLE a", "INSERT a (id=2) [] [id = 2]")
	replaced := d.run("TRUNCATE a; INSERT INTO a VALUES (2), (4)")
	d.wantRecord(replaced, "REWRITE TABLE a", "INSERT a (id=4) [] [id = 4]")
	d.wantDiff(created, replaced, "DELETE a (id=1) [id = 1] []", "INSERT a (id=4) [] [id = 4]")
}

func TestRewrite(t *testing.T) {
	d := newDatabase(t)
	created := d.run("CREATE TABLE a (id int, n numeric); INSERT INTO a VALUES (1, 100.49), (2, 7)")
	d.wantRecord(d.run("ALTER TABLE a ADD PRIMARY KEY (id), ADD ok boolean"), "ALTER TABLE a")
	narrowed := d.run("ALTER TABLE a ALTER n TYPE int")
	d.wantRecord(narrowed, "ALTER TABLE a", "UPDATE a (id=1) [id = 1, n = 100.49, ok = NULL] [id = 1, n = 100, ok = NULL]")
	d.wantRecord(d.run("ALTER TABLE a ALTER id TYPE text"), "ALTER TABLE a")
	d.wantDiff(created, narrowed, "ALTER TABLE a", "DELETE a (row ) [id = 1, n = 100.49] []", "INSERT a (id=1) [] [id = 1, n = 100, ok = NULL]")
}

func TestDefinitionChangesRows(t *testing.T) {
	t.Parallel()
	d := newDatabase(t)
	d.run("CREATE TABLE a (id int PRIMARY KEY, x int); INSERT INTO a VALUES (1, 1), (2, 2)")
	d.wantRecord(d.run("ALTER TABLE a ADD y int DEFAULT 5; UPDATE a SET y = 2 WHERE id = 2"), "ALTER TABLE a",
		"UPDATE a (id=2) [id = 2, x = 2] [id = 2, x = 2, y = 2]", "UPDATE a (id=1) [id = 1, x = 1] [id = 1, x = 1, y = 5]")
	swapped := d.run("ALTER TABLE a RENAME x TO z; ALTER TABLE a RENAME y TO x; ALTER TABLE a RENAME z TO y")
	want := []string{"ALTER TABLE a", "UPDATE a (id=1) [id = 1, x = 1, y = 5] [id = 1, y = 1, x = 5]"}
	d.wantRecord(swapped, want...)
	d.wantDiff(swapped-1, swapped, want...)
}

func TestOutlineListsNoTable(t *testing.T) {
	d := newDatabase(t)
	d.run("CREATE TABLE a AS SELECT generate_series(1, 100) AS id")
	truncated := d.run("TRUNCATE a")
	list, err := changes.NewDecoder(d).Outline(truncated, d.ops(truncated))
	if err != nil || len(list) != 1 || list[0].Action != changes.Truncate || d.listed > 2 {
		t.Errorf("the outline is %v, %v, after listing %d rows", list, err, d.listed)
	}
}

func TestRowsWrittenEarly(t *testing.T) {
	d := newDatabase(t)
	const table = `{"table":2,"name":"a","columns":[{"column":1,"name":"id","member":"id","type":"integer"}],"primary":[1],"last":1,"members":["id"]}`
	abandoned := d.write("/catalog", `{"v":1,"last":2}`, "a1 a0 a7 ", `{"id":"7"}`)
	early := d.write("a2 a0 a1 ", `{"id":"1"}`, "a2 a0 a2 ", `{"id":"2"}`)
	published := d.write("/catalog", `{"v":1,"last":2}`, "/table 'a ", table, "a2 a0 a2 ", `{"id":"2"}`)
	d.wantRecord(abandoned)
	d.wantRecord(early)
	d.wantDiff(0, early)
	want := []string{"CREATE TABLE a", "INSERT a (id=1) [] [id = 1]", "INSERT a (id=2) [] [id = 2]"}
	d.wantRecord(published, want...)
	d.wantDiff(early, published, want...)
	d.wantRecord(d.write("a9 a0 a1 ", "{}", "stray", ""), "INSERT", "INSERT") // keys that SQL cannot have written
}

func TestSchemasAndTypes(t *testing.T) {
	d := newDatabase(t)
	d.wantRecord(d.write("/catalog", `{"v":2,"last":4}`,
		"/schema 'Shop ", `{"schema":1,"name":"Shop"}`,
		"/enum 'Shop.mood ", `{"enum":2,"name":"Shop.mood","labels":["sad"]}`,
		"/domain 'feeling ", `{"domain":3,"name":"feeling","type":"text","enum":"Shop.mood"}`,
		"/extension 'pgcrypto ", `{"extension":4,"name":"pgcrypto","schema":"public"}`,
	), `CREATE SCHEMA "Shop"`, `CREATE ENUM "Shop".mood`, "CREATE DOMAIN feeling", "CREATE EXTENSION pgcrypto")
}

func TestReservationOfAnIndexChangesNoTable(t *testing.T) {
	d := newDatabase(t)
	created := d.run("CREATE TABLE t (a int)")
	const key = "/table 't "
	e, err := d.Get(created, []byte(key))
	d.check(err)
	text, err := d.Bytes(e)
	d.check(err)
	reserved := strings.Replace(string(text), `"last":1`, `"last":2`, 1)
	d.wantRecord(d.write("/catalog", `{"v":1,"last":1}`, key, reserved))
	changed := strings.NewReplacer(`"last":2`, `"last":3`, "integer", "bigint").Replace(reserved)
	d.wantRecord(d.write("/catalog", `{"v":1,"last":1}`, key, changed), "ALTER TABLE t")
}
