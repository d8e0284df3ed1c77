package sql

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/sql/sqlstate"
	"graven/internal/testkit/tally"
)

// overtaking is a ledger at which something happens right before each commit of alice.
type overtaking struct {
	Ledger
	tries  int
	before func(try int)
}

func (o *overtaking) Commit(ctx context.Context, tx *vault.Tx) (*vault.Receipt, error) {
	if tx.Actor == "alice" {
		o.tries++
		o.before(o.tries)
	}
	return o.Ledger.Commit(ctx, tx)
}

func (k *kit) beforeCommits(do func(try int)) *overtaking {
	o := &overtaking{Ledger: k.db.ledger, before: do}
	k.db.ledger = o
	return o
}

// rivals are alice and bob at a table with one row. Where he would have to wait, he fails with 55P03.
func rivals(t *testing.T) (alice, bob *kit) {
	alice = newKit(t)
	alice.db.claims.life = time.Hour // or its end would hide a wait in a circle
	alice.must("CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a VALUES (0, 0); CREATE TABLE other (n int)")
	bob = &kit{t: t, Session: alice.session("bob")}
	bob.must("SET lock_timeout = 1")
	return alice, bob
}

const oneMore = "INSERT INTO a SELECT coalesce(max(id), 0) + 1, 0 FROM a"

// TestLoserGoesFirst has a writer come between every try of a statement and its commit.
func TestLoserGoesFirst(t *testing.T) {
	for _, c := range []struct{ hers, his, beside, look, want string }{
		{"DELETE FROM a", oneMore, "INSERT INTO other VALUES (1)", "SELECT count(*) FROM a", "1"},
		{"UPDATE a SET n = 1", "BEGIN;" + oneMore + "; COMMIT", "SELECT * FROM a", "SELECT sum(n), count(*) FROM a", "4|5"},
		{"UPDATE a SET n = n * 10 WHERE id = 0", "UPDATE a SET n = n + 1 WHERE id = 0", oneMore, "SELECT n FROM a WHERE id = 0", "31"},
		{"CREATE TABLE b AS SELECT * FROM a", oneMore, "INSERT INTO other VALUES (1)", "SELECT count(*) FROM b", "4"},
		{"ALTER TABLE a ADD CHECK (n < 9)", oneMore, "INSERT INTO other VALUES (1)", "SELECT count(*) FROM a", "5"},
	} {
		t.Run(c.hers, func(t *testing.T) {
			alice, bob := rivals(t)
			o := alice.beforeCommits(func(try int) {
				if try <= plainTries {
					bob.must(c.his)
				} else if !t.Failed() {
					bob.fails("55P03", c.his)
					bob.must(c.beside)
				}
			})
			alice.db.opts.Confirm = func(_ context.Context, seq uint64) error {
				if seq == alice.written {
					bob.must(c.his) // he does not wait for her witnesses
				}
				return nil
			}
			alice.must(c.hers)
			alice.wants(c.want, c.look)
			if o.tries != plainTries+1 {
				t.Errorf("%d tries, wanted %d", o.tries, plainTries+1)
			}
		})
	}
}

func TestClaimEndsWithAnError(t *testing.T) {
	alice, bob := rivals(t)
	alice.beforeCommits(func(int) { bob.must(oneMore) })
	alice.fails(sqlstate.DivisionByZero, fmt.Sprintf("UPDATE a SET n = 1 / (id - %d)", plainTries))
	bob.must(oneMore)
}

// TestClaimInVain loses to a writer of another process. Those of this one are not held up for all the tries.
func TestClaimInVain(t *testing.T) {
	alice, bob := rivals(t)
	db, err := Open(alice.db.ledger, alice.db.opts)
	if err != nil {
		t.Fatal(err)
	}
	carol := &kit{t: t, db: db}
	carol.Session = carol.session("carol")
	held := 0
	alice.beforeCommits(func(try int) {
		if try < 30 {
			carol.must(oneMore)
			if _, _, err := run(bob.Session, oneMore); err != nil {
				held++
			}
		}
	})
	if alice.must("DELETE FROM a"); held != claimedTries {
		t.Errorf("he was held up for %d tries, wanted %d", held, claimedTries)
	}
}

