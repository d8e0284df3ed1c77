package sqlcmd

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/sqlcmd/sqlscript"
	"graven/internal/sql"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// place is where a statement runs when there is a session on the server as well as the verifying one here.
type place int

const (
	verified place = iota // here, over proven rows
	mirrored              // likewise, and first on the server, whose session must know of it
	control               // on the server, and later here: settings, and the bounds of transactions
	onServer              // only there
)

// route runs a statement in the sessions that it concerns.
func (s *sqlSession) route(ctx context.Context, a *cli.App, st sql.Statement, c *sqlscript.Command) (line int, err error) {
	defer func() {
		if s.server.status == 'I' {
			s.changed = false
			s.replay(ctx)
		}
	}()
	switch s.placeOf(st.Statement) {
	case onServer:
		s.changed = s.changed || sql.Writes(st) || !aboutServer(st.Statement)
		s.unverified = s.unverified || leavesState(st)
		return runStatement(ctx, a, s, s.server, st, c)
	case control:
		_, commits := st.Statement.(*syntax.Commit)
		tag, err := s.server.run(ctx, c.Text, request{commits: commits && s.changed})
		if commits && (err != nil || tag != "COMMIT") {
			s.pending = append(s.pending, sql.Statement{Statement: &syntax.Rollback{}})
		} else if err == nil {
			s.pending = append(s.pending, st)
		}
		if err == nil {
			a.Talk("%s", tag)
		}
		return c.Line, err
	case mirrored:
		if _, err := s.server.run(ctx, c.Text, request{quiet: true}); err != nil {
			return c.Line, err
		}
	}
	// The transaction here begins after the server's. So if it shows newer rows, the server's commit finds the conflict.
	if line, err = c.Line, s.refresh(ctx); err == nil {
		s.replay(ctx)
		line, err = runStatement(ctx, a, s, nil, st, c)
	}
	if err != nil && s.server.status == 'T' {
		_, _ = s.server.run(ctx, "SELECT 1/0", request{}) // the server's transaction must fail too
	}
	return line, err
}

// replay runs the pending statements here. The server has already judged them, and sent their notices.
func (s *sqlSession) replay(ctx context.Context) {
	pending := s.pending
	if s.pending = nil; s.unverified {
		return
	}
	notify := s.Notify
	s.Notify = nil
	for _, st := range pending {
		_ = s.exec(ctx, st)
	}
	s.Notify = notify
}

func (s *sqlSession) placeOf(st syntax.Statement) place {
	var query any = st
	where := verified
	switch st := st.(type) {
	case *syntax.Begin, *syntax.Commit, *syntax.Rollback, *syntax.Savepoint, *syntax.Release, *syntax.Set, *syntax.Discard, *syntax.Deallocate:
		return control
	case *syntax.Prepare:
		if !s.changed && !sql.Writes(st.Of) {
			return control
		}
		return onServer
	case *syntax.Execute:
		if s.unverified {
			return onServer
		}
		return s.placeOf(s.Named(st.Name))
	case *syntax.Query:
	case *syntax.Explain:
		query = st.Query
	case *syntax.Copy:
		if st.Query != nil {
			query = st.Query
		}
	case *syntax.Declare:
		query, where = st.Query.Statement, mirrored
	case *syntax.Fetch, *syntax.Close:
		where = mirrored
	default:
		return onServer
	}
	if s.changed || s.unverified || sql.Writes(sql.Statement{Statement: st}) || aboutServer(st) {
		return onServer
	}
	if s.server.status != 'I' {
		where = mirrored
	}
	syntax.Walk(query, func(x any) bool {
		if q, is := x.(*syntax.Query); is && len(q.Locks) > 0 {
			where = onServer
		} else if call, is := x.(*syntax.Call); is {
			where = max(where, placeOfCall(call.Name.Name))
		}
		return true
	})
	return where
}

func placeOfCall(name string) place {
	switch {
	case name == "currval", name == "lastval", name == "nextval", name == "setval", strings.Contains(name, "_advisory_"):
		return onServer
	case name == "set_config":
		return mirrored
	}
	return verified
}

// aboutServer reports whether only the server's session can answer a statement.
func aboutServer(st syntax.Statement) bool {
	switch st := st.(type) {
	case *syntax.Query:
		return sql.AboutServer(st)
	case *syntax.Copy:
		return st.Query != nil && sql.AboutServer(st.Query)
	}
	return false
}

func namesUser(st sql.Statement) (names bool) {
	syntax.Walk(st.Statement, func(x any) bool {
		call, is := x.(*syntax.Call)
		names = names || is && slices.Contains([]string{"current_user", "session_user", "current_role", "user"}, call.Name.Name)
		return true
	})
	return names
}

// leavesState reports whether later queries may depend on what a statement does only to the server's session.
func leavesState(st sql.Statement) (leaves bool) {
	switch st := st.Statement.(type) {
	case *syntax.CreateTable:
		return st.Temporary || st.Name.Schema == "pg_temp"
	case *syntax.CreateTableAs:
		return st.Temporary || st.Name.Schema == "pg_temp"
	case *syntax.CreateView:
		return st.Temporary || st.Name.Schema == "pg_temp"
	case *syntax.Sequence:
		return st.Temporary || st.Name.Schema == "pg_temp"
	case *syntax.Declare, *syntax.Fetch:
		return true
	}
	syntax.Walk(st.Statement, func(x any) bool {
		call, is := x.(*syntax.Call)
		leaves = leaves || is && call.Name.Name == "set_config"
		return true
	})
	return leaves
}

// show runs a statement whose rows are printed, and says first that they are unverified.
func (s *serverSession) show(ctx context.Context, st sql.Statement, text string, out *result, copied func([]byte) error) (tag string, err error) {
	noted := false
	return s.run(ctx, text, request{commits: s.status == 'I' && sql.Writes(st), give: func(m pgproto3.BackendMessage) error {
		if !noted {
			s.a.Talk("note: this result comes from the server's session and is unverified")
			noted = true
		}
		switch m := m.(type) {
		case *pgproto3.CopyData:
			if copied != nil {
				return copied(m.Data)
			}
		case *pgproto3.RowDescription:
			if out != nil && out.names == nil {
				for _, f := range m.Fields {
					t, _ := types.ByOID(f.DataTypeOID)
					out.column(string(f.Name), t)
				}
				return nil
			}
		case *pgproto3.DataRow:
			if out != nil && len(m.Values) == len(out.names) {
				row := make([]*string, len(m.Values))
				for i, v := range m.Values {
					if v != nil {
						row[i] = new(string(v))
					}
				}
				return out.add(row)
			}
		}
		return errors.New("the server's answer does not fit the statement")
	}})
}
