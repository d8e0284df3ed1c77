package sql

// No proof covers a server's sessions, or the rights that it gives to a credential. A database that verifies a server's
// rows asks that server for them, and says so. The other tables of the query stay verified.

import (
	"fmt"
	"slices"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/pgcatalog"
	"graven/internal/sql/proven"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
	"graven/internal/util/slicex"
)

// serverLedger is a [Ledger] that verifies the rows of a server.
type serverLedger interface {
	// QueryUnverified runs a query on the server. All columns of the query are text.
	QueryUnverified(query string) ([][]*string, error)
	// ProveRows has the server make a whole proof file, and verifies that file.
	ProveRows(query string) ([]byte, *proven.Rows, error)
}

// askServer selects expressions on the server, once in a statement. from is empty or a FROM clause.
func (s *Session) askServer(what string, items []builtin.Field, from string) (rows [][]any, err error) {
	server, can := s.db.ledger.(serverLedger)
	if !can {
		return nil, errOnlyServerKnows(what)
	}
	list := slicex.Map(items, func(item builtin.Field) string { return item.Name + "::text" })
	query := "SELECT " + strings.Join(list, ", ") + from
	if rows, known := s.observed.rows[query]; known {
		return rows, nil
	}
	texts, err := server.QueryUnverified(query)
	if err != nil {
		return nil, err
	}
	malformed := sqlstate.New(sqlstate.DataCorrupted, "the server's answer about %s does not fit the query", what)
	if from == "" && len(texts) != 1 || slices.ContainsFunc(texts, func(row []*string) bool { return len(row) != len(items) }) {
		return nil, malformed
	}
	for _, values := range texts {
		row := make([]any, len(items))
		for i, text := range values {
			if text == nil {
				continue
			}
			if row[i], err = types.Parse(items[i].Type, *text); err != nil {
				return nil, malformed
			}
		}
		rows = append(rows, row)
	}
	if s.observed.rows == nil {
		s.observed.rows = map[string][][]any{}
	}
	const noticeSent = "" // no table and no query has this key
	if _, sent := s.observed.rows[noticeSent]; !sent {
		s.observed.rows[noticeSent] = nil
		s.tell("NOTICE", sqlstate.New(sqlstate.Success, "what this query reads about sessions, rights or the vault's size comes from the server and is unverified"))
	}
	s.observed.rows[query] = rows
	return rows, nil
}

// serverRows returns the server's rows of a system table.
func (s *Session) serverRows(view string) ([][]any, error) {
	t := pgcatalog.Tables()[view]
	items := slices.Clone(t.Columns)
	for i := range items {
		items[i].Name = builtin.QuoteName(items[i].Name)
	}
	return s.askServer(view, items, " FROM "+t.Schema+"."+view)
}

// serverCall returns the server's result of a function. args are expressions.
func (s *Session) serverCall(name string, result types.Kind, args ...string) (any, error) {
	rows, err := s.askServer(name, []builtin.Field{{Name: name + "(" + strings.Join(args, ", ") + ")", Type: types.Of(result)}}, "")
	if err != nil {
		return nil, err
	}
	return rows[0][0], nil
}

// typedConstant writes a text or an integer as a constant of a type.
func typedConstant(v any, typ string) string {
	return "'" + strings.ReplaceAll(fmt.Sprint(v), "'", "''") + "'::" + typ
}

// serverPrivilege is serverCall for a privilege function about a kind of object. With named, its first argument is a user.
func (s *Session) serverPrivilege(name, kind string, named bool, argTypes []string, a []any) (any, error) {
	own := func(role any) bool { return role == s.actor || role == pgcatalog.UserOID } // the server may know it by another name
	var args []string
	if named {
		if !own(a[0]) {
			args = append(args, typedConstant(a[0], argTypes[0]))
		}
		a, argTypes = a[1:], argTypes[1:]
	}
	object := typedConstant(a[0], argTypes[0])
	switch kind {
	case "role":
		if own(a[0]) {
			object = "current_user::text"
		}
	case "table", "sequence", "column", "any_column": // the server has another search path
		if oid, err := s.numbersOf(types.Regclass, a[0]); err == nil {
			object = typedConstant(oid, "oid")
		}
	}
	args = append(args, object)
	for i := 1; i < len(a); i++ {
		args = append(args, typedConstant(a[i], argTypes[i]))
	}
	return s.serverCall(name, types.Bool, args...)
}
