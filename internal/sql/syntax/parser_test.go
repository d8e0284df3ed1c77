package syntax

import (
	"errors"
	"os"
	"strings"
	"testing"

	"graven/internal/sql/sqlstate"
)

// TestPrecedence holds trees against the order in which PostgreSQL's operators bind.
func TestPrecedence(t *testing.T) {
	for text, want := range map[string]string{
		"1 + 2 * 3 ^ 4 - 5":              "((1 + (2 * (3 ^ 4))) - 5)",
		"NOT a = b OR c AND d":           "((not (a = b)) or (c and d))",
		"a || b = c || d":                "((a || b) = (c || d))",
		"- a ^ 2":                        "((- a) ^ 2)",
		"a -> b ->> c = d":               "(((a -> b) ->> c) = d)",
		"a < b AND b < c OR x":           "(((a < b) and (b < c)) or x)",
		"2 ^ 3 ^ 2":                      "((2 ^ 3) ^ 2)",
		"a - b - c":                      "((a - b) - c)",
		"a BETWEEN 1 AND 2 AND b":        "(between(a 1 2) and b)",
		"a BETWEEN 1 + 1 AND 2 * 3 OR b": "(between(a (1 + 1) (2 * 3)) or b)",
		"a::int + b":                     "(cast(a) + b)",
		"- a::int":                       "(- cast(a))",
		"a NOT IN (1, 2) AND b":          "(in(a 1 2) and b)",
		"a % b * c / d":                  "(((a % b) * c) / d)",
		"a COLLATE \"C\" < b":            "(a < b)",
		"(a OR b) AND c":                 "((a or b) and c)",
		"a = b IS NOT NULL":              "is((a = b))",
		"a[1:2] || b[c]":                 "(a(a 1 2) || b[c])",
		"a[:b + 1]":                      "a(a -2147483648 (b + 1))",
		"'f'::char = b":                  "(cast(f) = b)",
	} {
		list, err := Parse("SELECT " + text)
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		if got := write(list[0].Statement.(*Query).Body.(*Select).Items[0].Expr); got != want {
			t.Errorf("%s is read as %s, wanted %s", text, got, want)
		}
	}
}

// write shows how an expression was read.
func write(x Expr) string {
	all := func(name string, list ...Expr) string {
		var parts []string
		for _, e := range list {
			parts = append(parts, write(e))
		}
		return name + "(" + strings.Join(parts, " ") + ")"
	}
	switch x := x.(type) {
	case *Const:
		return x.Text
	case *Column:
		return x.Name.Name
	case *Binary:
		return "(" + write(x.L) + " " + x.Op + " " + write(x.R) + ")"
	case *Unary:
		return "(" + x.Op + " " + write(x.X) + ")"
	case *Between:
		return all("between", x.X, x.Low, x.High)
	case *In:
		return all("in", append([]Expr{x.X}, x.List...)...)
	case *Is:
		return all("is", x.X)
	case *Cast:
		return all("cast", x.X)
	case *Call:
		return all(x.Name.Name, x.Args...)
	case *Subscript:
		return write(x.X) + "[" + write(x.I) + "]"
	}
	return "?"
}

// FuzzParse reads any text. What is wrong with it has a code and a place in it.
func FuzzParse(f *testing.F) {
	statements, err := os.ReadFile("../testdata/oracle.sql")
	if err != nil {
		f.Fatal(err)
	}
	for _, text := range strings.Split(string(statements), ";\n") {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		list, err := Parse(text)
		if err == nil {
			for _, st := range list {
				Walk(st.Statement, func(any) bool { return true })
			}
			return
		}
		var e *sqlstate.Error
		if !errors.As(err, &e) || e.Code == sqlstate.Internal || e.At < 0 || e.At > len(text)+1 {
			t.Errorf("%q: %v", text, err)
		}
	})
}

// TestChores takes what other databases want done as PostgreSQL writes it, and nothing else.
func TestChores(t *testing.T) {
	for text, want := range map[string]bool{"REINDEX TABLE a": true, "REINDEX (VERBOSE) INDEX a": true, "VACUUM": true, "REINDEX a": false, "REINDEX": false} {
		if _, err := Parse(text); (err == nil) != want {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// TestPlain: nothing in a text reaches beyond its end, for whoever else reads it.
func TestPlain(t *testing.T) {
	for text, want := range map[string]string{
		"a + 1 -- note":                       "a + 1",
		"a /* b */ --\n":                      "a",
		"a -- b\n  + 1":                       "a + 1",
		"a -- b\r + 1":                        "a + 1",
		"'--' || \"/*\"\n|| $$it's$$ -- ":     "'--' || \"/*\"\n|| 'it''s'",
		"E'a' /*\n*/ '\\'; DROP TABLE a; --'": "'a''; DROP TABLE a; --'",
		"E'\\\\' || b":                        `'\' || b`,
	} {
		if got := Plain(text); got != want {
			t.Errorf("%q is written as %q, wanted %q", text, got, want)
		}
	}
}
