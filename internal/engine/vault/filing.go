package vault

// Every way of writing ends here, where each value gets its class and its data subject. The committer then judges the
// result by the rule that verifiers apply too.

import (
	"cmp"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/errreason"
	"graven/internal/format/proof/custody"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/format/subjects"
)

// filing is how a value is stored. It is the zero value for one that the vault leaves as it is.
type filing struct {
	class, subject string
	pseudonym      string // in place of the subject, if only that is known
	bound          bool   // a binding or the key's previous version has decided it
	implied        bool   // the class is not what a verifier derives from the bindings
	open           bool   // it depends on the key's previous version
	decided        byte   // see [inheritance]
}

// filings returns the filing of each op. With an error, they are still what the ops ask for.
func (v *Vault) filings(classes retain.Classes, tx *Tx) (list []filing, err error) {
	list = make([]filing, len(tx.ops))
	w := v.View()
	before := w.Predecessors(w.Size())
	for i := range tx.ops {
		op, asked := &tx.ops[i], cmp.Or(tx.contents[i].secret, &secret{})
		f := filing{class: cmp.Or(asked.class, v.ledger.ClassName(tx.Class)), subject: cmp.Or(asked.subject, tx.DataSubject), pseudonym: asked.pseudonym}
		var refusal error
		switch b := classes.BindingOf(op); {
		case isKeyValue(op):
			list[i], refusal = v.fileKey(classes, before, op.Key, f, asked.class != "" || tx.Class != "")
		case b != nil && retain.IsUsers(op):
			list[i], refusal = v.bound(classes, b, op.Key, f)
		case b != nil && op.Kind == record.OpDelete: // for its reason
			if list[i] = (filing{class: b.Class, subject: f.subject, bound: true}); op.Space == record.SpaceUser {
				list[i].subject = cmp.Or(b.SubjectIn(op.Key), f.subject)
			}
		case retain.IsUsers(op) || op.HasValue() && tx.contents[i].mustEncrypt():
			list[i], list[i].bound = f, b != nil
		}
		if refusal != nil && err == nil {
			err = &base.OpError{Op: i, Err: refusal}
		}
	}
	if !classes.IsZero() {
		v.fileCompanions(classes, before, tx, list)
	}
	return list, err
}

// bound applies a binding to what a writer has asked for. key is empty for an appended value.
func (v *Vault) bound(classes retain.Classes, b *retention.Binding, key []byte, asked filing) (filing, error) {
	inKey := b.SubjectIn(key)
	f := filing{class: b.Class, subject: cmp.Or(asked.subject, inKey), pseudonym: asked.pseudonym, bound: true}
	switch err := classes.Admits(b, asked.class, v.ledger.Genesis.Class); {
	case err != nil:
		return f, refusedByRule(err)
	case b.SubjectSegment != 0 && len(key) > 0 && inKey == "":
		return f, errreason.Binding.Errorf("%w: %v, but key %s has no such segment", base.ErrDenied, b, base.KeyText(key))
	case inKey != "" && !subjects.Same(inKey, f.subject):
		return f, errreason.Binding.Errorf("%w: %v, so key %s cannot have another data subject; name none", base.ErrDenied, b, base.KeyText(key))
	case cmp.Or(f.pseudonym, retain.NoSubject) != retain.NoSubject:
		f.subject = "" // a repeated value stays with its subject
	case b.NeedsSubject() && f.subject == "":
		return f, errreason.NeedsSubject.Errorf("%w: %v, but the write names none", base.ErrDenied, b)
	}
	return f, nil
}

// fileCompanions gives a custody record the filing of its key, and a reason or a claimed actor that of the bound values which
// it explains, also deleted ones. A reason that concerns several data subjects belongs to none.
func (v *Vault) fileCompanions(classes retain.Classes, deleted *ledger.Predecessors, tx *Tx, list []filing) {
	if !slices.ContainsFunc(tx.ops, func(op record.Op) bool { return op.Kind == record.OpAppend && retain.KindOf(&op).IsCompanion() }) {
		return
	}
	byType := map[string]filing{}
	for i, f := range list {
		if !f.bound {
			continue
		}
		if op := &tx.ops[i]; op.Kind == record.OpDelete && f.subject == "" && classes.Encrypts(f.class) {
			was, _ := deleted.Filing(classes, op) // after an error the reason has no subject, and an erasure report names it
			f.pseudonym = was.Pseudonym
		}
		byType[custody.RecordType(tx.ops[i].Key)] = f
		switch first, found := byType[record.TypeReason]; {
		case !found || classes.Encrypts(f.class) && !classes.Encrypts(first.class):
			byType[record.TypeReason] = f
		case classes.Encrypts(f.class) && (f.subject != first.subject || f.pseudonym != first.pseudonym):
			byType[record.TypeReason] = filing{class: first.class, bound: true}
		}
	}
	for i := range tx.ops {
		if op := &tx.ops[i]; op.Kind == record.OpAppend && retain.KindOf(op).IsCompanion() {
			f, found := byType[op.Type]
			if op.IsClaimedActor() {
				f, found = byType[record.TypeReason]
			}
			if b := classes.KeyBinding(nil); !found && b != nil {
				f = filing{class: b.Class, subject: list[i].subject, bound: true}
			}
			named := list[i].class
			allowed := classes.Admits(&retention.Binding{Class: f.class}, named, v.ledger.Genesis.Class) == nil
			if f.bound && allowed && (classes.Encrypts(f.class) || !classes.Encrypts(named)) {
				list[i] = f
			}
		}
	}
}

