package syntax

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"graven/internal/sql/sqlstate"
)

// Parsed is a statement with its text.
type Parsed struct {
	Statement Statement
	Text      string
	Params    int // the greatest N of a $N in it
	// NeedsInference is set if the type of a parameter may depend on more than the expression around it: the parameter
	// is used several times, or is a whole output column.
	NeedsInference bool
	// LooseCollation is set if a COLLATE "C" may reach an operation that does not have CollateC, as that of a column does.
	LooseCollation bool
	// UnicodeCollation is set if it has COLLATE "C.utf8".
	UnicodeCollation bool
}

// maxDepth bounds how deep expressions and queries may lie in each other.
const maxDepth = 1000

// maxChain bounds how many operators may follow each other: 1 + 2 + 3 lies as deep as ((1 + 2) + 3).
const maxChain = 900

// maxFrame is more bytes than the key words of any window frame have.
const maxFrame = 200

// maxTokens bounds what is read at once: the tree of it takes some hundred bytes for each.
const maxTokens = 2_000_000

// Parse reads statements that are separated by semicolons. Between them may be nothing.
func Parse(text string) (list []Parsed, err error) {
	if strings.Contains(text, "\x00") || !utf8.ValidString(text) {
		return nil, sqlstate.New(sqlstate.BadBytes, "invalid byte sequence for encoding \"UTF8\" in a statement")
	}
	p := &parser{text: text, tokens: make([]token, 0, tokenSpace(text))}
	l := &lexer{text: text}
	for {
		t, err := l.next()
		if err != nil {
			return nil, err
		}
		if len(p.tokens) == cap(p.tokens) && len(p.tokens) > 1024 { // append would grow a long slice by only a quarter
			p.tokens = slices.Grow(p.tokens, Tokens(text[t.at:]))
		}
		if p.tokens = append(p.tokens, t); len(p.tokens) > maxTokens {
			return nil, wrongAt(text, t.at, sqlstate.TooComplex, "the statement has more than %d tokens; split it, use COPY, or pass an array as a parameter", maxTokens)
		}
		if t.kind == end {
			break
		}
	}
	first := 0 // the token that the statement begins with
	defer func() {
		switch r := recover().(type) {
		case nil:
		case *sqlstate.Error:
			p.hintDialect(r, first)
			list, err = nil, r
		default:
			panic(r)
		}
	}()
	for {
		for p.takes(";") {
		}
		if p.peek().kind == end {
			return list, nil
		}
		from := p.peek().at
		p.params, first = 0, p.at
		p.usedParams, p.needsInference = 0, false
		p.collations = collations{}
		s := p.statement()
		if t := p.peek(); t.kind != end && !p.is(";") {
			p.fail(t)
		}
		list = append(list, Parsed{s, strings.TrimSpace(text[from:p.peek().at]), p.params, p.needsInference, p.collations.anyLoose(s), p.collations.unicode})
	}
}

// ParseExpr reads an expression alone, as of a DEFAULT or CHECK.
func ParseExpr(text string) (x Expr, err error) {
	list, err := Parse("select " + text)
	if err != nil {
		return nil, err
	}
	if len(list) == 1 {
		if q, ok := list[0].Statement.(*Query); ok {
			if s, ok := q.Body.(*Select); ok && len(s.Items) == 1 && s.From == nil {
				return s.Items[0].Expr, nil
			}
		}
	}
	return nil, sqlstate.New(sqlstate.Syntax, "%.60q is not one expression", text)
}

// parser reads tokens from left to right. An error ends it by a panic with a *sqlstate.Error, which Parse takes.
type parser struct {
	text   string
	tokens []token
	at     int
	depth  int
	height int // how many operators lie in each other in the expression that is read
	params int

	usedParams     uint64 // bit N is set for $N
	afterParam     int    // an offset after the start of the last one
	needsInference bool

	collations collations
}

func (p *parser) peek() token { return p.tokens[p.at] }

func (p *parser) ahead(n int) token { return p.tokens[min(p.at+n, len(p.tokens)-1)] }

func (p *parser) next() token {
	t := p.tokens[p.at]
	if t.kind != end {
		p.at++
	}
	return t
}

