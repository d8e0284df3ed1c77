package wire

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
)

func mayAll(context.Context, sql.Need) error { return nil }

func TestConnectionEndsAtExpiry(t *testing.T) {
	db := newDB(t)
	expiries, asked := make(chan context.CancelCauseFunc, 1), make(chan struct{}, 1)
	address, _ := listenWith(t, db, Options{Enter: func(_ context.Context, _, user, _ string) (*Guest, error) {
		may := func(context.Context, sql.Need) error {
			select {
			case asked <- struct{}{}:
			default:
			}
			return nil
		}
		return &Guest{DB: db, Actor: user, May: may, Bind: func(ctx context.Context) (context.Context, func()) {
			ctx, cancel := context.WithCancelCause(ctx)
			expiries <- cancel
			return ctx, func() { cancel(nil) }
		}}, nil
	}})
	for state, wait := range map[string]func(*pgx.Conn) error{
		"idle": func(c *pgx.Conn) error {
			asked <- struct{}{}
			return c.PgConn().WaitForNotification(t.Context())
		},
		"running": func(c *pgx.Conn) error {
			return c.PgConn().Exec(t.Context(), "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2000000000) SELECT count(*) FROM n").Close()
		},
	} {
		c := connect(t, address, "ann", "a token")
		select {
		case <-asked:
		default:
		}
		go func() {
			<-asked
			(<-expiries)(errors.New("the token expired"))
		}()
		err := wait(c)
		if e, ok := errors.AsType[*pgconn.PgError](err); !ok || e.Severity != "FATAL" || e.Code != sqlstate.BadAuthorization || !strings.Contains(e.Message, "the token expired") {
			t.Errorf("%s: %v", state, err)
		}
	}
}

// The server with the database gets the credential instead of an ID token, and a client cannot claim one.
func TestGatewayIdentifies(t *testing.T) {
	db := newDB(t)
	accept := func(want string) func(context.Context, string, string, string) (*Guest, error) {
		return func(_ context.Context, _, user, got string) (*Guest, error) {
			if got != want {
				return nil, sqlstate.New(sqlstate.BadPassword, "wrong password")
			}
			return &Guest{DB: db, Actor: user, May: mayAll}, nil
		}
	}
	worker, _ := listenWith(t, db, Options{Led: true, Enter: accept("plain"), EnterAs: accept("oidc:ann")})
	alone, _ := listenWith(t, db, Options{Enter: accept("plain"), EnterAs: accept("oidc:ann")})
	gate, _ := listenWith(t, db, Options{
		Identify: func(_ context.Context, password string) (string, error) {
			return map[string]string{"a.b.c": "oidc:ann"}[password], nil
		},
		Elsewhere: func(context.Context, string) (net.Conn, string, error) {
			c, err := net.Dial("tcp", worker)
			return c, "main", err
		},
	})
	for _, c := range []struct {
		address, password string
		valid             bool
	}{{gate, "a.b.c", true}, {gate, "plain", true}, {gate, "oidc:ann", false}, {gate, "", false}, {alone, "wrong", false}} {
		config, err := pgx.ParseConfig("postgres://ann@" + c.address + "/main?sslmode=disable")
		if err != nil {
			t.Fatal(err)
		}
		config.Password = c.password
		config.RuntimeParams[credentialParameter], config.RuntimeParams[passwordParameter] = "oidc:ann", "plain"
		conn, err := pgx.ConnectConfig(t.Context(), config)
		if (err == nil) != c.valid {
			t.Errorf("password %q: %v", c.password, err)
		}
		if err == nil {
			_ = conn.Close(t.Context())
		}
	}
}
