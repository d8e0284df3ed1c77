// Package deparse writes a stored expression as PostgreSQL's pg_get_expr does.
//
// Graven stores defaults, checks and index expressions as they were typed. PostgreSQL stores a typed tree and prints
// it with the casts that it added, so that `status <> 'new'` comes back as `((status)::text <> 'new'::text)`.
// Frameworks parse that spelling, and schema dumps contain it.
//
// The result always means the same as the input. A cast is only written where the conversion happens implicitly, and
// a literal whose type is not certain stays without one. [Expr] fails for a construct that it does not know, and the
// caller then shows the stored text.
package deparse

import (
	"errors"
	"regexp"
	"strings"
	"sync"

	"graven/internal/sql/builtin"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
	"graven/internal/util/slicex"
)

// Scope gives the names in an expression their meaning.
type Scope interface {
	// TypeOf returns the type of an expression. That of a domain is its base type.
	TypeOf(x syntax.Expr) (types.Type, error)
	// Domain returns the domain of a column or of a cast as the session spells it, or "".
	Domain(x syntax.Expr) string
	// InDomain reports whether the expression is the check of a domain, in which VALUE is no column.
	InDomain() bool
	// Parameters returns the parameter types of the function or operator that takes these arguments, or nil.
	// A parameter that takes any type has the kind Unknown.
	Parameters(name string, args []syntax.Expr) []types.Type
	// Literal returns the text that the session shows for a literal of a type.
	Literal(text string, t types.Type) (string, error)
	// TypeName returns the name of a type as the session spells it.
	TypeName(t types.Type) string
	// FunctionName returns the name of a function as the session spells it.
	FunctionName(name syntax.Name) string
}

// ErrUnknown means that the expression contains a construct whose spelling is not known.
var ErrUnknown = errors.New("deparse: unknown construct")

// Expr returns PostgreSQL's spelling of each expression in a comma-separated list. With pretty, parentheses are left
// out where PostgreSQL leaves them out.
func Expr(list string, s Scope, pretty bool) ([]string, error) {
	p := &printer{Scope: s, source: "select " + list, pretty: pretty}
	parsed, err := syntax.Parse(p.source)
	if err != nil {
		return nil, err
	}
	q, ok := parsed[0].Statement.(*syntax.Query)
	if !ok {
		return nil, ErrUnknown
	}
	selected, ok := q.Body.(*syntax.Select)
	if !ok {
		return nil, ErrUnknown
	}
	if hasCollateC(q) { // the tree does not say which operand has it
		return nil, ErrUnknown
	}
	var texts []string
	for _, item := range selected.Items {
		texts = append(texts, lineBreaks().ReplaceAllString(p.expr(item.Expr).text, "\n"))
	}
	return texts, p.err
}

func hasCollateC(q *syntax.Query) (found bool) {
	syntax.Walk(q, func(x any) bool {
		switch x := x.(type) {
		case *syntax.Binary:
			found = found || x.CollateC
		case *syntax.Quantified:
			found = found || x.CollateC
		case *syntax.Call:
			found = found || x.CollateC
		}
		return !found
	})
	return found
}

// lineBreak stands for a line break of the layout until the text is complete. No literal can contain it, so indenting
// a nested CASE changes no literal.
const lineBreak = "\x00"

var lineBreaks = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(` *\x00`) })

type printer struct {
	Scope
	source string
	pretty bool
	err    error // the first failure; printing goes on, and its result is discarded
}

// form is what decides whether a term needs parentheses inside another.
type form int

const (
	atom      form = iota // a column, a constant, a call or a cast
	operation             // an operator between or before its operands
	test                  // IS NULL, IS TRUE, IS DISTINCT FROM
	logic                 // AND, OR, NOT
	enclosed              // always in parentheses, as ANY and ALL are
)

