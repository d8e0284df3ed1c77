package bind

// The part of an [eventGuard] that widens conditions on the column event to the lines which have their value in another way.

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"graven/internal/sql/builtin"
	"graven/internal/sql/needle"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// hiddenValue returns what hides makes of the comparison in x. It returns nil if x asks for no value.
func hiddenValue(x syntax.Expr, hides func(op string, part, value syntax.Expr) syntax.Expr) syntax.Expr {
	switch x := x.(type) {
	case *syntax.Binary:
		if hidden := hides(x.Op, x.L, x.R); hidden != nil || x.Op != "=" {
			return hidden
		}
		return hides("=", x.R, x.L)
	case *syntax.In:
		if x.Not {
			break
		}
		if x.Query != nil {
			return hides("any", x.X, &syntax.ArrayQuery{Query: x.Query, At: x.At})
		}
		var list []syntax.Expr
		for _, value := range x.List {
			list = append(list, &syntax.Cast{X: value, Type: types.Of(types.Text)})
		}
		return hides("any", x.X, &syntax.Array{List: list})
	case *syntax.Quantified:
		if x.Op == "=" && !x.All && x.Query != nil {
			return hides("any", x.L, &syntax.ArrayQuery{Query: x.Query, At: x.At})
		} else if x.Op == "=" && !x.All {
			return hides("any", x.L, x.R)
		}
	}
	return nil
}

// hides returns a condition that holds if [EventTable.Unread] has the value that an operator asks of a part of the event. It
// returns nil for any other operand, and for a value that depends on the row.
func (t *guardedTable) hides(op string, part, value syntax.Expr) syntax.Expr {
	part, cast, caseless := withoutConversions(part)
	isPart, asText := t.partOfEvent(part)
	if !isPart {
		return nil
	}
	of := needle.Line
	switch isDocument := !asText && !cast; {
	case op == "like", op == "ilike":
		of, caseless = func(pattern string) needle.Groups { return needle.Like(pattern, needle.Line) }, caseless || op == "ilike"
	case isDocument && (op == "=" || op == "any" || op == "@>"):
		of = needle.Values
	case op != "=" && op != "any":
		return nil
	}
	wanted, err := t.Expr(&syntax.Cast{X: value, Type: types.Type{Kind: types.Text, Array: op == "any"}}, t.scope)
	if err != nil || len(wanted.Cols) > 0 {
		return nil
	}
	name := fmt.Sprint("hidden value of ", op, asText, cast, caseless)
	return checked{Apply(name, types.Of(types.Bool), func(_ *builtin.Env, values []any) (any, error) {
		each, isList := values[1].([]any)
		if !isList {
			each = values[1:]
		}
		return slices.ContainsFunc(each, func(value any) bool {
			text, _ := value.(string)
			if caseless {
				text = strings.ToLower(text)
			}
			return needle.Hides(values[0].([]byte), of(text), caseless)
		}), nil
	}, t.table.Unread.node(0), wanted)}
}

// withoutConversions removes the casts and the changes of letter case around an expression.
func withoutConversions(x syntax.Expr) (_ syntax.Expr, cast, caseless bool) {
	for {
		if c, is := x.(*syntax.Cast); is {
			x, cast = c.X, cast || c.Type.Kind != types.JSONB
		} else if c, is := x.(*syntax.Call); is && len(c.Args) == 1 && (c.Name.Name == "lower" || c.Name.Name == "upper") {
			x, caseless = c.Args[0], true
		} else {
			return x, cast, caseless
		}
	}
}

// unreadLine returns the error for a line that may meet a condition on a field.
func unreadLine(batch string, number int64, line []byte) error {
	what, hint := "JSON", "To find such lines, add OR line LIKE '%VALUE%' to that condition. To leave them out, add AND event IS NOT NULL."
	if !utf8.Valid(line) {
		what, hint = "UTF-8", "\"graven events search\" also reads Latin-1. To leave such lines out, add AND strpos(line, chr(65533)) = 0."
	}
	err := sqlstate.New(sqlstate.DataException, "the condition on event would leave out a line that has its value, but is not %s", what)
	err.Detail, err.Hint = eventPlace(batch, number), hint
	return err
}

func eventPlace(batch string, number int64) string {
	return fmt.Sprintf("It is event %d of the batch %.200q", number, batch)
}
