package ingest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strconv"
	"sync/atomic"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/local"
	"graven/internal/sql"
)

// refusing is a vault that refuses one commit.
type refusing struct {
	sql.Vault
	countdown atomic.Int64
}

func (r *refusing) Commit(ctx context.Context, tx *vault.Tx) (*vault.Receipt, error) {
	if r.countdown.Add(-1) == 0 {
		return nil, base.ErrFull
	}
	return r.Vault.Commit(ctx, tx)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newDB(t *testing.T) (*DB, *refusing) {
	store, err := local.Create(t.Context(), t.TempDir(), base.CreateOptions{}, base.Options{})
	must(t, err)
	t.Cleanup(func() { must(t, store.Close()) })
	v, err := store.Vault(t.Context(), "main")
	must(t, err)
	ledger := &refusing{Vault: sql.Vault{Vault: v}}
	db, err := Local(ledger, "main", "")
	must(t, err)
	t.Cleanup(func() { must(t, db.Close()) })
	_, err = db.Commit(t.Context(), Transaction{
		{SQL: "CREATE TABLE place (id int PRIMARY KEY, n int)"},
		{SQL: "INSERT INTO place VALUES (1, 0)"},
		{SQL: "CREATE TABLE t (id int PRIMARY KEY, v int)"},
		{SQL: "CREATE INDEX ON t (v)"},
	})
	must(t, err)
	return db, ledger
}

// randomTransactions write few keys, so that they come and go within and between transactions.
func randomTransactions(seed uint64, n int) (list []Transaction) {
	r := rand.New(rand.NewPCG(seed, 1))
	for i := range n {
		tx := Transaction{{SQL: "UPDATE place SET n = n + 1 WHERE id = 1 AND n = $1", Args: Texts(strconv.Itoa(i)), One: true}}
		for range r.IntN(4) {
			text := []string{
				"INSERT INTO t VALUES ($1, 0) ON CONFLICT DO NOTHING", "UPDATE t SET v = 1 - v WHERE id = $1", "DELETE FROM t WHERE id = $1",
			}[r.IntN(3)]
			if r.IntN(25) == 0 { // a range cannot be part of a series
				text = "UPDATE t SET v = v + 2 WHERE id > $1"
			}
			tx = append(tx, Statement{SQL: text, Args: Texts(strconv.Itoa(r.IntN(3)))})
		}
		list = append(list, tx)
	}
	return list
}

// versions returns all versions of all rows, each with the number of its transaction.
func versions(t *testing.T, db *DB) [][]*string {
	rows, err := db.Rows(t.Context(), `SELECT p.n, h.id, h.v, h.operation, graven_check('t') FROM graven.place_history p LEFT JOIN graven.t_history h USING (seq) ORDER BY 1, 2`)
	must(t, err)
	return rows
}

func TestSeriesEqualsSingleCommits(t *testing.T) {
	list := randomTransactions(1, 80)
	single, _ := newDB(t)
	for _, tx := range list {
		_, err := single.Commit(t.Context(), tx)
		must(t, err)
	}
	series, _ := newDB(t)
	_, err := series.Commit(t.Context(), list...)
	must(t, err)
	if got, expected := versions(t, series), versions(t, single); len(got) <= len(list) || !reflect.DeepEqual(got, expected) {
		t.Errorf("the series has %d versions, and single commits have %d, or they differ", len(got), len(expected))
	}
}

func TestNothingCommitsAfterAFailure(t *testing.T) {
	for _, cause := range []error{base.ErrFull, ErrNoRow} {
		db, ledger := newDB(t)
		var list []Transaction
		for i := range 10 {
			list = append(list, Transaction{
				{SQL: "UPDATE place SET n = n + 1 WHERE id = 1"},
				{SQL: "INSERT INTO t VALUES ($1, 0)", Args: Texts(strconv.Itoa(i))},
			})
		}
		if cause == ErrNoRow {
			list[3][1] = Statement{SQL: "DELETE FROM t WHERE id = 99", One: true}
		} else {
			ledger.countdown.Store(4)
		}
		done, err := db.Commit(t.Context(), list...)
		rows, read := db.Rows(t.Context(), "SELECT n || ' ' || (SELECT count(*) FROM t) FROM place")
		if must(t, read); done != 3 || !errors.Is(err, cause) || *rows[0][0] != "3 3" {
			t.Errorf("%v: %d are done with error %v, and the position and the rows are %s", cause, done, err, *rows[0][0])
		}
	}
}

func TestScript(t *testing.T) {
	const insert = `INSERT INTO "a$1" VALUES ($1, $2)`
	got := script(Transaction{
		{SQL: insert, Args: []*string{new("it's $2"), nil}},
		{SQL: insert, Args: Texts("b", `\`)},
		{SQL: "DELETE FROM t WHERE a = '$1' AND b = $1", Args: Texts("c"), One: true},
	})
	expected := fmt.Sprint(`INSERT INTO "a$1" VALUES ('it''s $2', NULL), ('b', '\');`, "\n",
		`WITH graven_changed AS (DELETE FROM t WHERE a = '$1' AND b = 'c' RETURNING 1) SELECT 1 / count(*) FROM graven_changed`)
	if got != expected {
		t.Errorf("got\n%s\nexpected\n%s", got, expected)
	}
}
