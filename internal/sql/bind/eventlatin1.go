package bind

// The part of an [eventGuard] that widens conditions on the column line to the lines which meet them in Latin-1. That column
// has U+FFFD for each byte that is not UTF-8.

import (
	"strings"
	"unicode/utf8"

	"graven/internal/sql/builtin"
	"graven/internal/sql/needle"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// inLatin1 returns a comparison of the column line as a comparison of the line read as Latin-1, which holds for no line in
// UTF-8. It returns nil for any other operand, and for a value that depends on the row.
func (t *guardedTable) inLatin1(op string, part, value syntax.Expr) syntax.Expr {
	column, _, _ := withoutConversions(part)
	if !t.isColumn(column, t.table.Line) || op != "=" && op != "any" && op != "like" && op != "ilike" {
		return nil
	}
	wanted, err := t.Expr(&syntax.Cast{X: value, Type: types.Type{Kind: types.Text, Array: op == "any"}}, t.scope)
	if err != nil || len(wanted.Cols) > 0 || isASCIIConstant(wanted) {
		return nil
	}
	line := checked{Apply("line in Latin-1", types.Of(types.Text), func(_ *builtin.Env, values []any) (any, error) {
		if line, _ := values[0].([]byte); !utf8.Valid(line) {
			return eventLatin1(line), nil
		}
		return nil, nil
	}, t.table.Unread.node(0))}
	var comparison syntax.Expr = &syntax.Binary{Op: op, L: withConversions(part, line), R: value}
	if op == "any" {
		comparison = &syntax.Quantified{Op: "=", L: withConversions(part, line), R: value}
	}
	return connected("and", &syntax.Is{X: line, What: "null", Not: true}, comparison)
}

// eventLatin1 reads a line as Latin-1. As in the column line, a NUL becomes U+FFFD, because no text can have one.
func eventLatin1(line []byte) string {
	return strings.ReplaceAll(string(needle.FromLatin1(line)), "\x00", "\uFFFD")
}

// isASCIIConstant reports whether a value is spelled the same in both encodings. A search for it then needs no guard.
func isASCIIConstant(n *Node) bool {
	text, is := n.Value.(string)
	return n.IsConst && is && !strings.ContainsFunc(text, func(r rune) bool { return r >= utf8.RuneSelf })
}

// withConversions puts what [withoutConversions] removes from x around another expression.
func withConversions(x, inner syntax.Expr) syntax.Expr {
	switch x := x.(type) {
	case *syntax.Cast:
		cast := *x
		cast.X = withConversions(x.X, inner)
		return &cast
	case *syntax.Call:
		call := *x
		call.Args = []syntax.Expr{withConversions(x.Args[0], inner)}
		return &call
	}
	return inner
}

// latin1Line returns the error for a line that meets a condition only in Latin-1. orEvent says that a condition on the column
// event may be the cause instead.
func latin1Line(batch string, number int64, orEvent bool) error {
	columns := "line"
	if orEvent {
		columns = "line or event"
	}
	err := sqlstate.New(sqlstate.DataException, "the condition on %s would leave out a line that has its value, but is not UTF-8", columns)
	err.Detail = eventPlace(batch, number)
	err.Hint = "To find such lines, use LIKE with _ for each character outside ASCII, as in line LIKE '%M_ller%'. The column line_bytes has their bytes. " +
		"To leave them out, add AND strpos(line, chr(65533)) = 0."
	return err
}
