package answertest

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"net"
	"net/http/httptest"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/client"
	"graven/internal/client/sqlview"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/maintenance/scrub"
	"graven/internal/server"
	"graven/internal/sql"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/wire"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/sqlgen"
)

// database is one of those that must agree.
type database struct {
	name    string
	dialect sqlgen.Dialect
	vault   *vault.Vault // nil for PostgreSQL
	conn
}

type conn interface {
	// ask runs the statements of a text, and returns the answer to the last.
	ask(ctx context.Context, st sqlgen.Statement) answer
}

// tuned is a vault with switches and a memory budget of the test's choice.
type tuned struct {
	sql.Vault
	switches *fastpath.Switches
	budget   int64
}

func (l tuned) Switches() *fastpath.Switches { return l.switches }
func (l tuned) Memory() int64                { return l.budget }

// variant says how a database of Graven differs from the others.
type variant struct {
	name          string
	dialect       sqlgen.Dialect
	switches      *fastpath.Switches
	budget        int64
	served        bool
	readCommitted bool
}

func (r *trial) openGraven(v variant) *database {
	store, err := store.Create(r.t.Context(), base.Host{Disk: fsx.NewMem(), Now: time.Now, Rand: rand.Reader, Owner: "a test"}, base.CreateOptions{}, base.Options{}, scrub.New)
	r.must(err)
	r.closers = append(r.closers, store.Close)
	d := &database{name: v.name, dialect: v.dialect}
	d.vault, err = store.Vault(r.t.Context(), "main")
	r.must(err)
	db, err := sql.Open(tuned{sql.Vault{Vault: d.vault}, v.switches, v.budget}, sql.Options{Rand: rand.Reader, Now: time.Now, ReadCommitted: v.readCommitted})
	r.must(err)
	if v.served {
		d.conn = r.serve(store, d.vault, db)
	} else {
		d.conn = r.openSession(db)
	}
	return d
}

// session is one in this process. It keeps its prepared queries, so that one which comes again has its old plan.
type session struct {
	*sql.Session
	prepared map[string]*sql.Prepared
}

func (r *trial) openSession(db *sql.DB) *session {
	s, err := db.Session("alice")
	r.must(err)
	r.closers = append(r.closers, s.Close)
	return &session{s, map[string]*sql.Prepared{}}
}

func (s *session) ask(ctx context.Context, st sqlgen.Statement) (a answer) {
	if p := s.prepared[st.Text]; p != nil {
		return s.run(ctx, p, st.Args)
	}
	list, err := sql.Parse(st.Text)
	if err != nil {
		return answer{err: err}
	}
	for _, parsed := range list {
		p, err := s.Prepare(parsed, nil)
		if err != nil {
			return answer{err: err}
		}
		const mostKept = 30
		if st.Args != nil && !sql.Writes(parsed) && len(s.prepared) < mostKept {
			s.prepared[st.Text] = p
			if s.Status() == 'I' {
				s.run(ctx, p, st.Others) // nothing of this run may show in the next
			}
			return s.run(ctx, p, st.Args)
		}
		a = s.run(ctx, p, st.Args)
		a.err = errors.Join(a.err, p.Close())
		if a.err != nil {
			break
		}
	}
	return a
}

func (s *session) run(ctx context.Context, p *sql.Prepared, texts []*string) (a answer) {
	args := make([]any, len(texts))
	for i, text := range texts {
		if text == nil {
			continue
		}
		args[i], a.err = s.ParseValue(p.Params()[i], *text)
		if a.err != nil {
			return a
		}
	}
	for _, c := range p.Columns() {
		a.types = append(a.types, typeOf(c.Type.OID()))
	}
	_, a.err = p.Run(ctx, args, func(values []any) error {
		row := make([]string, len(values))
		for i, v := range values {
			row[i] = null
			if v != nil {
				row[i] = s.FormatValue(p.Columns()[i].Type, v)
			}
		}
		a.rows = append(a.rows, row)
		return nil
	})
	return a
}

// remote is a connection by PostgreSQL's protocol.
type remote struct{ *pgconn.PgConn }

func (c remote) ask(ctx context.Context, st sqlgen.Statement) (a answer) {
	if st.Args != nil {
		args := make([][]byte, len(st.Args))
		for i, text := range st.Args {
			if text != nil {
				args[i] = []byte(*text)
			}
		}
		return readAnswer(c.ExecParams(ctx, st.Text, args, nil, nil, nil))
	}
	results := c.Exec(ctx, st.Text)
	for results.NextResult() {
		a = readAnswer(results.ResultReader())
	}
	a.err = results.Close()
	return a
}

func readAnswer(r *pgconn.ResultReader) (a answer) {
	for _, f := range r.FieldDescriptions() {
		a.types = append(a.types, typeOf(f.DataTypeOID))
	}
	for r.NextRow() {
		row := make([]string, len(r.Values()))
		for i, v := range r.Values() {
			row[i] = null
			if v != nil {
				row[i] = string(v)
			}
		}
		a.rows = append(a.rows, row)
	}
	_, a.err = r.Close()
	return a
}

// served is a client of a server. Outside transactions it runs queries itself, over rows that the server proves.
type served struct {
	server   remote
	client   *client.Client
	verifier *session
	verified *int // counts those queries
}

func (r *trial) serve(store *store.Store, v *vault.Vault, db *sql.DB) *served {
	const token = "a-token-of-sixteen"
	ctx := r.t.Context()
	handler, err := server.New(store, server.Options{Token: token})
	r.must(err)
	proofs := httptest.NewServer(handler)
	statements := wire.New(wire.Options{
		Enter: func(_ context.Context, _, user, _ string) (*wire.Guest, error) {
			return &wire.Guest{DB: db, Actor: user, May: func(context.Context, sql.Need) error { return nil }}, nil
		},
		Secret: func(string) (string, bool) { return token, true },
		Logger: slog.New(slog.DiscardHandler),
	})
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	r.must(err)
	ended := make(chan error, 1)
	go func() { ended <- statements.Serve(ctx, listener) }()
	r.closers = append(r.closers, func() error {
		err := listener.Close()
		statements.Close()
		proofs.Close()
		return errors.Join(err, <-ended)
	})

	s := &served{verified: &r.verified}
	s.server.PgConn, err = pgconn.Connect(ctx, "postgres://admin:"+token+"@"+listener.Addr().String()+"/main?sslmode=disable")
	r.must(err)
	r.closers = append(r.closers, func() error { return s.server.Close(ctx) })
	s.client, err = client.New(client.Options{URL: proofs.URL, Vault: "main", Token: token, State: client.NoState, VKey: v.VKeys()[0]})
	r.must(err)
	proven, err := sql.Open(&sqlview.Ledger{Client: s.client, Context: ctx}, sql.Options{Rand: rand.Reader, Now: time.Now, ReadOnly: true})
	r.must(err)
	s.verifier = r.openSession(proven)
	return s
}

func (s *served) ask(ctx context.Context, st sqlgen.Statement) answer {
	word, _, _ := strings.Cut(st.Text, " ")
	isQuery := word == "SELECT" || word == "WITH"
	switch {
	case word == "SET":
		return answer{err: errors.Join(s.verifier.ask(ctx, st).err, s.server.ask(ctx, st).err)}
	case !isQuery || s.server.TxStatus() != 'I':
		return s.server.ask(ctx, st)
	}
	if err := s.client.Update(ctx); err != nil {
		return answer{err: err}
	}
	*s.verified++
	return s.verifier.ask(ctx, st)
}
