package syntax

import "strings"

// Explain tells how a query is run; with Analyze it runs, too.
type Explain struct {
	Query   *Query
	Analyze bool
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
