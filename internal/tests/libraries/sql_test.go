package libraries

import (
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"graven"
	"graven/record/retention"
	"graven/sql"
)

func session(t *testing.T, v *graven.Vault, o sql.Options) *sql.Session {
	s := must(must(sql.Open(v, o)).Session("alice"))
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func TestEmbeddedSQL(t *testing.T) {
	db, _ := open(t)
	ctx, s := t.Context(), session(t, db.vault, sql.Options{ReadCommitted: true})
	if r := must(s.Exec(ctx, "SHOW default_transaction_isolation")); *r.Rows[0][0] != "read committed" {
		t.Errorf("the isolation is %s", *r.Rows[0][0])
	}
	must(s.Exec(ctx, "CREATE TABLE t (id int PRIMARY KEY, name text, note text)"))
	if r := must(s.Exec(ctx, "INSERT INTO t VALUES ($1, $2)", "7", "O'Neil; --")); r.Tag != "INSERT 0 1" {
		t.Errorf("the tag is %q", r.Tag)
	}
	for _, statement := range []string{"", "SELECT 1; SELECT 2", "SELECT $1::int"} {
		if _, err := s.Exec(ctx, statement); !errors.Is(err, graven.ErrInvalid) {
			t.Errorf("%q gives %v", statement, err)
		}
	}
	must(s.Exec(ctx, "BEGIN"))
	must(s.Exec(ctx, "INSERT INTO t VALUES (8)"))
	_, err := s.Exec(ctx, "INSERT INTO t VALUES ($1)", "nine")
	if refusal, is := errors.AsType[*sql.Error](err); !is || refusal.Code != "22P02" {
		t.Errorf("a malformed number gives %v", err)
	}
	if r := must(s.Exec(ctx, "COMMIT")); r.Tag != "ROLLBACK" {
		t.Errorf("the failed transaction ends with %s", r.Tag)
	}
	if rows := must(s.Exec(ctx, "SELECT * FROM t")).Rows; !reflect.DeepEqual(rows, [][]*string{{new("7"), new("O'Neil; --"), nil}}) {
		t.Errorf("the table has %v", rows)
	}
	if _, err := s.Exec(ctx, "INSERT INTO t VALUES (9)"); err != nil || s.Close() != nil {
		t.Fatal(err)
	}
	if _, err := s.Exec(ctx, "INSERT INTO t VALUES (10)"); !errors.Is(err, graven.ErrClosed) {
		t.Errorf("a closed session gives %v", err)
	}
}

func TestRetentionLeavesNoRowsBehind(t *testing.T) {
	db, _ := open(t)
	ctx, s, why := t.Context(), session(t, db.vault, sql.Options{}), retention.Change{Reason: "a request"}
	class := retention.Class{Name: "people", Mode: retention.Governance, Encrypt: true}
	binding := retention.Binding{Scope: retention.Scope{Kind: retention.OfTable, Value: "people"}, Class: "people", SubjectColumn: "name"}
	shred := retention.ShredRequest{DataSubject: "ben", Change: why}
	must(s.Exec(ctx, "SELECT 1"))
	must(db.retention.SetClass(ctx, class, why)) // a session alone is no reason to refuse
	must(s.Exec(ctx, "CREATE TABLE people (id int PRIMARY KEY, name text NOT NULL)"))

	size := db.vault.View().Size()
	for name, call := range map[string]func() (any, error){
		"SetClass": func() (any, error) { return db.retention.SetClass(ctx, class, why) },
		"Bind":     func() (any, error) { return db.retention.Bind(ctx, binding, why) },
		"Shred":    func() (any, error) { return db.retention.Shred(ctx, shred) },
		"Dispose":  func() (any, error) { return db.retention.Dispose(ctx, retention.DisposeRequest{Change: why}) },
	} {
		if _, err := call(); !errors.Is(err, graven.ErrUnsupported) || !strings.Contains(err.Error(), name+" of package graven/sql") {
			t.Errorf("%s gives %v", name, err)
		}
	}
	if db.vault.View().Size() != size {
		t.Error("a refusal has written a record")
	}

	if _, _, err := sql.SetClass(ctx, db.vault, class, why); err != nil {
		t.Fatal(err)
	}
	if _, _, err := sql.Bind(ctx, db.vault, binding, why); err != nil {
		t.Fatal(err)
	}
	must(s.Exec(ctx, "INSERT INTO people VALUES (1, 'anna'), (2, 'ben')"))
	must(sql.Shred(ctx, db.vault, shred))
	must(sql.Dispose(ctx, db.vault, retention.DisposeRequest{Change: why}))
	must(s.Exec(ctx, "INSERT INTO people VALUES (2, 'carl')")) // the erased row no longer has its key
	if rows := must(s.Exec(ctx, "SELECT string_agg(name, ' ' ORDER BY id) FROM people")).Rows; *rows[0][0] != "anna carl" {
		t.Errorf("the table has %s", *rows[0][0])
	}
}

func TestARuleForAFutureTableNeedsItsStoredName(t *testing.T) {
	eachLibrary(t, func(t *testing.T, db library) {
		ctx, future := t.Context(), retention.Change{Reason: "a lawsuit", Future: true}
		must(db.retention.SetClass(ctx, retention.Class{Name: "people", Mode: retention.Governance, Encrypt: true}, future))
		for name, accepted := range map[string]bool{"staff": true, "hr.büro_2": true, "Staff": false, `"staff"`: false, "public.staff": false, "staff ": false} {
			s := retention.Scope{Kind: retention.OfTable, Value: name}
			_, bindErr := db.retention.Bind(ctx, retention.Binding{Scope: s, Class: "people"}, future)
			_, holdErr := db.retention.PlaceHold(ctx, "matter", s.During(retention.Dates{From: time.Unix(0, 0)}), future)
			_, extendErr := db.retention.Extend(ctx, s, time.Now().Add(time.Hour), future)
			for _, err := range []error{bindErr, holdErr, extendErr} {
				if refused := errors.Is(err, graven.ErrInvalid) && strings.Contains(err.Error(), "under another name"); accepted && err != nil || !accepted && !refused {
					t.Errorf("%s gives %v", name, err)
				}
			}
		}
	})
}
