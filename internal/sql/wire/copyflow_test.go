package wire

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/engine/vault"
	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
	"graven/internal/testkit/tally"
)

// stalled is a ledger whose commits wait for a value from gate, or for the end of their statement.
type stalled struct {
	sql.Vault
	entered chan struct{}
	gate    chan struct{}
}

func (s stalled) Commit(ctx context.Context, tx *vault.Tx) (*vault.Receipt, error) {
	select {
	case s.entered <- struct{}{}:
	default:
	}
	select {
	case <-s.gate:
		return s.Vault.Commit(ctx, tx)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// TestCopyBackPressure has a client that sends far more than the server may hold while a commit is stuck.
func TestCopyBackPressure(t *testing.T) {
	tally.FromCI(t)
	for _, ending := range []string{"resumes", "is cancelled", "vanishes"} {
		t.Run(ending, func(t *testing.T) {
			t.Parallel()
			ledger := stalled{entered: make(chan struct{}, 1), gate: make(chan struct{}, 1)}
			db := openDB(t, func(v sql.Vault) sql.Ledger { ledger.Vault = v; return ledger })
			address, server := listenWith(t, db, Options{Memory: 8 << 20})
			c := connect(t, address, "admin", secret)
			ledger.gate <- struct{}{}
			for _, text := range []string{"CREATE TABLE a (n int)", "SET graven.copy_in_parts = on"} {
				if _, err := c.Exec(t.Context(), text); err != nil {
					t.Fatal(err)
				}
			}
			<-ledger.entered
			const rows = 400
			var tag pgconn.CommandTag
			done := make(chan error, 1)
			go func() {
				var err error
				data := strings.NewReader(strings.Repeat("1"+strings.Repeat(" ", 100_000)+"\n", rows))
				tag, err = c.PgConn().CopyFrom(t.Context(), data, "COPY a FROM STDIN")
				done <- err
			}()
			<-ledger.entered
			held := func() int {
				server.mu.Lock()
				defer server.mu.Unlock()
				return server.bytes
			}
			for tries := 0; held() < copyAhead; tries++ {
				if time.Sleep(10 * time.Millisecond); tries > 6000 {
					t.Fatal("the server does not read ahead")
				}
			}
			switch ending {
			case "resumes":
				close(ledger.gate)
				if err := <-done; err != nil || tag.RowsAffected() != rows {
					t.Errorf("%v, %v", tag, err)
				}
				wantRows(t, c, rows)
			case "is cancelled":
				if err := c.PgConn().CancelRequest(t.Context()); err != nil {
					t.Fatal(err)
				}
				if err := <-done; codeOf(err) != sqlstate.Canceled {
					t.Error(err)
				}
				wantRows(t, c, 0)
			case "vanishes":
				raw := c.PgConn().Conn().(*net.TCPConn)
				_ = raw.SetLinger(0)
				_ = raw.Close()
				<-done
				gone(t, server)
			}
		})
	}
}
