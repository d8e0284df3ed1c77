package syntax

import (
	"math"
	"strconv"

	"graven/internal/sql/types"
)

// Sequence is CREATE SEQUENCE, or ALTER SEQUENCE.
type Sequence struct {
	Name      Name
	Alter     bool
	IfThere   bool // IF NOT EXISTS, or IF EXISTS
	To        string
	Temporary bool
	Sequenced Sequenced
}

// Sequenced are the options of a sequence. nil: nothing is said.
type Sequenced struct {
	Name        *Name // of that of an identity column
	Type        types.Type
	Start       *int64
	Increment   *int64
	Min, Max    *int64
	NoMin       bool
	NoMax       bool
	Restart     bool
	RestartAt   *int64
	Owner       *Name // table in Schema, column in Name
	OwnerNone   bool
	OwnerSchema string // of the table in Owner
}

func (p *parser) sequence(alter bool) *Sequence {
	s := &Sequence{Alter: alter}
	if alter {
		s.IfThere = p.takes("if exists")
	} else {
		s.IfThere = p.takes("if not exists")
	}
	s.Name = p.qualified()
	if alter && p.takes("rename to") {
		s.To = p.name()
		return s
	}
	s.Sequenced = p.sequenced()
	return s
}

// whole reads a whole number with its sign.
func (p *parser) whole() *int64 {
	sign := ""
	if p.takes("-") {
		sign = "-"
	} else {
		p.takes("+")
	}
	t := p.next()
	n, err := strconv.ParseInt(sign+t.text, 10, 64)
	if err != nil {
		p.fail(t)
	}
	return &n
}

func (p *parser) sequenced() (o Sequenced) {
	for {
		switch {
		case p.takes("sequence name"):
			n := p.qualified()
			o.Name = &n
		case p.takes("as"):
			o.Type = p.typeName()
		case p.takes("increment"):
			p.takes("by")
			o.Increment = p.whole()
		case p.takes("minvalue"):
			o.Min = p.whole()
		case p.takes("maxvalue"):
			o.Max = p.whole()
		case p.takes("no minvalue"):
			o.NoMin = true
		case p.takes("no maxvalue"):
			o.NoMax = true
		case p.takes("start"):
			p.takes("with")
			o.Start = p.whole()
		case p.takes("restart"):
			o.Restart = true
			if with := p.takes("with"); with || p.peek().kind == number || p.is("-") {
				o.RestartAt = p.whole()
			}
		case p.takes("cache"):
			if n := p.whole(); *n < 1 || *n == math.MaxInt64 {
				p.fail(p.peek())
			}
		case p.takes("no cycle"):
		case p.is("cycle"):
			p.refuse(p.peek().at, "a sequence with CYCLE")
		case p.takes("owned by none"):
			o.OwnerNone = true
		case p.takes("owned by"):
			table, column := p.columnName()
			o.Owner, o.OwnerSchema = &Name{Schema: table.Name, Name: column, At: table.At}, table.Schema
		default:
			return o
		}
	}
}