// term is an expression that has been printed.
type term struct {
	text    string
	typ     types.Type
	form    form
	op      string
	domain  bool          // it has a domain over typ, and needs a cast to be used as typ
	literal *syntax.Const // a string or NULL that has no type yet
	parts   []term        // the operands of AND or OR
}

func (p *printer) fail(err error) {
	if p.err == nil {
		p.err = err
	}
}

func (p *printer) expr(x syntax.Expr) term {
	if p.err != nil {
		return term{}
	}
	typ, err := p.TypeOf(x)
	if err != nil {
		p.fail(err)
		return term{}
	}
	t := p.print(x, typ)
	t.typ, t.domain = typ, p.Domain(x) != ""
	return t
}

func (p *printer) exprs(list []syntax.Expr) (terms []term) {
	for _, x := range list {
		terms = append(terms, p.expr(x))
	}
	return terms
}

func (p *printer) print(x syntax.Expr, typ types.Type) term {
	switch x := x.(type) {
	case *syntax.Const:
		return p.constant(x, typ)
	case *syntax.Column:
		if x.Name.Name == "value" && p.InDomain() {
			return term{text: "VALUE"}
		}
		return term{text: builtin.QuoteName(x.Name.Name)}
	case *syntax.Cast:
		return p.explicitCast(x, typ)
	case *syntax.Unary:
		return p.unary(x)
	case *syntax.Binary:
		return p.binary(x.Op, x.L, x.R)
	case *syntax.Is:
		return p.is(x)
	case *syntax.Between:
		return p.between(x)
	case *syntax.In:
		if x.Query == nil {
			return p.in(x)
		}
	case *syntax.Quantified:
		if x.Query == nil {
			return p.quantify(x.Op, x.All, p.expr(x.L), p.expr(x.R))
		}
	case *syntax.Array:
		return p.array(p.exprs(x.List), typ.Elem())
	case *syntax.Case:
		return p.cases(x, typ)
	case *syntax.Call:
		return p.call(x, typ)
	case *syntax.Subscript:
		base := p.expr(x.X)
		if _, plain := x.X.(*syntax.Column); !plain {
			base.text = "(" + base.text + ")"
		}
		return term{text: base.text + "[" + p.expr(x.I).text + "]"}
	}
	p.fail(ErrUnknown)
	return term{}
}

// spelled reports whether the source has a word at a position. The parser turns some syntax into calls, and only
// the source tells them from real calls.
func (p *printer) spelled(at int, word string) bool {
	return at+len(word) <= len(p.source) && strings.EqualFold(p.source[at:at+len(word)], word)
}

func (p *printer) array(elements []term, element types.Type) term {
	t := term{text: "ARRAY[" + p.list(elements, element) + "]", typ: types.ArrayOf(element)}
	if len(elements) == 0 {
		t.text += "::" + p.TypeName(t.typ)
	}
	return t
}

// list converts terms to one type and joins them with commas.
func (p *printer) list(terms []term, to types.Type) string {
	texts := slicex.Map(terms, func(t term) string { return p.convert(t, to).text })
	return strings.Join(texts, ", ")
}

func (p *printer) cases(x *syntax.Case, typ types.Type) term {
	var subject term
	body := ""
	if x.X != nil {
		subject = p.expr(x.X)
		body = " " + subject.text
	}
	for _, w := range x.When {
		condition := p.expr(w.If)
		if x.X != nil {
			_, to := comparedAs(subject.typ, condition.typ)
			condition = p.convert(condition, to)
		}
		body += lineBreak + "WHEN " + condition.text + " THEN " + p.convert(p.expr(w.Then), typ).text
	}
	otherwise := x.Else
	if otherwise == nil {
		otherwise = &syntax.Const{Kind: syntax.NullConst}
	}
	body += lineBreak + "ELSE " + p.convert(p.expr(otherwise), typ).text
	return term{text: lineBreak + "CASE" + strings.ReplaceAll(body, lineBreak, lineBreak+"    ") + lineBreak + "END"}
}
