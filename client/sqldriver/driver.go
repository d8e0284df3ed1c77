package sqldriver

import (
	"context"
	"crypto/rand"
	databasesql "database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"graven/internal/client"
	"graven/internal/client/sqlview"
	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
)

// Options of a database.
type Options struct {
	client.Options
	// Database is where statements go that change something: a connection string of PostgreSQL for the same vault, with
	// the address that graven serve --sql-listen has. Empty: nothing can be changed. If it has no password,
	// each new connection gets that from TokenFunc, and must use TLS unless the host is this machine.
	Database string
}

// New makes a connector for [database/sql.OpenDB]. It asks the server nothing yet.
func New(o Options) (driver.Connector, error) {
	if o.HTTP == nil {
		way := http.DefaultTransport.(*http.Transport).Clone()
		way.MaxIdleConnsPerHost = sqlview.AtOnce
		o.HTTP = &http.Client{Transport: way}
	}
	c := &connector{options: o}
	var err error
	if c.client, err = client.New(o.Options); err != nil {
		return nil, err
	}
	if o.Database != "" {
		conf, err := pgx.ParseConfig(o.Database)
		if err != nil {
			return nil, fmt.Errorf("sqldriver: Database: %w", err)
		}
		conf.RuntimeParams["graven.single_record"] = "on" // a write is proven from its one record
		var hooks []stdlib.OptionOpenDB
		if o.TokenFunc != nil && conf.Password == "" {
			hook, err := tokenAsPassword(conf, o.TokenFunc)
			if err != nil {
				return nil, err
			}
			hooks = append(hooks, stdlib.OptionBeforeConnect(hook))
		}
		c.writes = stdlib.GetConnector(*conf, hooks...)
	}
	return c, nil
}

// Driver makes connectors from a text, for who must name one. [database/sql] knows it as "graven". The text is the
// server's address with the vault as its path, and the other options as its query:
//
//	https://ledger.example:7410/main?vkey=KEY&token=TOKEN&state=FILE&database=postgres%3A%2F%2F…
type Driver struct{}

func init() { databasesql.Register("graven", Driver{}) }

// Open implements [driver.Driver].
func (d Driver) Open(name string) (driver.Conn, error) {
	c, err := d.OpenConnector(name)
	if err != nil {
		return nil, err
	}
	return c.Connect(context.Background())
}

// OpenConnector implements [driver.DriverContext].
func (Driver) OpenConnector(name string) (driver.Connector, error) {
	u, err := url.Parse(name)
	if err != nil || len(u.Path) < 2 {
		return nil, errors.New("sqldriver: expected a data source name such as https://host:7410/vault?vkey=KEY&token=TOKEN")
	}
	q := u.Query()
	for field := range q {
		if !slices.Contains([]string{"vkey", "token", "state", "database"}, field) {
			return nil, fmt.Errorf("sqldriver: unknown option %q: expected vkey, token, state or database", field)
		}
	}
	prefix, vault := path.Split(u.EscapedPath()) // the prefix is that of a proxy or a tenant
	return New(Options{
		Options:  client.Options{URL: u.Scheme + "://" + u.Host + prefix, Vault: vault, VKey: q.Get("vkey"), Token: q.Get("token"), State: q.Get("state")},
		Database: q.Get("database"),
	})
}

type connector struct {
	options Options
	client  *client.Client
	writes  driver.Connector // nil: nothing can be changed
}

// Driver implements [driver.Connector].
func (c *connector) Driver() driver.Driver { return Driver{} }

// Connect implements [driver.Connector].
func (c *connector) Connect(ctx context.Context) (driver.Conn, error) {
	one := &conn{connector: c, ledger: &sqlview.Ledger{Client: c.client, Context: ctx}, settings: map[string]string{}, tables: map[string][]byte{}}
	db, err := sql.Open(one.ledger, sql.Options{Rand: chance{one}, Now: one.now, Name: c.options.Vault, ReadOnly: true})
	if err != nil {
		return nil, err
	}
	one.session, err = db.Session("")
	return one, err
}