// fail ends the reading at a token.
func (p *parser) fail(t token) {
	if t.kind == end {
		panic(wrongAt(p.text, t.at, sqlstate.Syntax, "syntax error at end of input"))
	}
	last := t.at + max(len(t.text), 1)
	if t.kind == literal || t.kind == quoted {
		last = min(last+2, len(p.text))
	}
	panic(wrongAt(p.text, t.at, sqlstate.Syntax, "syntax error at or near \"%s\"", p.text[t.at:min(last, len(p.text))]))
}

// refuse ends the reading at something that is right and that this program has not.
func (p *parser) refuse(at int, what string) {
	panic(wrongAt(p.text, at, sqlstate.FeatureNotSupported, "%s is not supported", what))
}

// refuseWithHint is refuse with advice.
func (p *parser) refuseWithHint(at int, what, hint string) {
	err := wrongAt(p.text, at, sqlstate.FeatureNotSupported, "%s is not supported", what).(*sqlstate.Error)
	err.Hint = hint
	panic(err)
}

// roles refuses statements about users, and says where theirs are kept.
func (p *parser) roles(verb string) {
	if t := p.peek(); p.is("user") && !p.is("user mapping") || p.is("role") || p.is("group") {
		panic(wrongAt(p.text, t.at, sqlstate.FeatureNotSupported, "%s %s is not supported: access is controlled by the server's grants, and the password is an access token", verb, strings.ToUpper(t.text)))
	}
}

func (p *parser) deeper() func() {
	if p.depth++; p.depth > maxDepth {
		panic(wrongAt(p.text, p.peek().at, sqlstate.TooComplex, "the statement is nested deeper than %d levels", maxDepth))
	}
	return func() { p.depth-- }
}

// chained refuses a chain of operators that is too long.
func (p *parser) chained(n int) {
	if n > maxChain {
		panic(wrongAt(p.text, p.peek().at, sqlstate.TooComplex, "more than %d operators are chained; for many values, use IN or a table", maxChain))
	}
}

// taller counts an operator around what was read. Each chain may be short, and all that lie in each other too long.
func (p *parser) taller() {
	p.height++
	p.chained(p.height)
}

// is reports whether the next tokens are these words, operators or marks, which stand in one string with spaces
// between them.
func (p *parser) is(what string) bool {
	for i := 0; ; i++ {
		t := &p.tokens[min(p.at+i, len(p.tokens)-1)]
		rest, ok := strings.CutPrefix(what, t.text)
		if !ok || t.kind != word && t.kind != operator && t.kind != punctuation || rest != "" && rest[0] != ' ' {
			return false
		}
		if rest == "" {
			return true
		}
		what = rest[1:]
	}
}

// takes is is, and goes on behind them if so.
func (p *parser) takes(what string) bool {
	if !p.is(what) {
		return false
	}
	p.at += strings.Count(what, " ") + 1
	return true
}

// want goes on behind what must be there.
func (p *parser) want(what string) {
	for w := range strings.SplitSeq(what, " ") {
		if !p.takes(w) {
			p.fail(p.peek())
		}
	}
}

// reserved words are no names unless they are quoted.
var reserved = wordSet(`all analyse analyze and any array as asc asymmetric both case cast check collate column
		constraint create current_catalog current_date current_role current_time current_timestamp current_user default
		deferrable desc distinct do else end except false fetch for foreign from grant group having in initially intersect
		into lateral leading limit localtime localtimestamp not null offset on only or order placing primary references
		returning select session_user some symmetric table then to trailing true union unique user using variadic when
	where window with`)

func wordSet(text string) map[string]bool {
	set := map[string]bool{}
	for _, w := range strings.Fields(text) {
		set[w] = true
	}
	return set
}

// joining are words that may be names, but no aliases without AS, and no names of functions that are tables.
var joining = wordSet("cross full inner join left natural right is isnull notnull like ilike similar overlaps collation tablesample")

// name reads a name.
func (p *parser) name() string {
	t := p.next()
	if t.kind == quoted || t.kind == word && !reserved[t.text] {
		return t.text
	}
	p.at--
	if t.kind == end {
		p.at++
	}
	p.fail(t)
	return ""
}

