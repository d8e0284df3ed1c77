package sqlcmd

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/client/sqlview"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/server"
	"graven/internal/server/reads"
	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
	"graven/internal/wire/errkind"
)

// sqlSession is a session of the vault here. With --server it only reads, and a second one on the server writes.
type sqlSession struct {
	*sql.Session                // nil if the grant allows no proofs
	remote       *target.Remote // nil without --server

	server     *serverSession  // nil if there is none
	noServer   error           // why it could not be opened
	pending    []sql.Statement // see replay
	changed    bool            // the server's transaction has done more than the one here
	unverified bool            // all queries must run on the server
}

// intent is what is known of a session's statements before it begins.
type intent int

const (
	onlyReads           intent = iota
	readsAtDefaultLevel        // in a transaction, whose level a server chooses
	mayWrite
	writes
	loads // writes, and examines the tables here
)

// withSQL opens a session. parameters are for the session on a server, and a reason or a claimed actor among them
// also for that here.
func withSQL(ctx context.Context, a *cli.App, want intent, parameters map[string]string, do func(ctx context.Context, s *sqlSession) error) (err error) {
	if want >= mayWrite {
		end, err := target.Choose(ctx, a)
		if err != nil {
			return err
		}
		defer end()
	}
	s, level := &sqlSession{}, ""
	var users func(context.Context) ([]sql.User, error)
	on := func(l sql.Ledger) (err error) {
		o := sql.Options{Rand: rand.Reader, Now: time.Now, Name: a.Conf.Vault, Users: users, ReadOnly: s.remote != nil && want != loads}
		o.ReadCommitted = o.ReadOnly && level == "read committed"
		db, err := sql.Open(l, o)
		if err != nil {
			return err
		}
		actor := a.Conf.Actor
		if s.server != nil {
			actor = s.server.actor
		}
		if s.Session, err = db.Session(actor); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, s.Close()) }()
		for _, name := range []string{sql.ReasonSetting, sql.ClaimedActorSetting} {
			if value := parameters[name]; value != "" {
				if err := s.Configure(name, value); err != nil {
					return err
				}
			}
		}
		s.Notify = notifier(a)
		return do(ctx, s)
	}
	if !target.Served(a) {
		return target.WithVault(ctx, a, want < mayWrite, func(v *vault.Vault) error {
			if _, isReadLedger := reads.Of(v.Name()); !isReadLedger { // its grants are in another vault
				users = func(context.Context) ([]sql.User, error) { return target.SQLUsers(server.SQLUsers(v, v, time.Now())) }
			}
			return on(target.SignedTables(a, v))
		})
	}
	s.remote, err = target.Dial(ctx, a)
	// A grant on tables alone gets no checkpoints, but may write. A refusal must not turn a script of queries into
	// unverified ones, where nobody reads the note.
	s.unverified = errors.Is(err, base.ErrDenied) && (want == writes || want == mayWrite && cli.IsTerminal(a.In))
	if err != nil && !s.unverified {
		return err
	}
	if want == readsAtDefaultLevel {
		if asked, err := dialSession(ctx, a, parameters); err == nil { // otherwise it is serializable
			level = asked.level
			asked.end()
		}
	} else if want != onlyReads {
		if s.server, s.noServer = dialSession(ctx, a, parameters); s.noServer == nil {
			level = s.server.level
			defer s.server.end()
		} else if want != mayWrite || s.unverified { // otherwise queries still work
			return s.noServer
		}
	}
	if s.unverified {
		return do(ctx, s)
	}
	err = on(&sqlview.Ledger{Client: s.remote.Client, Context: ctx})
	if errors.Is(err, base.ErrDenied) && !errkind.Has(err, errreason.AppendOnly) && !errkind.Has(err, errreason.NeedsReason) {
		return cli.WithHint(err, "Verified queries and loads require the role read. If the vault's policy requires signatures, stop the server and write with --store.")
	}
	return err
}

// notifier returns the printer of a session's notices. Each commit may repeat a warning about protection, so it prints
// those once.
func notifier(a *cli.App) func(severity string, what *sqlstate.Error) {
	printed := map[string]bool{}
	return func(severity string, what *sqlstate.Error) {
		if !printed[what.Message] {
			notify(a, severity, what)
		}
		if what.Code == sqlstate.Warning {
			printed[what.Message] = true
		}
	}
}

func notify(a *cli.App, severity string, what *sqlstate.Error) {
	a.Talk("%s", cli.OneLine(severity+": "+strings.TrimSuffix(what.Error(), " ("+what.Code+")")))
}

// refresh lets the next statement see the server's newest state. Above READ COMMITTED, a transaction stays where it began.
func (s *sqlSession) refresh(ctx context.Context) error {
	if s.remote == nil || !s.SeesNewCommits() && len(s.pending) == 0 {
		return nil
	}
	return s.remote.Refresh(ctx)
}

func (s *sqlSession) inTransaction() bool {
	if s.server != nil {
		return s.server.status != 'I'
	}
	return s.Status() != 'I'
}

// exec runs a statement here that has no rows.
func (s *sqlSession) exec(ctx context.Context, st sql.Statement) error {
	p, err := s.Prepare(st, nil)
	if err != nil {
		return err
	}
	_, err = p.Run(ctx, nil, nil)
	return errors.Join(err, p.Close())
}