// TestClaimAndAdvisoryLock has her wait for his lock while he waits for her claim.
func TestClaimAndAdvisoryLock(t *testing.T) {
	alice, bob := rivals(t)
	bob.must("SET lock_timeout = 0")
	bob.must(fmt.Sprintf("SELECT pg_advisory_lock(%d)", plainTries)) // of the row that comes last
	alice.beforeCommits(func(try int) {
		if try <= plainTries {
			bob.must(oneMore)
		}
	})
	done := make(chan error, 1)
	go func() {
		_, _, err := run(alice.Session, "UPDATE a SET n = 1 WHERE pg_advisory_xact_lock(id) IS NOT NULL")
		done <- err
	}()
	alice.untilLockIsAwaited()
	if _, _, err := run(bob.Session, oneMore); err != nil {
		t.Error(err)
	}
	bob.must("SELECT pg_advisory_unlock_all()")
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// TestClaimsOfMany has all claim the same rows, in every order, and take numbers meanwhile. Nobody waits for ever, and
// no change is lost.
func TestClaimsOfMany(t *testing.T) {
	tally.FromCI(t)
	k := newKit(t)
	k.db.claims.life = time.Hour
	k.must("CREATE SEQUENCE q; CREATE TABLE a (id int PRIMARY KEY, n int, m bigint); INSERT INTO a VALUES (0, 0), (1, 0), (2, 0)")
	var all sync.WaitGroup
	for w := range 24 {
		s := k.session(fmt.Sprint("w", w))
		all.Go(func() {
			for i := range 20 {
				if _, _, err := run(s, fmt.Sprintf("UPDATE a SET n = n + 1, m = nextval('q') WHERE id IN (%d, %d)", (w+i)%3, (w+i+1)%3)); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
	k.wants("960", "SELECT sum(n) FROM a")
}

// claimFor gives a new session the claim of a statement that has lost, and leaves it at that.
func (k *kit) claimFor(text string) {
	k.t.Helper()
	s := k.session("mallory")
	s.retries = true // so its locks are soft, as those of a statement that is repeated
	_, _, err := run(s, "BEGIN;"+text)
	if err == nil {
		err = s.claim(k.t.Context(), s.txn.reader)
	}
	if err != nil {
		k.t.Fatal(err)
	}
}

func TestClaimOfASleeper(t *testing.T) {
	alice, _ := rivals(t)
	alice.db.claims.life = 50 * time.Millisecond
	alice.claimFor("DELETE FROM a")
	alice.must("SET lock_timeout = 0;" + oneMore)
}

// TestClaimBehindWriters reads what an older claim is about to write. Her writes are not in its way, and still she waits:
// a queue of such writers would use up her tries.
func TestClaimBehindWriters(t *testing.T) {
	alice, bob := rivals(t)
	alice.claimFor("UPDATE a SET n = 1 WHERE id = 0")
	alice.beforeCommits(func(try int) {
		if try <= plainTries {
			bob.must(oneMore)
		}
	})
	alice.fails("55P03", "SET lock_timeout = 1; INSERT INTO other SELECT sum(n) FROM a")
	bob.must(oneMore)
}

func TestClaimLeavesNoHalfIndex(t *testing.T) {
	alice, bob := rivals(t)
	alice.beforeCommits(func(try int) {
		switch try {
		case 1: // so it is made in steps
			bob.must(oneMore)
		case 3:
			alice.claimFor("DELETE FROM a")
		}
	})
	alice.fails("55P03", "SET lock_timeout = 1; CREATE INDEX ON a (n)")
	bob.wants("0", "SELECT count(*) FROM pg_index WHERE NOT indisvalid")
}
