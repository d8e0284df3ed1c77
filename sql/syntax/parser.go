package syntax

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"graven/sql/sqlstate"
)

// Parsed is a statement with its text.
type Parsed struct {
	Statement Statement
	Text      string
	Params    int // the greatest N of a $N in it
}

// maxDepth bounds how deep expressions and queries may lie in each other.
const maxDepth = 200

// maxChain bounds how many operators may follow each other: 1 + 2 + 3 lies as deep as ((1 + 2) + 3).
const maxChain = 900

// maxTokens bounds what is read at once: the tree of it takes some hundred bytes for each.
const maxTokens = 2_000_000

// Parse reads statements that are separated by semicolons. Between them may be nothing.
func Parse(text string) (list []Parsed, err error) {
	if strings.Contains(text, "\x00") || !utf8.ValidString(text) {
		return nil, sqlstate.New(sqlstate.BadBytes, "invalid byte sequence for encoding \"UTF8\" in a statement")
	}
	p := &parser{text: text}
	l := &lexer{text: text}
	for {
		t, err := l.next()
		if err != nil {
			return nil, err
		}
		if p.tokens = append(p.tokens, t); len(p.tokens) > maxTokens {
			return nil, wrongAt(text, t.at, sqlstate.TooComplex, "the statement has more than %d tokens; split it, use COPY, or pass an array as a parameter", maxTokens)
		}
		if t.kind == end {
			break
		}
	}
	defer func() {
		switch r := recover().(type) {
		case nil:
		case *sqlstate.Error:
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
		p.params = 0
		s := p.statement()
		if t := p.peek(); t.kind != end && !p.is(";") {
			p.fail(t)
		}
		list = append(list, Parsed{s, strings.TrimSpace(text[from:p.peek().at]), p.params})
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
	for i, w := range strings.Split(what, " ") {
		if t := p.ahead(i); t.text != w || t.kind != word && t.kind != operator && t.kind != punctuation {
			return false
		}
	}
	return true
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
	for _, w := range strings.Split(what, " ") {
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
	for p.takes(".") {
		n.Schema, n.Name = n.Name, p.label()
	}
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
	case p.takes("copy"):
		return p.copy()
	case p.takes("explain"):
		return p.explain()
	}
	if s := p.session(); s != nil {
		return s
	}
	if s := p.portal(); s != nil {
		return s
	}
	if t.kind == word && slices.Contains(strings.Fields("comment grant revoke listen notify unlisten merge call do refresh security import reassign load"), t.text) {
		p.refuse(t.at, strings.ToUpper(t.text))
	}
	p.fail(t)
	return nil
}

// session reads the statements about transactions and settings; nil: it is none.
func (p *parser) session() Statement {
	switch {
	case p.takes("begin"), p.takes("start transaction"):
		_ = p.takes("work") || p.takes("transaction")
		b := p.modes()
		return &b
	case p.takes("commit"), p.takes("end"):
		_ = p.takes("work") || p.takes("transaction")
		return &Commit{Chain: p.chain()}
	case p.takes("rollback"), p.takes("abort"):
		_ = p.takes("work") || p.takes("transaction")
		if p.takes("to") {
			p.takes("savepoint")
			return &Rollback{To: p.name()}
		}
		return &Rollback{Chain: p.chain()}
	case p.takes("vacuum"), p.takes("analyze"), p.takes("checkpoint"), p.takes("lock"), p.takes("reindex"), p.takes("cluster"):
		c := &Chore{strings.ToUpper(p.tokens[p.at-1].text)}
		if c.Tag == "LOCK" {
			c.Tag = "LOCK TABLE"
		}
		if c.Tag == "REINDEX" && !p.is("(") && !slices.ContainsFunc([]string{"index", "table", "schema", "database", "system"}, p.is) {
			p.fail(p.peek())
		}
		for !p.is(";") && p.peek().kind != end {
			p.next()
		}
		return c
	case p.takes("savepoint"):
		return &Savepoint{p.name()}
	case p.takes("release"):
		p.takes("savepoint")
		return &Release{p.name()}
	case p.takes("set role none"), p.takes("reset role"):
		return &Set{Name: "session_authorization", Default: true} // there are no roles that one could have taken
	case p.takes("set constraints"):
		return p.setConstraints()
	case p.takes("set"):
		return p.set()
	case p.takes("reset"):
		return &Set{Name: p.setting(), Default: true}
	case p.takes("show"):
		return &Show{p.setting()}
	case p.takes("discard"):
		return &Discard{p.label()}
	}
	return nil
}

// chain reads whether another transaction is to begin.
func (p *parser) chain() bool { return !p.takes("and no chain") && p.takes("and chain") }

// modes reads what a transaction is to be.
func (p *parser) modes() (b Begin) {
	for {
		switch {
		case p.takes("isolation level"):
			b.Isolation = p.label()
			if b.Isolation == "read" || b.Isolation == "repeatable" {
				b.Isolation += " " + p.label()
			}
		case p.takes("read only"):
			b.Access = "read only"
		case p.takes("read write"):
			b.Access = "read write"
		case p.takes("not deferrable"), p.takes("deferrable"), p.takes(","):
		default:
			return b
		}
	}
}

// setting reads the name of a setting; some have names of several words.
func (p *parser) setting() string {
	switch {
	case p.takes("time zone"):
		return "timezone"
	case p.takes("transaction isolation level"):
		return "transaction_isolation"
	case p.takes("session authorization"):
		return "session_authorization"
	}
	name := p.label()
	for p.takes(".") {
		name += "." + p.label()
	}
	return name
}

func (p *parser) set() Statement {
	s := &Set{}
	if p.takes("local") {
		s.Local = true
	} else if !p.is("session authorization") && !p.is("session characteristics") {
		p.takes("session")
	}
	if p.takes("session characteristics as transaction") {
		s.Name = "default_transaction_read_only"
		if access := p.modes().Access; access == "" {
			s.Name = "transaction" // which level is asked for means nothing
		} else {
			s.Value = map[bool]string{true: "on", false: "off"}[access == "read only"]
		}
		return s
	}
	if p.takes("transaction snapshot") {
		if s.Name, s.Value = "transaction_snapshot", p.next().text; p.tokens[p.at-1].kind != literal {
			p.at--
			p.fail(p.peek())
		}
		return s
	}
	if p.takes("transaction") {
		s.Name, s.Value = "transaction", p.modes().Access
		return s
	}
	s.Name = p.setting()
	if s.Name != "timezone" || p.is("to") || p.is("=") {
		if !p.takes("to") {
			p.want("=")
		}
	}
	if p.takes("default") {
		s.Default = true
		return s
	}
	var values []string
	for {
		sign := ""
		if p.takes("-") {
			sign = "-"
		}
		t := p.next()
		if t.kind != word && t.kind != literal && t.kind != number && t.kind != quoted {
			p.at--
			p.fail(t)
		}
		values = append(values, sign+t.text)
		if !p.takes(",") {
			break
		}
	}
	s.Value = strings.Join(values, ", ")
	return s
}

func (p *parser) setConstraints() Statement {
	s := &SetConstraints{}
	if !p.takes("all") {
		for s.Names = append(s.Names, p.qualified()); p.takes(","); {
			s.Names = append(s.Names, p.qualified())
		}
	}
	if s.When = p.next().text; s.When != "deferred" && s.When != "immediate" {
		p.at--
		p.fail(p.peek())
	}
	return s
}

func (p *parser) explain() Statement {
	s := &Explain{}
	if p.is("( analyze") || p.is("( verbose") || p.is("( costs") || p.is("( format") || p.is("( settings") || p.is("( buffers") || p.is("( wal") || p.is("( timing") || p.is("( summary") {
		for p.next(); ; {
			switch t := p.next(); t.text {
			case "analyze":
				s.Analyze = p.switched()
			case "verbose", "costs", "settings", "buffers", "wal", "timing", "summary": // there is nothing more to tell, or less
				p.switched()
			case "format":
				if t := p.peek(); !p.takes("text") {
					p.refuse(t.at, "EXPLAIN (FORMAT "+strings.ToUpper(t.text)+")")
				}
			default:
				p.at--
				p.fail(t)
			}
			if !p.takes(",") {
				break
			}
		}
		p.want(")")
	} else {
		s.Analyze = p.takes("analyze")
		_ = p.takes("verbose")
	}
	if t := p.peek(); p.is("insert") || p.is("update") || p.is("delete") || p.is("create") || p.is("execute") || p.is("declare") {
		p.refuse(t.at, "EXPLAIN "+strings.ToUpper(t.text))
	}
	s.Query = p.query()
	return s
}

// ReservedWords are the words that are names only in quotes.
func ReservedWords() []string { return slices.Sorted(maps.Keys(reserved)) }

// Reserved reports whether a word is a name only in quotes.
func Reserved(word string) bool { return reserved[word] }
