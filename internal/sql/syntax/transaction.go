package syntax

import (
	"slices"
	"strings"
)

// Statements about the session.
type (
	// Begin, Commit and Rollback begin and end a transaction.
	Begin struct {
		Isolation string
		Access    string // read only, read write, or empty: as the session has it
	}
	Commit struct {
		Chain bool // and begin another one
	}
	Rollback struct {
		To    string // a savepoint; empty: all
		Chain bool
	}
	// Savepoint and Release are what they are called.
	Savepoint struct{ Name string }
	Release   struct{ Name string }
	// SetConstraints says when foreign keys are looked at that can be deferred.
	SetConstraints struct {
		Names []Name // nil: all
		When  string // deferred, immediate
	}
	// Discard forgets what the session has: all, plans…
	Discard struct{ What string }
	// Chore is what other databases want to have done from time to time, or done early: here it means nothing.
	// LOCK TABLE is one too, and has Lock.
	Chore struct {
		Tag  string
		Lock *TableLock
	}
)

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
	case p.takes("lock"):
		return &Chore{Tag: "LOCK TABLE", Lock: p.tableLock()}
	case p.takes("vacuum"), p.takes("analyze"), p.takes("checkpoint"), p.takes("reindex"), p.takes("cluster"):
		c := &Chore{Tag: strings.ToUpper(p.tokens[p.at-1].text)}
		if c.Tag == "REINDEX" && !p.is("(") && !slices.ContainsFunc([]string{"index", "table", "schema", "database", "system"}, p.is) {
			p.fail(p.peek())
		}
		for !p.is(";") && p.peek().kind != end {
			p.next()
		}
		return c
	case p.takes("unlisten"): // LISTEN is refused, so there is never a channel to leave
		if !p.takes("*") {
			p.name()
		}
		return &Chore{Tag: "UNLISTEN"}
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
		return &Set{Name: p.setting(), Default: true, Reset: true}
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
			b.Isolation = p.oneOf("serializable", "repeatable read", "read committed", "read uncommitted")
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

// setTransaction reads the forms of SET that describe transactions. It returns false if none follows.
func (p *parser) setTransaction(s *Set) bool {
	switch {
	case p.takes("session characteristics as transaction"):
		switch b := p.modes(); {
		case b.Access != "":
			s.Name, s.Isolation = "default_transaction_read_only", b.Isolation
			s.Value = map[bool]string{true: "on", false: "off"}[b.Access == "read only"]
		case b.Isolation != "":
			s.Name, s.Value = "default_transaction_isolation", b.Isolation
		default:
			s.Name = "transaction"
		}
	case p.takes("transaction snapshot"):
		if s.Name, s.Value = "transaction_snapshot", p.next().text; p.tokens[p.at-1].kind != literal {
			p.at--
			p.fail(p.peek())
		}
	case p.takes("transaction"):
		b := p.modes()
		s.Name, s.Value, s.Isolation = "transaction", b.Access, b.Isolation
	default:
		return false
	}
	return true
}
