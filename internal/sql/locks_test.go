package sql

import (
	"context"
	"errors"
	"testing"
	"time"

	"graven/internal/sql/sqlstate"
)

// TestAdvisoryLocks takes numbers in two sessions.
func TestAdvisoryLocks(t *testing.T) {
	k := newKit(t)
	other := k.session("bob")
	tries := func(want, number string) {
		t.Helper()
		if rows, _, err := run(other, "SELECT pg_try_advisory_lock("+number+"), pg_advisory_unlock("+number+")"); err != nil || rows[0] != want {
			t.Errorf("another session: lock %s and unlock: %v %v, wanted %s", number, rows, err, want)
		}
	}
	k.must("SELECT pg_advisory_lock(7), pg_advisory_lock(7)")
	tries("f|f", "7")
	tries("t|t", "0, 7")
	k.wants("t", "SELECT pg_advisory_unlock(7)")
	tries("f|f", "7") // it was taken twice
	k.wants("t|f", "SELECT pg_advisory_unlock(7), pg_advisory_unlock(7)")
	tries("t|t", "7")

	k.must("BEGIN; SELECT pg_advisory_xact_lock(8)")
	tries("f|f", "8")
	k.must("COMMIT; SELECT pg_advisory_xact_lock(9)")
	tries("t|t", "8")
	tries("t|t", "9")

	k.must("SELECT pg_advisory_lock(1)")
	if _, _, err := run(other, "SELECT pg_advisory_lock(2)"); err != nil {
		t.Fatal(err)
	}
	waits := make(chan error)
	go func() {
		_, _, err := run(other, "SELECT pg_advisory_lock(1)")
		waits <- err
	}()
	k.untilLockIsAwaited()
	k.fails(sqlstate.Deadlock, "SELECT pg_advisory_lock(2)")
	if err := errors.Join(k.Close(), <-waits); err != nil { // an end of the session gives all back
		t.Error(err)
	}

	third := k.session("eve")
	ctx, stop := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer stop()
	list, _ := Parse("SELECT pg_advisory_lock(1)")
	p, err := third.Prepare(list[0], nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := p.Run(ctx, nil, func([]any) error { return nil }); sqlstate.Of(err) != sqlstate.Canceled {
		t.Errorf("a wait that was cancelled: %v", err)
	}
}

// TestShareOfLocks: one actor does not take all advisory locks.
func TestShareOfLocks(t *testing.T) {
	k := newKit(t)
	if _, _, err := run(k.session("alice"), "SELECT count(pg_advisory_lock(n)) FROM generate_series(1, 10000) AS g(n)"); sqlstate.Of(err) != sqlstate.OutOfMemory {
		t.Errorf("10,000 locks: %v", err)
	}
	bob := k.session("bob")
	for range 2 { // what is given back can be taken again
		if _, _, err := run(bob, "SELECT count(pg_advisory_lock(n)) FROM generate_series(100001, 102500) AS g(n)"); err != nil {
			t.Error(err)
		}
		if _, _, err := run(bob, "SELECT pg_advisory_unlock_all()"); err != nil {
			t.Error(err)
		}
	}
}

// TestLocksGoBack: what was locked for a transaction is free when that is undone, and nobody waits longer than he wants.
func TestLocksGoBack(t *testing.T) {
	k := newKit(t)
	other := k.session("bob")
	free := func(want, number string) {
		t.Helper()
		if rows, _, err := run(other, "SELECT pg_try_advisory_xact_lock("+number+")"); err != nil || rows[0] != want {
			t.Errorf("another session: lock %s: %v %v, wanted %s", number, rows, err, want)
		}
	}
	k.must("BEGIN; SELECT pg_advisory_xact_lock(1); SAVEPOINT a; SELECT pg_advisory_xact_lock(1), pg_advisory_xact_lock(2); ROLLBACK TO a")
	free("f", "1")
	free("t", "2")
	k.must("SELECT pg_advisory_xact_lock(3)")
	k.fails("22012", "SELECT 1 / 0")
	free("f", "1") // it is older than the savepoint
	free("t", "3")
	k.must("ROLLBACK; BEGIN; SELECT pg_advisory_xact_lock(1)")
	k.fails("22012", "SELECT 1 / 0")
	free("t", "1")
	k.must("ROLLBACK; SELECT pg_advisory_lock(1)")
	if _, _, err := run(other, "SET lock_timeout = 20; SELECT pg_advisory_lock(1)"); sqlstate.Of(err) != "55P03" {
		t.Errorf("a wait for longer than lock_timeout: %v", err)
	}
	k.must("CREATE VIEW v AS SELECT pg_advisory_lock(1); BEGIN")
	k.fails(sqlstate.FeatureNotSupported, "DECLARE c CURSOR FOR SELECT * FROM v") // it would wait for itself
	k.must("ROLLBACK")
}

func (k *kit) untilLockIsAwaited() {
	k.t.Helper()
	for range 60_000 {
		if k.db.locks.Waiting() > 0 {
			return
		}
		time.Sleep(time.Millisecond)
	}
	k.t.Fatal("nobody waits for a lock")
}
