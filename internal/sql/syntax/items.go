package syntax

import "strings"

// starAhead reports whether a qualified star follows, such as books.entry.*.
func (p *parser) starAhead() bool {
	n := 0
	for (p.ahead(n).kind == word || p.ahead(n).kind == quoted) && p.ahead(n+1).text == "." && n < 6 {
		n += 2
	}
	return n > 0 && p.ahead(n).text == "*" && p.ahead(n).kind == operator
}

// items reads what a SELECT or RETURNING gives back.
func (p *parser) items() (list []Item) {
	for {
		it := Item{At: p.peek().at}
		switch {
		case p.takes("*"):
			it.Star = true
		case p.starAhead():
			for it.Star = true; !p.takes("*"); p.want(".") {
				it.Outer, it.Table = strings.TrimPrefix(it.Outer+"."+it.Table, "."), p.next().text
			}
		default:
			it.Expr = p.expr()
			if _, bare := it.Expr.(*Param); bare {
				p.needsInference = true
			}
			if p.takes("as") {
				it.Alias = p.label()
			} else if t := p.peek(); t.kind == quoted || t.kind == word && !reserved[t.text] && !joining[t.text] {
				it.Alias = p.next().text
			}
		}
		list = append(list, it)
		if !p.takes(",") {
			return list
		}
	}
}
