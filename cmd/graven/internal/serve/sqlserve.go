package serve

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/netutil"

	"graven/cmd/graven/internal/target"
	"graven/internal/cluster"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/server"
	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/wire"
	"graven/internal/wire/errkind"
)

// sqlAdmin is the user of SQL whose password is the server's own token.
const sqlAdmin = "admin"

// databases are the vaults of a server as databases. Each is made when somebody asks for it first.
type databases struct {
	server  *server.Server
	url     string // of the server, as others reach it
	log     *slog.Logger
	timeout time.Duration // of statements; 0: none

	readCommitted bool          // see sql.Options
	cluster       *cluster.Node // nil on a single server

	mu   sync.Mutex
	open map[string]*database // guarded by mu: by vault
}

// database is a vault for SQL. A cluster may make its replica here anew, so each statement brings the present one.
type database struct {
	*sql.DB
	server *server.Server
	vault  atomic.Pointer[vault.Vault]
}

// View implements [sql.Ledger].
func (d *database) View() sql.View { return sql.Vault{Vault: d.vault.Load()}.View() }

// Commit implements [sql.Ledger].
func (d *database) Commit(ctx context.Context, tx *vault.Tx) (*vault.Receipt, error) {
	if err := wire.MayWrite(context.WithValue(ctx, committing{}, true)); err != nil {
		return nil, err
	}
	return d.server.CommitTables(ctx, d.vault.Load(), tx)
}

// committing is the context key that marks the check of rights just before a commit.
type committing struct{}

// catchUp brings a node's replica up to date for a statement. A commit reads nothing, so it only needs grants that are
// as recent as those of any other write.
func (ds *databases) catchUp(ctx context.Context, vault string) error {
	var age time.Duration
	if ctx.Value(committing{}) != nil {
		age = time.Second
	}
	return ds.server.CatchUp(ctx, vault, age)
}

// confirm waits for the vault's witnesses, where receipts do.
func (d *database) confirm(ctx context.Context, seq uint64) error {
	_, err := d.server.Witnessed(ctx, d.vault.Load(), seq, 0)
	return err
}

func (d *database) users(ctx context.Context) ([]sql.User, error) {
	return target.SQLUsers(d.server.SQLUsers(ctx, d.vault.Load()))
}

// Status is for pg_database_size.
func (d *database) Status() vault.Status { return d.vault.Load().Status() }

// StageBytes implements [sql.Ledger].
func (d *database) StageBytes(ctx context.Context, b []byte, class string) (vault.Content, error) {
	return d.vault.Load().StageBytes(ctx, b, class)
}

// Await implements [sql.Ledger].
func (d *database) Await(ctx context.Context, seq uint64) error {
	return sql.Vault{Vault: d.vault.Load()}.Await(ctx, seq)
}

// enter lets a user of SQL into a vault. His password is a token, as it would be in a request.
func (ds *databases) enter(ctx context.Context, name, user, password string) (*wire.Guest, error) {
	return ds.login(ctx, name, user, func() (*server.Guest, error) { return ds.server.Guest(ctx, name, password) })
}

// enterAs is enter for a user whose ID token the tenant gateway has verified.
func (ds *databases) enterAs(ctx context.Context, name, user, credential string) (*wire.Guest, error) {
	return ds.login(ctx, name, user, func() (*server.Guest, error) { return ds.server.GatewayGuest(ctx, name, credential) })
}

// login connects the guest that identify finds. The vault, or the grant, may have been made through another node just now.
func (ds *databases) login(ctx context.Context, name, user string, identify func() (*server.Guest, error)) (*wire.Guest, error) {
	if err := ds.catchUp(ctx, name); err != nil {
		return nil, sqlstate.New(cannotConnectNow, "the database is not available on this node now; try again, or connect to another node")
	}
	guest, err := identify()
	if err != nil {
		return nil, loginError(user, err)
	}
	return ds.connect(ctx, guest)
}

// connect opens the database of a guest who has logged in.
func (ds *databases) connect(ctx context.Context, guest *server.Guest) (*wire.Guest, error) {
	db, actor, may, err := ds.admit(ctx, guest)
	if err != nil {
		return nil, errors.Join(err, guest.Show(ctx, func() server.Shown {
			return server.Shown{Query: "connect", Outcome: sqlstate.Of(err)}
		}))
	}
	return &wire.Guest{DB: db, Actor: actor, May: may, Reads: guest.Reads, Bind: guest.Bind, Idle: guest.Idle, Pace: guest.Pace, Ended: guest.Ended, Shown: func(ctx context.Context, what func() wire.Shown) error {
		return guest.Show(ctx, func() server.Shown { return server.Shown(what()) })
	}}, nil
}

// identifyWith lets the tenant gateway verify the ID tokens that SQL clients give as passwords. It returns nil without a provider.
func identifyWith(provider *server.OIDC) func(context.Context, string) (string, error) {
	if provider == nil {
		return nil
	}
	return func(ctx context.Context, password string) (string, error) {
		credential, err := server.GatewayTokenCredential(ctx, password, provider)
		if err != nil {
			return "", loginError("", err)
		}
		return credential, nil
	}
}

// cannotConnectNow is PostgreSQL's code for a login that may succeed later.
const cannotConnectNow = "57P03"

// loginError tells a password that is wrong from one that cannot be checked at the moment.
func loginError(user string, err error) error {
	if errors.Is(err, base.ErrBusy) {
		return sqlstate.New(cannotConnectNow, "%v", err)
	}
	return wrongPassword(user)
}

func wrongPassword(user string) error {
	return sqlstate.New(sqlstate.BadPassword, "password authentication failed for user %q: the password must be an access token for this server", user)
}

