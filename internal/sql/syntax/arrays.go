package syntax

import "graven/internal/sql/types"

// array reads the brackets of ARRAY[…]. Those of inner arrays need no ARRAY before them.
func (p *parser) array(at int) Expr {
	defer p.deeper()()
	a := &Array{At: at}
	p.want("[")
	switch {
	case p.is("["):
		for more := true; more; more = p.takes(",") {
			a.List = append(a.List, p.array(p.peek().at))
		}
	case !p.is("]"):
		a.List = p.exprs()
	}
	p.want("]")
	return a
}

// castOf makes a cast. That of ARRAY[…] applies to the quoted literals in it, so that they are read as the elements' type.
func castOf(x Expr, to types.Type, at int) *Cast {
	if a, ok := x.(*Array); ok && to.Array && allLiterals(a.List) {
		for i, element := range a.List {
			if c, ok := element.(*Const); ok {
				a.List[i] = &Cast{c, to.Elem(), c.At, false}
			} else {
				a.List[i] = castOf(element, to, at)
			}
		}
	}
	return &Cast{x, to, at, false}
}

func allLiterals(list []Expr) bool {
	for _, x := range list {
		switch x.(type) {
		case *Const, *Array:
		default:
			return false
		}
	}
	return true
}

// subscript reads [i] or [a:b], and any more that follow, after the first bracket. If one is a slice, all are, and [i]
// then means [1:i]. A bound that is missing is the farthest one.
func (p *parser) subscript(x Expr, at int) Expr {
	elements, bounds, isSlice := x, []Expr{x}, false
	for more := true; more; more = p.takes("[") {
		p.taller()
		var low, high Expr = &Const{NumberConst, "-2147483648", at, false}, &Const{NumberConst, "2147483647", at, false}
		if !p.is(":") {
			low = p.expr()
		}
		if p.takes(":") {
			if isSlice = true; !p.is("]") {
				high = p.expr()
			}
		} else {
			elements, low, high = &Subscript{elements, low, at, false}, &Const{NumberConst, "1", at, false}, low
		}
		p.want("]")
		bounds = append(bounds, low, high)
	}
	if !isSlice {
		return elements
	}
	name := Name{Name: "array", At: at}
	switch x := x.(type) {
	case *Column:
		name.Name = x.Name.Name
	case *Call:
		name.Name = x.Name.Name
	}
	return &Call{Name: name, Args: bounds, Slice: true, At: at}
}
