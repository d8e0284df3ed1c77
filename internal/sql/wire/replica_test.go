package wire

import (
	"context"
	"crypto/rand"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"graven/internal/engine/base"
	"graven/internal/sql"
)

// connectToReplica connects to a database whose guard needs a live context, and fails while cutOff is set.
func connectToReplica(t *testing.T, cutOff *atomic.Bool) *pgx.Conn {
	var ledger sql.Ledger
	openDB(t, func(v sql.Vault) sql.Ledger { ledger = v; return v })
	db, err := sql.Open(ledger, sql.Options{Rand: rand.Reader, Now: time.Now, ReadCommitted: true})
	if err != nil {
		t.Fatal(err)
	}
	address, _ := listenWith(t, db, Options{Enter: func(_ context.Context, _, user, _ string) (*Guest, error) {
		return &Guest{DB: db, Actor: user, May: func(ctx context.Context, _ sql.Need) error {
			if cutOff.Load() {
				return base.ErrBusy
			}
			return ctx.Err()
		}}, nil
	}})
	return connect(t, address, "admin", secret)
}

func TestRefusedCommitEndsTransaction(t *testing.T) {
	t.Parallel()
	var cutOff atomic.Bool
	c := connectToReplica(t, &cutOff).PgConn()
	for protocol, send := range map[string]func(string) error{
		"simple":   func(text string) error { return c.Exec(t.Context(), text).Close() },
		"extended": func(text string) error { return c.ExecParams(t.Context(), text, nil, nil, nil, nil).Read().Err },
	} {
		for _, end := range []string{"COMMIT", "COMMIT AND CHAIN", "ROLLBACK"} {
			cutOff.Store(false)
			for _, text := range []string{"BEGIN", "CREATE TABLE t (id int)", "SAVEPOINT s"} {
				if err := send(text); err != nil {
					t.Fatalf("%s, %s: %v", protocol, text, err)
				}
			}
			cutOff.Store(true)
			if err := send(end); codeOf(err) != "57P03" || c.TxStatus() != 'I' {
				t.Fatalf("%s, %s: status %c after %v", protocol, end, c.TxStatus(), err)
			}
		}
	}
}

func TestLockingQueryOnReplica(t *testing.T) {
	t.Parallel()
	c := connectToReplica(t, new(atomic.Bool))
	if _, err := c.Exec(t.Context(), "CREATE TABLE t (id int); SELECT * FROM t FOR UPDATE"); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Exec(t.Context(), "SELECT * FROM t WHERE id = $1 FOR SHARE", 1); err != nil {
		t.Fatal(err)
	}
}
