package deparse

import (
	"slices"
	"strings"

	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

func (p *printer) call(x *syntax.Call, typ types.Type) term {
	if x.Slice || x.Names != nil || x.Star || x.Over != nil {
		p.fail(ErrUnknown)
		return term{}
	}
	name, args := x.Name.Name, p.exprs(x.Args)
	switch name {
	case "current_timestamp", "current_date", "localtimestamp", "localtime", "current_user", "session_user", "current_role", "user", "current_catalog", "current_schema":
		return term{text: strings.ToUpper(name)}
	case "coalesce", "greatest", "least":
		return term{text: strings.ToUpper(name) + "(" + p.list(args, typ) + ")"}
	case "nullif":
		l, r := comparedAs(args[0].typ, args[1].typ)
		return term{text: "NULLIF(" + p.convert(args[0], l).text + ", " + p.convert(args[1], r).text + ")"}
	}
	want := p.Parameters(name, x.Args)
	texts := make([]string, len(args))
	for i, a := range args {
		switch {
		case a.typ.Kind == types.Padded && slices.Contains([]string{"length", "char_length", "character_length", "octet_length"}, name):
		case a.typ.IsInteger() && typ == types.Of(types.Float8) && slices.Contains([]string{"sqrt", "cbrt", "exp", "ln", "log", "power"}, name):
			args[i] = p.convert(a, typ)
		case want != nil:
			args[i] = p.argument(a, want[i])
		}
		texts[i] = args[i].text
	}
	if t, is := p.standardSyntax(x, args); is {
		return t
	}
	if x.Name.Schema == "" && !p.spelled(x.At, name) && !p.spelled(x.At, `"`) {
		p.fail(ErrUnknown) // The parser made this call out of other syntax.
	}
	return term{text: p.FunctionName(x.Name) + "(" + strings.Join(texts, ", ") + ")"}
}

// standardSyntax writes the functions whose arguments are separated by words, if they were typed that way.
func (p *printer) standardSyntax(x *syntax.Call, args []term) (term, bool) {
	name := x.Name.Name
	switch {
	case name == "timezone" && len(args) == 2 && !p.spelled(x.At, name) && x.Name.Schema == "":
		return term{text: "(" + p.operand(args[1], logic, "NOT", true) + " AT TIME ZONE " + p.operand(args[0], logic, "NOT", false) + ")"}, true
	case name == "extract" && len(args) == 2:
		field, is := x.Args[0].(*syntax.Const)
		if !is || strings.Trim(field.Text, "abcdefghijklmnopqrstuvwxyz") != "" {
			return term{}, false
		}
		return term{text: "EXTRACT(" + field.Text + " FROM " + args[1].text + ")"}, true
	case p.spelled(x.At, "position") && len(args) == 2:
		return term{text: "POSITION((" + args[1].text + ") IN (" + args[0].text + "))"}, true
	case p.spelled(x.At, "trim") && strings.HasSuffix(name, "trim"):
		side := map[string]string{"btrim": "BOTH", "ltrim": "LEADING", "rtrim": "TRAILING"}[name]
		if len(args) > 1 {
			side += " " + args[1].text
		}
		return term{text: "TRIM(" + side + " FROM " + p.unconverted(x.Args[0]) + ")"}, true
	}
	return term{}, false
}

// unconverted writes an operand of which PostgreSQL shows no implicit cast.
func (p *printer) unconverted(x syntax.Expr) string {
	t := p.expr(x)
	if t.literal != nil {
		t = p.convert(t, types.Of(types.Text))
	}
	return t.text
}