// boundClass returns the class that the transaction itself can get, or "". Its values then share blocks only with their
// own class, so that disposal can free them.
func boundClass(classes retain.Classes, tx *Tx, list []filing) (class string) {
	if tx.Class != "" || tx.FixedClass || tx.retention || !classes.EverBound() {
		return ""
	}
	for i, f := range list {
		switch op, staged := &tx.ops[i], tx.contents[i].upload; {
		case op.Kind.WritesKey() && op.Space == record.SpaceSQL:
			return ""
		case !op.HasValue():
		case !f.bound || !retain.IsUsers(op) || class != "" && class != f.class:
			return ""
		case staged != nil && staged.Class != f.class && classes.Encrypts(f.class):
			return "" // it has a block of its own, which shredding frees in any class
		default:
			class = f.class
		}
	}
	return class
}

// CheckFiling refuses the class or the data subject of a transaction if its commit would, and reports whether a value is
// encrypted. It reads only the keys of the ops, so it can be called before a value is staged. Without a value of a user,
// it allows what some key may allow.
func (v *Vault) CheckFiling(tx *Tx) (encrypted bool, err error) {
	tx = tx.explained()
	facts, err := v.View().Retention()
	if err != nil {
		return false, err
	}
	name := v.ledger.ClassName(tx.Class)
	list, refusal := v.filings(facts.Classes, tx)
	err = cmp.Or(v.knowsClass(name), refusal)
	if !slices.ContainsFunc(tx.ops, func(op record.Op) bool { return retain.IsUsers(&op) }) {
		list = []filing{{class: name, subject: tx.DataSubject}}
		if name == v.ledger.Genesis.Class && facts.BindsEncryption() {
			list[0].subject = ""
		}
	}
	for _, f := range list {
		if encrypted = encrypted || facts.Encrypts(f.class); err == nil && f.subject != "" && !facts.Encrypts(f.class) {
			return false, errNotEncrypted(f.class)
		}
	}
	if class := facts.Get(name); err == nil && class != nil && class.Closed {
		err = errreason.ClassRule.Errorf("%w: class %q is closed, and takes no more values", base.ErrDenied, name)
	}
	if err != nil && tx.ID != "" {
		if _, retry, err := v.Used(tx.Actor, tx.ID); retry || err != nil { // the rules may have allowed the first attempt
			return encrypted, err
		}
	}
	return encrypted, err
}

func (v *Vault) knowsClass(name string) error {
	if allowed := v.View().Policy().Classes; name != v.ledger.Genesis.Class && !slices.Contains(allowed, name) {
		return errreason.UnknownClass.Errorf("%w: class %.70q: the vault policy allows only %q", base.ErrInvalid, name, allowed)
	}
	return nil
}

func errNotEncrypted(class string) error {
	return fmt.Errorf("%w: class %q is not encrypted, so its values cannot have a data subject; name a class that encrypts", base.ErrInvalid, class)
}

// withoutBoundValues returns a transaction whose limits can be checked before it is filed. A bound value may be staged
// for another class than the transaction has so far, so an empty one takes its place.
func (v *Vault) withoutBoundValues(tx *Tx) *Tx {
	facts, err := v.View().Retention()
	if tx == nil || err != nil || !facts.EverBound() {
		return tx
	}
	checked := *tx
	checked.contents = slices.Clone(tx.contents)
	for i := range tx.ops {
		if tx.contents[i].vault == v && facts.BindingOf(&tx.ops[i]) != nil {
			checked.contents[i] = Bytes(nil)
		}
	}
	return &checked
}
