package syntax

import (
	"graven/internal/sql/leftout"
	"graven/internal/sql/sqlstate"
)

// The part of PL/pgSQL that migrations use to make a statement repeatable. It has no variables and no loops.
type (
	// Do is an anonymous block. Positions in Block refer to Source, the text of its body.
	Do struct {
		Block  *Block
		Source string
	}
	// Block is BEGIN … EXCEPTION … END. Its statements are SQL statements, blocks and conditionals.
	Block struct {
		Statements []Statement
		Handlers   []Handler
	}
	// Handler is WHEN … THEN …. Codes are SQLSTATEs; the empty one is OTHERS.
	Handler struct {
		Codes      []string
		Statements []Statement
	}
	// If is IF … THEN … ELSE … END IF. An ELSIF is an If in Else.
	If struct {
		Condition  Expr
		Then, Else []Statement
	}
)

// conditions are the names of the errors that a handler can catch.
var conditions = map[string]string{
	"others": "", "duplicate_object": sqlstate.DuplicateObject, "duplicate_table": sqlstate.DuplicateTable, "duplicate_column": sqlstate.DuplicateColumn,
	"duplicate_schema": "42P06", "undefined_object": sqlstate.UndefinedObject, "undefined_table": sqlstate.UndefinedTable, "undefined_column": sqlstate.UndefinedColumn,
	"invalid_schema_name": sqlstate.NoSchema, "invalid_table_definition": sqlstate.BadTableDefinition, "dependent_objects_still_exist": sqlstate.DependentObjects,
	"unique_violation": sqlstate.UniqueViolation, "foreign_key_violation": sqlstate.ForeignKeyViolation, "check_violation": sqlstate.CheckViolation,
	"not_null_violation": sqlstate.NotNullViolation, "insufficient_privilege": sqlstate.InsufficientPrivilege, "feature_not_supported": sqlstate.FeatureNotSupported,
}

// do reads what follows DO.
func (p *parser) do() Statement {
	p.language()
	source := p.peek()
	if source.kind != literal {
		p.fail(source)
	}
	p.next()
	p.language()

	// The body gets tokens of its own. All else carries over, so that limits on depth hold across both.
	body := *p
	body.text, body.tokens, body.at = source.text, nil, 0
	defer func() {
		r := recover()
		if e, is := r.(*sqlstate.Error); is {
			e.At = 0 // It is a position in the body, and not in the statement.
		}
		if r != nil {
			panic(r)
		}
	}()
	for l := (&lexer{text: source.text}); len(body.tokens) == 0 || body.tokens[len(body.tokens)-1].kind != end; {
		t, err := l.next()
		if err != nil {
			panic(err)
		}
		if body.tokens = append(body.tokens, t); len(body.tokens) > maxBlockTokens {
			panic(sqlstate.New(sqlstate.TooComplex, "the DO block has more than %d tokens; send its statements one by one", maxBlockTokens))
		}
	}
	block := body.block()
	body.takes(";")
	if t := body.peek(); t.kind != end {
		body.fail(t)
	}
	p.collations = body.collations
	return &Do{Block: block, Source: source.text}
}

// maxBlockTokens bounds the tree of a block, which counts as a single token of the statement.
const maxBlockTokens = 20_000

func (p *parser) language() {
	if !p.takes("language") {
		return
	}
	if t := p.next(); t.text != "plpgsql" {
		p.refuseWithHint(t.at, "DO in the language "+t.text, leftout.StoredCodeHint)
	}
}

// procedural refuses the rest of PL/pgSQL.
func (p *parser) procedural() {
	t := p.peek()
	e := sqlstate.New(sqlstate.FeatureNotSupported, "%q in a DO block is not supported", t.text)
	e.Hint = "A DO block can contain statements that change tables or rows, IF and EXCEPTION. Run other code in the client."
	panic(e)
}

func (p *parser) block() *Block {
	if !p.takes("begin") {
		p.procedural()
	}
	b := &Block{Statements: p.blockStatements()}
	if p.takes("exception") {
		for p.is("when") || b.Handlers == nil {
			p.want("when")
			b.Handlers = append(b.Handlers, p.handler())
		}
	}
	p.want("end")
	return b
}

func (p *parser) handler() (h Handler) {
	for more := true; more; more = p.takes("or") {
		t := p.next()
		code, known := conditions[t.text]
		if t.text == "sqlstate" && p.peek().kind == literal && len(p.peek().text) == 5 {
			code, known = p.next().text, true
		}
		if !known {
			p.refuse(t.at, "the exception condition "+t.text)
		}
		h.Codes = append(h.Codes, code)
	}
	p.want("then")
	h.Statements = p.blockStatements()
	return h
}

// blockStatements reads statements up to the word that ends their list.
func (p *parser) blockStatements() (list []Statement) {
	defer p.deeper()()
	for p.peek().kind != end && !p.is("end") && !p.is("exception") && !p.is("when") && !p.is("else") && !p.is("elsif") {
		switch {
		case p.takes("null"):
		case p.is("begin"):
			list = append(list, p.block())
		case p.takes("if"):
			list = append(list, p.conditional())
			p.want("end if")
		case p.is("create"), p.is("alter"), p.is("drop"), p.is("comment"), p.is("truncate"), p.is("insert"), p.is("update"), p.is("delete"):
			list = append(list, p.statement())
		default:
			p.procedural()
		}
		p.want(";")
	}
	return list
}

func (p *parser) conditional() *If {
	defer p.deeper()()
	c := &If{Condition: p.expr()}
	p.want("then")
	c.Then = p.blockStatements()
	if p.takes("elsif") {
		c.Else = []Statement{p.conditional()}
	} else if p.takes("else") {
		c.Else = p.blockStatements()
	}
	return c
}
