package postgres

import (
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"

	"graven"
	"graven/internal/service/ingest"
	"graven/local"
	"graven/sql"
)

// The tests that need PostgreSQL are in interop/ingest*_test.go.

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestStoredState reads the golden state of version 1, moves its cursor, and refuses version 2.
func TestStoredState(t *testing.T) {
	ctx := t.Context()
	golden, err := os.ReadFile("testdata/state1.sql")
	must(t, err)
	store, err := local.Create(ctx, t.TempDir(), graven.CreateOptions{}, graven.Options{})
	must(t, err)
	defer store.Close()
	v, err := store.Vault(ctx, "main")
	must(t, err)
	db, err := ingest.Local(sql.Vault{Vault: v}, "main", "")
	must(t, err)
	defer db.Close()
	var tx ingest.Transaction
	for line := range strings.Lines(string(golden)) {
		tx = append(tx, ingest.Statement{SQL: line})
	}
	_, err = db.Commit(ctx, tx, registration("new", "s", identity{"1", "2"}))
	must(t, err)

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
	if done, err := db.Commit(ctx, s.plan().transaction(), s.plan().transaction()); done != 1 || !errors.Is(err, ingest.ErrNoRow) {
		t.Errorf("of two writers with the same cursor, %d committed: %v", done, err)
	}
	if _, err := loadState(ctx, db, "future"); !errors.Is(err, graven.ErrUnsupported) {
		t.Errorf("version 2: %v", err)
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