// label reads a name behind AS or a point, where reserved words are allowed.
func (p *parser) label() string {
	if t := p.next(); t.kind == quoted || t.kind == word {
		return t.text
	}
	p.at--
	p.fail(p.peek())
	return ""
}

// names reads names in parentheses.
func (p *parser) names() (list []string) {
	p.want("(")
	for {
		list = append(list, p.name())
		if !p.takes(",") {
			break
		}
	}
	p.want(")")
	return list
}

// qualified reads a name that may have a schema.
func (p *parser) qualified() Name {
	n := Name{At: p.peek().at}
	n.Name = p.name()
	var outer []string
	for p.takes(".") {
		if n.Schema != "" {
			outer = append(outer, n.Schema)
		}
		n.Schema, n.Name = n.Name, p.label()
	}
	n.Outer = strings.Join(outer, ".")
	return n
}

// alias reads [AS] name [(columns)].
func (p *parser) alias() (name string, columns []string) {
	if name = p.aliasName(); name != "" && p.is("(") {
		columns = p.names()
	}
	return name, columns
}

// aliasName is empty if there is none.
func (p *parser) aliasName() string {
	t := p.peek()
	if p.takes("as") || t.kind == quoted || t.kind == word && !reserved[t.text] && !joining[t.text] && !p.is("for system_time") && !p.is("set") {
		return p.name()
	}
	return ""
}

func (p *parser) integer() int64 {
	t := p.next()
	n, err := strconv.ParseInt(t.text, 10, 64)
	if t.kind != number || err != nil {
		p.fail(t)
	}
	return n
}

// statement reads one statement.
func (p *parser) statement() Statement {
	t := p.peek()
	if p.is("with") {
		if s := p.changeWith(); s != nil {
			return s
		}
	}
	switch {
	case p.is("select"), p.is("values"), p.is("with"), p.is("("), p.is("table"):
		q := p.query()
		first := q.Body
		for {
			op, ok := first.(*SetOp)
			if !ok {
				break
			}
			first = op.Left.Body
		}
		if s, ok := first.(*Select); ok && s.Into != nil {
			name := *s.Into
			s.Into = nil
			return &CreateTableAs{Name: name, Query: q}
		}
		return q
	case p.takes("insert"):
		return p.insert()
	case p.takes("update"):
		return p.update()
	case p.takes("delete"):
		return p.delete()
	case p.takes("truncate"):
		return p.truncate()
	case p.takes("create"):
		return p.create()
	case p.takes("drop"):
		return p.drop()
	case p.takes("alter"):
		return p.alter()
	case p.takes("comment"):
		return p.comment()
	case p.takes("copy"):
		return p.copy()
	case p.is("show tables"), p.is("show databases"): // not settings: they get the hint for immudb's dialect
		p.fail(p.ahead(1))
	case p.takes("do"):
		return p.do()
	case p.takes("explain"):
		return p.explain()
	}
	if s := p.session(); s != nil {
		return s
	}
	if s := p.portal(); s != nil {
		return s
	}
	if t.kind == word && slices.Contains(strings.Fields("grant revoke listen notify unlisten merge call refresh security import reassign load"), t.text) {
		p.refuse(t.at, strings.ToUpper(t.text))
	}
	p.fail(t)
	return nil
}

// ReservedWords are the words that are names only in quotes.
func ReservedWords() []string { return slices.Sorted(maps.Keys(reserved)) }

// Reserved reports whether a word is a name only in quotes.
func Reserved(word string) bool { return reserved[word] }

// noteParam records a use of $n. Beyond $63, any that is out of order counts as repeated.
func (p *parser) noteParam(n, at int) {
	bit := uint64(1) << n
	repeated := p.usedParams&bit != 0 || bit == 0 && n <= p.params
	if repeated && at >= p.afterParam { // the parser may read a token again
		p.needsInference = true
	}
	p.params, p.afterParam = max(p.params, n), max(p.afterParam, at+1)
	p.usedParams |= bit
}
