package syntax

import (
	"slices"
	"strings"
)

// Every collation that Graven has sorts by bytes, so the tree has no node for COLLATE. But COLLATE "C" also selects
// ASCII's letter case. The parser follows it from its operand outwards, through the expressions that are certain to
// return text, and sets CollateC in the operations that it reaches. One that it cannot follow to its end is loose.
// COLLATE "C.utf8" is the collation of a vault with that locale, so it only sets Collated.

// UsesCtype reports whether an operator or a function can depend on letter case or on classes of characters.
func UsesCtype(name string) bool {
	switch name {
	case "ilike", "~~*", "!~~*", "~", "!~", "~*", "!~*", "lower", "upper", "initcap", "ilike_escape", "similar_to", "substring":
		return true
	}
	return strings.HasPrefix(name, "regexp_")
}

var (
	// keepsCollation are the operators and functions that return text if an operand is text with a collation.
	keepsCollation = wordSet(`|| lower upper initcap btrim ltrim rtrim substr substring replace translate left right lpad rpad reverse
		repeat concat concat_ws split_part md5 coalesce nullif greatest least min max regexp_replace regexp_match regexp_matches
		regexp_split_to_array regexp_split_to_table ->> #>>`)
	// endsCollation are those that return a boolean or a number.
	endsCollation = wordSet(`= <> < <= > >= like ~~ !~~ ilike ~~* !~~* ~ !~ ~* !~* ^@ like_escape ilike_escape similar_to regexp_like
		length char_length strpos position starts_with count`)
)

// collations is what the parser knows about the COLLATE "C" clauses of one statement.
type collations struct {
	carried map[Expr]int  // how many of them determine the collation of each expression
	loose   int           // how many have not ended
	named   map[Expr]bool // the expressions that have a COLLATE clause of any name
	unicode bool          // one of the names is C.utf8
}

// collation reads the name after COLLATE, and refuses one that does not sort by bytes.
func (p *parser) collation(at int) string {
	switch p.qualified().Name {
	case "C", "POSIX", "ucs_basic":
		return "C"
	case "C.utf8", "C.UTF-8", "pg_c_utf8":
		p.collations.unicode = true
		return "C.utf8"
	case "default":
	default:
		p.refuse(at, "a collation other than C")
	}
	return ""
}

// Collated reports whether a COLLATE clause other than "default" determines the collation of an expression.
func Collated(x Expr) bool {
	flag := collatedFlag(x)
	return flag != nil && *flag
}

func collatedFlag(x Expr) *bool {
	switch x := x.(type) {
	case *Column:
		return &x.Collated
	case *Param:
		return &x.Collated
	case *Const:
		return &x.Collated
	case *Binary:
		return &x.Collated
	case *Scalar:
		return &x.Collated
	case *Cast:
		return &x.Collated
	case *Case:
		return &x.Collated
	case *Subscript:
		return &x.Collated
	case *Field:
		return &x.Collated
	case *Call:
		return &x.Collated
	}
	return nil
}

// inheritCollated sets Collated in an expression that returns text with the collation of an operand.
func inheritCollated(x Expr) {
	switch x := x.(type) {
	case *Binary:
		x.Collated = keepsCollation[x.Op] && (Collated(x.L) || Collated(x.R))
	case *Call:
		x.Collated = keepsCollation[x.Name.Name] && slices.ContainsFunc(x.Args, Collated)
	case *Subscript:
		x.Collated = Collated(x.X)
	case *Cast:
		x.Collated = x.Type.Elem().IsText() && Collated(x.X)
	case *Case:
		x.Collated = Collated(x.Else) || slices.ContainsFunc(x.When, func(w When) bool { return Collated(w.Then) })
	}
}

// columnCollation reads the collation of a column or a domain, which the catalogue does not store.
func (p *parser) columnCollation(at int) {
	if p.collation(at) == "C" {
		p.collations.loose++
	}
}

// collate gives an expression a collation.
func (c *collations) collate(x Expr, name string) {
	if c.named == nil {
		c.named, c.carried = map[Expr]bool{}, map[Expr]int{}
	}
	c.named[x] = true
	if flag := collatedFlag(x); flag != nil {
		*flag = name != ""
	}
	if c.end(x); name != "C" {
		return
	}
	c.carried[x] = 1
	c.loose++
}

// end notes that the collation of some expressions reaches nothing else.
func (c *collations) end(list ...Expr) { c.loose -= c.take(list...) }

func (c *collations) take(list ...Expr) (n int) {
	for _, x := range list {
		n += c.carried[x]
		delete(c.carried, x)
	}
	return n
}

// follow passes the collation of its operands to an expression that was just read, and returns that expression.
func (c *collations) follow(x Expr) Expr {
	if c.named != nil && !c.named[x] {
		inheritCollated(x)
	}
	if len(c.carried) == 0 {
		return x
	}
	switch x := x.(type) {
	case *Unary: // NOT ILIKE is read as two expressions at once
		c.follow(x.X)
	case *Binary:
		c.apply(x, x.Op, &x.CollateC, x.L, x.R)
	case *Quantified:
		c.apply(x, x.Op, &x.CollateC, x.L, x.R)
	case *Call:
		c.apply(x, x.Name.Name, &x.CollateC, x.Args...)
	case *Between:
		c.end(x.X, x.Low, x.High)
	case *In:
		c.end(append([]Expr{x.X}, x.List...)...)
	case *Is:
		c.end(x.X)
	case *Array:
		c.pass(x, c.take(x.List...))
	case *Subscript:
		c.pass(x, c.take(x.X))
	case *Cast:
		if x.Type.Elem().IsText() {
			c.pass(x, c.take(x.X))
		}
	case *Case:
		for _, w := range x.When {
			c.pass(x, c.take(w.Then))
		}
		c.pass(x, c.take(x.Else))
	}
	return x
}

func (c *collations) pass(to Expr, n int) {
	if n > 0 {
		c.carried[to] += n
	}
}

// apply is follow for an operator or a function.
func (c *collations) apply(x Expr, name string, collateC *bool, operands ...Expr) {
	n := c.take(operands...)
	*collateC = *collateC || n > 0 && UsesCtype(name)
	switch {
	case keepsCollation[name]:
		c.pass(x, n)
	case endsCollation[name]:
		c.loose -= n
	}
}

// anyLoose reports whether a collation is loose at the end of a statement. Those of a query's results are not.
func (c *collations) anyLoose(s Statement) bool {
	if q, is := s.(*Query); is && len(c.carried) > 0 {
		if body, is := q.Body.(*Select); is {
			for _, item := range body.Items {
				c.end(item.Expr)
			}
		}
	}
	return c.loose > 0
}
