package sqldriver_test

import (
	databasesql "database/sql"
	"errors"
	"testing"
)

func TestLocksAndLevels(t *testing.T) {
	s := newScene(t)
	db := s.open()
	fill(t, db)
	code := func(err error) string {
		var e interface{ SQLState() string }
		if errors.As(err, &e) {
			return e.SQLState()
		}
		return ""
	}
	holder, err := db.BeginTx(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	s.wants(holder, "1", "SELECT id FROM orders WHERE id = 1 FOR UPDATE")
	for want, lists := range map[string][][]string{
		"55P03": {{"BEGIN", "SELECT id FROM orders FOR UPDATE NOWAIT"}, {"BEGIN", "LOCK TABLE orders NOWAIT"}},
		"25006": {{"SELECT id FROM orders FOR UPDATE"}, {"BEGIN READ ONLY", "LOCK TABLE orders"}},
		"0A000": {
			{"BEGIN", "SELECT id FROM orders FOR UPDATE SKIP LOCKED"},
			{"BEGIN ISOLATION LEVEL READ COMMITTED"},
			{"SET default_transaction_isolation = 'read committed'"},
		},
	} {
		for _, list := range lists {
			if err := s.run(db, list...); code(err) != want {
				t.Errorf("%q: got %v, want code %s", list, err, want)
			}
		}
	}
	if _, err := db.BeginTx(t.Context(), &databasesql.TxOptions{Isolation: databasesql.LevelReadCommitted}); code(err) != "0A000" {
		t.Errorf("LevelReadCommitted: %v", err)
	}
	if err := holder.Rollback(); err != nil {
		t.Fatal(err)
	}
}
