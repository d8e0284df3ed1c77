package vault

import (
	"fmt"
	"slices"

	"graven/internal/format/retain"
)

// warnings says what the writer of a committed transaction may not expect of its periods.
func (e *encrypter) warnings() []string {
	if e.classes.IsZero() {
		return nil
	}
	return slices.DeleteFunc([]string{e.startedPeriod(), e.strandedClearText()}, func(text string) bool { return text == "" })
}

// startedPeriod warns of the first value that has expired by its own date.
func (e *encrypter) startedPeriod() string {
	for i := range e.tx.ops {
		op, class := &e.tx.ops[i], e.filings[i].class
		if c := e.classes.Get(class); c == nil || !c.FromOwnDate || !op.HasValue() || !retain.IsUsers(op) {
			continue
		}
		if text := e.classes.ExpiredWarning(retain.Use{Time: e.vault.View().CommitTime(), Op: op, Class: class}); text != "" {
			return text
		}
	}
	return ""
}

// strandedClearText warns of the first bound key that expires in clear text, but is in the blocks of another class. No
// disposal frees those.
func (e *encrypter) strandedClearText() string {
	blocks := e.vault.ledger.ClassName(e.tx.Class)
	for i := range e.tx.ops {
		op, f := &e.tx.ops[i], e.filings[i]
		c := e.classes.Get(f.class)
		if f.bound && f.class != blocks && op.HasValue() && retain.KindOf(op) == retain.KeyVersion && c != nil && c.Expires() && !c.Encrypt && !c.FreeExpired {
			return fmt.Sprintf("values of class %q were stored in clear text in the blocks of the default class, so no disposal destroys them when their period ends; "+
				"to let a disposal free them, give that class the setting --free-expired", f.class)
		}
	}
	return ""
}