// answer runs SQL that comes over HTTP.
func (ds *databases) answer(ctx context.Context, guest *server.Guest, body []byte) (any, error) {
	db, actor, may, err := ds.admit(ctx, guest)
	if err != nil {
		return nil, err
	}
	if ds.timeout > 0 {
		var end context.CancelFunc
		ctx, end = context.WithTimeout(ctx, ds.timeout)
		defer end()
	}
	bound, stop := guest.Bind(ctx)
	defer stop()
	answer, parts, err := wire.AnswerJSON(bound, db, actor, may, guest.Keep, body)
	guest.RecordAs(func(yield func(server.Shown) bool) {
		parts(func(part wire.Shown) bool { return yield(server.Shown(part)) })
	})
	if err != nil && bound.Err() != nil && ctx.Err() == nil && sqlstate.Of(err) != sqlstate.Unknown {
		return nil, context.Cause(bound) // the credential has expired
	}
	return answer, err
}

// database returns the database of a vault, and opens it if necessary.
func (ds *databases) database(name string, v *vault.Vault) (d *database, err error) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if d = ds.open[name]; d != nil {
		return d, nil
	}
	d = &database{server: ds.server}
	d.vault.Store(v)
	o := sql.Options{Rand: rand.Reader, Now: time.Now, Name: name, ReadCommitted: ds.readCommitted, Confirm: d.confirm, Users: d.users, ProofURL: func(query string) string {
		return ds.url + "/sql/" + url.PathEscape(name) + "/proof?" + url.Values{"query": {query}}.Encode()
	}}
	if ds.cluster != nil {
		o.Node, o.Cluster = ds.cluster.Place, replicatedDatabase{d, ds.cluster, name}
	}
	if d.DB, err = sql.Open(d, o); err == nil {
		ds.open[name] = d
	}
	return d, err
}

// admit opens the database that a guest wants. may is asked before each statement.
func (ds *databases) admit(ctx context.Context, guest *server.Guest) (db *sql.DB, actor string, may func(context.Context, sql.Need) error, err error) {
	name := guest.Vault()
	v, actor, _, err := guest.EnterTables(ctx, false)
	if errors.Is(err, errkind.ErrElsewhere) {
		return nil, "", nil, &sqlstate.Error{Code: errkind.ElsewhereState, Message: err.Error(), Cause: err}
	}
	if errors.Is(err, base.ErrNoVault) {
		return nil, "", nil, sqlstate.New(sqlstate.NoDatabase, "database %q does not exist: a database is a vault of this server", name)
	}
	if errors.Is(err, base.ErrBusy) {
		return nil, "", nil, sqlstate.New(cannotConnectNow, "%v", err)
	}
	if err != nil {
		return nil, "", nil, sqlstate.New(sqlstate.BadAuthorization, "%v", err)
	}
	d, err := ds.database(name, v)
	if err != nil {
		return nil, "", nil, err
	}
	return d.DB, actor, func(ctx context.Context, what sql.Need) error {
		if what == sql.ToWrite || what == sql.ToManage { // whatever the request demands, a change needs recent grants
			if err := ds.server.CatchUp(ctx, name, time.Second); err != nil {
				return err
			}
		}
		switch what {
		case sql.ToAudit:
			return guest.Audit(ctx)
		case sql.ToMonitor, sql.ToManage:
			return guest.Oversee(ctx, what == sql.ToManage)
		}
		if err := ds.catchUp(ctx, name); err != nil {
			return err
		}
		v, _, limits, err := guest.EnterTables(ctx, what == sql.ToWrite)
		if err != nil {
			return err
		}
		if d.vault.Store(v); limits != nil {
			return target.Restriction(limits)
		}
		return nil
	}, nil
}

// serve answers clients of PostgreSQL until end is called.
func (ds *databases) serve(ctx context.Context, l net.Listener, token string, secure *tls.Config, led bool) (end func()) {
	o := wire.Options{
		Enter: ds.enter, EnterAs: ds.enterAs, TLS: secure, Led: led, Secret: func(user string) (string, bool) { return token, user == sqlAdmin },
		Logger: ds.log, Timeout: ds.timeout,
	}
	if ds.cluster == nil {
		return answerSQL(ctx, l, o)
	}
	o.CancelElsewhere = ds.cancelAtPeers
	w := wire.New(o)
	ds.cluster.RegisterService(cancelService, serveCancels(w))
	return answerWith(ctx, l, w)
}

// sessions returns [server.Options.SQLSession].
func (ds *databases) sessions() func(context.Context, *server.Guest, net.Conn) {
	w := wire.New(wire.Options{Logger: ds.log, Timeout: ds.timeout})
	return func(ctx context.Context, guest *server.Guest, conn net.Conn) {
		w.ServeTunnel(ctx, conn, guest.Vault(), func() (*wire.Guest, error) {
			return ds.login(ctx, guest.Vault(), "", func() (*server.Guest, error) { return guest, nil })
		})
	}
}

// answerSQL answers clients of PostgreSQL until end is called.
func answerSQL(ctx context.Context, l net.Listener, o wire.Options) (end func()) {
	return answerWith(ctx, l, wire.New(o))
}

//safeguard:certificates the listener itself outlasts all errors
func answerWith(ctx context.Context, l net.Listener, w *wire.Server) (end func()) {
	l = netutil.LimitListener(l, maxConnections()/2) // requests have as many again, and more
	go func() { _ = w.Serve(ctx, l) }()              // until the listener is closed
	return func() {
		_ = l.Close()
		w.Close()
	}
}