// conn is a session here, and one at the server as soon as something is to be changed.
type conn struct {
	*connector
	ledger   *sqlview.Ledger
	session  *sql.Session
	settings map[string]string // the last SET of each name, which a writer that comes later has to hear of
	busy     bool              // rows are being read

	writer  *stdlib.Conn      // nil: there was nothing to change
	written uint64            // the record that the writer committed last; 0: none
	tables  map[string][]byte // what the keys of rows began with, by the names of tables, when they were changed last

	tx     *tx  // the transaction that may write; nil: none was begun. One that only reads is the session's alone
	byHand bool // the transaction was begun by a BEGIN in SQL, so a COMMIT in SQL ends it
}

// now is the time of statements here. In a transaction that may write it is the server's: both sides read by it.
func (c *conn) now() time.Time {
	if c.tx != nil {
		return c.tx.began
	}
	return time.Now()
}

// chance gives random bytes to statements here.
type chance struct{ conn *conn }

func (r chance) Read(p []byte) (int, error) {
	if r.conn.tx != nil {
		return 0, sqlstate.New(sqlstate.FeatureNotSupported, "a query with random values cannot be verified in a read-write transaction, because the server and the client would read different rows; run the query before the transaction, or in a read-only one")
	}
	return rand.Read(p)
}

// Close implements [driver.Conn]. A transaction that was not committed never happened.
func (c *conn) Close() error { return errors.Join(c.session.Close(), c.hangUp()) }

// hangUp ends the connection for changes.
func (c *conn) hangUp() (err error) {
	if c.writer != nil {
		err = c.writer.Close()
	}
	c.writer, c.written = nil, 0
	return err
}

// open reports whether there is a transaction.
func (c *conn) open() bool { return c.tx != nil || c.session.Status() != 'I' }

// IsValid implements [driver.Validator]: a connection goes back to the pool without a transaction, or not at all.
func (c *conn) IsValid() bool { return !c.open() && (c.writer == nil || !c.writer.Conn().IsClosed()) }

// ResetSession implements [driver.SessionResetter].
func (c *conn) ResetSession(ctx context.Context) error {
	switch {
	case c.open(), c.busy:
		return driver.ErrBadConn
	case c.writer != nil:
		return c.writer.ResetSession(ctx)
	}
	return nil
}

// Ping implements [driver.Pinger].
func (c *conn) Ping(ctx context.Context) error { return c.client.Update(ctx) }

// CheckNamedValue implements [driver.NamedValueChecker]: pgx's codecs know what to make of a value.
func (c *conn) CheckNamedValue(*driver.NamedValue) error { return nil }

// checkWriter refuses a new connection to a server that lacks records which the client knows. Once is enough,
// because a server cannot return to an older copy of its store and keep its connections.
func (c *conn) checkWriter(ctx context.Context) error {
	if err := c.client.CheckWrite(ctx); err != nil {
		return err
	}
	known, _ := c.client.Checkpoint()
	var position uint64 // the SQL address may lead to another server; a node catches up before it answers
	var text string
	err := c.writer.Conn().QueryRow(ctx, "SHOW graven.position", pgx.QueryExecModeSimpleProtocol).Scan(&text)
	if err == nil {
		position, err = strconv.ParseUint(text, 10, 64)
	}
	if err == nil && position+1 < known.Size {
		err = fmt.Errorf("%w: the SQL server is at record %d, but this client knows of %d records", client.ErrLie, position, known.Size)
	}
	return err
}

// dial makes the connection for changes.
func (c *conn) dial(ctx context.Context) error {
	if c.writer != nil {
		return nil
	}
	if c.writes == nil {
		return errors.New("sqldriver: this connection is read-only; set Options.Database to write")
	}
	w, err := c.writes.Connect(ctx)
	if err != nil {
		return err
	}
	c.writer = w.(*stdlib.Conn)
	if err := c.checkWriter(ctx); err != nil {
		return errors.Join(err, c.hangUp())
	}
	for _, set := range c.settings {
		if _, err := c.writer.Conn().Exec(ctx, set); err != nil {
			return errors.Join(err, c.hangUp())
		}
	}
	return nil
}
