package wire

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"graven/internal/engine/vault"
	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
)

// overtaken is a vault at which something happens right before each commit of alice.
type overtaken struct {
	sql.Vault
	before func()
}

func (o overtaken) Commit(ctx context.Context, tx *vault.Tx) (*vault.Receipt, error) {
	if tx.Actor == "alice" {
		o.before()
	}
	return o.Vault.Commit(ctx, tx)
}

// TestWaitForAClaim commits in every way while a statement that keeps losing goes first: a timeout ends the wait, with
// its code, and nothing is written.
func TestWaitForAClaim(t *testing.T) {
	const insert = "INSERT INTO a VALUES (1)"
	ctx := t.Context()
	trying, goOn := make(chan bool), make(chan bool)
	db := openDB(t, func(v sql.Vault) sql.Ledger {
		return overtaken{v, func() {
			select {
			case trying <- true:
				<-goOn
			case <-goOn:
			}
		}}
	})
	address, _ := listenWith(t, db, Options{})
	bob := connect(t, address, "bob", "x")
	exec := func(text string) error {
		_, err := bob.Exec(ctx, text)
		return err
	}
	asJSON := func(actor, text string, within time.Duration) error {
		ctx, end := context.WithTimeout(ctx, within)
		defer end()
		_, _, err := AnswerJSON(ctx, db, actor, func(context.Context, sql.Need) error { return nil }, anyRoom, []byte(`{"sql": "`+text+`"}`))
		return err
	}
	if err := exec("CREATE TABLE a (n int); SET lock_timeout = 1;" + insert); err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() {
		defer close(trying)
		done <- asJSON("alice", "DELETE FROM a RETURNING n", time.Minute)
	}()
	for <-trying && exec(insert) == nil {
		goOn <- true
	}

	if err := exec("SET lock_timeout = 0; SET statement_timeout = 100"); err != nil {
		t.Error(err)
	}
	_, copied := bob.PgConn().CopyFrom(ctx, strings.NewReader("1\n"), "COPY a FROM STDIN")
	for way, code := range map[string]string{
		"a statement": codeOf(exec(insert)),
		"two":         codeOf(exec(insert + ";" + insert)),
		"a batch":     codeOf(bob.SendBatch(ctx, &pgx.Batch{QueuedQueries: []*pgx.QueuedQuery{{SQL: insert}, {SQL: insert}}}).Close()),
		"COPY":        codeOf(copied),
		"JSON":        sqlstate.Of(asJSON("bob", insert+" RETURNING n", 100*time.Millisecond)),
	} {
		if code != sqlstate.Canceled {
			t.Errorf("%s ends with code %q, wanted %s", way, code, sqlstate.Canceled)
		}
	}
	close(goOn)
	if err := <-done; err != nil {
		t.Error(err)
	}
	var left int
	if err := connect(t, address, "carol", "x").QueryRow(ctx, "SELECT count(*) FROM a").Scan(&left); err != nil || left > 0 {
		t.Errorf("%d rows are left, %v", left, err)
	}
}
