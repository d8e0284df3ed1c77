package sqlcmd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"strconv"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/wire"
	"graven/internal/wire/errkind"
)

// serverSession is an SQL session on the server. Its answers are not proven. It never reconnects, and never repeats
// a statement.
type serverSession struct {
	a      *cli.App
	notify func(severity string, what *sqlstate.Error)
	stream io.Writer
	in     *pgproto3.Frontend
	close  context.CancelCauseFunc
	alive  context.Context
	actor  string // the name that the server gives the caller
	level  string // its default_transaction_isolation at the start; empty if the server does not report it
	status byte   // as of [sql.Session.Status]

	line   int // where the last COPY failed
	column string
}

// dialSession opens a session with startup parameters. It outlives ctx, so that a load can finish its commit.
func dialSession(ctx context.Context, a *cli.App, parameters map[string]string) (*serverSession, error) {
	o, err := target.SQLOptions(a)
	if err != nil {
		return nil, err
	}
	s := &serverSession{a: a, notify: notifier(a)}
	s.alive, s.close = context.WithCancelCause(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, func() { s.close(nil) })()
	stream, err := client.DialSQL(s.alive, o)
	if err != nil {
		s.close(nil)
		return nil, target.Answered(err)
	}
	s.stream, s.in = stream, pgproto3.NewFrontend(stream, nil)
	s.in.SetMaxBodyLen(1 << 30)
	purpose, reference := target.ReadReasons(a)
	all := map[string]string{"user": "graven", "graven.purpose": purpose, "graven.case": reference}
	maps.Copy(all, parameters)
	maps.DeleteFunc(all, func(_, value string) bool { return value == "" })
	if _, err := s.exchange(ctx, request{}, &pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersion30, Parameters: all}); err != nil {
		s.close(nil)
		return nil, err
	}
	return s, nil
}

// end lets the server finish its response, because proxies log one that is cut off.
func (s *serverSession) end() {
	defer s.close(nil)
	defer time.AfterFunc(time.Second, func() { s.close(nil) }).Stop()
	s.send(&pgproto3.Terminate{})
	_, _ = s.in.Receive()
}

// request says what to do with the answer to a statement. The zero value discards all but the tag and the notices.
type request struct {
	commits bool                                // if its answer is lost, the outcome is unknown
	quiet   bool                                // discard notices too
	data    io.Reader                           // for COPY FROM
	give    func(pgproto3.BackendMessage) error // gets columns, rows, and the data of COPY TO
}

func (s *serverSession) run(ctx context.Context, text string, r request) (tag string, err error) {
	return s.exchange(ctx, r, &pgproto3.Query{String: text})
}

// send ends the session if it fails, so that the reader does not wait.
func (s *serverSession) send(messages ...pgproto3.FrontendMessage) {
	out := pgproto3.NewFrontend(nil, s.stream)
	for _, m := range messages {
		out.Send(m)
	}
	if err := out.Flush(); err != nil {
		s.close(err)
	}
}

// exchange sends messages, and reads until the server is ready again. Cancelling ctx ends the session.
func (s *serverSession) exchange(ctx context.Context, r request, messages ...pgproto3.FrontendMessage) (tag string, failed error) {
	if s.line, s.column = 0, ""; s.alive.Err() != nil {
		return "", s.lost(ctx, nil, false)
	}
	defer context.AfterFunc(ctx, func() { s.close(nil) })()
	var sender sync.WaitGroup
	var unreadable error
	sending, stop := context.WithCancel(s.alive)
	defer func() {
		stop()
		sender.Wait()
		failed = cmp.Or(unreadable, failed)
	}()
	for s.send(messages...); ; {
		m, err := s.in.Receive()
		if err != nil {
			return "", s.lost(ctx, err, r.commits)
		}
		switch m := m.(type) {
		case *pgproto3.ReadyForQuery:
			s.status = m.TxStatus
			return tag, failed
		case *pgproto3.ParameterStatus:
			switch m.Name {
			case "session_authorization":
				s.actor = m.Value
			case "default_transaction_isolation":
				s.level = m.Value
			}
		case *pgproto3.CommandComplete:
			tag = cli.OneLine(string(m.CommandTag))
		case *pgproto3.NoticeResponse:
			if !r.quiet {
				s.notify(m.Severity, sqlError((*pgproto3.ErrorResponse)(m)))
			}
		case *pgproto3.ErrorResponse:
			failed, s.column = sqlError(m), m.UnknownFields[wire.FieldCopyColumn]
			s.line, _ = strconv.Atoi(m.UnknownFields[wire.FieldCopyLine])
			if m.Severity != "FATAL" {
				continue
			}
			if s.close(failed); r.commits && m.Code != sqlstate.BadAuthorization { // it may have replaced the answer
				return "", s.lost(ctx, failed, true)
			}
			return "", failed
		case *pgproto3.CopyInResponse:
			data := r.data
			if r.data = nil; data == nil {
				return "", s.lost(ctx, errors.New("the server asked for rows without a COPY"), r.commits)
			}
			sender.Go(func() { unreadable = s.sendRows(sending, data) })
		case *pgproto3.RowDescription, *pgproto3.DataRow, *pgproto3.CopyData:
			if r.give == nil {
				continue
			}
			if err := r.give(m); err != nil {
				s.close(err)
				return "", err
			}
		}
	}
}

