package wire

import (
	"reflect"
	"strings"

	"graven/internal/sql"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
	"graven/internal/util/slicex"
)

const (
	purposeSetting = "graven.purpose"
	caseSetting    = "graven.case"
)

// purpose is what a client says that it reads for. A statement has the purpose that is set when it starts: by the
// time its rows are sent, a commit, an error or the statement itself may have changed the settings.
type purpose struct{ text, matter string }

func purposeOf(s *sql.Session) purpose {
	return purpose{s.Setting(purposeSetting), s.Setting(caseSetting)}
}

// needsPurpose is false for the statements with which a client states a purpose, or starts and ends its scope.
func needsPurpose(st syntax.Statement) bool {
	switch st.(type) {
	case *syntax.Set, *syntax.Begin, *syntax.Commit, *syntax.Rollback, *syntax.Discard:
		return false
	}
	return !selectsPurpose(st)
}

// selectsPurpose reports whether a statement sets the purpose with set_config, and can read nothing. Clients use that
// form because SET takes no parameters.
func selectsPurpose(st syntax.Statement) bool {
	query, ok := st.(*syntax.Query)
	if !ok {
		return false
	}
	list, ok := query.Body.(*syntax.Select)
	if !ok {
		return false
	}
	found := false
	for _, item := range list.Items {
		name, ok := configuredBy(item.Expr)
		if !ok {
			return false
		}
		found = found || strings.EqualFold(name, purposeSetting)
	}
	return found && reflect.DeepEqual(query, &syntax.Query{Body: &syntax.Select{Items: list.Items, At: list.At}, At: query.At})
}

// configuredBy returns the setting that a call of set_config changes, if the client supplies all arguments.
func configuredBy(e syntax.Expr) (setting string, ok bool) {
	call, ok := e.(*syntax.Call)
	if !ok || call.Name.Name != "set_config" || len(call.Args) != 3 {
		return "", false
	}
	name, ok := call.Args[0].(*syntax.Const)
	if !ok || !supplied(call.Args[1]) || !supplied(call.Args[2]) {
		return "", false
	}
	return name.Text, reflect.DeepEqual(call, &syntax.Call{Name: call.Name, Args: call.Args, At: call.At})
}

// supplied reports whether an expression is a literal or a parameter, with no cast that looks into the catalogue.
func supplied(e syntax.Expr) bool {
	switch e := e.(type) {
	case *syntax.Const, *syntax.Param:
		return true
	case *syntax.Cast:
		plain := e.Type.Kind == types.Text || e.Type.Kind == types.Varchar || e.Type.Kind == types.Bool
		return plain && supplied(e.X)
	}
	return false
}

// adoptPurpose puts the answer of a query that has only set the purpose under that purpose.
func (c *conn) adoptPurpose(st syntax.Statement) {
	if selectsPurpose(st) {
		c.purpose = purposeOf(c.session)
	}
}

// script divides the statements of one Query message by purpose, so that no [Shown] spans two. While there is only one
// part, its query is the whole message.
type script struct {
	conn *conn
	list []syntax.Parsed
	from int // the first statement of the current part
	told int // outlet.told when that part began
}

// start prepares for statement i. If its purpose is new, it first sends the answers of the earlier statements.
func (s *script) start(i int) error {
	c := s.conn
	if c.out.tell == nil || i == 0 {
		return nil
	}
	if next := purposeOf(c.session); next != c.purpose || selectsPurpose(s.list[i].Statement) {
		query := c.query
		c.query = textOf(s.list[s.from:i])
		if err := c.out.Flush(); err != nil {
			return err
		}
		c.query, c.purpose = query, next
		if c.out.told != s.told {
			s.from, s.told = i, c.out.told
		}
	}
	if s.from > 0 {
		c.query = textOf(s.list[s.from : i+1])
	}
	return nil
}

// textOf returns a function that joins statements, so that only a vault that records reads pays for it.
func textOf(list []syntax.Parsed) func() string {
	return func() string {
		texts := slicex.Map(list, func(st syntax.Parsed) string { return st.Text })
		return strings.Join(texts, ";\n")
	}
}
