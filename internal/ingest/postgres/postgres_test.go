package postgres

import (
	"encoding/json"
	"errors"
	"os"
	"runtime"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/ingest"
	"graven/internal/local"
	"graven/internal/sql"
)

// The tests that need PostgreSQL are in internal/tests/interop/ingest*_test.go.

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// openGolden returns a vault with the statements of a file, and with the publication "new".
func openGolden(t *testing.T, file string) (*ingest.DB, []byte) {
	ctx := t.Context()
	golden, err := os.ReadFile("testdata/" + file)
	must(t, err)
	store, err := local.Create(ctx, t.TempDir(), base.CreateOptions{}, base.Options{})
	must(t, err)
	t.Cleanup(func() { must(t, store.Close()) })
	v, err := store.Vault(ctx, "main")
	must(t, err)
	db, err := ingest.Local(sql.Vault{Vault: v}, "main", "")
	must(t, err)
	t.Cleanup(func() { must(t, db.Close()) })
	var tx ingest.Transaction
	for line := range strings.Lines(string(golden)) {
		tx = append(tx, ingest.Statement{SQL: line})
	}
	_, err = db.Commit(ctx, tx, registration("new", "s", identity{"1", "2"}))
	must(t, err)
	return db, golden
}

// TestStoredState reads the golden state of version 1, and moves its cursor.
func TestStoredState(t *testing.T) {
	ctx := t.Context()
	db, golden := openGolden(t, "state1.sql")
	s, err := loadState(ctx, db, "p")
	must(t, err)
	if s.identity != (identity{"7400000000000000001", "5"}) || s.slot != "graven_p_abc" || s.step != 17 || s.lsn != 1<<32|0x2A || s.part != 9 || len(s.tables) != 1 {
		t.Fatalf("the state is %+v", s)
	}
	table := s.tables[16384]
	written, err := json.Marshal(table)
	if must(t, err); !strings.Contains(string(golden), "'"+string(written)+"'") {
		t.Errorf("the definition is now written as %s", written)
	}
	if got := table.Columns[0].sqlType().String() + " " + table.Columns[1].sqlType().String(); got != "numeric(8,2) text" {
		t.Errorf("the columns have the types %s", got)
	}
	if done, err := db.Commit(ctx, s.plan(stepState).transaction(), s.plan(stepState).transaction()); done != 1 || !errors.Is(err, ingest.ErrNoRow) {
		t.Errorf("of two writers with the same cursor, %d committed: %v", done, err)
	}
	if last, err := lastOfVersion1(ctx, db, "p"); err != nil || last.xid != 735 || last.lsn != s.lsn || !last.time.Equal(s.last.time) {
		t.Errorf("the last transaction is %+v: %v", last, err)
	}
}

// TestStoredStateOfVersion2 writes the golden state back as it was read, and refuses version 3.
func TestStoredStateOfVersion2(t *testing.T) {
	ctx := t.Context()
	db, _ := openGolden(t, "state2.sql")
	read := func() string {
		rows, err := db.Rows(ctx, `SELECT concat(to_jsonb(c) - 'step', to_json(s), definition) FROM graven_ingest c
			JOIN graven_ingest_sources s USING (publication) JOIN graven_ingest_tables USING (publication)`)
		must(t, err)
		return *rows[0][0]
	}
	s, err := loadState(ctx, db, "p")
	if must(t, err); s.timeline != 2 || s.last.xid != 735 || len(s.gaps) != 1 || s.gaps[gap{16384, gapKey}].step != 15 {
		t.Fatalf("the state is %+v", s)
	}
	before, p := read(), s.plan(stepRepair)
	p.saveSource()
	p.save(s.tables[16384])
	_, err = db.Commit(ctx, p.transaction())
	if must(t, err); read() != before {
		t.Errorf("the state\n%s\nis now written as\n%s", before, read())
	}
	if _, err := loadState(ctx, db, "future"); !errors.Is(err, base.ErrUnsupported) {
		t.Errorf("version 3: %v", err)
	}
}

// TestDefiningTablesIsLinear counts the allocations of the two transactions of a first copy that name every table.
func TestDefiningTablesIsLinear(t *testing.T) {
	allocations := func(n uint32) uint64 {
		db, _ := openGolden(t, "state2.sql")
		s, err := loadState(t.Context(), db, "new")
		must(t, err)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		created := s.plan(stepDefinition)
		for oid := range n {
			created.create(&table{OID: oid, Schema: "sales", Name: provisionalName(), Columns: []column{{Name: "id", Type: stored(textType)}}, Key: []string{"id"}}, "")
		}
		named := created.plan(stepState)
		for _, staged := range created.sorted() {
			named.rename(staged, &table{OID: staged.OID, Schema: "sales", Name: withSuffix("t", staged.OID)})
		}
		for _, p := range []*plan{created, named} {
			_, err = db.Commit(t.Context(), p.transaction())
			must(t, err)
		}
		runtime.ReadMemStats(&after)
		return after.Mallocs - before.Mallocs
	}
	few, many := allocations(40), allocations(160)
	if t.Logf("%d allocations for 40 tables, and %d for 160", few, many); many > 5*few {
		t.Error("four times the tables take more than five times the allocations")
	}
}

func TestAddressKeepsThePassword(t *testing.T) {
	for _, text := range []string{
		"postgres://u:hunter2@h:port/db", "postgres://u:12/hunter2@h/db", "postgres://u:hunter2%zz@h/db", "postgres://u:12#hunter2@h/db",
		"postgres://u:12?hunter2@h/db", "postgres://u@h/db?password=hunter2&sslmode=what", "postgres://u:hunter2@h/db?connect_timeout=x",
	} {
		if _, err := ParseAddress(text); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", text, err)
		}
	}
	a, err := ParseAddress("postgres://u:a%2Fb@h/db?timezone=CET&application_name=me@home")
	if must(t, err); a.config.Password != "a/b" || a.config.RuntimeParams["timezone"] != "" || a.config.RuntimeParams["TimeZone"] != "UTC" {
		t.Errorf("the settings are %v", a.config.RuntimeParams)
	}
}

// FuzzDecoder checks that no message of a server crashes the process.
func FuzzDecoder(f *testing.F) {
	for _, seed := range []string{"", "B", "I\x00\x00\x00\x01N\x00\x02t\x00\x00\x00\x09x", "R\x00\x00\x00\x01a\x00b\x00d\x00\x05", "T\x00\x00\x00\x09\x00\x00\x00\x00\x01"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		d := decoder{relations: map[uint32]*relation{}}
		if e, _ := d.decode(data); e != nil {
			t.Errorf("one message gave the transaction %+v", e)
		}
	})
}