// sendRows sends the data of a COPY until ctx ends. If the data cannot be read, it makes the COPY fail.
func (s *serverSession) sendRows(ctx context.Context, data io.Reader) error {
	for part := new(bytes.Buffer); ctx.Err() == nil; part.Reset() {
		switch _, err := io.CopyN(part, data, 512<<10); err {
		case nil:
			s.send(&pgproto3.CopyData{Data: part.Bytes()})
		case io.EOF:
			s.send(&pgproto3.CopyData{Data: part.Bytes()}, &pgproto3.CopyDone{})
			return nil
		default:
			s.send(&pgproto3.CopyFail{Message: "the client cannot read the data"})
			return err
		}
	}
	return nil
}

// lost ends the session, and says what became of the statement.
func (s *serverSession) lost(ctx context.Context, why error, commits bool) error {
	s.close(why)
	e := sqlstate.New("08006", "the session on the server has ended: %v", context.Cause(s.alive))
	e.Hint, e.Cause = "Uncommitted changes were rolled back. Start the command again to continue.", base.ErrBusy
	if commits {
		e.Code, e.Hint = sqlstate.Unknown, "The outcome is unknown: the change may have been committed. Check the tables before you repeat it."
		if ctx.Err() != nil {
			s.a.Talk("note: %s", e.Hint)
		}
	}
	return cmp.Or[error](ctx.Err(), e)
}

func sqlError(m *pgproto3.ErrorResponse) *sqlstate.Error {
	kind := errkind.Named(m.UnknownFields[wire.FieldKind])
	kind = errreason.With(kind, errreason.Parse(m.UnknownFields[errkind.RefusalField])...)
	if errors.Is(kind, base.ErrDenied) {
		kind = cli.WithHint(kind, "") // the usual advice is about --sign, and the message names the missing right
	}
	e := &sqlstate.Error{Code: m.Code, Message: m.Message, Detail: m.Detail, Where: m.Where, Column: m.ColumnName, Cause: kind}
	e.Advise(notice.Notice{Text: m.Hint, Commands: notice.Parse(m.UnknownFields[errkind.CommandsField])})
	return e
}

// Exec implements tableload.Writer.
func (s *serverSession) Exec(ctx context.Context, text string, args ...any) (tag string, err error) {
	bind := &pgproto3.Bind{}
	for _, arg := range args {
		bind.Parameters = append(bind.Parameters, fmt.Append([]byte{}, arg))
	}
	return s.exchange(ctx, request{commits: text == "COMMIT"}, &pgproto3.Parse{Query: text}, bind, &pgproto3.Execute{}, &pgproto3.Sync{})
}

// Copy implements tableload.Writer, in a session with [wire.BatchParameter].
func (s *serverSession) Copy(ctx context.Context, statement string, rows []sql.CopyRow) (line int, column string, err error) {
	var data bytes.Buffer
	for _, row := range rows {
		if err := json.NewEncoder(&data).Encode(row); err != nil {
			return 0, "", err
		}
	}
	_, err = s.run(ctx, statement, request{data: &data})
	return s.line, s.column, err
}
