package vault

import (
	"cmp"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/retain"
	"graven/record"
	"graven/record/retention"
)

// maxWarnings bounds those of one receipt, so that they fit into the header of a response.
const maxWarnings = 5

// warnings says which values of a committed transaction have less protection than the previous version of their key, or
// than the default class gives. A bound value has what an administrator chose, and gets a warning only for a near miss.
func (e *encrypter) warnings(seq uint64) (list []string) {
	if e.classes.IsZero() {
		return nil
	}
	list = e.nearMisses()
	for _, text := range []string{e.startedPeriod(), e.strandedClearText()} {
		if text != "" && len(list) < maxWarnings {
			list = append(list, text)
		}
	}
	before := e.vault.View().Predecessors(seq)
	for i := range e.tx.ops {
		op, f := &e.tx.ops[i], e.filings[i]
		if !op.HasValue() || f.bound {
			continue
		}
		var text string
		switch retain.KindOf(op) {
		case retain.KeyVersion:
			text = cmp.Or(e.belowPrevious(op, f, before), e.belowDefault(f.class))
		case retain.Appended:
			text = e.belowDefault(f.class)
		case retain.Row:
			text = e.rowWarning(op, f)
		}
		switch {
		case text == "" || slices.Contains(list, text):
		case len(list) == maxWarnings:
			return append(list, `more values of this write have less protection than before; "graven retention coverage" lists what is unprotected`)
		default:
			list = append(list, text)
		}
	}
	return list
}

// nearMisses names the first value that narrowly misses each encrypted binding.
func (e *encrypter) nearMisses() (list []string) {
	if !e.classes.EverBound() {
		return nil
	}
	var named []*retention.Binding
	for i := range e.tx.ops {
		op, f := &e.tx.ops[i], e.filings[i]
		if !op.HasValue() || retain.KindOf(op) != retain.KeyVersion {
			continue
		}
		if text := e.classes.MissedSpelling(op.Key, f.class, f.subject != ""); text != "" && !slices.Contains(list, text) && len(list) < maxWarnings {
			list = append(list, text)
		}
		b := e.classes.NearMiss(op.Key)
		if b == nil || slices.Contains(named, b) {
			continue
		}
		if loss := e.classes.LossAgainst(b, f.class, f.subject != ""); loss != "" && len(list) < maxWarnings {
			named = append(named, b)
			list = append(list, fmt.Sprintf("key %.80s is stored %s, because it narrowly misses the encrypted binding of %.80q",
				base.KeyText(op.Key), loss, b.Scope.Value))
		}
	}
	return list
}

// startedPeriod warns of the first value whose class waits for an event that has been recorded already, or that has expired
// by its own date. The write has succeeded, so an error only costs the warning.
func (e *encrypter) startedPeriod() string {
	var reader *retain.Reader
	for i := range e.tx.ops {
		op, f := &e.tx.ops[i], e.filings[i]
		if c := e.classes.Get(f.class); c == nil || !c.FromEvent && !c.FromOwnDate || !op.HasValue() {
			continue
		}
		if _, isRow := retain.TableOf(op); !isRow && !retain.IsUsers(op) {
			continue
		}
		pseudonym, err := e.pseudonym(f)
		if err == nil && reader == nil {
			reader, err = e.newestReader()
		}
		if err != nil {
			return ""
		}
		if text, _ := reader.StartedWarning(retain.Use{Time: e.vault.View().CommitTime(), Op: op, Class: f.class, Pseudonym: pseudonym}); text != "" {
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
				`to let a disposal free them, run "graven retention set %[1]s --free-expired"`, f.class)
		}
	}
	return ""
}

func (e *encrypter) newestReader() (*retain.Reader, error) {
	w := e.vault.View()
	facts, err := w.Retention()
	if err != nil {
		return nil, err
	}
	return retain.NewReader(w.Facts(), facts.Classes)
}

func (e *encrypter) belowDefault(class string) string {
	if how := e.classes.Weaker(class, e.vault.ledger.Genesis.Class); how != "" {
		return "the write has less protection than the default class gives: " + how
	}
	return ""
}

func (e *encrypter) rowWarning(op *record.Op, f filing) string {
	_, isRow := retain.TableOf(op)
	switch {
	case !isRow || e.classes.BindingOf(op) != nil:
	case op.Enc != "":
		return e.belowDefault(f.class)
	case e.classes.Encrypts(e.vault.ledger.Genesis.Class):
		return `the rows are not encrypted and can never be erased, because an encrypted default class does not cover tables; ` +
			`bind a class to the table with "graven retention bind CLASS --table TABLE"`
	}
	return ""
}

func (e *encrypter) belowPrevious(op *record.Op, f filing, before *ledger.Predecessors) string {
	was, err := before.Filing(e.classes, op)
	if err != nil {
		return fmt.Sprintf("the protection of key %.80s cannot be compared with that of its previous version: %v", base.KeyText(op.Key), err)
	}
	how := e.classes.KeepsLess(f.class, was.Class)
	switch pseudonym, _ := e.pseudonym(f); { // it was computed for the commit
	case was.Pseudonym != "" && !e.classes.Encrypts(f.class):
		how = e.classes.Weaker(f.class, was.Class)
	case was.Pseudonym == "" || was.Pseudonym == retain.NoSubject || was.Pseudonym == pseudonym:
	case f.subject == "":
		how = "it has no data subject, so erasing that person leaves it readable"
	default:
		how = "it has another data subject, so erasing the earlier one leaves it readable"
	}
	if how == "" {
		return ""
	}
	return fmt.Sprintf("key %.80s has less protection than its previous version: %s", base.KeyText(op.Key), how)
}
