package deparse

import (
	"errors"
	"strings"
	"testing"

	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// columns is a scope in which a column is named after its type. Operators have the type of their left operand.
type columns struct{}

func (s columns) TypeOf(x syntax.Expr) (types.Type, error) {
	switch x := x.(type) {
	case *syntax.Column:
		t, _ := types.Named(x.Name.Name)
		return t, nil
	case *syntax.Const:
		if x.Kind == syntax.NumberConst {
			return types.Of(types.Int4), nil
		}
		return types.Type{}, nil
	case *syntax.Cast:
		return x.Type, nil
	case *syntax.Array:
		t, err := s.TypeOf(x.List[0])
		return types.ArrayOf(t), err
	case *syntax.Case:
		return types.Of(types.Text), nil
	case *syntax.Binary:
		if priority(x.Op) > 0 {
			return s.TypeOf(x.L)
		}
	}
	return types.Of(types.Bool), nil
}

func (columns) Domain(syntax.Expr) string                         { return "" }
func (columns) InDomain() bool                                    { return false }
func (columns) Parameters(string, []syntax.Expr) []types.Type     { return nil }
func (columns) Literal(text string, _ types.Type) (string, error) { return text, nil }
func (columns) TypeName(t types.Type) string                      { return t.Declared() }
func (columns) FunctionName(n syntax.Name) string                 { return n.Name }

// The expected texts are PostgreSQL's. TestCatalogs in package sql compares many more with a running PostgreSQL.
func TestExpr(t *testing.T) {
	for _, c := range []struct{ source, plain, pretty string }{
		{"int4 > -1", "(int4 > '-1'::integer)", "int4 > '-1'::integer"},
		{"float8 > 0", "(float8 > (0)::double precision)", "float8 > 0::double precision"},
		{"(int4 + 1) * 2 - (int4 - 3)", "(((int4 + 1) * 2) - (int4 - 3))", "(int4 + 1) * 2 - (int4 - 3)"},
		{"text NOT LIKE 'it''s'", "(text !~~ 'it''s'::text)", "text !~~ 'it''s'::text"},
		{"bool AND (bool OR NOT bool)", "(bool AND (bool OR (NOT bool)))", "bool AND (bool OR NOT bool)"},
		{"int8 IN (1, 2)", "(int8 = ANY (ARRAY[(1)::bigint, (2)::bigint]))", "int8 = ANY (ARRAY[1::bigint, 2::bigint])"},
		{"int4 BETWEEN 1 AND 2, bool", "((int4 >= 1) AND (int4 <= 2)), bool", "int4 >= 1 AND int4 <= 2, bool"},
		{"CASE WHEN bool THEN 'a \n' END", "\nCASE\n    WHEN bool THEN 'a \n'::text\n    ELSE NULL::text\nEND", "\nCASE\n    WHEN bool THEN 'a \n'::text\n    ELSE NULL::text\nEND"},
	} {
		for pretty, want := range map[bool]string{false: c.plain, true: c.pretty} {
			texts, err := Expr(c.source, columns{}, pretty)
			if got := strings.Join(texts, ", "); got != want || err != nil {
				t.Errorf("%s with pretty=%v: got %q, %v; want %q", c.source, pretty, got, err, want)
			}
		}
	}
}

func TestUnknownConstruct(t *testing.T) {
	for _, source := range []string{"(1, 2) < (3, 4)", "text SIMILAR TO 'a'", "int4 IN (SELECT 1)"} {
		if _, err := Expr(source, columns{}, false); !errors.Is(err, ErrUnknown) {
			t.Errorf("%s: got %v, want ErrUnknown", source, err)
		}
	}
}
