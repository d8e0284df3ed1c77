package syntax

import (
	"strings"

	"graven/sql/sqlstate"
	"graven/sql/types"
)

// typeName reads a type with its modifier.
func (p *parser) typeName() types.Type {
	at := p.peek().at
	if t := p.peek(); t.kind == quoted && t.text == "char" { // another one than without quotes
		p.next()
		return types.Of(types.Char)
	}
	n := p.qualified()
	name := n.Name
	digits := int32(0)
	switch {
	case name == "double" && p.takes("precision"):
		name = "double precision"
	case (name == "character" || name == "char") && p.takes("varying"):
		name = "character varying"
	case name == "timestamp" || name == "time":
		digits = p.digits()
		if p.takes("with time zone") {
			if name == "time" {
				p.refuse(at, "type time with time zone")
			}
			name = "timestamptz"
		}
		_ = p.takes("without time zone")
	}
	t, ok := types.Named(name)
	if n.Schema != "" && n.Schema != "pg_catalog" && n.Schema != "information_schema" {
		t = UserType(n)
	} else if !ok {
		if strings.Contains(" money bit varbit box point line inet cidr macaddr xml tsvector tsquery timetz bpchar hstore ", " "+name+" ") {
			p.refuse(at, "type "+name)
		}
		t = UserType(n)
	}
	if (name == "char" || name == "character") && !p.is("(") {
		t.Mod = 2 // one
	} else if t.Mod = digits; name == "timestamptz" && digits == 0 {
		t.Mod = p.digits()
	}
	if p.takes("(") {
		length := p.integer()
		scale := int64(0)
		if p.takes(",") {
			scale = p.integer()
		}
		p.want(")")
		switch {
		case (t.Kind == types.Varchar || t.Kind == types.Padded) && length > 0 && length <= 10485760:
			t.Mod = int32(length) + 1
		case t.Kind == types.Numeric && length > 0 && length <= 1000 && scale >= 0 && scale <= length:
			t.Mod = int32(length<<16|scale) + 1
		case t.Kind == types.Float8:
		default:
			panic(wrongAt(p.text, at, sqlstate.InvalidParameter, "a length of %d is not possible for type %s", length, t))
		}
	}
	for p.takes("[") {
		if t.Array {
			p.refuse(at, "an array of arrays")
		}
		if p.peek().kind == number {
			p.next()
		}
		p.want("]")
		t.Array = true
	}
	return t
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
