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
