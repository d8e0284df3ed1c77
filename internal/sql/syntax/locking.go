package syntax

// Locking is a clause such as FOR UPDATE.
type Locking struct {
	Strength string   // update, no key update, share or key share
	Of       []string // the relations to lock; empty: all
	Wait     string   // nowait, skip locked, or empty to wait
	At       int
}

func (p *parser) locking() Locking {
	l := Locking{At: p.next().at}
	for _, strength := range []string{"update", "no key update", "share", "key share"} {
		if l.Strength == "" && p.takes(strength) {
			l.Strength = strength
		}
	}
	if l.Strength == "" {
		p.fail(p.peek())
	}
	for more := p.takes("of"); more; more = p.takes(",") {
		l.Of = append(l.Of, p.name())
	}
	for _, wait := range []string{"nowait", "skip locked"} {
		if l.Wait == "" && p.takes(wait) {
			l.Wait = wait
		}
	}
	return l
}

// TableLock is what LOCK TABLE asks for.
type TableLock struct {
	Tables []Name
	Mode   string // in lower case, such as "access exclusive"
	NoWait bool
}

func (p *parser) tableLock() *TableLock {
	l := &TableLock{Mode: "access exclusive"}
	p.takes("table")
	for more := true; more; more = p.takes(",") {
		p.takes("only")
		l.Tables = append(l.Tables, p.qualified())
		p.takes("*")
	}
	if p.takes("in") {
		l.Mode = p.oneOf("access share", "row share", "row exclusive", "share update exclusive", "share row exclusive", "share", "exclusive", "access exclusive")
		p.want("mode")
	}
	l.NoWait = p.takes("nowait")
	return l
}

// oneOf reads the first of some phrases that follows, and fails if none does.
func (p *parser) oneOf(phrases ...string) string {
	for _, phrase := range phrases {
		if p.takes(phrase) {
			return phrase
		}
	}
	p.fail(p.peek())
	return ""
}
