package syntax

import (
	"slices"
	"strings"

	"graven/internal/sql/leftout"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// missingTypes are types of PostgreSQL and its usual extensions that Graven does not have.
var missingTypes = wordSet(`money bit varbit box point line lseg path polygon circle macaddr macaddr8 xml tsvector tsquery timetz hstore
	int4range int8range numrange daterange tsrange tstzrange jsonpath pg_lsn tid xid xid8 cid`)

// typeName reads a type with its modifier.
func (p *parser) typeName() types.Type {
	at := p.peek().at
	t, implied := p.elementType()
	if implied {
		t.Mod = 2 // one
	}
	if p.takes("array") && !p.is("[") {
		t.Array = true
		return t
	}
	for p.takes("[") {
		if size := p.peek(); size.kind == number {
			if p.next(); t == types.Of(types.Varchar) {
				err := wrongAt(p.text, at, sqlstate.FeatureNotSupported, "type VARCHAR[%s] is not supported: it is a length in immudb, but an array in PostgreSQL", size.text).(*sqlstate.Error)
				err.Hint = "Write VARCHAR(" + size.text + ") for a length, or VARCHAR[] for an array."
				panic(err)
			}
		}
		p.want("]")
		t.Array = true
	}
	return t
}

// elementType reads a type without the brackets of an array. implied says that it is CHARACTER without a length.
func (p *parser) elementType() (t types.Type, implied bool) {
	first := p.peek()
	n := p.qualified()
	name, keyword := n.Name, first.kind == word && n.Schema == ""
	if name == "national" && (p.takes("character") || p.takes("char")) || name == "nchar" {
		name = "character"
	}
	digits := int32(0)
	switch {
	case name == "char" && !keyword: // another type than without quotes
		return types.Of(types.Char), false
	case name == "double" && p.takes("precision"):
		name = "double precision"
	case (name == "character" || name == "char") && p.takes("varying"):
		name = "character varying"
	case name == "interval":
		return p.intervalType(p.digits()), false
	case name == "timestamp" || name == "time" || name == "timestamptz":
		digits = p.digits()
		if p.takes("with time zone") {
			if name == "time" {
				p.refuse(first.at, "type time with time zone")
			}
			name = "timestamptz"
		}
		_ = p.takes("without time zone")
	}
	element, isArray := strings.CutPrefix(name, "_")
	t, ok := types.Named(element)
	switch own := n.Schema != "" && n.Schema != "pg_catalog" && n.Schema != "information_schema"; {
	case !own && element == "money":
		p.refuseWithHint(first.at, "type money", "Use numeric, for example numeric(19,2).")
	case !own && missingTypes[element] && leftout.IsTextSearch(element):
		p.refuseWithHint(first.at, "type "+name, leftout.TextSearchHint)
	case !own && !ok && missingTypes[element]:
		p.refuse(first.at, "type "+name)
	case own || !ok:
		t, isArray = UserType(n), false
	}
	if t.Mod, t.Array = digits, isArray; !p.takes("(") {
		return t, name == "char" || name == "character"
	}
	length, scale := p.integer(), int64(0)
	if p.takes(",") {
		if p.is("-") && t.Kind == types.Numeric {
			p.refuse(first.at, "a negative scale")
		}
		scale = p.integer()
	}
	p.want(")")
	switch {
	case (t.Kind == types.Varchar || t.Kind == types.Padded) && length > 0 && length <= 10485760 && scale == 0:
		t.Mod = int32(length) + 1
	case t.Kind == types.Numeric && length > 0 && length <= 1000 && scale <= 1000:
		if scale > length {
			p.refuse(first.at, "a scale that exceeds the precision")
		}
		t.Mod = int32(length<<16|scale) + 1
	case name == "float" && length >= 1 && length <= 24:
		t.Kind = types.Float4
	case name == "float" && length >= 25 && length <= 53:
	case name == "float" || t.Kind == types.Varchar || t.Kind == types.Padded || t.Kind == types.Numeric:
		panic(wrongAt(p.text, first.at, sqlstate.InvalidParameter, "a length of %d is not possible for type %s", length, t))
	default:
		panic(wrongAt(p.text, first.at, sqlstate.Syntax, "type modifier is not allowed for type %s", t))
	}
	return t, false
}

// digits reads how many of them stand behind the seconds of a time; the answer is one more, or 0.
func (p *parser) digits() int32 {
	if !p.takes("(") {
		return 0
	}
	n := min(p.integer(), 6) // PostgreSQL says so too, and goes on
	p.want(")")
	return int32(n) + 1
}

// intervalType reads the qualifier of an interval, such as DAY TO SECOND(3), if there is one.
func (p *parser) intervalType(digits int32) types.Type {
	fields := ""
	if t := p.peek(); digits == 0 && t.kind == word && strings.Contains(" year month day hour minute second ", " "+t.text+" ") {
		if fields = p.next().text; p.takes("to") {
			fields += " to " + p.next().text
		}
		if strings.HasSuffix(fields, "second") {
			digits = p.digits()
		}
	}
	t, ok := types.IntervalOf(fields, int(digits)-1)
	if !ok {
		p.fail(p.tokens[p.at-1])
	}
	return t
}

// typedLiteral reads a type and a string, as in DATE '2026-01-01'. It returns nil and reads nothing if something else comes.
func (p *parser) typedLiteral() Expr {
	first, n := p.peek(), 0
	if p.is("pg_catalog .") {
		n = 2
	}
	name := p.ahead(n).text
	for n++; p.ahead(n).kind != literal; n++ {
		t := p.ahead(n)
		inParentheses := t.kind == number || t.kind == punctuation && strings.Contains("(,)", t.text) && (t.text == "(" || p.ahead(n-1).kind == number)
		if n > 8 || !inParentheses && (t.kind != word || !slices.Contains(typeWords, t.text)) || t.text == "(" && p.ahead(n+1).kind != number {
			return nil
		}
	}
	if _, known := types.Named(name); !known && !missingTypes[name] && name != "double" && name != "nchar" && name != "national" || p.ahead(n-1).text == "," {
		return nil
	}
	t, _ := p.elementType()
	text := p.next()
	if text.kind != literal {
		p.fail(text)
	}
	if t.Kind == types.IntervalKind && t.Mod == 0 {
		t = p.intervalType(0)
	}
	return &Cast{&Const{StringConst, text.text, text.at, false}, t, first.at, false}
}

// typeWords can follow the first word of a type.
var typeWords = []string{"precision", "varying", "with", "without", "time", "zone", "character", "char"}
